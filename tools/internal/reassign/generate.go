package reassign

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"barnabas/admin"
	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/tools/internal/cli"
	"barnabas/tools/options"
)

// generate proposes a new assignment.
func (r reassigner) generate(set *options.Set) error {
	file, err := cli.ReadFileOption(set, "topics-to-move-json-file")
	if err != nil {
		return err
	}
	list, err := set.Value("broker-list")
	if err != nil {
		return err
	}
	wanted, err := readBrokerList(list)
	if err != nil {
		return err
	}
	topics, err := readTopicsToMove(file)
	if err != nil {
		return err
	}
	strategy, err := set.Value("strategy")
	if err != nil {
		return err
	}
	now, failed, err := r.svc.Replicas(topics)
	if err != nil {
		return err
	}
	if len(failed) > 0 && !r.byZooKeeper() {
		return topicError(failed)
	}
	brokers, err := r.usableBrokers(wanted, set.Has("disable-rack-aware"))
	if err != nil {
		return err
	}
	var proposed plan.Assignment
	placed := r.placed(now)
	switch strategy {
	case "", "least":
		proposed, err = plan.LeastMovement(placed, brokers)
	case "kafka":
		proposed, err = assignLikeKafka(now, brokers)
	default:
		return &cli.ArgumentError{Reason: fmt.Sprintf("Unknown strategy %q; valid strategies are least and kafka", strategy)}
	}
	if errors.Is(err, plan.ErrRacks) {
		return &cli.AdminOperationError{Reason: noRacks}
	}
	if err != nil {
		return err
	}
	r.printLine("Current partition replica assignment\n%s\n", reassignmentJSON(now))
	r.printLine("Proposed partition reassignment configuration\n%s", reassignmentJSON(proposed))
	fmt.Fprintln(r.cmd.Stderr, planSummary(plan.Summarize(placed, proposed)))
	return nil
}

const noRacks = "Not all brokers have rack information. Add --disable-rack-aware in command line to make replica assignment without rack information."

// usableBrokers are those of the list that are alive; the others are named and left out.
func (r reassigner) usableBrokers(wanted []int32, withoutRacks bool) ([]plan.Broker, error) {
	alive, err := r.svc.brokers()
	if err != nil {
		return nil, err
	}
	var usable []plan.Broker
	var found []int32
	racked := 0
	for _, b := range alive {
		if !slices.Contains(wanted, b.ID) {
			continue
		}
		if withoutRacks {
			b.Rack = ""
		}
		if b.Rack != "" {
			racked++
		}
		usable, found = append(usable, b), append(found, b.ID)
	}
	if missing := plan.Without(wanted, found); len(missing) > 0 {
		fmt.Fprintf(r.cmd.Stderr, "Broker%s %s cannot be reached and will get no replicas.\n", cli.Plural(len(missing)), cli.JoinInts(missing))
	}
	if racked != 0 && racked != len(usable) {
		return nil, &cli.AdminOperationError{Reason: noRacks}
	}
	return usable, nil
}

// placed adds each partition's size, if it is available.
func (r reassigner) placed(now plan.Assignment) []plan.Placed {
	sizes := map[plan.Partition]int64{}
	if svc, ok := r.svc.(logDirService); ok {
		stored, err := svc.stored(now.Partitions())
		if err != nil {
			fmt.Fprintf(r.cmd.Stderr, "Could not fetch partition sizes, so all partitions count the same: %s\n", err)
		}
		for _, s := range stored {
			sizes[s.Partition] = max(sizes[s.Partition], s.Size)
		}
	}
	list := make([]plan.Placed, 0, len(now))
	for _, p := range now.Partitions() {
		list = append(list, plan.Placed{Partition: p, Replicas: now[p], Bytes: sizes[p]})
	}
	return list
}

// assignLikeKafka is Kafka's algorithm: each topic is assigned like a new one, with the replication
// factor of its first partition.
func assignLikeKafka(now plan.Assignment, brokers []plan.Broker) (plan.Assignment, error) {
	var candidates []admin.BrokerRack
	for _, b := range brokers {
		br := admin.BrokerRack{ID: b.ID}
		if b.Rack != "" {
			br.Rack = &b.Rack
		}
		candidates = append(candidates, br)
	}
	out := plan.Assignment{}
	partitions := now.Partitions()
	for len(partitions) > 0 {
		n := 1
		for n < len(partitions) && partitions[n].Topic == partitions[0].Topic {
			n++
		}
		start := admin.AssignmentStart{}
		if len(candidates) > 0 {
			start = admin.AssignmentStart{Index: rand.IntN(len(candidates)), Shift: rand.IntN(len(candidates))}
		}
		assigned, err := admin.AssignReplicas(candidates, n, len(now[partitions[0]]), 0, start)
		if err != nil {
			return nil, err
		}
		for i, p := range partitions[:n] {
			out[p] = assigned[int32(i)]
		}
		partitions = partitions[n:]
	}
	return out, nil
}

// planSummary describes the cost of a plan.
func planSummary(s plan.Summary) string {
	if s.Moved == 0 && s.LeadersChanged == 0 {
		return "No reassignment needed: replicas and leaders are already balanced."
	}
	var parts []string
	parts = append(parts, fmt.Sprintf("%d of %d replicas move", s.Moved, s.Replicas))
	if s.Bytes > 0 {
		parts = append(parts, fmt.Sprintf("%s of %s are copied", cluster.ByteCount(s.MovedBytes), cluster.ByteCount(s.Bytes)))
	}
	parts = append(parts, fmt.Sprintf("%d of %d partitions get another preferred leader", s.LeadersChanged, s.Leaders))
	return "The proposal: " + strings.Join(parts, ", ") + "."
}
