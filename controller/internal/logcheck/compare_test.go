package logcheck

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
)

func eligibleLog(highWatermark, end int64) replicaLog {
	l := logOf(logreport.None, highWatermark, 1, end)
	l.Eligible = true
	return l
}

func TestWhichReplicasAnElectionTrustsAndWaitsFor(t *testing.T) {
	type logs = map[int32]replicaLog
	unknown, empty := replicaLog{length: lengthFailed}, logOf(logreport.Suspect, 0, 0, 0)
	for name, c := range map[string]struct {
		leader      int32 // 0: none
		isr, online []int32
		adding      []int32
		unclean     bool
		known       round
		want        Result
	}{
		"a leader stays although another member is preferred": {leader: 2, isr: ids(1, 2), online: ids(1, 2),
			want: Result{Elected: true, Leader: 2, ISR: ids(1, 2)}},
		"a failed leader is replaced without a wait for a restarted member": {leader: 1, isr: ids(1, 2, 3), online: ids(2, 3),
			known: round{unconfirmed: ids(2)}, want: Result{Elected: true, Leader: 3, ISR: ids(3)}},
		"a restarted member stays beside a leader that is only presumed to be up": {leader: 1, isr: ids(1, 2, 3), online: ids(3),
			known: round{unconfirmed: ids(2), presumed: ids(3)}, want: Result{Elected: true, Leader: 3, ISR: ids(2, 3)}},
		"logs are not compared while there is a leader": {leader: 3, isr: ids(1, 2, 3), online: ids(1, 2),
			known: round{logs: logs{1: logOf(logreport.None, 0, 1, 3), 2: intact.withEpoch(2, 9).uncommitted()}},
			want:  Result{Elected: true, Leader: 1, ISR: ids(1, 2)}},
		"nor without the log of a trusted member": {isr: ids(1, 2), online: ids(1, 2), known: round{logs: logs{2: intact}},
			want: Result{Elected: true, Leader: 1, ISR: ids(1, 2)}},
		"equal trusted members need no comparison": {isr: ids(1, 2), online: ids(1, 2), known: round{logs: logs{1: intact, 2: intact}},
			want: Result{Elected: true, Leader: 1, ISR: ids(1, 2)}},
		"a member of unknown length is still trusted": {isr: ids(1), online: ids(1, 2), known: round{logs: logs{1: {length: lengthNotRequested}, 2: logOf(logreport.None, 5, 1, 5).withoutEpochs()}},
			want: Result{Elected: true, Leader: 1, ISR: ids(1)}},
		"a replica that has left the ISR is not waited for": {isr: ids(1), online: ids(1, 2), known: round{unconfirmed: ids(2)},
			want: Result{Elected: true, Leader: 1, ISR: ids(1)}},
		"a comparison waits for every online replica": {isr: ids(1), online: ids(1, 2), known: round{unconfirmed: ids(1)},
			want: Result{Pending: ids(1, 2)}},
		"the longest eligible replica leads without a loss": {isr: ids(1), online: ids(2, 3), known: round{logs: logs{2: eligibleLog(5, 5), 3: eligibleLog(5, 6)}},
			want: Result{Elected: true, Leader: 3, ISR: ids(3), Compared: true, Eligible: true}},
		"a replica that is not eligible does not":     {isr: ids(1), online: ids(2), known: round{logs: logs{2: intact}}},
		"nor one that lacks committed records":        {isr: ids(1), online: ids(2, 3), known: round{logs: logs{2: eligibleLog(3, 3), 3: intact}}},
		"an unclean election needs an online replica": {isr: ids(1), unclean: true},
		"and a response from one": {isr: ids(1), online: ids(2), unclean: true, known: round{wait: wait{overdue: true}},
			want: Result{Missing: ids(1, 2, 3)}},
		"a member without a log does not stay beside an empty leader": {isr: ids(1, 2), online: ids(1), unclean: true,
			known: round{unconfirmed: ids(1), logs: logs{1: empty}},
			want:  Result{Elected: true, Leader: 1, ISR: ids(1), Compared: true, Loss: extension.LossUnclean, Missing: ids(2, 3)}},
		"a sound member goes before a log of unknown length": {isr: ids(1), online: ids(1, 2), unclean: true,
			known: round{unconfirmed: ids(1), logs: logs{1: logOf(logreport.Unverified, 0, 0, 0), 2: unknown}},
			want:  Result{Elected: true, Leader: 1, ISR: ids(1), Compared: true, Loss: extension.LossUnclean, Missing: ids(2, 3), Agreed: true}},
		"a leader of unknown length agrees with nothing": {isr: ids(1), online: ids(2), unclean: true, known: round{logs: logs{2: unknown}},
			want: Result{Elected: true, Leader: 2, ISR: ids(2), Compared: true, Loss: extension.LossUnclean, Missing: ids(1, 2, 3)}},
		"a majority without a member's log waits without a limit": {isr: ids(1), online: ids(1, 2, 3),
			known: round{unconfirmed: ids(1), logs: logs{1: unknown, 2: intact, 3: intact}}, want: Result{Missing: ids(1)}},
		"so does a last member that lacks committed records, without a majority": {isr: ids(1), online: ids(1, 2), adding: ids(2),
			known: round{unconfirmed: ids(1), logs: logs{1: logOf(logreport.Unverified, 3, 1, 3), 2: intact}}, want: Result{Missing: ids(3)}},
	} {
		p := Partition{Leader: noLeader, ISR: c.isr, Replicas: ids(1, 2, 3), Adding: c.adding, Online: c.online, MayBeEligible: c.online, Unclean: c.unclean}
		if c.leader != 0 {
			p.Leader = c.leader
		}
		k := Check{round: c.known}
		got := k.Elect(p, time.Time{})
		got.logs = nil
		assert.Equal(t, c.want, got, name)
	}
}

// uncommitted returns the log with a high watermark of 0.
func (l replicaLog) uncommitted() replicaLog {
	l.HighWatermark = 0
	l.Committed = 0
	return l
}

// withoutEpochs returns the log as one in an old message format, which has no leader epochs.
func (l replicaLog) withoutEpochs() replicaLog {
	l.Epochs = nil
	return l
}

func TestALogLacksRecordsOnlyIfThatIsKnown(t *testing.T) {
	assert.True(t, logOf(logreport.None, 3, 1, 3).lacksRecordsOf(intact, 5))
	assert.False(t, replicaLog{length: lengthFailed}.lacksRecordsOf(intact, 5))
	assert.False(t, intact.withoutEpochs().lacksRecordsOf(intact, 5))
}

func TestOnlyAnOutdatedLogWithoutAHighWatermarkWasMoved(t *testing.T) {
	shorter := logOf(logreport.None, 3, 1, 3)
	moved := logOf(logreport.Outdated, 0, 1, 5)
	assert.True(t, moved.lacksCheckpoints(shorter))
	assert.False(t, logOf(logreport.Unverified, 0, 1, 5).lacksCheckpoints(shorter))
	assert.False(t, logOf(logreport.Outdated, 2, 1, 5).lacksCheckpoints(shorter))
	assert.False(t, moved.withoutEpochs().lacksCheckpoints(shorter))
	assert.False(t, moved.lacksCheckpoints(replicaLog{}), "a high watermark of 0 covers an empty log")
}

func TestAMovedLogExplainsOnlyAReplicaThatFellBehindTheISR(t *testing.T) {
	moved, behind := logOf(logreport.Outdated, 0, 1, 5), logOf(logreport.None, 0, 1, 3)
	agrees := func(isr []int32, other replicaLog) bool {
		c := election{Partition{ISR: isr}, round{logs: map[int32]replicaLog{1: moved, 2: other}}}
		return c.agrees(2, 1, ids(1, 2))
	}
	assert.True(t, agrees(ids(1), behind))
	assert.False(t, agrees(ids(1, 2), behind), "a member")
	assert.False(t, agrees(ids(3), behind), "the leader is no member")
	assert.False(t, agrees(ids(1), logOf(logreport.None, 0, 1, 6)), "it is ahead")
}

func TestMembersMayDifferOnlyIfBothWereKilledWithoutAReboot(t *testing.T) {
	killed := logOf(logreport.Unverified, 2, 1, 5)
	killed.SameBoot = true
	c := election{Partition{ISR: ids(1, 2)}, round{logs: map[int32]replicaLog{1: killed, 2: logOf(logreport.Unverified, 2, 1, 4)}}}
	assert.False(t, c.agrees(2, 1, ids(1, 2)))
}

func TestAnISRMemberNeverCountsAsDivergedOrSuperseded(t *testing.T) {
	old, newer := intact, logOf(logreport.None, 3, 1, 3).withEpoch(2, 6)
	among := ids(1, 2)
	with := func(isr ...int32) election {
		return election{Partition{ISR: isr}, round{logs: map[int32]replicaLog{1: old, 2: newer}}}
	}
	assert.True(t, with(1).diverged(2, among))
	assert.False(t, with(1, 2).diverged(2, among))
	assert.True(t, with(2).superseded(1, among))
	assert.False(t, with(1, 2).superseded(1, among))
}

func TestBesideALogOfUnknownLengthOnlyLengthsAreCompared(t *testing.T) {
	c := election{Partition{Replicas: ids(1, 2)}, round{logs: map[int32]replicaLog{
		1: logOf(logreport.None, 0, 2, 5), 2: logOf(logreport.None, 0, 1, 9), 3: {length: lengthFailed},
	}}}
	assert.EqualValues(t, 1, c.mostComplete(ids(1, 2)))
	assert.EqualValues(t, 2, c.mostComplete(ids(1, 2, 3)))
}
