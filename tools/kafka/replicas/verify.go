package replicas

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/zkstate"
)

func (r reassigner) verify(set *options.Set) error {
	file, err := cli.ReadFileOption(set, "reassignment-json-file")
	if err != nil {
		return err
	}
	requested, err := readReassignment(file)
	if err != nil {
		return err
	}
	if r.byZooKeeper() {
		if len(requested.dirs) > 0 {
			return &cli.AdminCommandError{Reason: needsBrokers}
		}
		r.printLine("Warning: because you are using the deprecated --zookeeper option, " +
			"the results may be incomplete.  Use --bootstrap-server instead for more accurate results.")
	}
	if set.Has("wait") {
		return r.waitAndVerify(requested, set.Has("preserve-throttles"))
	}
	active, err := r.svc.active()
	if err != nil {
		return err
	}
	now, failed, err := r.svc.Replicas(requested.topics())
	if err != nil {
		return err
	}
	for _, err := range failed {
		if !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, zkstate.ErrNoNode) {
			return err
		}
	}
	return r.report(requested, active, reassignment.Compare(requested.targets(), active, now), set.Has("preserve-throttles"))
}

func (r reassigner) printStatus(results reassignment.Results) {
	buffered, flush := r.cmd.Buffered()
	defer flush()
	r.cmd = buffered
	r.printLine("Status of partition reassignment:")
	for _, result := range results {
		switch p := result.Partition; {
		case result.Moving():
			r.printLine("Reassignment of partition %v is still in progress.", p)
		case result.State != reassignment.Complete:
			r.printLine("There is no active reassignment of partition %v, but replica set is %s rather than %s.",
				p, phrase.Join(result.Replicas, ","), phrase.Join(result.Target, ","))
		case cli.Compat39():
			r.printLine("Reassignment of partition %v is completed.", p)
		default:
			r.printLine("Reassignment of partition %v is complete.", p)
		}
	}
}

// report prints the status, and removes throttles once no reassignment is active at all, since a
// throttle does not record which reassignment it is for.
func (r reassigner) report(requested reassignmentFile, active cluster.Moves, results reassignment.Results, preserveThrottles bool) error {
	r.printStatus(results)
	finished := results.Err() == nil
	movesEnded := true
	if !r.byZooKeeper() {
		states, err := r.dirStates(requested.dirs)
		if err != nil {
			return err
		}
		var lines []string
		for _, replica := range sortedReplicas(states) {
			lines = append(lines, states[replica].line(replica))
			movesEnded = movesEnded && states[replica].ended()
			finished = finished && states[replica].done()
		}
		r.printLine("%s", strings.Join(lines, "\n")) // an empty line when there are none
	}
	if len(active) == 0 && movesEnded && !preserveThrottles {
		if err := r.clear(requested, nil); err != nil {
			return err
		}
	}
	if !finished {
		return cli.ErrIncomplete
	}
	return nil
}

// dirState is the state of a replica's move to a log directory.
type dirState struct{ target, current, future string }

// ended reports that the move is over, and done that it succeeded.
func (s dirState) ended() bool { return s.current != "" && s.future == "" }
func (s dirState) done() bool  { return s.ended() && s.current == s.target }

func (s dirState) line(r cluster.Replica) string {
	switch {
	case s.current == "":
		return fmt.Sprintf("Partition %v is not found in any live log dir on broker %d. "+
			"There is likely an offline log directory on the broker.", r.Partition, r.Broker)
	case s.done():
		return fmt.Sprintf("Reassignment of replica %v completed successfully.", r)
	case s.ended():
		return fmt.Sprintf("Partition %v on broker %d is not being moved from log dir %s to %s.", r.Partition, r.Broker, s.current, s.target)
	case s.future == s.target:
		return fmt.Sprintf("Reassignment of replica %v is still in progress.", r)
	}
	return fmt.Sprintf("Partition %v on broker %d is being moved to log dir %s instead of %s.", r.Partition, r.Broker, s.future, s.target)
}

func (r reassigner) dirStates(dirs map[cluster.Replica]string) (map[cluster.Replica]dirState, error) {
	svc, ok := r.svc.(logDirService)
	if len(dirs) == 0 || !ok {
		return nil, nil
	}
	requested := plan.Assignment{}
	for replica := range dirs {
		requested[replica.Partition] = nil
	}
	stored, err := svc.stored(requested.Partitions())
	if err != nil {
		return nil, err
	}
	states := map[cluster.Replica]dirState{}
	for replica, dir := range dirs {
		states[replica] = dirState{target: dir}
	}
	for _, copy := range stored {
		s, wanted := states[copy.Replica]
		if !wanted {
			continue
		}
		if copy.Future {
			s.future = copy.Dir
		} else {
			s.current = copy.Dir
		}
		states[copy.Replica] = s
	}
	return states, nil
}

// clearThrottles removes the throttles that no active reassignment needs. Just cancelled ones may
// still be listed, and do not count.
func (r reassigner) clearThrottles(requested reassignmentFile, cancelled cluster.Moves) error {
	active, err := r.svc.active()
	if err != nil {
		return err
	}
	for p := range cancelled {
		delete(active, p)
	}
	return r.clear(requested, active)
}

// clear removes the throttles of the file's topics and of all brokers, since the participants are
// no longer known. Topics and brokers of active reassignments keep theirs.
func (r reassigner) clear(requested reassignmentFile, active cluster.Moves) error {
	alive, err := r.svc.brokers()
	if err != nil {
		return err
	}
	involved := map[int32]bool{}
	for _, b := range alive {
		involved[b.ID] = true
	}
	for _, replicas := range requested.replicas {
		for _, id := range replicas {
			involved[id] = true
		}
	}
	topics, brokers := cluster.ThrottlesToEnd(requested.topics(), slices.Sorted(maps.Keys(involved)), active)
	if len(brokers) > 0 {
		r.printLine("Clearing broker-level throttles on broker%s %s", phrase.Plural(len(brokers)), phrase.Join(brokers, ","))
		if err := r.setRates(brokers, map[string]string{leaderThrottleRate: "", followerThrottleRate: "", logDirThrottleRate: ""}); err != nil {
			return err
		}
	}
	if len(topics) == 0 {
		return nil
	}
	r.printLine("Clearing topic-level throttles on topic%s %s", phrase.Plural(len(topics)), strings.Join(topics, ","))
	return r.svc.clearThrottledReplicas(topics)
}
