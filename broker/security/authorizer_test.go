package security

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/brokertest"
	"barnabas/config"
	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/zktest"
)

func loadedAuthorizer(t *testing.T, zk *zkstate.Client, configs map[string]string) (*Authorizer, error) {
	t.Helper()
	configs["authorizer.class.name"], configs["zookeeper.connect"] = "kafka.security.authorizer.AclAuthorizer", "here"
	v, err := config.New(configs)
	require.NoError(t, err)
	return NewAuthorizer(brokertest.Context(t, time.Minute), zk, v, brokertest.Log())
}

var (
	someTopic = kmsg.ACLResourceTypeTopic
	carol     = acl.Subject{Principal: acl.Principal{Type: "User", Name: "carol"}, Host: "10.0.0.1"}
)

func allowCarolToRead(kind kmsg.ACLResourcePatternType, name string) []acl.Binding {
	return []acl.Binding{{
		Pattern: acl.Pattern{Resource: someTopic, Name: name, Type: kind},
		Entry:   acl.Entry{Principal: "User:carol", Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow},
	}}
}

func TestAuthorizerSeesOtherBrokersACLChangesAcrossAZooKeeperRestart(t *testing.T) {
	srv := zktest.Embedded(t)
	mine := brokertest.Connect(t, srv)
	a, err := loadedAuthorizer(t, mine, map[string]string{})
	require.NoError(t, err)
	others := admin.NewACLs(brokertest.Connect(t, srv), acl.Policy{})
	require.NoError(t, others.Load(brokertest.Context(t, time.Minute)))

	ctx, cancel := context.WithCancel(context.Background())
	events := mine.Subscribe()
	defer events.Close()
	var followInBackground sync.WaitGroup
	followInBackground.Go(func() { a.Follow(ctx, events.C()) })
	defer followInBackground.Wait()
	defer cancel()

	may := func() bool { return a.Allows(carol, kmsg.ACLOperationRead, someTopic, "orders") }
	eventually := func(want bool) {
		t.Helper()
		require.Eventually(t, func() bool { return may() == want }, time.Minute, 5*time.Millisecond)
	}
	everything := acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
	for _, bindings := range [][]acl.Binding{allowCarolToRead(kmsg.ACLResourcePatternTypeLiteral, "orders"), allowCarolToRead(kmsg.ACLResourcePatternTypePrefixed, "ord")} {
		require.False(t, may())
		require.NoError(t, others.Create(brokertest.Context(t, time.Minute), bindings)[0])
		eventually(true)
		others.Delete(brokertest.Context(t, time.Minute), []acl.Filter{everything})
		eventually(false)
	}
	srv.Stop()
	srv.Start()
	require.NoError(t, others.Create(brokertest.Context(t, time.Minute), allowCarolToRead(kmsg.ACLResourcePatternTypeLiteral, "orders"))[0])
	eventually(true)
}

func TestACLsSurviveZooKeeperDataLoss(t *testing.T) {
	ctx, zk := brokertest.Context(t, time.Minute), brokertest.Connect(t, zktest.Embedded(t))
	_, err := zk.JoinCluster(ctx, "first")
	require.NoError(t, err)
	a, err := loadedAuthorizer(t, zk, map[string]string{"allow.everyone.if.no.acl.found": "true"})
	require.NoError(t, err)
	require.NoError(t, a.Create(ctx, allowCarolToRead(kmsg.ACLResourcePatternTypeLiteral, "orders"))[0])
	for _, path := range []string{zkstate.ClusterIDPath, "/kafka-acl/Topic/orders"} {
		_, err := zk.One(ctx, zkstate.Delete(path, zkstate.AnyVersion))
		require.NoError(t, err)
	}
	a.resync(ctx)
	assert.False(t, a.Allows(carol, kmsg.ACLOperationWrite, someTopic, "orders"))
}

func TestSuperUsersAreReadAsKafkaReadsThem(t *testing.T) {
	zk := brokertest.Connect(t, zktest.Embedded(t))
	a, err := loadedAuthorizer(t, zk, map[string]string{"super.users": " User:CN=a,OU=b ;User:carol;"})
	require.NoError(t, err)
	assert.True(t, a.Allows(carol, kmsg.ACLOperationAlter, kmsg.ACLResourceTypeCluster, acl.ClusterName))
	assert.True(t, a.Allows(acl.Subject{Principal: acl.Principal{Type: "User", Name: "CN=a,OU=b"}}, kmsg.ACLOperationAlter, kmsg.ACLResourceTypeCluster, acl.ClusterName))
	assert.False(t, a.Allows(acl.Subject{Principal: acl.Principal{Type: "Group", Name: "carol"}}, kmsg.ACLOperationAlter, kmsg.ACLResourceTypeCluster, acl.ClusterName))

	_, err = loadedAuthorizer(t, zk, map[string]string{"super.users": "carol"})
	assert.EqualError(t, err, "super.users: expected a string in format principalType:principalName but got carol")

	open, err := loadedAuthorizer(t, zk, map[string]string{"allow.everyone.if.no.acl.found": "true"})
	require.NoError(t, err)
	assert.True(t, open.Allows(carol, kmsg.ACLOperationRead, someTopic, "orders"))

	v, err := config.New(map[string]string{"zookeeper.connect": "here"})
	require.NoError(t, err)
	none, err := NewAuthorizer(brokertest.Context(t, time.Minute), zk, v, brokertest.Log())
	require.NoError(t, err)
	assert.Nil(t, none)
}

func TestACLsDeletedWhileDisconnectedAreRevokedAfterReconnect(t *testing.T) {
	zk := brokertest.Connect(t, zktest.Embedded(t))
	a, err := loadedAuthorizer(t, zk, map[string]string{})
	require.NoError(t, err)
	reconnect := brokertest.WithoutWatches(t, a.Follow)
	others := admin.NewACLs(zk, acl.Policy{})
	all := acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
	for kind, dir := range map[kmsg.ACLResourcePatternType]string{
		kmsg.ACLResourcePatternTypeLiteral: zkstate.ACLChangesPath, kmsg.ACLResourcePatternTypePrefixed: zkstate.ExtendedACLChangesPath,
	} {
		require.NoError(t, others.Create(t.Context(), allowCarolToRead(kind, "orders"))[0])
		reconnect()
		require.True(t, a.Allows(carol, kmsg.ACLOperationRead, someTopic, "orders"))
		others.Delete(t.Context(), []acl.Filter{all})
		brokertest.Purge(t, zk, dir)
		reconnect()
		require.False(t, a.Allows(carol, kmsg.ACLOperationRead, someTopic, "orders"))
	}
}
