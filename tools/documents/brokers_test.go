package documents

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
)

func TestTheBrokerListNamesWhatItsRowsLeaveOut(t *testing.T) {
	s := &cluster.Snapshot{Records: map[int32]cluster.BrokerRecord{1: {Drained: true}, 2: {}}}
	s.Brokers = []cluster.Broker{{ID: 1}}
	assert.Empty(t, BrokersOf(s).Notes)

	s.Unread = cluster.SkippedChecks{cluster.HiddenTopics}
	s.Records[3] = cluster.BrokerRecord{Drained: true}
	notes := BrokersOf(s).Notes
	if assert.Len(t, notes, 2) {
		assert.Equal(t, cluster.HiddenTopics.String(), notes[0])
		assert.Contains(t, notes[1], "drained and not running: broker 3.")
	}
}
