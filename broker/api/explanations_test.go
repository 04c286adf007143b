package api

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
)

type hidesTransactionalIDs struct{ Authorizer }

func (hidesTransactionalIDs) Generation() uint64 { return 0 }

func (hidesTransactionalIDs) Allows(_ acl.Subject, _ kmsg.ACLOperation, resource kmsg.ACLResourceType, _ string) bool {
	return resource != kmsg.ACLResourceTypeTransactionalId
}

func TestPlacementsNameOnlyWhatThePrincipalMayDescribe(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	stored := []extension.Misplaced{{Name: "billing", Partition: 1}}
	w.d.cfg.Placements = func(context.Context) ([]extension.Placement, error) {
		return []extension.Placement{{Topic: topicref.Offsets, Misplaced: 1, Names: stored}, {Topic: topicref.Transactions, Misplaced: 1, Names: stored}}, nil
	}
	w.d.deps.Authorizer = hidesTransactionalIDs{}
	got, _, err := extension.PlacementsSubject.Call(t.Context(), atVersion{w, 4}, extension.LogDirsQuery{Placements: true})
	require.NoError(t, err)
	assert.Equal(t, []extension.Placement{{Topic: topicref.Offsets, Misplaced: 1, Names: stored}, {Topic: topicref.Transactions, Misplaced: 1}}, got.Topics)
}
