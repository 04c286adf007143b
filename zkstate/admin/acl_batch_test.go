package admin_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
	. "barnabas/zkstate/admin"
	"barnabas/zkstate/zktest"
)

// readsOfTopics lets a user read the topics t000, t001 and so on.
func readsOfTopics(user string, count int) (bindings []acl.Binding) {
	for i := range count {
		bindings = append(bindings, readACL(user, kmsg.ACLResourcePatternTypeLiteral, fmt.Sprintf("t%03d", i)))
	}
	return bindings
}

func aclNotifications(t *testing.T, zk *zkstate.Client) int {
	listed, err := zk.One(t.Context(), zkstate.Children(zkstate.ACLChangesPath))
	require.NoError(t, err)
	return len(listed.Children)
}

// countRequests returns a function that reports the reads and writes since it was last called.
func countRequests(zk *zkstate.Client) func() [2]int32 {
	var reads, writes atomic.Int32
	zk.Observe(func(ops []zkstate.Op) func([]zkstate.Result) {
		if ops[0].Kind.Writes() {
			writes.Add(1)
		} else {
			reads.Add(1)
		}
		return nil
	})
	return func() [2]int32 { return [2]int32{reads.Swap(0), writes.Swap(0)} }
}

func theACLsOfManyResourcesTakeFewRequests(t *testing.T, _ *Admin, zk *zkstate.Client) {
	const topics = 250
	here, there, ctx := loadedACLs(t, zk), loadedACLs(t, zk), timeoutContext(t)
	requests := countRequests(zk)
	require.Equal(t, make([]error, topics), here.Create(ctx, readsOfTopics("alice", topics)))
	assert.Equal(t, [2]int32{1, 3}, requests(), "a bulk read and three multis")
	require.Equal(t, make([]error, topics), here.Create(ctx, readsOfTopics("bob", topics)))
	assert.Equal(t, [2]int32{0, 3}, requests(), "the versions of the created znodes are cached")

	var notified []zkstate.Resource
	for _, b := range readsOfTopics("", topics) {
		notified = append(notified, zkstate.Resource{Type: zkstate.TopicResource, Name: b.Name})
	}
	require.NoError(t, there.Reread(ctx, notified...))
	assert.Equal(t, [2]int32{1, 0}, requests())
	assert.Len(t, there.Find(everyACL), 2*topics)
	assert.Equal(t, here.Find(everyACL), there.Find(everyACL))

	deleted := here.Delete(ctx, []acl.Filter{everyACL})[0]
	assert.Equal(t, [2]int32{0, 3}, requests(), "the versions of the changed znodes are cached")
	assert.Len(t, deleted, 2*topics)
	assert.False(t, slices.ContainsFunc(deleted, func(d DeletedACL) bool { return d.Err != nil }))
	assert.Empty(t, here.Find(everyACL))
	assert.Empty(t, loadedACLs(t, zk).Find(everyACL))
	assert.Equal(t, 3*topics, aclNotifications(t, zk))
}

func aBatchOfACLsKeepsOtherChangesAndEachResourcesError(t *testing.T, _ *Admin, zk *zkstate.Client) {
	here, ctx := loadedACLs(t, zk), timeoutContext(t)
	require.Equal(t, make([]error, 4), here.Create(ctx, readsOfTopics("alice", 4)))
	require.NoError(t, loadedACLs(t, zk).Create(ctx, readsOfTopics("other", 1))[0])
	_, err := zk.One(ctx, zkstate.Op{Kind: zkstate.OpSetACL, Path: "/kafka-acl/Topic/t002", Version: zkstate.AnyVersion,
		ACL: []zkstate.ACL{{Perms: zkstate.PermRead, Scheme: "world", ID: "anyone"}}})
	require.NoError(t, err)

	bob := readsOfTopics("bob", 5)
	errs := here.Create(ctx, bob)
	assert.Error(t, errs[2])
	assert.Equal(t, make([]error, 4), slices.Delete(errs, 2, 3))
	want := slices.Concat(readsOfTopics("alice", 4), readsOfTopics("other", 1), bob[:2], bob[3:])
	assert.ElementsMatch(t, want, here.Find(everyACL))
	assert.ElementsMatch(t, want, loadedACLs(t, zk).Find(everyACL))
	assert.Equal(t, len(want), aclNotifications(t, zk))
}

func TestABatchOfACLsIsReadAgainAfterALostResponse(t *testing.T) {
	const topics = 5
	var armed atomic.Bool
	_, zk := newAdmin(t, droppingProxy(t, &armed), nil)
	here, ctx := loadedACLs(t, zk), timeoutContext(t)
	require.Equal(t, make([]error, topics), here.Create(ctx, readsOfTopics("alice", topics)))
	requests := countRequests(zk)
	armed.Store(true)
	require.Equal(t, make([]error, topics), here.Create(ctx, readsOfTopics("bob", topics)))
	assert.EqualValues(t, 1+topics, requests()[1], "no write conflicts with the lost multi")
	assert.Len(t, here.Find(everyACL), 2*topics)
	assert.Equal(t, 2*topics, aclNotifications(t, zk))
}

func TestLargeACLZnodesDoNotShareAMulti(t *testing.T) {
	_, zk := newAdmin(t, zktest.Embedded(t).Addr(), nil)
	here := loadedACLs(t, zk)
	requests := countRequests(zk)
	require.Equal(t, make([]error, 3), here.Create(timeoutContext(t), readsOfTopics(strings.Repeat("u", 100_000), 3)))
	assert.EqualValues(t, 3, requests()[1])
}
