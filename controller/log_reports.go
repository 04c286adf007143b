package controller

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/logcheck"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/wire"
)

// This file connects package logcheck to the brokers and the timers. A Barnabas broker adds a report
// to its LeaderAndIsr response for each partition that has no leader, and for each in which it is an
// ISR member that may have lost records. Every online replica gets a LeaderAndIsr request when a
// partition loses its leader, so no other request is needed.

// listOffsetsVersion is the version of the request that reads a follower's log end offset. Every
// supported broker has it.
const listOffsetsVersion = 5

// errAwaitingLogs means that a leader election waits for brokers to report on their logs. A
// broker's response or TimerReports resumes the election, so this error is not logged.
var errAwaitingLogs = fmt.Errorf("%w until the online replicas have reported their logs", errNoLeader)

// noteReplicaRestart keeps a restarted broker's replica from being elected until that broker has
// responded to a LeaderAndIsr request.
func (p *partition) noteReplicaRestart(id int32) {
	p.check.RestartTimeout()
	if p.leadership != nil && len(p.assignment.replicas) > 1 && slices.Contains(p.leadership.isr, id) {
		p.check.Distrust(id)
	}
}

// keepUntilSurvivorResponds keeps failed Barnabas brokers in the ISRs whose other members are only
// presumed to be up. It must follow Check.Offline.
func (c *Core) keepUntilSurvivorResponds(gone []replica) error {
	byBroker := map[int32][]*partition{}
	for _, r := range gone {
		p := c.cluster.partition(r.TopicPartition)
		if c.cluster.brokers[r.broker] == nil && p.check.AwaitsSurvivor() && slices.Contains(p.leadership.isr, r.broker) {
			byBroker[r.broker] = append(byBroker[r.broker], p)
		}
	}
	reporting, err := c.barnabasBrokers(lists.SortedKeys(byBroker))
	for _, id := range reporting {
		for _, p := range byBroker[id] {
			p.check.Distrust(id)
		}
	}
	return err
}

// deferElection arranges for an election to be resumed, and returns its error.
func (c *Core) deferElection(tp topicref.TopicPartition, r logcheck.Result, s strategy) error {
	if s != forOffline && s != forOfflineUnclean {
		return errNoLeader
	}
	var deadline time.Time
	if c.cfg.ElectionWait > 0 {
		deadline = c.now.Add(c.cfg.ElectionWait)
	}
	check := &c.cluster.partition(tp).check
	d := check.Defer(r, s == forOfflineUnclean, deadline)
	c.setWaitTimer(check.WaitEnds())
	c.outbox.startReportTimer = c.outbox.startReportTimer || d.StartTimer
	for _, id := range d.AskLength {
		partitionSetFor(&c.outbox.lengths, id).add(tp, false)
	}
	switch {
	case len(r.Pending) > 0, d.Repeated && s == forOffline:
		return errAwaitingLogs
	case len(r.Missing) == 0:
		return errNoLeader
	}
	limit := "if they are gone for good, run an unclean election"
	if !check.WaitEnds().IsZero() {
		limit = fmt.Sprintf("for at most %v, barnabas.election.wait.ms; %s", c.cfg.ElectionWait, limit)
	}
	return fmt.Errorf("no online replica is known to have all committed records; waiting for brokers %s to compare logs (%s)",
		lists.Join(r.Missing), limit)
}

// setWaitTimer leaves a running timer alone. That fires earlier, since all waits are equally long.
func (c *Core) setWaitTimer(at time.Time) {
	if at.After(c.now) && !c.cluster.waitTimerRunning {
		c.cluster.waitTimerRunning = true
		c.emit(SetTimer{ID: timerElectionWait, After: at.Sub(c.now)})
	}
}

// endWaits holds the elections that have waited long enough, and sets the timer for the next.
func (c *Core) endWaits() error {
	var next time.Time
	due := c.cluster.partitionsWhere(func(_ topicref.TopicPartition, _ *topic, p *partition) bool {
		if at := p.check.WaitEnds(); at.After(c.now) && (next.IsZero() || at.Before(next)) {
			next = at
		}
		return p.check.HasWaited(c.now)
	})
	c.cluster.waitTimerRunning = false
	c.setWaitTimer(next)
	return c.resumeElections(due, nil)
}

// handleLogReportTimeout resumes the elections that have waited for logcheck.ReportTimeout.
func (c *Core) handleLogReportTimeout() error {
	return c.resumeElections(c.cluster.partitionsWhere(func(_ topicref.TopicPartition, t *topic, p *partition) bool {
		return !t.beingDeleted && p.state == offlinePartition && p.check.TimeOutReports()
	}), nil)
}

// storeLogReports passes broker id's response to logcheck.Check.Responded. short has the partitions
// that the broker leads although its log ends below its checkpoints, or is gone.
func (c *Core) storeLogReports(id int32, req *kmsg.LeaderAndISRRequest, resp *kmsg.LeaderAndISRResponse,
	codes []partitionCode) (due, confirmed []topicref.TopicPartition, short lossesByTopic) {
	if req.ControllerEpoch != c.cluster.epoch {
		return nil, nil, nil
	}
	short = lossesByTopic{}
	reports := logreport.Attached(resp)
	var sentEpochs map[topicref.TopicPartition]int32
	for _, result := range codes {
		tp, p := result.tp, c.cluster.partition(result.tp)
		inService := p != nil && p.leadership != nil && !c.cluster.beingDeleted(tp.Topic)
		if !inService || result.code == kerr.KafkaStorageError.Code {
			continue
		}
		now := p.leadership
		log, reported := reports[tp]
		if !reported && now.leader != noLeader && !p.check.ExpectsResponses() {
			continue
		}
		if sentEpochs == nil {
			sentEpochs = leaderEpochsSent(req)
		}
		epoch, named := sentEpochs[tp]
		if !named {
			continue
		}
		if now.leader == id && log.Doubt == logreport.None && log.Committed > log.End {
			short[tp.Topic] = append(short[tp.Topic], extension.Loss{Partition: tp.Partition, Time: c.now.UnixMilli(), Cause: extension.LossShortLog,
				Leader: id, LeaderEpoch: now.leaderEpoch, End: log.End, Committed: log.Committed})
		}
		if log.Emptied {
			short[tp.Topic] = append(short[tp.Topic], extension.Loss{Partition: tp.Partition, Time: c.now.UnixMilli(), Cause: extension.LossEmptied,
				Leader: id, LeaderEpoch: now.leaderEpoch})
		}
		accepted := result.code == 0 || result.code == kerr.StaleControllerEpoch.Code
		response := logcheck.Response{Log: log, Reported: reported, Accepted: accepted, LeaderEpoch: epoch}
		isDue, isConfirmed := p.check.Responded(id, response, now.leader, now.isr)
		if p.check.IsIneligible(id) && slices.Contains(now.limit.Eligible(), id) {
			c.outbox.updateAllBrokers(tp)
		}
		if isDue {
			due = append(due, tp)
		}
		if isConfirmed {
			confirmed = append(confirmed, tp)
		}
	}
	c.outbox.flush(c)
	return due, confirmed, short
}

// handleListOffsetsResponse stores the log end offsets of a broker that sends no log reports, and
// resumes the leader elections that waited for them.
func (c *Core) handleListOffsetsResponse(id int32, resp *kmsg.ListOffsetsResponse) error {
	var due []topicref.TopicPartition
	for _, t := range resp.Topics {
		for _, r := range t.Partitions {
			tp := topicref.TopicPartition{Topic: t.Topic, Partition: r.Partition}
			p, err := c.cluster.partition(tp), kerr.ErrorForCode(r.ErrorCode)
			if p == nil || !p.check.LengthReceived(id, r.Offset, err) {
				continue
			}
			if err != nil {
				c.logf(LogWarn, "Broker %d did not tell the log end offset of partition %s: %v", id, tp, err)
			}
			due = append(due, tp)
		}
	}
	return c.resumeElections(due, nil)
}

// resumeElections runs the elections that new log reports made possible or necessary, and completes
// the reassignments that waited for those reports.
func (c *Core) resumeElections(due, confirmed []topicref.TopicPartition) error {
	due = slices.DeleteFunc(due, func(tp topicref.TopicPartition) bool {
		p := c.cluster.partition(tp)
		// Skip partitions that have got a leader or were deleted in the meantime.
		return p == nil || !p.check.IsOpen() || c.cluster.beingDeleted(tp.Topic)
	})
	slices.SortFunc(due, topicref.TopicPartition.Compare)
	if len(due) > 0 {
		outcomes, err := c.bringOnline(due, forOffline)
		if err != nil {
			return err
		}
		led := slices.DeleteFunc(slices.Clone(due), func(tp topicref.TopicPartition) bool {
			return outcomes[tp] == nil || c.cluster.partition(tp).leadership.leader == noLeader
		})
		if err := c.dropLeaders(led); err != nil {
			return err
		}
	}
	c.cluster.markDue(completeIfCaughtUp, confirmed...)
	return nil
}

// dropLeaders makes partitions leaderless and keeps their ISRs, so that every replica sends a log
// report.
func (c *Core) dropLeaders(tps []topicref.TopicPartition) error {
	failed := map[topicref.TopicPartition]error{}
	written, err := c.updateStates(tps, failed, func(_ topicref.TopicPartition, l leadership) (leadership, bool) {
		return l.withLeader(noLeader, l.isr), true
	})
	if err != nil {
		return err
	}
	for _, tp := range sortedPartitions(written) {
		p := c.cluster.partition(tp)
		p.setLeadership(written[tp])
		c.outbox.leaderAndISR(c, c.cluster.onlineReplicas(tp, p.assignment.replicas), tp, false)
	}
	c.reportFailedElections(failed, forOffline)
	c.outbox.flush(c)
	return nil
}

// setLeadership stores a partition's leader and ISR after a change other than a leader election.
func (p *partition) setLeadership(l leadership) {
	if l.leader == noLeader && p.leadership != nil && p.leadership.leader != noLeader {
		p.check.Leaderless(l.leaderEpoch)
		if p.state == onlinePartition {
			p.state = offlinePartition
		}
	}
	p.leadership = &l
}

// flushListOffsets sends the queued ListOffsets requests. They ask brokers that send no log
// reports, such as Apache Kafka, for their log end offsets.
func (o *outbox) flushListOffsets(c *Core) {
	for _, id := range lists.SortedKeys(o.lengths) {
		var targets []wire.Target
		for _, name := range o.lengths[id].topics() {
			for number := range o.lengths[id].of(name) {
				targets = append(targets, wire.NewTarget(name, number, wire.AnyLeaderEpoch))
			}
		}
		req := wire.NewListOffsets(wire.DebuggingReplicaID, wire.LatestTimestamp, targets...)
		req.Version = listOffsetsVersion
		c.send(id, req)
	}
	if o.startReportTimer {
		c.emit(SetTimer{ID: TimerReports, After: logcheck.ReportTimeout})
	}
}
