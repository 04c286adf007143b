package backup

import (
	"slices"
	"time"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

// maxGaps limits the lists of gaps, which keep the newest.
const maxGaps = 1000

// copyPatience is how long the group offsets of a mirror's copy may trail its log start offset. After a
// failback they are not synced until the group's dead members have expired.
const copyPatience = 2 * time.Minute

func appendNewest[T any](list []T, item T) []T {
	return append(list[max(0, len(list)+1-maxGaps):], item)
}

// startsAt notes that the source's log start offset is above c.End.
func (t *tracker) startsAt(c *cursor, offset int64, now time.Time) {
	if c.CurrentAt != 0 {
		c.Missed = appendNewest(c.Missed, mirrorstate.Missed{From: c.End, To: offset, Start: c.start(), BehindMs: now.UnixMilli() - c.CurrentAt, Time: now.UnixMilli()})
	}
	basedAt := c.BasedAt
	if c.restart(offset, t.newLog(), now); c.parent != nil {
		c.BasedAt = basedAt
	}
	c.deletedBelow, t.changed = offset, true
}

// judgeMissed decides which of a cursor's missed records are gaps, if a point has read the groups after
// their deletion. A point reads the log start offsets before the groups.
func (t *tracker) judgeMissed(c *cursor, at *target) {
	p := at.point
	c.Missed = slices.DeleteFunc(c.Missed, func(m mirrorstate.Missed) bool {
		partial := slices.ContainsFunc(p.Faults, func(f backupstore.Fault) bool { return f.Subject == backupstore.OfGroups })
		waited := p.began.Sub(time.UnixMilli(m.Time))
		if (partial || at.start < m.To) && waited < mirrorstate.EvidencePatience {
			return false
		}
		if loss := m.Loss(mirrorstate.Evidence{Topic: c.topic.Name, Partition: c.partition, Groups: p.Groups, Partial: partial, Config: at.topic.Config}); loss != "" {
			if mayBeCopy := at.epoch >= mirrorstate.EpochMargin; mayBeCopy && waited < copyPatience {
				return false
			}
			t.logf("Partition %s-%d has a gap: %s", c.topic.Name, c.partition, mirrorstate.Gap{From: m.From, To: m.To, Reason: loss})
			t.gaps = appendNewest(t.gaps, backupstore.Gap{Topic: c.topic.Name, Partition: c.partition, From: m.From, To: m.To, Time: m.Time})
		}
		return true
	})
}
