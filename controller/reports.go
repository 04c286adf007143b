package controller

import (
	"fmt"
	"slices"
	"strings"
)

// This file logs what loses records or takes partitions offline: one line per event and cause,
// however many partitions it concerns.

const (
	partitionsShown = 10  // in a line that lists partitions or topics
	uncleanPerLine  = 100 // every partition that may have lost records is named
)

// reports is the state of these lines. It outlives a resignation.
type reports struct {
	previousController []int32 // the last other broker seen as the controller, if any
	uncleanElections   int
}

func joinIDs(ids []int32) string {
	if len(ids) == 0 {
		return "none"
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}

func countPartitions(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return fmt.Sprintf("%d partitions", n)
}

// listSome joins the first names and counts the rest.
func listSome(names []string) string { return listSomeOf(names, len(names)) }

// listSomeOf is listSome for a list of which only the first names are at hand.
func listSomeOf(names []string, total int) string {
	shown := strings.Join(names[:min(len(names), partitionsShown)], ", ")
	if more := total - partitionsShown; more > 0 {
		shown += fmt.Sprintf(", and %d more", more)
	}
	return shown
}

// reportElections logs the leaders that were elected from the ISR. before has the states that they
// replaced.
func (c *Core) reportElections(elected []TopicPartition, before map[TopicPartition]leadership, s strategy) {
	var shown []string
	clean := 0
	for _, tp := range elected {
		l := c.cluster.partition(tp).leadership
		if !slices.Contains(before[tp].isr, l.leader) {
			continue
		}
		if clean++; clean <= partitionsShown {
			was := "none"
			if before[tp].leader >= 0 {
				was = fmt.Sprint(before[tp].leader)
			}
			shown = append(shown, fmt.Sprintf("%s (leader %d, was %s; ISR %s)", tp, l.leader, was, joinIDs(l.isr)))
		}
	}
	if clean > 0 {
		c.stateChangef(LogInfo, "Elected leaders for %s (%s): %s", countPartitions(clean), s, listSomeOf(shown, clean))
	}
}

// reportBrokers logs a change of the registered brokers, before the cluster's state has it.
func (c *Core) reportBrokers(arrived, bounced, lost, live []int32) {
	report := func(level LogLevel, id int32, what string) {
		c.logf(level, "Broker %d %s; live brokers: %s", id, what, joinIDs(live))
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

// reportBrokersDown names the brokers that a new controller finds missing. No controller saw the
// previous one go.
func (c *Core) reportBrokersDown() error {
	previous := c.reports.previousController
	c.reports.previousController = nil
	expected := map[int32]bool{}
	for _, id := range previous {
		expected[id] = true
	}
	c.cluster.each(func(_ TopicPartition, _ *topic, p *partition) {
		for _, id := range p.assignment.replicas {
			expected[id] = true
		}
	})
	for _, id := range sortedKeys(expected) {
		if c.cluster.brokers[id] != nil {
			continue
		}
		why := "it has replicas and is not registered in ZooKeeper"
		if slices.Contains(previous, id) {
			why = "it was the controller and its ZooKeeper session ended"
		}
		c.logf(LogWarn, "Broker %d is down: %s; live brokers: %s", id, why, joinIDs(c.cluster.registered()))
	}
	return nil
}

// reportFailedElections logs the partitions that got no new leader, by cause.
func (c *Core) reportFailedElections(outcomes map[TopicPartition]error, s strategy) {
	byCause := map[string][]TopicPartition{}
	for _, tp := range sortedPartitions(outcomes) {
		if err := outcomes[tp]; err != nil {
			byCause[err.Error()] = append(byCause[err.Error()], tp)
		}
	}
	for _, cause := range sortedKeys(byCause) {
		tps := byCause[cause]
		var shown []string
		for _, tp := range tps[:min(len(tps), partitionsShown)] {
			name := tp.String()
			if p := c.cluster.partition(tp); p != nil && p.leadership != nil {
				name += " (ISR " + joinIDs(p.leadership.isr) + ")"
			}
			shown = append(shown, name)
		}
		if more := len(tps) - len(shown); more > 0 {
			shown = append(shown, fmt.Sprintf("and %d more", more))
		}
		c.stateChangef(LogWarn, "No leader elected for %s (%s): %s: %s", countPartitions(len(tps)), s, cause, strings.Join(shown, ", "))
	}
}

// reportUncleanElections logs and counts the elections that were written with a leader from outside
// the ISR. before has the states that they replaced.
func (c *Core) reportUncleanElections(elected []TopicPartition, before map[TopicPartition]leadership, s strategy) {
	var unclean []string
	for _, tp := range elected {
		if leader := c.cluster.partition(tp).leadership.leader; !slices.Contains(before[tp].isr, leader) {
			unclean = append(unclean, fmt.Sprintf("%s (leader %d, ISR was %s)", tp, leader, joinIDs(before[tp].isr)))
		}
	}
	c.reports.uncleanElections += len(unclean)
	why := "unclean.leader.election.enable is true"
	if s == forOfflineUnclean {
		why = "an administrator requested it"
	}
	for line := range slices.Chunk(unclean, uncleanPerLine) {
		c.logf(LogWarn, "Unclean leader election for %s, committed records may be lost: no replica in the ISR is online and %s: %s",
			countPartitions(len(line)), why, strings.Join(line, ", "))
	}
}
