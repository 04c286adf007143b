package health

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/plan"
)

const notReassignableAdvice = "fix the critical findings and let running reassignments finish, then run doctor again for the command"

// duplicateReplicas finds partitions whose assignment lists a broker twice. It suggests no command,
// since a reassignment would be unsafe: only Apache Kafka's controller keeps a duplicate, and it
// treats a reassignment that drops the duplicate as the removal of that broker's replica.
func (d doctor) duplicateReplicas() []finding.Finding {
	f := finding.Finding{Rule: "duplicate_replicas",
		Summary: "partitions whose assignment names a broker twice: they have fewer copies than their replication factor"}
	d.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		if sorted := slices.Sorted(slices.Values(p.Replicas)); len(slices.Compact(sorted)) < len(p.Replicas) {
			f.Add(name.String(), subjectOf(name))
		}
	})
	f.Summary += " (" + phrase.FirstFew(f.Subjects, 3) + ")"
	return findingIfAffected(f)
}

// stalledReassignments finds reassignments that will not finish by themselves.
func (d doctor) stalledReassignments() []finding.Finding {
	stalled := func(summary, advice string) finding.Finding {
		return finding.Finding{Rule: "reassignment_stalled", Summary: summary, Advice: advice, Inspect: []string{d.command("reassign list")}}
	}
	blocked := stalled("a target replica is offline, so reassignments cannot finish", "")
	needed := stalled("a target replica is offline, so reassignments cannot finish, and their new replicas are needed in the ISR",
		"start the broker or repair its log directory, or drain it if it is lost. Do not cancel the reassignments: that deletes in-sync replicas")
	leaderless := stalled("there is no leader to copy from, so reassignments cannot finish", "bring the partition back online")
	throttled := stalled("the throttle may be too low: the throttled reassignments did not advance while they were observed, or need more than a week",
		"remove the throttle, or raise it with 'barnabas reassign throttle RATE'. Under a low throttle, copying pauses between fetches")
	idle := stalled("the new replicas fetch nothing, so reassignments make no progress",
		"check the logs of the target brokers, and that they can reach the leader")
	damaged := stalled("all target replicas are damaged, so reassignments keep the old replicas",
		"see the findings on damaged records: the reassignments finish once those are repaired or skipped")
	isStalled := lists.Set(d.s.StalledMoves)
	left, cancel := cluster.BytesLeft(d.s.Stored(), d.s.Moves), plan.Assignment{}
	d.eachPartition(func(t cluster.Topic, p cluster.Partition, name plan.Partition) {
		m, moving := d.s.Moves[name]
		if !moving {
			return
		}
		const week = 7 * 24 * time.Hour
		rate, limited := d.throttleOf(t, m)
		stopped := isStalled[name]
		offline := slices.DeleteFunc(m.Target(), func(id int32) bool { return d.online(p, id) })
		switch {
		case p.Unavailable():
			leaderless.Add(name.String(), subjectOf(name))
		case len(offline) > 0 && impact.OfCancel(p, m).LosesInSyncReplica():
			needed.Add(name.String(), subjectOf(name))
			needed.Cause = append(needed.Cause, finding.Brokers(offline...)...)
		case len(offline) > 0:
			blocked.Add(name.String(), subjectOf(name))
			blocked.Cause = append(blocked.Cause, finding.Brokers(offline...)...)
			cancel[name] = m.Origin()
		case len(m.Removing) > 0 && !slices.ContainsFunc(plan.Without(m.Replicas, m.Removing), func(id int32) bool { return !d.isDamaged(name, id) }):
			damaged.Add(name.String(), subjectOf(name))
		case limited && (stopped || rate > 0 && left[name]/rate > int64(week.Seconds())):
			throttled.Add(name.String(), subjectOf(name))
		case stopped:
			idle.Add(name.String(), subjectOf(name))
		}
	})
	throttled.Commands = []string{d.command("reassign throttle", "off")}
	blocked.Commands = []string{d.command("reassign cancel", "--all")}
	if len(cancel) < len(d.s.Moves) {
		blocked.Commands = []string{echoAssignmentPipe(cancel) + d.command("reassign cancel", "-")}
	}
	found := slices.Concat(findingIfAffected(blocked), findingIfAffected(needed), findingIfAffected(leaderless), findingIfAffected(damaged), findingIfAffected(throttled), findingIfAffected(idle))
	for i, f := range found {
		found[i].Summary += " (" + phrase.FirstFew(f.Subjects, 3) + ")"
	}
	return found
}

// throttleOf is the lowest replication throttle of a reassignment; 0 if brokers hide its value.
func (d doctor) throttleOf(t cluster.Topic, m cluster.Move) (rate int64, throttled bool) {
	if len(throttledReplicas(t)) == 0 {
		return 0, false
	}
	for _, id := range m.Replicas {
		for _, set := range slices.Concat(d.s.Throttles[id], d.s.DefaultThrottles) {
			if set.Name == cluster.LogDirThrottleRate {
				continue
			}
			if n, err := strconv.ParseInt(set.Value, 10, 64); err == nil && (rate == 0 || n < rate) {
				rate = n
			}
			throttled = true
		}
	}
	return rate, throttled
}

// throttledReplicas are the names of the throttle configs that a topic overrides.
func throttledReplicas(t cluster.Topic) (names []string) {
	for _, o := range t.Overrides {
		if (o.Name == cluster.LeaderThrottleReplicas || o.Name == cluster.FollowerThrottleReplicas) && o.Value != "" {
			names = append(names, o.Name)
		}
	}
	return names
}

func (d doctor) leftoverThrottles() []finding.Finding {
	if d.s.Moves == nil || len(d.s.Moves) > 0 || d.movesBetweenDirs() {
		return nil // the reassignments are unknown, or some still need the throttles
	}
	h := newSplitFinding(finding.Finding{Rule: "leftover_throttles",
		Summary: "replication throttles without a reassignment: a replica that falls out of the ISR may never catch up"}, "")
	unset := func(subject string, about finding.Subject, throttles []cluster.Setting, entity ...string) {
		var names []string
		for _, t := range throttles {
			names = append(names, t.Name)
		}
		if names != nil {
			args := slices.Concat([]string{"--alter", "--entity-type", "brokers"}, entity, []string{"--delete-config", strings.Join(names, ",")})
			h.add(subject, d.command("kafka-configs", args...), about)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(d.s.Throttles)) {
		unset(brokerText(id), finding.Broker(id), d.s.Throttles[id], "--entity-name", strconv.Itoa(int(id)))
	}
	unset("the default of all brokers", finding.Cluster(), d.s.DefaultThrottles, "--entity-default")
	for _, t := range d.s.Topics {
		var change []string
		for _, name := range throttledReplicas(t) {
			change = append(change, "--delete-config", name)
		}
		if change != nil {
			h.add(t.Name, d.alterTopic(t.Name, change...), finding.Topic(t.Name))
		}
	}
	// Operators throttle the replicas of a replaced broker in this way, so that its copying does not
	// starve the clients.
	if slices.ContainsFunc(d.s.Topics, hasThrottledReplicaBehind) {
		h.fixable.Severity = finding.Note
		h.fixable.Summary = "replication throttles without a reassignment limit how fast the replicas outside the ISR catch up"
		h.fixable.Advice = "keep them if that is intended, for example while a broker is replaced, and remove them once all replicas are in the ISR. " +
			"If the replicas do not catch up, the rate is too low: raise or remove it"
		h.fixable.Commands = nil
	}
	return h.findings()
}

func hasThrottledReplicaBehind(t cluster.Topic) bool {
	return len(throttledReplicas(t)) > 0 && slices.ContainsFunc(t.Partitions, cluster.Partition.UnderReplicated)
}

// catchingUp reports whether an online replica is outside the ISR, other than one that is being added.
func (d doctor) catchingUp() (found bool) {
	d.eachPartition(func(_ cluster.Topic, p cluster.Partition, _ plan.Partition) {
		behind := plan.Without(plan.Without(p.Replicas, p.Adding), p.ISR)
		found = found || slices.ContainsFunc(behind, func(id int32) bool { return d.online(p, id) })
	})
	return found
}

func (d doctor) movesBetweenDirs() bool {
	for _, id := range slices.Sorted(maps.Keys(d.s.Dirs)) {
		for _, dir := range d.s.Dirs[id] {
			if slices.ContainsFunc(dir.Replicas, func(r cluster.DirReplica) bool { return r.Future }) {
				return true
			}
		}
	}
	return false
}

func (d doctor) singleReplicas() []finding.Finding {
	if len(d.s.Brokers) < 2 {
		return nil // no other broker could hold a replica
	}
	return d.eachTopic(newSplitFinding(finding.Finding{Rule: "single_replica",
		Summary: "topics with replication factor 1: they go offline with their broker and are lost with its disk"}, notReassignableAdvice), func(t cluster.Topic) bool {
		return hasSingleReplica(t) && !d.isShort(t)
	}, d.addReplicasCommand)
}

// placementCluster has the brokers as the planner sees them, so that a finding agrees with the plan
// that it advises. A broker that is drained and empty has left.
func (d doctor) placementCluster() plan.Cluster {
	w := cluster.World{Records: d.s.Records}
	for _, b := range d.s.BrokerStatuses() {
		switch {
		case b.Drained && b.Replicas == 0:
		case b.State == cluster.BrokerDown:
			w.Down = append(w.Down, b.Broker)
		default:
			w.Alive = append(w.Alive, b.Broker)
		}
	}
	w.SetBrokers()
	return w.Placement()
}

// brokersWithoutRack finds the brokers that keep Kafka's algorithm from placing new partitions.
func (d doctor) brokersWithoutRack() []finding.Finding {
	lacking := d.s.WithoutRack()
	f := finding.Finding{Rule: "broker_without_rack", Summary: "broker.rack is missing on " + plan.BrokerList(lacking) +
		" and set on others: creating topics and partitions fails unless their replicas are given"}
	for _, id := range lacking {
		f.Add(brokerText(id), finding.Broker(id))
	}
	return findingIfAffected(f)
}

// rackRule returns the rule for what the loss of a rack would do to a partition, or "". Other rules
// report the partitions that do not even tolerate the loss of one broker.
func rackRule(racks plan.Racks, minISR int, replicas []int32) string {
	switch left := racks.Survivors(replicas); {
	case len(replicas) < 2:
		return ""
	case left == 0:
		return "one_rack"
	case left >= minISR || minISR >= len(replicas):
		return ""
	case racks.BestSurvivors(len(replicas)) >= minISR:
		return "rack_loss_below_min_isr"
	}
	return "too_few_racks"
}

// rackFindings skips partitions with a replica whose rack is unknown.
func (d doctor) rackFindings() []finding.Finding {
	racks := d.placementCluster().Racks()
	if !racks.InUse() {
		return nil
	}
	spread := func(t cluster.Topic) string {
		if slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return !d.reassignable(p, plan.Partition{Topic: t.Name, ID: p.ID}) }) {
			return ""
		}
		return d.planAndRunCommand("racks", "--topic", t.Name)
	}
	find := func(rule, summary, manualAdvice string, command func(cluster.Topic) string) []finding.Finding {
		return d.eachTopic(newSplitFinding(finding.Finding{Rule: rule, Summary: summary}, manualAdvice), func(t cluster.Topic) bool {
			return slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool {
				return rackRule(racks, t.MinISR, plan.Without(p.Replicas, p.Removing)) == rule
			})
		}, command)
	}
	const fails = ": produce with acks=all fails if the rack with the most replicas is lost"
	return slices.Concat(
		find("one_rack", "topics with partitions whose replicas are all in one rack", notReassignableAdvice, spread),
		find("rack_loss_below_min_isr", "topics with more replicas of a partition in one rack than necessary"+fails, notReassignableAdvice, spread),
		find("too_few_racks", "topics with too few racks or replicas for their min.insync.replicas"+fails, "", func(cluster.Topic) string { return "" }))
}

// unevenLeaders reports an uneven spread of preferred leaders. The rule leaders_not_preferred
// covers the actual leaders.
func (d doctor) unevenLeaders() []finding.Finding {
	w, reassignable := d.placementCluster(), true
	// A broker that is down or drained is not expected to have its share.
	w.Brokers = slices.DeleteFunc(w.Brokers, func(b plan.Broker) bool {
		return slices.Contains(w.Down, b.ID) || slices.Contains(w.Drained, b.ID)
	})
	w.Down = nil
	d.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		reassignable = reassignable && d.reassignable(p, name)
		if registered(d.s, p.Preferred()) && !d.s.Records[p.Preferred()].Drained {
			w.Partitions = append(w.Partitions, plan.Placed{Partition: name, Replicas: p.Replicas})
		}
	})
	// Operators demote a replaced broker until it has caught up, and it could not lead before anyway.
	if d.catchingUp() {
		return nil
	}
	f := unevenBrokers(w, nil)
	f.Rule, f.Summary, f.Advice = "uneven_leaders", "preferred leaders are spread unevenly over the brokers", notReassignableAdvice
	if len(f.Subjects) == 0 || !reassignable {
		return findingIfAffected(f)
	}
	if reordered, err := w.EvenLeaders(); err == nil && len(unevenBrokers(w, reordered).About) == 0 {
		f.Advice, f.Commands = remedyOf(f.Rule), []string{d.planAndRunCommand("leaders")}
	} else if spread, err := w.Spread(); err == nil && len(unevenBrokers(w, spread).About) == 0 {
		f.Advice, f.Commands = "spread the replicas over the brokers; this copies data. To limit the rate, add --throttle RATE at the end of the command", []string{d.planAndRunCommand("spread")}
	} else {
		f.Advice = "give every broker a broker.rack, and each rack a similar number of brokers; without that, no reassignment can spread the leaders evenly"
	}
	return findingIfAffected(f)
}

// unevenBrokers returns, as subjects, the brokers that would be far from the average number of preferred leaders
// after applying changes.
func unevenBrokers(w plan.Cluster, changes plan.Assignment) finding.Finding {
	loads := w.After(changes).Loads()
	// A broker must also differ from the average by more than this many leaders, so that clusters
	// with few partitions are not reported.
	const tolerated = 5
	var most, least finding.Finding
	for _, b := range w.Brokers {
		average, n := float64(len(w.Partitions))/float64(len(w.Brokers)), float64(loads[b.ID].Leaders)
		subject := fmt.Sprintf("broker %d (%d of %d)", b.ID, loads[b.ID].Leaders, len(w.Partitions))
		switch {
		case n > average*1.5 && n > average+tolerated:
			most.Add(subject, finding.Broker(b.ID))
		case n < average*0.5 && n < average-tolerated:
			least.Add(subject, finding.Broker(b.ID))
		}
	}
	return finding.Finding{Subjects: append(most.Subjects, least.Subjects...), About: append(most.About, least.About...)}
}
