package controller

import (
	"errors"
	"path"
	"slices"
	"time"

	"barnabas/internal/extension"
	"barnabas/internal/extension/logreport"
	"barnabas/internal/losses"
	"barnabas/zkstate"
)

// This file records each election that loses committed records, or may, in ZooKeeper, where it stays
// until an operator clears it. The record is written before the partition's state, so a controller
// that fails in between leaves a finding without a loss, and never the reverse.
//
// While a topic has such a record, LeaderAndIsr tells its followers to keep all that they truncate: a
// replica that returns late cannot tell from its high watermark which records were committed.
//
// If every replica's log agrees with the leader's, at the election or when it returns, the record
// expires. All of them may still have lost the same records, but no operator could find out more.

const (
	agreedLossLifetime = time.Hour
	lossExpiryInterval = 10 * time.Minute
)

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
	if v.agreed {
		l.LastEpoch, _ = p.logCheck.logs[v.leader].LastEpoch()
		c.awaitReplicas(&l, v.missing)
	}
	all[tp.Topic] = append(all[tp.Topic], l)
}

// awaitReplicas notes that all replicas but the given ones agree with the leader of l.
func (c *Core) awaitReplicas(l *extension.Loss, ids []int32) {
	if l.Awaited = ids; len(ids) == 0 {
		l.Expires = c.now.Add(agreedLossLifetime).UnixMilli()
	}
}

// compareReturned compares the logs with which broker id has returned with the leaders that were
// elected without it.
func (c *Core) compareReturned(id int32, logs map[logreport.Partition]logreport.Log) error {
	topics := map[string]bool{}
	//purecore:anyorder builds a set
	for tp := range logs {
		topics[tp.Topic] = true
	}
	return c.updateLosses(sortedKeys(topics), func(topic string, read zkstate.Result) (zkstate.Op, bool) {
		return losses.Revise(topic, read, c.now, func(l *extension.Loss) bool {
			log, reported := logs[logreport.Partition{Topic: topic, Partition: l.Partition}]
			if !reported || !slices.Contains(l.Awaited, id) {
				return false
			}
			if agreesOnReturn(log, *l) {
				c.awaitReplicas(l, without(l.Awaited, []int32{id}))
			} else {
				l.Awaited = nil
			}
			return true
		})
	})
}

// agreesOnReturn reports whether a log is the one that the leader of l had, or an intact part of it.
func agreesOnReturn(log logreport.Log, l extension.Loss) bool {
	epoch, _ := log.LastEpoch()
	return !log.Doubt.ShowsLoss() && log.Committed <= l.End && epoch == l.LastEpoch &&
		(log.End == l.End || log.End < l.End && log.Doubt == logreport.None)
}

// expireLosses deletes the losses that have expired.
func (c *Core) expireLosses() error {
	c.setLossTimer()
	return c.updateLosses(c.cluster.topicsWithLosses, func(topic string, read zkstate.Result) (zkstate.Op, bool) {
		return losses.Revise(topic, read, c.now, func(*extension.Loss) bool { return false })
	})
}

func (c *Core) setLossTimer() {
	if len(c.cluster.topicsWithLosses) > 0 {
		c.emit(SetTimer{ID: timerLosses, After: lossExpiryInterval})
	}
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
	err := c.updateLosses(sortedKeys(all), func(topic string, read zkstate.Result) (zkstate.Op, bool) {
		return losses.Add(topic, read, all[topic]), true
	})
	if err != nil {
		return err
	}
	return c.lossesChanged()
}

// updateLosses reads the topics' znodes, and makes the writes that update asks for.
func (c *Core) updateLosses(names []string, update func(topic string, read zkstate.Result) (zkstate.Op, bool)) error {
	for len(names) > 0 {
		ops := make([]zkstate.Op, len(names))
		for i, name := range names {
			ops[i] = zkstate.Get(losses.Path(name))
		}
		read, err := c.read(ops...)
		if err != nil {
			return err
		}
		var writes []zkstate.Op
		var written []int // indexes into names
		for i, name := range names {
			if op, needed := update(name, read[i]); needed {
				writes, written = append(writes, op), append(written, i)
			}
		}
		results, err := c.write(writes...)
		if err != nil {
			return err
		}
		var again []string
		for at, r := range results {
			i := written[at]
			cleared := read[i].Err == nil && errors.Is(r.Err, zkstate.ErrNoNode)
			created := errors.Is(read[i].Err, zkstate.ErrNoNode) && errors.Is(r.Err, zkstate.ErrNodeExists)
			if cleared || created || errors.Is(r.Err, zkstate.ErrBadVersion) {
				again = append(again, names[i])
			} else if r.Err != nil {
				c.logf(LogError, "Cannot update the possible data losses in %s, so barnabas health will not report the change: %v", ops[i].Path, r.Err)
			}
		}
		names = again
	}
	return nil
}

// lossesChanged reads which topics have losses.
func (c *Core) lossesChanged() (err error) {
	c.cluster.topicsWithLosses, err = c.children(losses.Root)
	c.setLossTimer()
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
