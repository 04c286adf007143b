package partition

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const partitionsShown = 10

// reportIdle logs the partitions of one LeaderAndIsr request that have no live leader to follow.
func (m *Manager) reportIdle(ts []transition) {
	byLeader := map[int32][]string{}
	for _, t := range ts {
		if t.idle {
			byLeader[t.order.Leader] = append(byLeader[t.order.Leader], t.p.tp.String())
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		names := byLeader[leader]
		shown := strings.Join(names[:min(len(names), partitionsShown)], ", ")
		if len(names) > partitionsShown {
			shown += fmt.Sprintf(", and %d more", len(names)-partitionsShown)
		}
		entry := m.cfg.Log.WithField("partitions", len(names))
		if leader == None {
			// A new controller sends this before it elects; it warns of the partitions that stay offline.
			entry.Infof("Waiting for a leader election: %s", shown)
		} else {
			entry.Warnf("Cannot follow broker %d, which is down: %s", leader, shown)
		}
	}
}

// reportTruncation logs what a follower dropped to match its leader. Records above the high
// watermark count too: they may have been acknowledged with acks=1, and after a crash the high
// watermark is that of the last checkpoint.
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
	entry.Warnf("Truncating to offset %d drops %d records that leader %d does not have in epoch %d, %d of them below the high watermark %d",
		after.End, before.End-from, leader, epoch, max(0, before.HighWatermark-from), before.HighWatermark)
}
