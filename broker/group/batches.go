package group

import (
	"slices"

	"barnabas/broker/coordinator"
	"barnabas/broker/group/consumergroup"
)

// batchBytes is the size at which records that need not be atomic are split into batches. It is far
// below the default max.message.bytes, to leave room for the records of one more large request and
// for rewriting the keys of a failed write.
const batchBytes = 64 << 10

// countFitting returns how many leading records fit into one batch; at least one, if there are any.
func countFitting(records []coordinator.KeyValue) int {
	const framing = 12
	bytes := 0
	for i, r := range records {
		bytes += framing + len(r.Key) + len(r.Value)
		if bytes > batchBytes && i > 0 {
			return i
		}
	}
	return len(records)
}

func (c *Core) appendUnawaited(records []coordinator.KeyValue) {
	for len(records) > 0 {
		n := countFitting(records)
		c.out.Appends = append(c.out.Appends, &coordinator.Append{Records: records[:n:n]})
		records = records[n:]
	}
}

func tombstones(group string, keys []consumergroup.Key) (records []coordinator.KeyValue) {
	for _, key := range keys {
		records = append(records, coordinator.KeyValue{Key: key.Encode(group)})
	}
	return records
}

// replaceByClassic writes the classic group's record, and tombstones for the consumer group records
// in g.leftover. If that takes several batches, the classic record goes first, because loading
// ignores any consumer group records that precede it in the log.
func (c *Core) replaceByClassic(g *group, classic coordinator.KeyValue) {
	rest := tombstones(g.name, g.leftoverConsumerKeys)
	first := []coordinator.KeyValue{classic}
	if all := slices.Concat(rest, first); countFitting(all) == len(all) {
		first, rest = all, nil
	}
	c.out.Appends = append(c.out.Appends, &coordinator.Append{Name: g.name, Records: first, Alone: true})
	c.appendUnawaited(rest)
}

// trimLeftoverRecords reports whether g.leftover has too many keys to overwrite in the first write
// of a new consumer group. If so, it writes tombstones for those keys one batch at a time, until
// the remaining keys fit.
func (c *Core) trimLeftoverRecords(g *group) bool {
	if g.reducing {
		return true
	}
	records := tombstones(g.name, g.leftoverConsumerKeys)
	n := countFitting(records)
	if n == len(records) {
		return false
	}
	g.reducing = true
	c.out.Appends = append(c.out.Appends, &coordinator.Append{Records: records[:n], Alone: true, Done: func(_, _ int64, err error) {
		g.reducing = false
		if err == nil && g.state != Dead {
			g.leftoverConsumerKeys = g.leftoverConsumerKeys[n:]
			c.trimLeftoverRecords(g)
		}
	}})
	return true
}
