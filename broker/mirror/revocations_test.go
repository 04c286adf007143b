package mirror_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/mirrorstate"
)

func appACL(operation kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) acl.Binding {
	b := topicACL(kmsg.ACLPermissionTypeAllow, "User:app", name)
	b.Operation, b.Resource = operation, resource
	return b
}

var (
	writeOrders  = appACL(kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic, "orders")
	readBilling  = appACL(kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, "billing")
	writeTill    = appACL(kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, "till")
	denyEveryone = topicACL(kmsg.ACLPermissionTypeDeny, "User:guest", "*")
)

func (c *fakeCluster) revoke(bindings ...acl.Binding) { require.NoError(c.t, c.acls.Delete(bindings)) }

// mirroringEachOther returns two clusters that copy each other's ACLs. West copies orders, and east users.
func mirroringEachOther(t *testing.T, inEast, inWest []acl.Binding) (east, west *fakeCluster) {
	east, west = newFakeCluster(t), newFakeCluster(t)
	east.reconfigure(func(cfg *mirror.CoordinatorConfig) { cfg.ClusterID = "east" })
	east.source.cluster = "west"
	delete(east.source.topics, "orders")
	east.source.add("users")
	east.source.aclsOf, west.source.aclsOf = west, east
	east.acls.all, west.acls.all = slices.Clone(inEast), slices.Clone(inWest)
	for _, c := range []*fakeCluster{east, west} {
		d := definitionOfAll()
		d.ACLs, d.AllowWiderAccess = true, true
		c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: d})
	}
	syncInTurn(east, west)
	return east, west
}

func syncInTurn(east, west *fakeCluster) {
	for _, c := range []*fakeCluster{east, west, east, west} {
		require.Empty(c.t, c.sync().Errors)
	}
}

func TestOppositeMirrorsDoNotBringBackARevokedACL(t *testing.T) {
	shared := []acl.Binding{allowAll, readBilling, writeTill, denyEveryone}
	for order := range 1 << 3 {
		t.Run(fmt.Sprintf("%03b", order), func(t *testing.T) {
			east, west := mirroringEachOther(t, shared, nil)
			require.ElementsMatch(t, shared, west.acls.all)
			east.revoke(shared...)
			for step := range 3 {
				[]*fakeCluster{east, west}[order>>step&1].sync()
				require.Empty(t, east.acls.all)
			}
			syncInTurn(east, west)
			assert.Empty(t, slices.Concat(east.acls.all, west.acls.all))

			west.acls.all = slices.Clone(shared)
			syncInTurn(east, west)
			assert.ElementsMatch(t, shared, east.acls.all, "a new grant in the other cluster is copied")
		})
	}
}

func TestAPausedMirrorsCopyOfARevokedACLIsNotCopiedBack(t *testing.T) {
	east, west := mirroringEachOther(t, []acl.Binding{allowAll}, nil)
	west.must(mirrorstate.Command{Verb: mirrorstate.Pause})
	east.revoke(allowAll)
	east.sync()
	assert.Empty(t, east.acls.all)
}

func TestAnACLThatIsRemovedInBothOfTwoMirroringClustersStaysRemoved(t *testing.T) {
	for _, inWest := range [][]acl.Binding{nil, {allowAll}} {
		for _, order := range [][]int{{0, 1}, {1, 0}} {
			east, west := mirroringEachOther(t, []acl.Binding{allowAll}, inWest)
			for _, i := range order {
				[]*fakeCluster{east, west}[i].revoke(allowAll)
				syncInTurn(east, west)
			}
			assert.Empty(t, slices.Concat(east.acls.all, west.acls.all), "%v, %v", inWest, order)
		}
	}
}

// Mirrors of 1.5.0 that have copied an ACL back both own it.
func TestAnACLThatBothMirrorsOwnStaysUntilEitherClusterRevokesIt(t *testing.T) {
	east, west := mirroringEachOther(t, []acl.Binding{allowAll}, nil)
	m := east.mirror()
	m.CreatedACLs = west.mirror().CreatedACLs
	east.put(mirrorstate.Path("dr"), m.Encode())
	syncInTurn(east, west)
	require.Equal(t, []acl.Binding{allowAll, allowAll}, slices.Concat(east.acls.all, west.acls.all))
	east.revoke(allowAll)
	syncInTurn(east, west)
	assert.Empty(t, slices.Concat(east.acls.all, west.acls.all))
}

func TestTheACLsOfAPromotedTopicOrOfAThirdClusterAreCopied(t *testing.T) {
	east, west := mirroringEachOther(t, []acl.Binding{allowAll, writeOrders}, nil)
	west.source.add("audit")
	west.sync()
	require.True(t, west.must(only(failOverAll, "orders")).Done)
	mirrors := map[string]*mirrorstate.Mirror{"dr": west.mirror()}
	assert.Len(t, mirrors["dr"].CreatedACLs, 2)
	assert.Len(t, mirror.CopiedACLs(mirrors, []string{"audit"}, "east", west.acls.all).Following, 1)
	assert.Empty(t, mirror.CopiedACLs(mirrors, []string{"audit"}, "east", []acl.Binding{writeOrders}).Following)
	assert.Empty(t, mirror.CopiedACLs(mirrors, []string{"audit"}, "north", west.acls.all))

	require.True(t, west.must(failOverAll).Done)
	east.revoke(allowAll)
	east.sync()
	assert.Contains(t, east.acls.all, allowAll, "west's ACLs are its own now")
}

// failingBackWithACLs returns a cluster with some ACLs, whose topic orders follows another cluster's again.
func failingBackWithACLs(t *testing.T, acls []acl.Binding, other *fakeCluster, ownTopic string) *fakeCluster {
	c, d := readyToFailBack(t, 9, func(*mirrorstate.Origin) {})
	c.reconfigure(func(cfg *mirror.CoordinatorConfig) { cfg.ClusterID = "east" })
	c.addTopic(ownTopic, 0)
	c.source.cluster, c.source.closed, c.source.aclsOf, c.acls.all = "west", true, other, slices.Clone(acls)
	d.ACLs = true
	c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: d})
	c.sync()
	require.Empty(t, c.sync().Errors)
	return c
}

func TestAfterAFailbackEveryKindOfACLFollowsUnlessTheClustersOwnTopicsMayNeedIt(t *testing.T) {
	all := []acl.Binding{writeOrders, readBilling, writeTill, denyOrders}
	for ownTopic, stay := range map[string][]acl.Binding{"__consumer_offsets": nil, "local": {readBilling, writeTill, denyOrders}} {
		west := newFakeCluster(t)
		west.acls.all = slices.Clone(all)
		east := failingBackWithACLs(t, all, west, ownTopic)
		require.Equal(t, all, east.acls.all)
		west.revoke(all...)
		east.elect(1)
		east.sync()
		assert.ElementsMatch(t, stay, east.acls.all, ownTopic)
	}
}

func TestAFailbackFollowsWhatWasRevokedSinceTheFailover(t *testing.T) {
	neverCopied, neverSeen := writeOrders, writeOrders
	neverCopied.Host, neverSeen.Principal = "10.0.0.1", "User:local"
	copied := []acl.Binding{writeOrders, readBilling, writeTill, denyOrders}
	for ownTopic, stay := range map[string][]acl.Binding{"__consumer_offsets": nil, "local": {readBilling, writeTill}} {
		west := copyingACLs(t, copied...)
		west.source.acls, west.acls.refused = append(slices.Clone(copied), neverCopied), neverCopied.Host
		require.NotEmpty(t, west.sync().Errors)
		require.True(t, west.must(failOverAll).Done)
		west.revoke(copied...)

		east := failingBackWithACLs(t, append(slices.Clone(copied), neverCopied, neverSeen), west, ownTopic)
		assert.ElementsMatch(t, append(stay, neverCopied, neverSeen, denyOrders), east.acls.all, ownTopic)
	}
}

func TestAFailbackFollowsWhatWasRevokedSinceAFailoverOfSomeTopics(t *testing.T) {
	neverCopied, kept := writeOrders, writeOrders
	neverCopied.Host, kept.Principal = "10.0.0.1", "User:kept"
	west := copyingACLs(t, writeOrders, kept)
	west.source.add("audit")
	inEast := []acl.Binding{writeOrders, kept, neverCopied}
	west.source.acls, west.acls.refused = inEast, neverCopied.Host
	require.NotEmpty(t, west.sync().Errors)
	require.True(t, west.must(only(failOverAll, "orders")).Done)
	west.revoke(writeOrders)
	require.True(t, west.must(only(failOverAll, "orders")).Done, "a repeated command")
	require.Empty(t, west.sync().Errors)
	require.Equal(t, []acl.Binding{kept}, west.acls.all)

	east := failingBackWithACLs(t, inEast, west, "audit")
	assert.ElementsMatch(t, []acl.Binding{kept, neverCopied}, east.acls.all)
}
