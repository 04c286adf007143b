package partition

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/mirrorstate"
)

const afterDrill = promotedEpoch + 10

// sendEndedDrill applies a state of a-0 in which broker 2 leads, and the drill is over.
func (w *drivenWorld) sendEndedDrill(epoch int32, isr ...int32) error {
	ended := &mirrorstate.Topic{State: mirrorstate.Following, MinEpoch: afterDrill, Discarded: mirrorstate.Epochs{From: promotedEpoch, To: afterDrill}}
	w.epoch = epoch - 1
	return w.send(LeaderAndISR{Mirrored: map[string]*mirrorstate.Topic{"a": ended}}, w.state(2, isr...)).Err
}

// offlineAfterAReadError has a replica that could not read its log to discard the records of a drill.
func offlineAfterAReadError(t *testing.T) *drivenWorld {
	w := newDrivenWorld(t)
	w.store(5, stored{epoch: 4, records: 3}.batch(), stored{offset: 3, epoch: promotedEpoch, records: 2}.batch())
	w.readError = errDiskFailure
	require.ErrorIs(t, w.sendEndedDrill(afterDrill, 1, 2), kerr.KafkaStorageError)
	require.True(t, w.m.isOffline(topicA))
	return w
}

func TestAReplicaComesBackOnceItsLogCanBeReadAgain(t *testing.T) {
	w := offlineAfterAReadError(t)
	w.driven.ReviewISRs()
	assert.Zero(t, w.requests, "the log has not been examined")
	assert.ErrorIs(t, w.sendEndedDrill(afterDrill+1, 2), kerr.KafkaStorageError)

	w.readError = nil
	require.NoError(t, w.log().Contain())
	w.driven.ReviewISRs()
	w.driven.ReviewISRs()
	assert.Equal(t, 1, w.requests)
	require.NoError(t, w.sendEndedDrill(afterDrill+1, 2))
	assert.Equal(t, offsets{committed: 3, end: 3}, w.offsets())
}

func TestAReplicaThatIsOfflineForDamageCanBeDeleted(t *testing.T) {
	w := offlineAfterAReadError(t)
	assert.True(t, w.m.mayDelete(topicA))
}
