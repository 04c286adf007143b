package partition

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
)

const isrUpdated = "ISR updated to %s (was %s), partition epoch %d"

// reportRoles logs the roles taken for one LeaderAndIsr request. Each partition also has a line at
// debug level.
func (m *Manager) reportRoles(leaders, followers []transition) {
	var led, followed []string
	for _, t := range leaders {
		if t.out.Err == nil {
			t.p.state.Lock()
			start := t.p.state.epochStart
			t.p.state.Unlock()
			led = append(led, fmt.Sprintf("%s (leader epoch %d from offset %d, ISR %s)", t.p.tp, t.request.LeaderEpoch, start, lists.Join(t.request.ISR)))
		}
	}
	for _, t := range followers {
		if t.out.Err == nil && !t.leaderNotAlive {
			followed = append(followed, fmt.Sprintf("%s (leader %d, leader epoch %d)", t.p.tp, t.request.Leader, t.request.LeaderEpoch))
		}
	}
	if len(led) > 0 {
		m.stateChanges.Infof("Leader of %s: %s", phrase.Count(len(led), "partition"), lists.Abbreviate(led))
	}
	if len(followed) > 0 {
		m.stateChanges.Infof("Follower of %s: %s", phrase.Count(len(followed), "partition"), lists.Abbreviate(followed))
	}
}

// reportISRChange logs why the leader requests an ISR change, at its first attempt.
func (p *Partition) reportISRChange(change *ISRChange) {
	p.role.RLock()
	p.state.Lock()
	line := p.state.describeChange(change.serial)
	p.state.Unlock()
	p.role.RUnlock()
	if line != "" {
		p.m.cfg.Log.WithField("partition", p.tp.String()).Info(line)
	}
}

// describeChange returns the log message for an ISR change, or "" if the change is being retried or
// is no longer in flight.
func (c *core) describeChange(serial int64) string {
	f := c.inFlight
	if f == nil || f.serial != serial || f.tries > 0 {
		return ""
	}
	if f.keepsISR {
		return ""
	}
	want := make([]int32, len(f.want))
	for i, member := range f.want {
		want[i] = member.ID
	}
	if f.withdrawing {
		return fmt.Sprintf("Withdrawing the rejected change of the ISR from %s to %s: an earlier attempt got no response", lists.Join(c.isr), lists.Join(want))
	}
	if f.adds != None {
		return fmt.Sprintf("Expanding ISR from %s to %s: broker %d has caught up", lists.Join(c.isr), lists.Join(want), f.adds)
	}
	var causes []string
	for _, id := range c.isr {
		switch {
		case slices.Contains(want, id):
		case f.passesOver:
			causes = append(causes, fmt.Sprintf("broker %d has no disk space to take over from this full leader", id))
		case f.afterRestart:
			causes = append(causes, fmt.Sprintf("broker %d restarted and may lack committed records", id))
		case findRemote(c.remotes, id) < 0:
			causes = append(causes, fmt.Sprintf("broker %d is not an assigned replica", id))
		default:
			causes = append(causes, fmt.Sprintf("broker %d has not caught up for %v (replica.lag.time.max.ms)", id, c.maxLag))
		}
	}
	return fmt.Sprintf("Shrinking ISR from %s to %s: %s", lists.Join(c.isr), lists.Join(want), strings.Join(causes, "; "))
}

// logWithoutLiveLeader logs the partitions of one LeaderAndIsr request that have no live leader to
// follow.
func (m *Manager) logWithoutLiveLeader(ts []transition) {
	byLeader := map[int32][]string{}
	for _, t := range ts {
		if t.leaderNotAlive {
			byLeader[t.request.Leader] = append(byLeader[t.request.Leader], t.p.tp.String())
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		names := byLeader[leader]
		shown := lists.Abbreviate(names)
		entry := m.stateChanges.WithField("partitions", len(names))
		if leader == None {
			// A new controller sends leaderless states before it elects leaders, so this is no
			// warning. The controller itself warns of partitions that stay offline.
			entry.Infof("Waiting for a leader election: %s", shown)
		} else {
			entry.Warnf("Cannot follow broker %d, which is down: %s", leader, shown)
		}
	}
}

// reportTruncation logs the records that a follower truncated to match its leader. That includes
// records above the high watermark: they may have been acknowledged with acks=1, and after a crash
// the high watermark is only that of the last checkpoint.
func (p *Partition) reportTruncation(leader, epoch int32, before, after FollowerState) {
	if after.End == before.End {
		return
	}
	entry := p.m.cfg.Log.WithField("partition", p.tp.String())
	from := max(after.End, before.Start)
	if from >= before.End {
		entry.Infof("Truncating fully and starting at offset %d, the log start offset of leader %d; the log ended at %d", after.End, leader, before.End)
		return
	}
	entry.Warnf("Truncating to offset %d drops %s that leader %d does not have in epoch %d, %d of them below the high watermark %d",
		after.End, phrase.Count(before.End-from, "record"), leader, epoch, max(0, before.HighWatermark-from), before.HighWatermark)
}
