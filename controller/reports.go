package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
)

// This file logs the events that lose records or take partitions offline. It writes one line per
// event and cause, however many partitions are affected.

// uncleanElectionsPerLine is the number of partitions in one log line about unclean elections. All
// such partitions are logged, in several lines if needed.
const uncleanElectionsPerLine = 100

// reports holds what the controller remembers for the log lines in this file. It is kept when the
// controller resigns.
type reports struct {
	previousController []int32 // the last other broker seen as the controller, if any
	uncleanElections   int
}

// storedElection describes an election whose result was written to ZooKeeper.
type storedElection struct {
	tp      topicref.TopicPartition
	before  leadership
	result  electionResult
	allowed bool // the topic's config or the request allowed an unclean election
}

// reportElections logs the leaders that were elected from the ISR or as eligible leader replicas.
func (c *Core) reportElections(elected []storedElection, s strategy) {
	var shown []string
	clean := 0
	for _, e := range elected {
		l := e.result
		if !slices.Contains(e.before.isr, l.leader) && !l.Eligible {
			continue
		}
		clean++
		if clean <= lists.Shown {
			was := "none"
			if e.before.leader >= 0 {
				was = fmt.Sprint(e.before.leader)
			}
			if l.Eligible {
				was += "; eligible leader replica"
			}
			shown = append(shown, fmt.Sprintf("%s (leader %d, was %s; ISR %s)", e.tp, l.leader, was, lists.Join(l.isr)))
		}
	}
	if clean > 0 {
		c.stateChangef(LogInfo, "Elected leaders for %s (%s): %s", phrase.Count(clean, "partition"), s, lists.AbbreviateFirst(shown, clean))
	}
}

// reportBrokers logs a change of the registered brokers. It is called before the change is applied
// to the cluster's state.
func (c *Core) reportBrokers(arrived, bounced, lost, live []int32) {
	report := func(level LogLevel, id int32, what string) {
		c.logf(level, "Broker %d %s; live brokers: %s", id, what, lists.Join(live))
	}
	for _, id := range arrived {
		report(LogInfo, id, "is up")
	}
	for _, id := range bounced {
		if c.cluster.shuttingDown[id] {
			report(LogInfo, id, "has restarted")
		} else {
			report(LogWarn, id, "has restarted without a controlled shutdown")
		}
	}
	for _, id := range lost {
		if c.cluster.shuttingDown[id] {
			report(LogInfo, id, "is down after a controlled shutdown")
		} else {
			report(LogWarn, id, "is down: its ZooKeeper session ended without a controlled shutdown")
		}
	}
}

// reportBrokersDown logs the brokers that a new controller finds missing, including the previous
// controller, whose failure no controller has logged.
func (c *Core) reportBrokersDown() error {
	previous := c.reports.previousController
	c.reports.previousController = nil
	expected := map[int32]bool{}
	for _, id := range previous {
		expected[id] = true
	}
	c.cluster.each(func(_ topicref.TopicPartition, _ *topic, p *partition) {
		for _, id := range p.assignment.replicas {
			expected[id] = true
		}
	})
	for _, id := range lists.SortedKeys(expected) {
		if c.cluster.brokers[id] != nil {
			continue
		}
		why := "it has replicas and is not registered in ZooKeeper"
		if slices.Contains(previous, id) {
			why = "it was the controller and its ZooKeeper session ended"
		}
		c.logf(LogWarn, "Broker %d is down: %s; live brokers: %s", id, why, lists.Join(c.cluster.registered()))
	}
	return nil
}

// reportFailedElections logs the partitions that got no new leader, by cause.
func (c *Core) reportFailedElections(outcomes map[topicref.TopicPartition]error, s strategy) {
	byCause := map[string][]topicref.TopicPartition{}
	for _, tp := range sortedPartitions(outcomes) {
		// An election that moves a partition off a fenced broker or a damaged log may find nothing
		// to change, because the leader has already changed the ISR. That is not a failure.
		needless := (s == forFenced || s == forDamaged || s == forUnansweredLeader) && errors.Is(outcomes[tp], errNoLeader)
		if err := outcomes[tp]; err != nil && !errors.Is(err, errAwaitingLogs) && !needless {
			byCause[err.Error()] = append(byCause[err.Error()], tp)
		}
	}
	for _, cause := range lists.SortedKeys(byCause) {
		tps := byCause[cause]
		var shown []string
		for _, tp := range tps[:min(len(tps), lists.Shown)] {
			name := tp.String()
			if p := c.cluster.partition(tp); p != nil && p.leadership != nil {
				name += " (ISR " + lists.Join(p.leadership.isr) + ")"
			}
			shown = append(shown, name)
		}
		if more := len(tps) - len(shown); more > 0 {
			shown = append(shown, fmt.Sprintf("and %d more", more))
		}
		c.stateChangef(LogWarn, "No leader elected for %s (%s): %s: %s", phrase.Count(len(tps), "partition"), s, cause, strings.Join(shown, ", "))
	}
}

// reportComparisons logs the leader elections that were decided by comparing the replicas' logs,
// and any committed records that the new leader lacks. An election counts as unclean if the new
// leader was outside the ISR.
func (c *Core) reportComparisons(elected []storedElection, s strategy) {
	byCause := map[string][]string{}
	var compared, timed []string
	for _, e := range elected {
		if !e.result.Compared || e.result.Eligible {
			continue
		}
		if l, witness := e.result.Finding(); l.End >= 0 && l.Committed > l.End {
			c.logf(LogError, "Data loss in partition %s: offsets %d to %d were committed according to the checkpoints of broker %d, "+
				"and the most complete log, on broker %d, does not have them", e.tp, l.End, l.Committed-1, witness, l.Leader)
		}
		leader := e.result.leader
		if e.result.Loss == extension.LossTimed {
			timed = append(timed, fmt.Sprintf("%s (leader %d, without %s)", e.tp, leader, lists.Join(e.result.Missing)))
		}
		if logs := e.result.DescribeLogs(); logs != "" {
			compared = append(compared, fmt.Sprintf("%s (leader %d; %s)", e.tp, leader, logs))
		}
		if slices.Contains(e.before.isr, leader) {
			continue
		}
		c.reports.uncleanElections++
		cause := "no replica in the ISR is online"
		if len(c.cluster.onlineReplicas(e.tp, e.before.isr)) > 0 {
			cause = "the replicas in the ISR may have lost records"
		}
		switch {
		case s == forOfflineUnclean || e.result.Requested:
			cause += " and an administrator requested it"
		case e.allowed:
			cause += " and unclean.leader.election.enable is true"
		default:
			cause += " and another has the most complete log"
		}
		byCause[cause] = append(byCause[cause], fmt.Sprintf("%s (leader %d, ISR was %s)", e.tp, leader, lists.Join(e.before.isr)))
	}
	if len(compared) > 0 {
		c.logf(LogInfo, "Compared the logs of %s and elected the most complete: %s", phrase.Count(len(compared), "partition"), lists.Abbreviate(compared))
	}
	for line := range slices.Chunk(timed, uncleanElectionsPerLine) {
		c.logf(LogWarn, "Stopped waiting for offline replicas of %s after %v (barnabas.election.wait.ms), committed records may be lost: %s",
			phrase.Count(len(line), "partition"), c.cfg.ElectionWait, strings.Join(line, ", "))
	}
	for _, cause := range lists.SortedKeys(byCause) {
		for line := range slices.Chunk(byCause[cause], uncleanElectionsPerLine) {
			c.logf(LogWarn, "Unclean leader election for %s, committed records may be lost: %s: %s",
				phrase.Count(len(line), "partition"), cause, strings.Join(line, ", "))
		}
	}
}
