package backup

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

// This file has what a restore says when the cluster has fewer brokers than it needs.

// replicasIn returns a topic's replication factor, or 0 if the snapshot lacks the topic.
func replicasIn(s *cluster.Snapshot, topic string) int {
	t, _ := topicIn(s, topic)
	if len(t.Partitions) == 0 {
		return 0
	}
	return len(t.Partitions[0].Replicas)
}

// plannedReplicas returns the replication factor that a topic will have. One that an earlier run has
// created keeps its own, even if more brokers are running now.
func (d *restoration) plannedReplicas(t restoredTopic) int {
	existing := 0
	if d.Earlier != noEarlierRun {
		existing = replicasIn(d.here, t.As)
	}
	return cmp.Or(existing, d.factor, min(t.SourceReplicas, max(len(d.here.Brokers), d.defaultFactor)))
}

func (d *restoration) warnOfBrokers(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	d.Warnings = append(d.Warnings, text)
	d.brokerWarnings = append(d.brokerWarnings, text)
}

// warnOfFewerReplicas leaves out the topics that have what --replication-factor asks for.
func (d *restoration) warnOfFewerReplicas() {
	var names []string
	d.ReplicaCommands = []string{}
	for _, t := range d.Topics {
		wanted := cmp.Or(d.factor, t.SourceReplicas)
		if t.Replicas >= min(wanted, t.SourceReplicas) {
			continue
		}
		names = append(names, fmt.Sprintf("%s (%d instead of %d)", t.As, t.Replicas, t.SourceReplicas))
		flags := []string{"--replication-factor", strconv.Itoa(wanted)}
		d.ReplicaCommands = append(d.ReplicaCommands, d.connection.Command("topic alter", flags, t.As))
	}
	if len(names) > 0 {
		d.warnOfBrokers("these topics have fewer replicas here than at the source: %s", output.FirstFew(names))
	}
}

func (d *restoration) showReplicaCommands(w io.Writer, most int) {
	if len(d.ReplicaCommands) == 0 {
		return
	}
	fmt.Fprintln(w, "After the restore, and with enough brokers running, these commands add the missing replicas:")
	for _, command := range d.ReplicaCommands[:min(most, len(d.ReplicaCommands))] {
		output.SafeLine(w, "    %s", command)
	}
	if rest := len(d.ReplicaCommands) - most; rest > 0 {
		fmt.Fprintf(w, "    ... and %d more; -o json has all\n", rest)
	}
}

// planCoordinators asks the brokers whether they can create the internal topics that the groups need.
// That only yields a warning, so a failure to ask does not keep the restore from starting.
func planCoordinators(c *command.Call, d *restoration) error {
	if len(d.missingInternalTopics()) == 0 {
		return nil
	}
	if s, err := c.Cluster.Snapshot(c.Ctx, time.Now(), false); err == nil {
		d.warnOfUncreatableTopics(s)
	}
	return c.Ctx.Err()
}

// missingInternalTopics returns the topics that would store the groups' offsets, and do not exist yet.
func (d *restoration) missingInternalTopics() []string {
	needed := map[string]bool{}
	for _, g := range d.offsets {
		needed[cluster.GroupOffsetsTopic] = true
		if g.Share != nil {
			needed[topicref.ShareState] = true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(needed)), d.exists)
}

func (d *restoration) warnOfUncreatableTopics(s *cluster.Snapshot) {
	var reported []extension.InternalTopic
	for _, l := range s.Liveness {
		reported = append(reported, l.Setup.Uncreatable...)
	}
	for _, name := range d.missingInternalTopics() {
		factor := 0
		for _, t := range reported {
			if t.Topic == name {
				factor = max(factor, t.Factor)
			}
		}
		if factor <= len(s.Brokers) {
			continue
		}
		groups := "groups"
		if name == topicref.ShareState {
			groups = "share groups"
		}
		d.warnOfBrokers("%s cannot be restored, so the restore cannot end, until you start %s: %s cannot be created with %s=%d and %s",
			groups, phrase.Count(factor-len(s.Brokers), "more broker"), name, topicref.Lookup(name).FactorConfig, factor, phrase.Count(len(s.Brokers), "broker"))
	}
}

// rereadReplicas updates the result of a restore, since brokers may have started or stopped after the plan.
func rereadReplicas(c *command.Call, d *restoration) {
	s, err := c.Cluster.Topology(c.Ctx)
	if err != nil {
		s = &cluster.Snapshot{} // the planned factors stay
	}
	d.restoredIn(s)
}

// restoredIn replaces what the plan has said about brokers and replicas.
func (d *restoration) restoredIn(s *cluster.Snapshot) {
	d.Warnings = slices.DeleteFunc(d.Warnings, func(text string) bool { return slices.Contains(d.brokerWarnings, text) })
	for i, t := range d.Topics {
		d.Topics[i].Replicas = cmp.Or(replicasIn(s, t.As), t.Replicas)
	}
	d.warnOfFewerReplicas()
}
