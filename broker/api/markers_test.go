package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
)

// endedTransactions records the markers that the group coordinator hears of.
type endedTransactions struct {
	Groups
	producers chan int64
}

func (g endedTransactions) EndTransaction(_ int32, producerID int64, _ bool) {
	g.producers <- producerID
}

func TestTheGroupCoordinatorHearsOfAMarkerWhileAnotherPartitionStalls(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	groups := endedTransactions{w.d.deps.Groups, make(chan int64, 1)}
	w.d.deps.Groups, w.d.cfg.MarkerTimeout = groups, time.Hour
	stalled := topicref.TopicPartition{Topic: "two"} // its follower never fetches
	m := &txn.Marker{Producer: txn.Producer{ID: 7}, Commit: true, Partitions: []topicref.TopicPartition{stalled, {Topic: offsetsTopic}}}
	written := make(chan [][]error, 1)
	w.d.WriteMarkers([]*txn.Marker{m}, func(errs [][]error) { written <- errs })
	select {
	case producer := <-groups.producers:
		require.EqualValues(t, 7, producer)
	case <-time.After(time.Minute):
		t.Fatal("the marker of __consumer_offsets waits for another partition")
	}
	require.Empty(t, written)
}
