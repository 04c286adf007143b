package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
)

func TestTheLastScrubOfABrokerIsThatOfItsOldestDirectory(t *testing.T) {
	at := time.Date(2026, 3, 4, 5, 6, 0, 0, time.Local)
	s := &cluster.Snapshot{Brokers: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}, {ID: 5}}, Damage: map[int32]*extension.StorageStatus{
		1: {Dirs: []extension.ScrubDir{{Completed: at.Add(time.Hour).UnixMilli()}, {Completed: at.UnixMilli()}}},
		2: {Dirs: []extension.ScrubDir{{Completed: at.UnixMilli()}, {}}},
		3: nil, 4: nil,
	}}
	assert.Equal(t, "2026-03-04 05:06 "+at.Format("MST")+" (broker 1), never (broker 2), not available (brokers 3,4), unknown (broker 5)", scrubSummary(documents.ScrubsOf(s)))
}
