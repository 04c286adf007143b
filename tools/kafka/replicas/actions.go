package replicas

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config/textfile"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/zkstate"
)

// reassigner runs the actions of kafka-reassign-partitions on either service.
type reassigner struct {
	cmd cli.Command
	svc service
}

const (
	alreadyReassigning = "Cannot execute because there is an existing partition assignment.  Use " +
		"--additional to override this and create a new partition assignment in addition to the existing one. " +
		"The --additional flag can also be used to change the throttle by resubmitting the current reassignment."
	verifyForThrottle = "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed."
	needsBrokers      = "bootstrap-server needs to be provided when replica reassignments are present."
)

func (r reassigner) byZooKeeper() bool { _, ok := r.svc.(*ByZooKeeper); return ok }

func (r reassigner) printLine(format string, a ...any) { fmt.Fprintf(r.cmd.Stdout, format+"\n", a...) }

// execute starts a reassignment, with its throttle first.
func (r reassigner) execute(set *options.Set) error {
	file, err := cli.ReadFileOption(set, "reassignment-json-file")
	if err != nil {
		return err
	}
	requested, err := readReassignmentToExecute(file)
	if err != nil {
		return err
	}
	rate, err := set.Int("throttle", -1)
	if err != nil {
		return err
	}
	dirRate, err := set.Int("replica-alter-log-dirs-throttle", -1)
	if err != nil {
		return err
	}
	timeout, err := set.Int("timeout", 10_000)
	if err != nil {
		return err
	}
	if r.byZooKeeper() && len(requested.dirs) > 0 {
		return &cli.AdminCommandError{Reason: needsBrokers}
	}
	active, now, err := r.admissible(requested, set.Has("additional"))
	if err != nil {
		return err
	}
	if set.Has("disallow-replication-factor-change") {
		if err := sameFactors(requested.targets(), now, active); err != nil {
			return err
		}
	}
	betweenDirs := r.betweenDirs(requested)
	if whole, err := r.survey(now); err == nil && (len(whole.Placement().Changes(requested.targets())) > 0 || betweenDirs != "") {
		fmt.Fprintln(r.cmd.Stderr, whole.summary(requested.targets(), rate, betweenDirs))
	}
	r.printLine("Current partition replica assignment\n\n%s\n\nSave this to use as the --reassignment-json-file option during rollback", reassignmentJSON(now))
	if rate >= 0 || dirRate >= 0 {
		r.printLine(verifyForThrottle)
	}
	if err := r.throttle(requested, active, now, rate, dirRate); err != nil {
		return err
	}
	if err = r.start(requested, timeout); err == nil && !set.Has("wait") {
		return nil
	}
	if !set.Has("wait") {
		return err
	}
	if err != nil {
		if rate >= 0 || dirRate >= 0 {
			err = errors.Join(err, r.clearThrottles(requested, nil))
		}
		return err
	}
	return r.waitAndVerify(requested, false)
}

// admissible refuses unknown partitions and brokers, and a second reassignment without
// --additional. It returns the active reassignments and the current assignment.
func (r reassigner) admissible(requested reassignmentFile, additional bool) (cluster.Moves, plan.Assignment, error) {
	active, err := r.svc.active()
	if err != nil {
		return nil, nil, err
	}
	if !r.byZooKeeper() && len(active) > 0 && !additional {
		return nil, nil, &cli.BareError{Text: alreadyReassigning}
	}
	brokers, err := r.svc.brokers()
	if err != nil {
		return nil, nil, err
	}
	absent := map[int32]bool{}
	for _, replicas := range requested.replicas {
		for _, id := range replicas {
			absent[id] = true
		}
	}
	for _, b := range brokers {
		delete(absent, b.ID)
	}
	unknown := slices.Sorted(maps.Keys(absent))
	if len(unknown) > 0 && !r.byZooKeeper() {
		return nil, nil, &cli.AdminCommandError{Reason: fmt.Sprintf("Unknown broker id %d", unknown[0])}
	}
	all, failed, err := r.svc.Replicas(requested.topics())
	if err != nil {
		return nil, nil, err
	}
	now, missing := plan.Assignment{}, []plan.Partition(nil)
	for _, p := range requested.partitions {
		if replicas, there := all[p]; there {
			now[p] = replicas
		} else {
			missing = append(missing, p)
		}
	}
	r.noteMissingTopics(failed)
	switch {
	case r.byZooKeeper() && len(missing) > 0:
		return nil, nil, &cli.AdminCommandError{Reason: fmt.Sprintf("The proposed assignment contains non-existent partitions: List(%s)",
			textfile.List(missing, ", "))}
	case r.byZooKeeper() && len(unknown) > 0:
		return nil, nil, &cli.AdminCommandError{Reason: "The proposed assignment contains non-existent brokerIDs: " + textfile.List(unknown, ",")}
	case r.byZooKeeper() && len(active) > 0:
		return nil, nil, &cli.BareError{Text: alreadyReassigning}
	case len(failed) > 0:
		return nil, nil, topicError(failed)
	case len(missing) > 0:
		return nil, nil, &cli.AdminCommandError{Reason: "Unable to find partition: " + textfile.List(missing, ", ")}
	}
	return active, now, nil
}

// noteMissingTopics adds what Kafka's error lacks: the nearest existing name, and in its 2.8 form by
// brokers also the missing one.
func (r reassigner) noteMissingTopics(failed map[string]error) {
	const maxNotes = 10
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(failed)), func(topic string) bool {
		err := failed[topic]
		return !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.InvalidTopicException) && !errors.Is(err, zkstate.ErrNoNode)
	})
	if len(missing) == 0 {
		return
	}
	existing, _ := r.svc.topicNames() // without them, there is no suggestion
	for _, topic := range missing[:min(len(missing), maxNotes)] {
		if nearest := cli.NearestTopic(topic, existing); nearest != "" {
			fmt.Fprintf(r.cmd.Stderr, "Topic %.300q does not exist. Did you mean %s?\n", topic, nearest)
		} else if !r.byZooKeeper() && !cli.Compat39() {
			fmt.Fprintf(r.cmd.Stderr, "Topic %.300q does not exist.\n", topic)
		}
	}
}

// topicError is the error of the first topic that has one.
func topicError(failed map[string]error) error {
	topic := slices.Sorted(maps.Keys(failed))[0]
	var e *cli.ResponseError
	if cli.Compat39() && errors.As(failed[topic], &e) {
		return &cli.ResponseError{Code: e.Code, Message: fmt.Sprintf("Topic %s not found.", topic)}
	}
	return failed[topic]
}

// sameFactors refuses a change of the replication factor. As in Kafka, the replicas that an
// active reassignment is removing do not count.
func sameFactors(targets, now plan.Assignment, active cluster.Moves) error {
	var lines []string
	for _, p := range targets.Partitions() {
		if before, after := len(plan.Without(now[p], active[p].Removing)), len(targets[p]); before != after {
			lines = append(lines, fmt.Sprintf("%v: The replication factor is changed from %d to %d", p, before, after))
		}
	}
	if lines == nil {
		return nil
	}
	return &cli.BareError{Text: "Error reassigning partition(s):\n" + textfile.List(lines, "\n")}
}

// throttle sets the throttles for the reassignment.
func (r reassigner) throttle(requested reassignmentFile, active cluster.Moves, now plan.Assignment, rate, dirRate int64) error {
	if rate >= 0 {
		t := cluster.ThrottlingOf(active, requested.targets(), now)
		if err := r.svc.setThrottledReplicas(t); err != nil {
			return err
		}
		text := strconv.FormatInt(rate, 10)
		if err := r.setRates(t.Brokers, map[string]string{leaderThrottleRate: text, followerThrottleRate: text}); err != nil {
			return err
		}
		r.printLine("The inter-broker throttle limit was set to %d B/s", rate)
	}
	if dirRate >= 0 {
		brokers := map[int32]bool{}
		for replica := range requested.dirs {
			brokers[replica.Broker] = true
		}
		if err := r.setRates(slices.Sorted(maps.Keys(brokers)), map[string]string{logDirThrottleRate: strconv.FormatInt(dirRate, 10)}); err != nil {
			return err
		}
		r.printLine("The replica-alter-dir throttle limit was set to %d B/s", dirRate)
	}
	return nil
}

func (r reassigner) setRates(brokers []int32, rates map[string]string) error {
	unreachable, err := r.svc.setRates(brokers, rates)
	if len(unreachable) > 0 {
		fmt.Fprintf(r.cmd.Stderr, "Broker%s %s cannot be reached, so throttles there are unchanged. "+
			"Use --zookeeper to change them.\n", phrase.Plural(len(unreachable)), phrase.Join(unreachable, ","))
	}
	return err
}

func (r reassigner) start(requested reassignmentFile, timeout int64) error {
	targets := requested.targets()
	failed, err := r.svc.start(targets)
	if err != nil {
		return err
	}
	if len(failed) > 0 {
		return &cli.BareError{Text: "Error reassigning partition(s):\n" + errorLines(failed)}
	}
	r.printLine("Successfully started partition reassignment%s for %s", phrase.Plural(len(targets)), cli.JoinPartitions(targets.Partitions(), ","))
	if len(requested.dirs) == 0 {
		return nil
	}
	return r.alterLogDirs(requested.dirs, timeout)
}

func errorLines(failed map[plan.Partition]error) string {
	list := plan.Assignment{}
	for p := range failed {
		list[p] = nil
	}
	var lines []string
	for _, p := range list.Partitions() {
		lines = append(lines, fmt.Sprintf("%v: %s", p, failed[p]))
	}
	return textfile.List(lines, "\n")
}

// logDirRetryInterval is the wait between attempts to move replicas that their brokers do not host
// yet.
const logDirRetryInterval = 100 * time.Millisecond

// alterLogDirs moves replicas between log directories. For replicas that the reassignment is still
// creating it retries for at most timeout milliseconds.
func (r reassigner) alterLogDirs(dirs map[cluster.Replica]string, timeout int64) error {
	svc, ok := r.svc.(logDirService)
	if !ok {
		return &cli.AdminCommandError{Reason: needsBrokers}
	}
	pending := map[cluster.Replica]string{}
	maps.Copy(pending, dirs)
	for deadline := time.Now().Add(time.Duration(timeout) * time.Millisecond); ; time.Sleep(logDirRetryInterval) {
		taken, err := svc.alterLogDirs(pending)
		if err != nil {
			return err
		}
		if len(taken) > 0 {
			r.printMoved(taken, pending)
		}
		for _, replica := range taken {
			delete(pending, replica)
		}
		if len(pending) == 0 {
			return nil
		}
		if !time.Now().Before(deadline) {
			left := sortedReplicas(pending)
			return &cli.BareError{Text: fmt.Sprintf("Timed out before log directory move%s could be started for: %s",
				phrase.Plural(len(left)), joinReplicas(left))}
		}
	}
}

func (r reassigner) printMoved(taken []cluster.Replica, dirs map[cluster.Replica]string) {
	if !cli.Compat39() {
		r.printLine("Successfully started log directory move%s for: %s", phrase.Plural(len(taken)), joinReplicas(taken))
		return
	}
	buffered, flush := r.cmd.Buffered()
	defer flush()
	r.cmd = buffered
	for _, replica := range taken {
		r.printLine("Successfully started moving log directory to %s for replica %v with broker %d ", dirs[replica], replica.Partition, replica.Broker)
	}
}

func sortedReplicas[V any](m map[cluster.Replica]V) []cluster.Replica {
	var list []cluster.Replica
	for replica := range m {
		list = append(list, replica)
	}
	slices.SortFunc(list, cluster.Replica.Compare)
	return list
}

func joinReplicas(list []cluster.Replica) string {
	texts := make([]string, len(list))
	for i, replica := range list {
		texts[i] = replica.String()
	}
	return strings.Join(texts, ",")
}

// cancel cancels the active reassignments and log directory moves of the partitions in the file.
func (r reassigner) cancel(set *options.Set) error {
	file, err := cli.ReadFileOption(set, "reassignment-json-file")
	if err != nil {
		return err
	}
	requested, err := readReassignment(file)
	if err != nil {
		return err
	}
	timeout, err := set.Int("timeout", 10_000)
	if err != nil {
		return err
	}
	svc := r.svc.(logDirService) // there is no cancelling through ZooKeeper
	active, err := r.svc.active()
	if err != nil {
		return err
	}
	running := reassignment.Among(active, requested.targets())
	// Kafka's tool does not cancel a reassignment that only reorders replicas.
	maps.DeleteFunc(running, func(_ plan.Partition, m cluster.Move) bool { return len(m.Adding)+len(m.Removing) == 0 })
	if len(running) > 0 {
		failed, err := svc.cancelReassignments(running)
		if err != nil {
			return err
		}
		if len(failed) > 0 {
			return &cli.BareError{Text: fmt.Sprintf("Error cancelling partition reassignment%s for:\n%s", phrase.Plural(len(failed)), errorLines(failed))}
		}
		r.printLine("Successfully cancelled partition reassignment%s for: %s", phrase.Plural(len(running)),
			cli.JoinPartitions(slices.SortedFunc(maps.Keys(running), plan.Partition.Compare), ","))
	} else {
		r.printLine("None of the specified partition reassignments are active.")
	}
	back := map[cluster.Replica]string{}
	states, err := r.dirStates(requested.dirs)
	if err != nil {
		return err
	}
	for replica, s := range states {
		if s.future != "" {
			back[replica] = s.current
		}
	}
	if len(back) == 0 {
		r.printLine("None of the specified partition moves are active.")
	} else if err := r.alterLogDirs(back, timeout); err != nil {
		return err
	}
	if !set.Has("preserve-throttles") {
		if err := r.clearThrottles(requested, running); err != nil {
			return err
		}
	}
	if len(running)+len(back) == 0 {
		return cli.ErrIncomplete
	}
	return nil
}

// list prints the active reassignments.
func (r reassigner) list() error {
	active, err := r.svc.active()
	if err != nil {
		return err
	}
	if len(active) == 0 {
		r.printLine("No partition reassignments found.")
		return nil
	}
	buffered, flush := r.cmd.Buffered()
	defer flush()
	r.cmd = buffered
	r.printLine("Current partition reassignments:")
	list := plan.Assignment{}
	for p := range active {
		list[p] = nil
	}
	for _, p := range list.Partitions() {
		m := active[p]
		line := fmt.Sprintf("%v: replicas: %s.", p, phrase.Join(m.Replicas, ","))
		if len(m.Adding) > 0 {
			line += fmt.Sprintf(" adding: %s.", phrase.Join(m.Adding, ","))
		}
		if len(m.Removing) > 0 {
			line += fmt.Sprintf(" removing: %s.", phrase.Join(m.Removing, ","))
		}
		r.printLine("%s", line)
	}
	return nil
}
