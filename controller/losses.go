package controller

import (
	"errors"
	"path"
	"slices"

	"barnabas/internal/extension"
	"barnabas/internal/losses"
	"barnabas/zkstate"
)

// This file records each election that loses committed records, or may, in ZooKeeper, where it stays
// until an operator clears it. The record is written before the partition's state, so a controller
// that fails in between leaves a finding without a loss, and never the reverse.
//
// While a topic has such a record, LeaderAndIsr tells its followers to keep all that they truncate: a
// replica that returns late cannot tell from its high watermark which records were committed.

// lossesByTopic holds losses that are not written yet.
type lossesByTopic map[string][]extension.Loss

// addElection adds the loss of an election without a trusted ISR member. p still has the log reports.
func (all lossesByTopic) addElection(c *Core, tp TopicPartition, p *partition, v electionResult) {
	l := extension.Loss{Partition: tp.Partition, Time: c.now.UnixMilli(), Cause: v.loss, Leader: v.leader, LeaderEpoch: v.leaderEpoch,
		End: -1, Absent: v.missing}
	if won := p.logCheck.logs[v.leader]; won.length == lengthKnown {
		l.End = won.End
	}
	for _, id := range sortedKeys(p.logCheck.logs) {
		l.Committed = max(l.Committed, p.logCheck.logs[id].Committed)
	}
	all[tp.Topic] = append(all[tp.Topic], l)
}

// recordLosses writes losses to ZooKeeper. A failure does not hold up the election.
func (c *Core) recordLosses(all lossesByTopic) error {
	if len(all) == 0 {
		return nil
	}
	if len(c.cluster.topicsWithLosses) == 0 {
		for _, parent := range []string{path.Dir(losses.Root), losses.Root} { // the writes of one batch have no order
			if _, err := c.write(zkstate.Create(parent, nil)); err != nil {
				return err
			}
		}
	}
	for names := sortedKeys(all); len(names) > 0; {
		ops := make([]zkstate.Op, len(names))
		for i, name := range names {
			ops[i] = zkstate.Get(losses.Path(name))
		}
		read, err := c.read(ops...)
		if err != nil {
			return err
		}
		for i, name := range names {
			ops[i] = losses.Add(name, read[i], all[name])
		}
		results, err := c.write(ops...)
		if err != nil {
			return err
		}
		var again []string
		for i, r := range results {
			cleared := read[i].Err == nil && errors.Is(r.Err, zkstate.ErrNoNode)
			created := errors.Is(read[i].Err, zkstate.ErrNoNode) && errors.Is(r.Err, zkstate.ErrNodeExists)
			if cleared || created || errors.Is(r.Err, zkstate.ErrBadVersion) {
				again = append(again, names[i])
			} else if r.Err != nil {
				c.logf(LogError, "Cannot record a possible data loss in %s, so barnabas health will not report it: %v", ops[i].Path, r.Err)
			}
		}
		names = again
	}
	return c.lossesChanged()
}

// lossesChanged reads which topics have losses.
func (c *Core) lossesChanged() (err error) {
	c.cluster.topicsWithLosses, err = c.children(losses.Root)
	return err
}

func (c *cluster) hasLosses(topic string) bool {
	_, found := slices.BinarySearch(c.topicsWithLosses, topic)
	return found
}

// forgetLosses deletes the losses of a topic that is being deleted.
func (c *Core) forgetLosses(topic string) error {
	if !c.cluster.hasLosses(topic) {
		return nil
	}
	return c.deleteNodes(losses.Root, []string{topic})
}
