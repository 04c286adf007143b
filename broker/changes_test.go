package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/admin"
	"barnabas/broker/acl"
	"barnabas/broker/internal/brokertest"
	"barnabas/broker/token"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

func TestACLsRevokedDuringAGapAreRevokedAfterIt(t *testing.T) {
	zk := brokertest.Connect(t, zktest.Embedded(t))
	a, err := guarded(t, zk, map[string]string{})
	require.NoError(t, err)
	reconnect := brokertest.WithoutWatches(t, a.follow)
	others := admin.NewACLs(zk, acl.Policy{})
	all := acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
	for kind, dir := range map[kmsg.ACLResourcePatternType]string{
		kmsg.ACLResourcePatternTypeLiteral: zkstate.ACLChangesPath, kmsg.ACLResourcePatternTypePrefixed: zkstate.ExtendedACLChangesPath,
	} {
		require.NoError(t, others.Create(t.Context(), carolReads(kind, "orders"))[0])
		reconnect()
		require.True(t, a.Allows(carol, kmsg.ACLOperationRead, someTopic, "orders"))
		others.Delete(t.Context(), []acl.Filter{all})
		brokertest.Purge(t, zk, dir)
		reconnect()
		require.False(t, a.Allows(carol, kmsg.ACLOperationRead, someTopic, "orders"))
	}
}

func TestTokensEndedDuringAGapAreEndedAfterIt(t *testing.T) {
	srv := zktest.Embedded(t)
	mine, other := tokenKeeper(t, srv, nil), tokenKeeper(t, srv, nil)
	reconnect := brokertest.WithoutWatches(t, mine.follow)
	issued, err := other.Issue(t.Context(), token.Token{Owner: carol.Principal, Requester: carol.Principal}, -1)
	require.NoError(t, err)
	synced := func() {
		_, err := mine.zk.One(t.Context(), zkstate.Sync("/"))
		require.NoError(t, err)
	}
	synced()
	reconnect()
	require.Len(t, mine.All(), 1)
	_, err = other.Expire(t.Context(), carol.Principal, other.HMAC(issued.ID), -1)
	require.NoError(t, err)
	brokertest.Purge(t, mine.zk, zkstate.DelegationTokenChangesPath)
	reconnect()
	require.Empty(t, mine.All())
}

func TestRegistrationsAndFeaturesAreReadAgainAfterAGap(t *testing.T) {
	zk := brokertest.Connect(t, zktest.Embedded(t))
	require.NoError(t, zk.MakePersistentPaths(t.Context()))
	r, f := newRegistrations(zk), newFeatures(zk)
	r.changed = func() {}
	reconnects := []func(){brokertest.WithoutWatches(t, r.follow), brokertest.WithoutWatches(t, f.follow)}
	stat, err := zk.RegisterEphemeral(t.Context(), zkstate.BrokerIDPath(2), nil)
	require.NoError(t, err)
	require.NoError(t, zk.CreateRecursive(t.Context(), zkstate.FeaturePath, nil))
	for _, reconnect := range reconnects {
		reconnect()
	}
	require.Equal(t, stat.Czxid, r.EpochOf(2))
	require.Zero(t, f.version.Load())
}
