package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/elr"
	"barnabas/internal/storage/commitlog"
)

type logOfOneEpoch struct{}

func (logOfOneEpoch) StartOffset() int64          { return 0 }
func (logOfOneEpoch) EpochAt(int64) (int32, bool) { return 3, true }

// limitedLeader has taken over from broker 2 with 10 records, of which it knows 8 as committed, and
// has requested its commit limit.
type limitedLeader struct {
	core
	now time.Time
	end commitlog.Position
}

func newLimitedLeader(t *testing.T) *limitedLeader {
	l := &limitedLeader{newCore(1, time.Minute), time.Unix(1, 0), commitlog.Position{Offset: 10}}
	l.follow(&LeaderAndISRPartition{Leader: 2, LeaderEpoch: 3})
	l.lead(l.now, &LeaderAndISRPartition{Leader: 1, LeaderEpoch: 4, ISR: []int32{1}, Replicas: []int32{1, 2, 3}}, l.end, commitlog.Position{Offset: 8}, 10)
	require.Nil(t, l.reviewLimit(l.now, logOfOneEpoch{}, 2, 0), "Kafka's controller gets no request")
	require.Equal(t, &elr.Limit{Offset: 10, LastEpoch: 3, HighWatermark: 8, Replicas: []int32{2}, Controller: 7}, l.review(2).Limit)
	return l
}

func (l *limitedLeader) review(minISR int32) *ISRChange {
	return l.reviewLimit(l.now, logOfOneEpoch{}, minISR, 7)
}

func (l *limitedLeader) confirm(minISR int32) actions {
	state := ISRChanged{LeaderID: 1, LeaderEpoch: 4, ISR: l.isr, PartitionEpoch: l.partitionEpoch + 1}
	return l.handleISRResponse(l.now, l.lastSerial, state, nil, l.end, minISR)
}

func TestNothingIsCommittedFromTheRequestForALimitUntilItsRemoval(t *testing.T) {
	l := newLimitedLeader(t)
	require.False(t, l.maybeRaiseHighWatermark(l.now, l.end, 1))
	require.False(t, l.confirm(1).highWatermark)
	require.Nil(t, l.review(2))
	require.Nil(t, l.review(1).Limit)
	l.handleISRResponse(l.now, l.lastSerial, ISRChanged{}, kerr.RequestTimedOut, l.end, 1)
	require.False(t, l.maybeRaiseHighWatermark(l.now, l.end, 1))
	require.True(t, l.confirm(1).highWatermark)
	require.Nil(t, l.review(1))
}

func TestAFollowerThatFetchedDuringTheRequestForALimitJoinsAtOnce(t *testing.T) {
	l := newLimitedLeader(t)
	l.setBrokers(map[int32]BrokerInfo{3: {Epoch: 5}})
	require.Nil(t, l.recordFollowerFetch(l.now, 3, l.end, 0, 5, l.end, 2).change)
	change := l.confirm(2).change
	require.Equal(t, []ISRMember{{1, None}, {3, 5}}, change.ISR)
	require.Nil(t, change.Limit)
}

func TestRecordsBeyondALimitAreSafeOnlyAfterItsRemoval(t *testing.T) {
	l := newLimitedLeader(t)
	l.confirm(2)
	require.False(t, l.isBeyondLimit(10))
	l.expose(11)
	require.Nil(t, l.review(2).Limit)
	require.True(t, l.isBeyondLimit(11))
	l.confirm(2)
	require.False(t, l.isBeyondLimit(11))
	require.Nil(t, l.review(2), "further writes cost no requests")
}

func TestOnlyARejectedRemovalDelaysTheNextOne(t *testing.T) {
	l := newLimitedLeader(t)
	l.confirm(2)
	reject := func() { l.handleISRResponse(l.now, l.lastSerial, ISRChanged{}, kerr.IneligibleReplica, l.end, 2) }
	l.propose([]int32{1, 3}, 3)
	reject()
	l.expose(11)
	require.NotNil(t, l.review(2), "a write does not wait for the backoff of an ISR expansion")
	reject()
	require.Nil(t, l.review(2))
	l.now = l.now.Add(expandBackoff)
	require.NotNil(t, l.review(2))
}

// Barnabas 1.2.0 acknowledged acks=1 writes before it had removed its limit.
func TestARestartedLeaderRemovesALimitBelowItsLogEnd(t *testing.T) {
	l := &limitedLeader{newCore(1, time.Minute), time.Unix(1, 0), commitlog.Position{Offset: 12}}
	state := LeaderAndISRPartition{Leader: 1, LeaderEpoch: 4, ISR: []int32{1}, Replicas: []int32{1, 2, 3}}
	state.Limit = &elr.Limit{Offset: 10, LastEpoch: 3, Controller: 7}
	l.lead(l.now, &state, l.end, commitlog.Position{Offset: 10}, 12)
	require.Nil(t, l.review(2).Limit)
	l.confirm(2)
	require.EqualValues(t, 12, l.review(2).Limit.Offset)
}
