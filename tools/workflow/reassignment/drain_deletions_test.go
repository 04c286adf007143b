package reassignment

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

func TestADrainNamesTheDeletionsThatWaitForItsBroker(t *testing.T) {
	w := &cluster.World{Alive: []cluster.Broker{{ID: 1}}, Deletions: &extension.Deletions{Pending: []extension.PendingDeletion{
		{Topic: "staging", Down: []int32{3}}, {Topic: "under-way"},
	}}}
	assert.Equal(t, Verdict{Text: "Broker 3 has no replicas left to reassign, but the deletion of topic staging waits for it, and no topic can be " +
		"created under such a name until then. To complete the deletion, start broker 3, or an empty broker with broker.id=3."}, verdictOn(w, 3))
	assert.NotContains(t, verdictOn(w, 1).Text, "deletion")

	w.Moves = func(p plan.Partition) bool { return p.Topic == "orders" }
	assert.NotContains(t, verdictOn(w, 3).Text, "deletion", "the drain has not selected the topic")

	w.Moves, w.Deletions, w.DeletionsErr = nil, nil, errors.New("the controller does not list them")
	assert.Contains(t, verdictOn(w, 3).Text, "It is not known whether topic deletions wait for it")
	assert.NotContains(t, verdictOn(w, 1).Text, "deletion", "no deletion waits for a running broker")
}
