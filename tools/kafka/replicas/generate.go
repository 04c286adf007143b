package replicas

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
	"barnabas/zkstate/admin"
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
	r.noteMissingTopics(failed)
	if len(failed) > 0 && !r.byZooKeeper() {
		return topicError(failed)
	}
	brokers, err := r.usableBrokers(wanted, set.Has("disable-rack-aware"))
	if err != nil {
		return err
	}
	whole, err := r.survey(now)
	if err != nil {
		return err
	}
	var proposed plan.Assignment
	switch strategy {
	case "", "least":
		proposed, err = spread(whole, now, brokers)
	case "kafka":
		proposed, err = assignLikeKafka(whole.targetsOf(now), brokers)
	default:
		return &cli.ArgumentError{Reason: fmt.Sprintf("Unknown strategy %q; valid strategies are least and kafka", strategy)}
	}
	if errors.Is(err, plan.ErrRacks) {
		return &cli.AdminOperationError{Reason: noRacks}
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(r.cmd.Stderr, whole.summary(proposed, 0, ""))
	for _, id := range wanted {
		listed := slices.ContainsFunc(brokers, func(b plan.Broker) bool { return b.ID == id })
		if !listed && slices.ContainsFunc(now.Partitions(), func(p plan.Partition) bool { return slices.Contains(now[p], id) }) {
			fmt.Fprintf(r.cmd.Stderr, "Warning: The proposal moves all these replicas off broker %d, which is down. If it will return, wait for that.\n", id)
		}
	}
	r.printLine("Current partition replica assignment\n%s\n", reassignmentJSON(now))
	r.printLine("Proposed partition reassignment configuration\n%s", reassignmentJSON(proposed))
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
		fmt.Fprintf(r.cmd.Stderr, "Broker%s %s cannot be reached and will get no replicas.\n", phrase.Plural(len(missing)), phrase.Join(missing, ","))
	}
	if racked != 0 && racked != len(usable) {
		return nil, &cli.AdminOperationError{Reason: noRacks}
	}
	return usable, nil
}

// spread plans the named partitions onto the brokers. Like Kafka's tool, it lists all of them.
func spread(whole survey, named plan.Assignment, brokers []plan.Broker) (plan.Assignment, error) {
	// --broker-list says which brokers get replicas, whether or not they are drained.
	c := plan.Cluster{Partitions: whole.Partitions, Brokers: brokers, Free: whole.Free,
		Selected: func(p plan.Partition) bool { return named[p] != nil }}
	changes, err := c.Spread()
	if err != nil {
		return nil, err
	}
	all := plan.Assignment{}
	for _, p := range c.After(changes).Partitions {
		if c.Selected(p.Partition) {
			all[p.Partition] = p.Replicas
		}
	}
	return all, nil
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
