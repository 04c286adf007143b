package sharing

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/topicref"
)

func TestIdlenessIsNeverOverstated(t *testing.T) {
	i, tp := idleness{}, topicref.TopicPartition{Topic: "jobs"}
	i.setRole(tp, true, 100)
	i.setRole(tp, true, 200) // a new leader epoch
	i.unloaded(tp, "a", 500)
	assert.EqualValues(t, 500, i.idleMs(tp, "a", 1000))
	assert.EqualValues(t, 900, i.idleMs(tp, "b", 1000), "since the election")

	const later = 2 * forgetFetchAfterMs
	i.unloaded(tp, "b", later)
	assert.Len(t, i[tp].byGroup, 1)
	assert.EqualValues(t, later-500, i.idleMs(tp, "a", later))

	i.setRole(tp, false, later)
	i.setRole(tp, true, later+10)
	assert.EqualValues(t, 5, i.idleMs(tp, "a", later+15), "another leader may have served it")
}
