package controller

import (
	"errors"
	"slices"
	"time"

	"barnabas/controller/internal/logcheck"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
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

// addElection adds the loss of an election without a trusted ISR member.
func (all lossesByTopic) addElection(c *Core, tp topicref.TopicPartition, v electionResult) {
	l, _ := v.Finding()
	l.Partition, l.Time, l.LeaderEpoch = tp.Partition, c.now.UnixMilli(), v.leaderEpoch
	if v.Agreed {
		c.awaitReplicas(&l, v.Missing)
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
func (c *Core) compareReturned(id int32, logs map[topicref.TopicPartition]logreport.Log) error {
	topics := map[string]bool{}
	//purecore:anyorder builds a set
	for tp := range logs {
		topics[tp.Topic] = true
	}
	return c.updateLosses(lists.SortedKeys(topics), func(topic string, read zkstate.Result) (zkstate.Op, bool) {
		return losses.Revise(topic, read, c.now, func(l *extension.Loss) bool {
			log, reported := logs[topicref.TopicPartition{Topic: topic, Partition: l.Partition}]
			if !reported || !slices.Contains(l.Awaited, id) {
				return false
			}
			if logcheck.AgreesOnReturn(log, *l) {
				c.awaitReplicas(l, lists.Without(l.Awaited, []int32{id}))
			} else {
				l.Awaited = nil
			}
			return true
		})
	})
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
		if err := c.zk.CreateWithParent(losses.Root); err != nil {
			return err
		}
	}
	err := c.updateLosses(lists.SortedKeys(all), func(topic string, read zkstate.Result) (zkstate.Op, bool) {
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
		read, err := c.zk.Read(ops...)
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
		results, err := c.zk.Write(writes...)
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

// forgetLosses deletes the losses of topics that are being deleted.
func (c *Core) forgetLosses(topics []string) error {
	withLosses := slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return !c.cluster.hasLosses(name) })
	return c.zk.DeleteChildren(losses.Root, withLosses)
}
