package controller

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/engine/peerclient"
	"barnabas/internal/extension"
	"barnabas/internal/extension/logreport"
	"barnabas/zkstate"
)

// This file collects log reports: what brokers say about their logs, which comparison.go uses to
// elect a leader. A Barnabas broker adds a report to its LeaderAndIsr response for each partition
// that has no leader, and for each in which it is an ISR member that may have lost records. Every
// online replica gets a LeaderAndIsr request when a partition loses its leader, so no other request
// is needed.

// reportTimeout is how long a leader election waits for an online broker to report on its log, in
// cases where the election can also be decided without that report.
const reportTimeout = 5 * time.Second

// listOffsetsVersion is the version of the request that reads a follower's log end offset. Every
// supported broker has it.
const listOffsetsVersion = 5

// errAwaitingLogs means that a leader election waits for brokers to report on their logs. A
// broker's response or TimerReports resumes the election, so this error is not logged.
var errAwaitingLogs = fmt.Errorf("%w until the online replicas have reported their logs", errNoLeader)

// logCheck is the state of a partition whose election depends on log reports. Most partitions have
// none.
type logCheck struct {
	// unconfirmed are the ISR members that have restarted and not responded since, that reported a
	// possible loss of records, or that are down while others are only presumed to be up.
	unconfirmed []int32
	// presumed are the ISR members that seem to have stayed up during a failover in which another
	// member or the new controller restarted. Their sessions may have outlived them, so the
	// unconfirmed members stay in the ISR until one of these has responded.
	presumed []int32
	logs     map[int32]replicaLog
	missing  []int32   // the brokers named in the last "waiting for" log line
	waitEnds time.Time // when the election stops waiting for offline replicas; zero: never

	waiting      bool // an election is deferred, and the next log report resumes it
	timerRunning bool // TimerReports is running for this partition
	overdue      bool // TimerReports has fired, so the election stops waiting for online brokers
	requested    bool // an administrator has asked for an unclean election
}

func (p *partition) ensureLogCheck() *logCheck {
	if p.logCheck == nil {
		p.logCheck = &logCheck{logs: map[int32]replicaLog{}}
	}
	return p.logCheck
}

func (p *partition) unconfirmedISRMembers() []int32 {
	if p.logCheck == nil {
		return nil
	}
	return p.logCheck.unconfirmed
}

// awaitsSurvivor reports whether the unconfirmed ISR member id stays so until a presumed member has
// responded.
func (p *partition) awaitsSurvivor(id int32) bool {
	return slices.Contains(p.unconfirmedISRMembers(), id) && len(p.logCheck.presumed) > 0
}

func (p *partition) markUnconfirmed(id int32) {
	if v := p.ensureLogCheck(); !slices.Contains(v.unconfirmed, id) {
		v.unconfirmed = append(v.unconfirmed, id)
	}
}

// noteReplicaRestart keeps a restarted broker's replica from being elected until that broker has
// responded to a LeaderAndIsr request.
func (p *partition) noteReplicaRestart(id int32) {
	if v := p.logCheck; v != nil {
		v.timerRunning, v.overdue = false, false
	}
	if p.leadership != nil && len(p.assignment.replicas) > 1 && slices.Contains(p.leadership.isr, id) {
		p.markUnconfirmed(id)
	}
}

// forgetLog drops the log report of a replica that is gone.
func (p *partition) forgetLog(id int32) {
	if v := p.logCheck; v != nil {
		delete(v.logs, id)
		v.unconfirmed, v.presumed = without(v.unconfirmed, []int32{id}), without(v.presumed, []int32{id})
	}
}

// keepUntilSurvivorResponds keeps failed Barnabas brokers in the ISRs whose other members are only
// presumed to be up. It must follow forgetLog.
func (c *Core) keepUntilSurvivorResponds(gone []replica) error {
	byBroker := map[int32][]*partition{}
	for _, r := range gone {
		p := c.cluster.partition(r.TopicPartition)
		if c.cluster.brokers[r.broker] == nil && p.logCheck != nil && len(p.logCheck.presumed) > 0 && slices.Contains(p.leadership.isr, r.broker) {
			byBroker[r.broker] = append(byBroker[r.broker], p)
		}
	}
	reporting, err := c.barnabasBrokers(sortedKeys(byBroker))
	for _, id := range reporting {
		for _, p := range byBroker[id] {
			p.markUnconfirmed(id)
		}
	}
	return err
}

// applyElection stores the result of an election, and drops the log reports, which are now stale.
func (p *partition) applyElection(v electionResult) {
	old, stays := p.logCheck, func(id int32) bool { return slices.Contains(v.isr, id) }
	p.leadership, p.lastElectionEpoch, p.logCheck = new(v.leadership), v.leaderEpoch, nil
	if old != nil && !v.compared && (slices.ContainsFunc(old.unconfirmed, stays) || slices.Contains(old.presumed, v.leader)) {
		next := p.ensureLogCheck()
		next.unconfirmed, next.presumed = filterIDs(old.unconfirmed, stays), filterIDs(old.presumed, stays)
	}
}

// deferElection records which replicas an election waits for, and returns the election's error.
func (c *Core) deferElection(tp TopicPartition, v electionResult, s strategy) error {
	p := c.cluster.partition(tp)
	if s != forOffline && s != forOfflineUnclean || p.logCheck == nil && len(v.pending)+len(v.missing) == 0 {
		return errNoLeader
	}
	state := p.ensureLogCheck()
	state.waiting = len(v.pending)+len(v.missing) > 0
	c.startOrStopWait(state, v)
	state.requested = len(v.pending) > 0 && (state.requested || s == forOfflineUnclean)
	for _, id := range slices.Concat(v.pending, v.missing) {
		if state.logs[id].length == lengthNotRequested {
			state.logs[id] = replicaLog{length: lengthRequested}
			partitionSetFor(&c.outbox.lengths, id).add(tp, false)
		}
	}
	switch {
	case len(v.pending) > 0:
		c.outbox.startReportTimer = c.outbox.startReportTimer || !state.timerRunning
		state.timerRunning = true
		return errAwaitingLogs
	case len(v.missing) > 0 && s == forOffline && slices.Equal(v.missing, state.missing):
		return errAwaitingLogs
	case len(v.missing) > 0:
		state.missing = v.missing
		limit := "if they are gone for good, run an unclean election"
		if !state.waitEnds.IsZero() {
			limit = fmt.Sprintf("for at most %v, barnabas.election.wait.ms; %s", c.cfg.ElectionWait, limit)
		}
		return fmt.Errorf("no online replica is known to have all committed records; waiting for brokers %s to compare logs (%s)",
			joinIDs(v.missing), limit)
	}
	return errNoLeader
}

// handleLogReportTimeout resumes the elections that have waited for reportTimeout.
func (c *Core) handleLogReportTimeout() error {
	due := c.cluster.partitionsWhere(func(_ TopicPartition, t *topic, p *partition) bool {
		return !t.beingDeleted && p.state == offlinePartition && p.logCheck != nil && p.logCheck.timerRunning && !p.logCheck.overdue
	})
	for _, tp := range due {
		c.cluster.partition(tp).logCheck.overdue = true
	}
	return c.resumeElections(due, nil)
}

// storeLogReports stores the log reports in broker id's LeaderAndIsr response. due lists the
// partitions that now need a leader election. confirmed lists those in which the broker was an
// unconfirmed ISR member and has now reported no loss of records. short has those that it leads
// although its log ends below its checkpoints.
func (c *Core) storeLogReports(id int32, req *kmsg.LeaderAndISRRequest, resp *kmsg.LeaderAndISRResponse,
	codes []partitionCode) (due, confirmed []TopicPartition, short lossesByTopic) {
	if req.ControllerEpoch != c.cluster.epoch {
		return nil, nil, nil
	}
	short = lossesByTopic{}
	reports := logreport.Attached(resp)
	var sentEpochs map[TopicPartition]int32
	for _, result := range codes {
		tp := result.tp
		p := c.cluster.partition(tp)
		if p == nil || p.leadership == nil || result.code == kerr.KafkaStorageError.Code || c.cluster.beingDeleted(tp.Topic) {
			continue
		}
		report, reported := reports[logreport.Partition(tp)]
		leaderless := p.leadership.leader == noLeader
		if !reported && !leaderless && p.logCheck == nil {
			continue
		}
		if sentEpochs == nil {
			sentEpochs = leaderEpochsSent(req)
		}
		epoch, named := sentEpochs[tp]
		if named && p.leadership.leader == id && report.Doubt == logreport.None && report.Committed > report.End {
			short[tp.Topic] = append(short[tp.Topic], extension.Loss{Partition: tp.Partition, Time: c.now.UnixMilli(), Cause: extension.LossShortLog,
				Leader: id, LeaderEpoch: p.leadership.leaderEpoch, End: report.End, Committed: report.Committed})
		}
		if !named || epoch < p.lastElectionEpoch || !leaderless && p.awaitsSurvivor(id) {
			continue
		}
		survived := p.logCheck != nil && slices.Contains(p.logCheck.presumed, id)
		if survived {
			p.logCheck.presumed = nil
		}
		if report.Doubt != logreport.None {
			p.markUnconfirmed(id)
		} else if slices.Contains(p.unconfirmedISRMembers(), id) {
			p.logCheck.unconfirmed = without(p.logCheck.unconfirmed, []int32{id})
			confirmed = append(confirmed, tp)
		}
		if !leaderless {
			if report.Doubt != logreport.None || survived && len(p.logCheck.unconfirmed) > 0 {
				due = append(due, tp)
			} else if p.logCheck != nil && len(p.logCheck.unconfirmed)+len(p.logCheck.presumed) == 0 {
				p.logCheck = nil
			}
			continue
		}
		if _, awaited := p.awaitedAcks[id]; !awaited && epoch >= p.leaderlessSince {
			p.noteLog(id, report, reported)
		}
		if p.ensureLogCheck().waiting || slices.Contains(p.leadership.isr, id) {
			due = append(due, tp)
		}
	}
	return due, confirmed, short
}

func (p *partition) noteLog(id int32, report logreport.Log, reported bool) {
	logs := p.ensureLogCheck().logs
	if old, known := logs[id]; reported {
		logs[id] = replicaLog{Log: report}
	} else if !known || old.length == lengthFailed {
		logs[id] = replicaLog{length: lengthNotRequested}
	}
}

// handleListOffsetsResponse stores the log end offsets of a broker that sends no log reports, and
// resumes the leader elections that waited for them.
func (c *Core) handleListOffsetsResponse(id int32, resp *kmsg.ListOffsetsResponse) error {
	var due []TopicPartition
	for _, t := range resp.Topics {
		for _, r := range t.Partitions {
			tp := TopicPartition{t.Topic, r.Partition}
			p := c.cluster.partition(tp)
			if p == nil || p.logCheck == nil || p.logCheck.logs[id].length != lengthRequested {
				continue
			}
			p.logCheck.logs[id] = replicaLog{Log: logreport.Log{End: r.Offset}}
			if r.ErrorCode != 0 {
				c.logf(LogWarn, "Broker %d did not tell the log end offset of partition %s: %v", id, tp, kerr.ErrorForCode(r.ErrorCode))
				p.logCheck.logs[id] = replicaLog{length: lengthFailed}
			}
			due = append(due, tp)
		}
	}
	return c.resumeElections(due, nil)
}

// resumeElections runs the elections that new log reports made possible or necessary, and completes
// the reassignments that waited for those reports.
func (c *Core) resumeElections(due, confirmed []TopicPartition) error {
	due = slices.DeleteFunc(due, func(tp TopicPartition) bool {
		p := c.cluster.partition(tp)
		// Skip partitions that have got a leader or were deleted in the meantime.
		return p == nil || p.logCheck == nil || c.cluster.beingDeleted(tp.Topic)
	})
	slices.SortFunc(due, comparePartitions)
	if len(due) > 0 {
		outcomes, err := c.bringOnline(due, forOffline)
		if err != nil {
			return err
		}
		led := slices.DeleteFunc(slices.Clone(due), func(tp TopicPartition) bool {
			return outcomes[tp] == nil || c.cluster.partition(tp).leadership.leader == noLeader
		})
		if err := c.dropLeaders(led); err != nil {
			return err
		}
	}
	for _, tp := range confirmed {
		if err := c.completeIfCaughtUp(tp); err != nil {
			return err
		}
	}
	return nil
}

// dropLeaders makes partitions leaderless and keeps their ISRs, so that every replica sends a log
// report.
func (c *Core) dropLeaders(tps []TopicPartition) error {
	for len(tps) > 0 {
		failed := map[TopicPartition]error{}
		current, err := c.readStates(tps, failed)
		if err != nil {
			return err
		}
		read := sortedPartitions(current)
		ops := make([]zkstate.Op, len(read))
		for i, tp := range read {
			l := current[tp].withLeader(noLeader, current[tp].isr)
			l.controllerEpoch = c.cluster.epoch
			current[tp], ops[i] = l, zkstate.Set(zkstate.PartitionStatePath(tp.Topic, tp.Partition), encodeState(l), l.version)
		}
		results, err := c.write(ops...)
		if err != nil {
			return err
		}
		tps = nil
		for i, tp := range read {
			switch l, p := current[tp], c.cluster.partition(tp); {
			case results[i].Err == nil:
				l.version = results[i].Stat.Version
				p.setLeadership(l)
				c.outbox.leaderAndISR(c, c.cluster.onlineReplicas(tp, p.assignment.replicas), tp, false)
			case errors.Is(results[i].Err, zkstate.ErrBadVersion):
				tps = append(tps, tp)
			default:
				failed[tp] = results[i].Err
			}
		}
		c.reportFailedElections(failed, forOffline)
		c.outbox.flush(c)
	}
	return nil
}

// setLeadership stores a partition's leader and ISR after a change other than a leader election.
func (p *partition) setLeadership(l leadership) {
	if l.leader == noLeader && p.leadership != nil && p.leadership.leader != noLeader {
		p.leaderlessSince = l.leaderEpoch
		if p.state == onlinePartition {
			p.state = offlinePartition
		}
	}
	p.leadership = &l
}

// flushListOffsets sends the queued ListOffsets requests. They ask brokers that send no log
// reports, such as Apache Kafka, for their log end offsets.
func (o *outbox) flushListOffsets(c *Core) {
	for _, id := range sortedKeys(o.lengths) {
		var targets []peerclient.Target
		for _, name := range o.lengths[id].topics() {
			for number := range o.lengths[id].of(name) {
				targets = append(targets, peerclient.NewTarget(name, number, peerclient.AnyEpoch))
			}
		}
		req := peerclient.ListOffsets(peerclient.DebuggingConsumer, peerclient.Latest, targets...)
		req.Version = listOffsetsVersion
		c.send(id, req)
	}
	if o.startReportTimer {
		c.emit(SetTimer{ID: TimerReports, After: reportTimeout})
	}
}
