package admin_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
	"barnabas/zkstate/zktest"
)

var everyACL = acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}

func readACL(user string, kind kmsg.ACLResourcePatternType, topic string) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: topic, Type: kind},
		Entry:   acl.Entry{Principal: "User:" + user, Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow},
	}
}

func loadedACLs(t *testing.T, zk *zkstate.Client) *ACLs {
	t.Helper()
	lists := NewACLs(zk, acl.Policy{})
	require.NoError(t, lists.Load(timeoutContext(t)))
	return lists
}

func timeoutContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func aclsAreWrittenAsKafkaWritesThem(t *testing.T, _ *Admin, zk *zkstate.Client) {
	lists := loadedACLs(t, zk)
	configs := readACL("bob", kmsg.ACLResourcePatternTypePrefixed, "pay")
	configs.Operation, configs.Permission = kmsg.ACLOperationAlterConfigs, kmsg.ACLPermissionTypeDeny
	for _, err := range lists.Create(timeoutContext(t), []acl.Binding{readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "orders"), configs}) {
		require.NoError(t, err)
	}
	assert.Equal(t, `{"acls":[{"principal":"User:alice","permissionType":"Allow","host":"*","operation":"Read"}],"version":1}`, znodeData(t, zk, "/kafka-acl/Topic/orders"))
	assert.Equal(t, `{"acls":[{"principal":"User:bob","permissionType":"Deny","host":"*","operation":"AlterConfigs"}],"version":1}`, znodeData(t, zk, "/kafka-acl-extended/prefixed/Topic/pay"))
	assert.Equal(t, "TOPIC:orders", znodeData(t, zk, "/kafka-acl-changes/acl_changes_0000000000"))
	assert.Equal(t, `{"version":1,"resourceType":"TOPIC","name":"pay","patternType":"PREFIXED"}`, znodeData(t, zk, "/kafka-acl-extended-changes/acl_changes_0000000000"))

	deleted := lists.Delete(timeoutContext(t), []acl.Filter{everyACL, everyACL})
	require.Len(t, deleted, 2)
	assert.Len(t, deleted[0], 2, "a binding is listed under the first filter that matches it")
	assert.Empty(t, deleted[1])
	assertNoZnode(t, zk, "/kafka-acl/Topic/orders")
	assert.Equal(t, "TOPIC:orders", znodeData(t, zk, "/kafka-acl-changes/acl_changes_0000000001"))
	assert.Empty(t, lists.Find(everyACL))
}

func unchangedACLsSendNoNotification(t *testing.T, _ *Admin, zk *zkstate.Client) {
	lists := loadedACLs(t, zk)
	orders := []acl.Binding{readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "orders")}
	require.NoError(t, lists.Create(timeoutContext(t), orders)[0])
	require.NoError(t, lists.Create(timeoutContext(t), orders)[0])
	assertNoZnode(t, zk, "/kafka-acl-changes/acl_changes_0000000001")
	none := everyACL
	none.Principal = new("User:nobody")
	assert.Equal(t, [][]DeletedACL{nil}, lists.Delete(timeoutContext(t), []acl.Filter{none}))
	assertNoZnode(t, zk, "/kafka-acl-changes/acl_changes_0000000001")
}

// Two brokers update the same resource, each from its own cache.
func concurrentACLUpdatesKeepAllEntries(t *testing.T, _ *Admin, zk *zkstate.Client) {
	brokers := []*ACLs{loadedACLs(t, zk), loadedACLs(t, zk), loadedACLs(t, zk)}
	var all sync.WaitGroup
	for i, lists := range brokers {
		all.Go(func() {
			for n := range 5 {
				for _, err := range lists.Create(timeoutContext(t), []acl.Binding{readACL(fmt.Sprintf("u%d-%d", i, n), kmsg.ACLResourcePatternTypeLiteral, "orders")}) {
					assert.NoError(t, err)
				}
			}
		})
	}
	all.Wait()
	assert.Len(t, loadedACLs(t, zk).Find(everyACL), 15)

	stale := brokers[0]
	require.NoError(t, brokers[1].Create(timeoutContext(t), []acl.Binding{readACL("late", kmsg.ACLResourcePatternTypeLiteral, "orders")})[0])
	lates := everyACL
	lates.Resource, lates.Name, lates.Type, lates.Principal = kmsg.ACLResourceTypeTopic, new("orders"), kmsg.ACLResourcePatternTypeLiteral, new("User:late")
	deleted := stale.Delete(timeoutContext(t), []acl.Filter{lates})
	require.Len(t, deleted[0], 1, "an ACL that another broker created is deleted even before its notification arrives")
	require.NoError(t, deleted[0][0].Err)
	assert.Len(t, loadedACLs(t, zk).Find(everyACL), 15)
}

func notifiedACLsAreReloaded(t *testing.T, _ *Admin, zk *zkstate.Client) {
	here, there := loadedACLs(t, zk), loadedACLs(t, zk)
	who := acl.Subject{Principal: acl.Principal{Type: "User", Name: "alice"}, Host: "h"}
	may := func() bool {
		return here.Allows(who, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "orders")
	}
	require.NoError(t, there.Create(timeoutContext(t), []acl.Binding{readACL("alice", kmsg.ACLResourcePatternTypePrefixed, "ord")})[0])
	assert.False(t, may())
	told := zkstate.Resource{Type: zkstate.TopicResource, Name: "ord", Prefixed: true}
	require.NoError(t, here.Reread(timeoutContext(t), told))
	assert.True(t, may())
	there.Delete(timeoutContext(t), []acl.Filter{everyACL})
	require.NoError(t, here.Reread(timeoutContext(t), told))
	assert.False(t, may())
}

func malformedACLsDoNotAllowAccess(t *testing.T, _ *Admin, zk *zkstate.Client) {
	lists := loadedACLs(t, zk)
	require.NoError(t, lists.Create(timeoutContext(t), []acl.Binding{readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "orders")})[0])
	for _, bad := range []string{"{", `{"version":2,"acls":[]}`, `{"version":1,"acls":[{"principal":"alice","permissionType":"Allow","operation":"Read","host":"*"}]}`} {
		_, err := zk.One(timeoutContext(t), zkstate.Set("/kafka-acl/Topic/orders", []byte(bad), zkstate.AnyVersion))
		require.NoError(t, err)
		assert.Error(t, lists.Reread(timeoutContext(t), zkstate.Resource{Type: zkstate.TopicResource, Name: "orders"}), bad)
		assert.Len(t, lists.Find(everyACL), 1, "the cached ACLs stay in effect")
		assert.Error(t, NewACLs(zk, acl.Policy{}).Load(timeoutContext(t)), bad)
	}
	_, err := zk.One(timeoutContext(t), zkstate.Set("/kafka-acl/Topic/orders", []byte(`{"version":1,"acls":[{"principal":"User:alice","permissionType":"Allow","operation":"FlyToTheMoon","host":"*"}]}`), zkstate.AnyVersion))
	require.NoError(t, err)
	require.NoError(t, lists.Reread(timeoutContext(t), zkstate.Resource{Type: zkstate.TopicResource, Name: "orders"}), "an operation of a later version allows nothing")
	assert.False(t, lists.Allows(acl.Subject{Principal: acl.Principal{Type: "User", Name: "alice"}}, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "orders"))
}

func invalidACLsAreRefusedIndividually(t *testing.T, _ *Admin, zk *zkstate.Client) {
	lists := loadedACLs(t, zk)
	slash, nobody := readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "a/b"), readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "orders")
	nobody.Principal = "nobody"
	errs := lists.Create(timeoutContext(t), []acl.Binding{slash, nobody, readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "good")})
	assert.ErrorIs(t, errs[0], kerr.InvalidRequest)
	assert.EqualError(t, errs[0], "Failed to create ACL")
	assert.ErrorContains(t, errs[1], "principalType:principalName")
	assert.NoError(t, errs[2])
	assert.Len(t, lists.Find(everyACL), 1)
}

func TestAMalformedACLDeniesOnlyItsResource(t *testing.T) {
	for _, bad := range []string{"{", `{"version":1,"acls":[{"principal":"alice","permissionType":"Deny","operation":"Read","host":"*"}]}`} {
		_, zk := newAdmin(t, zktest.Embedded(t).Addr(), nil)
		lists, ctx := loadedACLs(t, zk), timeoutContext(t)
		may := func(topic string) bool {
			return lists.Allows(acl.Subject{Principal: acl.Principal{Type: "User", Name: "alice"}}, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, topic)
		}
		require.Equal(t, []error{nil, nil}, lists.Create(ctx, []acl.Binding{readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "orders"), readACL("alice", kmsg.ACLResourcePatternTypePrefixed, "pay")}))
		broken := zkstate.Resource{Type: zkstate.TopicResource, Name: "payroll"}
		_, err := zk.Multi(ctx, []zkstate.Op{zkstate.Delete("/kafka-acl/Topic/orders", zkstate.AnyVersion), zkstate.Create(broken.Path(), []byte(bad))})
		require.NoError(t, err)

		assert.ErrorContains(t, lists.Load(ctx), broken.Path())
		assert.False(t, may("orders"), "it was revoked")
		assert.False(t, may("payroll"))
		assert.True(t, may("payments"))

		_, err = zk.One(ctx, zkstate.Delete(broken.Path(), zkstate.AnyVersion))
		require.NoError(t, err)
		require.NoError(t, lists.Reread(ctx, broken))
		assert.True(t, may("payroll"))
	}
}

func TestCreatingManyACLsDoesNotCopyTheTableForEach(t *testing.T) {
	_, zk := newAdmin(t, zktest.Embedded(t).Addr(), nil)
	allocated := func(prefix string) uint64 {
		lists := loadedACLs(t, zk)
		var bindings []acl.Binding
		for i := range 50 {
			bindings = append(bindings, readACL("alice", kmsg.ACLResourcePatternTypeLiteral, fmt.Sprint(prefix, i)))
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		require.Equal(t, make([]error, len(bindings)), lists.Create(timeoutContext(t), bindings))
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	alone := allocated("first")
	others := make([]zkstate.Op, 4000)
	for i := range others {
		others[i] = zkstate.Create(fmt.Sprint("/kafka-acl/Topic/", i), zkstate.EncodeACL([]zkstate.ACLEntry{{Principal: "User:bob"}}, zkstate.ACLSince3))
	}
	_, err := zk.Multi(timeoutContext(t), others)
	require.NoError(t, err)
	assert.Less(t, allocated("second"), alone+8<<20, "a copy for each would be 20 MB")
}

func TestDeletingManyACLsListsEachUnderItsFirstFilter(t *testing.T) {
	_, zk := newAdmin(t, zktest.Embedded(t).Addr(), nil)
	lists := loadedACLs(t, zk)
	const many, general = 100, 50
	var bindings []acl.Binding
	var filters []acl.Filter
	for i := range many {
		b := readACL("alice", kmsg.ACLResourcePatternTypeLiteral, fmt.Sprint("t", i))
		exact := everyACL
		exact.Resource, exact.Name, exact.Type = b.Resource, &b.Name, b.Type
		bindings, filters = append(bindings, b), append(filters, exact)
	}
	require.Equal(t, make([]error, many), lists.Create(timeoutContext(t), bindings))
	deleted := lists.Delete(timeoutContext(t), slices.Insert(filters, general, everyACL))
	for i, b := range bindings[:general] {
		require.Equal(t, []DeletedACL{{Binding: b}}, deleted[i])
	}
	assert.Len(t, deleted[general], many-general)
	assert.Empty(t, slices.Concat(deleted[general+1:]...))
}

func rangesAreRefusedWhileABrokerWouldIgnoreThem(t *testing.T, _ *Admin, zk *zkstate.Client) {
	ctx, lists := timeoutContext(t), loadedACLs(t, zk)
	do := func(op zkstate.Op) zkstate.Result {
		r, err := zk.One(ctx, op)
		require.NoError(t, err)
		return r
	}
	create := func(host string) error {
		b := readACL("alice", kmsg.ACLResourcePatternTypeLiteral, "orders")
		single := b
		b.Host = host
		errs := lists.Create(ctx, []acl.Binding{b, single})
		require.NoError(t, errs[1])
		assert.Equal(t, errs[0] == nil, slices.Contains(loadedACLs(t, zk).Find(everyACL), b), "only an accepted ACL is stored")
		return errs[0]
	}
	declare := func(id int32) {
		require.NoError(t, zk.DeclareACLRanges(ctx, id, do(zkstate.Get(zkstate.BrokerIDPath(id))).Stat.Czxid))
	}
	live, err := zk.LiveBrokers(ctx)
	require.NoError(t, err)
	for _, b := range live {
		declare(b.ID)
	}
	assert.ErrorIs(t, create("10.0.0.0/33"), kerr.InvalidRequest)
	assert.NoError(t, create("10.0.0.0/8"))

	start := func() { do(zkstate.CreateEphemeral(zkstate.BrokerIDPath(70), live[0].Encode())) }
	stop := func() { do(zkstate.Delete(zkstate.BrokerIDPath(70), zkstate.AnyVersion)) }
	start()
	assert.ErrorIs(t, create("10.1.0.0/16"), kerr.UnsupportedVersion)
	do(zkstate.Create(zkstate.TopicPath("orders"), zkstate.TopicAssignment{Version: 2, Partitions: map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{70}}}}.Encode()))
	stop()
	assert.ErrorContains(t, create("10.1.0.0/16"), "brokers [70] are down")
	start()
	declare(70)
	stop()
	assert.NoError(t, create("10.1.0.0/16"), "it enforced ranges when it stopped")
	start()
	assert.ErrorContains(t, create("10.2.0.0/16"), "brokers [70] would ignore", "it was rolled back")
}

func TestTooManyACLsOnOneResourceAreRefusedWithTheCause(t *testing.T) {
	_, zk := newAdmin(t, zktest.Embedded(t).Addr(), nil)
	lists := loadedACLs(t, zk)
	var bindings []acl.Binding
	for i := range 60_000 {
		bindings = append(bindings, readACL(fmt.Sprint("user-", i), kmsg.ACLResourcePatternTypeLiteral, "orders"))
	}
	require.NoError(t, lists.Create(timeoutContext(t), bindings[:10_000])[0])
	err := lists.Create(timeoutContext(t), bindings[10_000:])[0]
	assert.ErrorIs(t, err, kerr.InvalidRequest)
	assert.ErrorContains(t, err, "60000 ACLs on one resource")
	assert.ErrorContains(t, err, "jute.maxbuffer")
	assert.Len(t, lists.Find(everyACL), 10_000)
}
