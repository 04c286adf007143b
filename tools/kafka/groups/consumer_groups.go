package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
)

var consumerGroupsOptions = []options.Option{
	{Name: "all-groups", Doc: "All groups."},
	{Name: "all-topics", Doc: "With --reset-offsets: all topics that the group has offsets of."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: server to connect to",
		Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "by-duration", Arity: options.One, Value: "String: duration", Doc: "Reset to the offsets at this duration before now: PnDTnHnMnS."},
	{Name: "command-config", Arity: options.One, Value: "String: command config property file", Doc: "Properties file with client configs."},
	{Name: "delete", Doc: "Delete groups with all their offsets."},
	{Name: "delete-offsets", Doc: "Delete the offsets of topics of one group."},
	{Name: "describe", Doc: "Show the offsets and lags of groups, or their members or state with --members or --state."},
	{Name: "dry-run", Doc: "With --reset-offsets: only show the new offsets."},
	{Name: "execute", Doc: "With --reset-offsets: apply the new offsets."},
	{Name: "export", Doc: "With --reset-offsets: print the new offsets as CSV."},
	{Name: "from-file", Arity: options.One, Value: "String: path to CSV file", Doc: "Reset to the offsets in a CSV file."},
	{Name: "group", Arity: options.Many, Value: "String: consumer group", Doc: "The group; may be given more than once."},
	{Name: "help", Doc: "Print this text."},
	{Name: "list", Doc: "List all groups."},
	{Name: "members", Doc: "With --describe: show the members of the group."},
	{Name: "offsets", Doc: "With --describe: show offsets and lag. This is the default."},
	{Name: "output", Arity: options.One, Value: "String: text|json",
		Doc: "With --list and --describe: json prints one complete document, and failures end with exit code 1. (default: text)"},
	{Name: "reset-offsets", Doc: "Set the offsets of a group without members, by one of --to-datetime, " +
		"--by-duration, --to-earliest, --to-latest, --shift-by, --from-file, --to-current and --to-offset."},
	{Name: "shift-by", Arity: options.One, Value: "Long: number-of-offsets", Doc: "Shift the current offsets by this number, which may be negative."},
	{Name: "state", Arity: options.Maybe, Value: "String",
		Doc: "With --describe: show the state of the group. With --list: show states, and only groups in the given states."},
	{Name: "timeout", Arity: options.One, Value: "Long: timeout (ms)", Doc: "Request timeout in milliseconds. (default: 5000)"},
	{Name: "to-current", Doc: "Reset to the current offsets."},
	{Name: "to-datetime", Arity: options.One, Value: "String: datetime", Doc: "Reset to the offsets of a time: YYYY-MM-DDTHH:mm:SS.sss."},
	{Name: "to-earliest", Doc: "Reset to the earliest offsets."},
	{Name: "to-latest", Doc: "Reset to the latest offsets."},
	{Name: "to-offset", Arity: options.One, Value: "Long: offset", Doc: "Reset to one offset."},
	{Name: "topic", Arity: options.Many, Value: "String: topic",
		Doc: "The topic whose offsets are reset or deleted, with partitions as topic1:0,1,2; may be given more than once."},
	{Name: "type", Arity: options.Maybe, Value: "String", Doc: "With --list: show types, and only groups of the given types: classic, consumer."},
	{Name: "verbose", Doc: "With --describe: show assignments too; for groups of the consumer protocol also epochs and target assignments."},
	{Name: "version", Doc: "Print the version."},
}

var groupActions = []string{"list", "describe", "delete", "reset-offsets", "delete-offsets"}

// ConsumerGroups is kafka-consumer-groups.
func ConsumerGroups(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.ConsumerGroupCommand$", Options: consumerGroupsOptions,
		Required: []string{"bootstrap-server"}, Stdout: stdout, Stderr: stderr,
		Intro: "This tool helps to list all consumer groups, describe a consumer group, delete consumer group info, or reset consumer group offsets."}
	if cli.Compat39() {
		cmd.Class = "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"
	}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if reason := checkGroupsArgs(cmd, set); reason != "" {
		return cmd.Usage(reason)
	}
	return exitCode(cmd, set, "consumer", runGroupTool(cmd, set, 5000, groupTool.run))
}

// errAlreadyAbsent is a deletion that has failed only for groups or topics that do not exist.
var errAlreadyAbsent = fmt.Errorf("%w: there was nothing to delete", cli.ErrIncomplete)

// deletionResult sums up the results of deleting groups or offsets.
func deletionResult(results ...error) (sum error) {
	for _, err := range results {
		switch {
		case errors.Is(err, kerr.GroupIDNotFound), errors.Is(err, kerr.UnknownTopicOrPartition):
			sum = errAlreadyAbsent
		case err != nil:
			return cli.ErrIncomplete
		}
	}
	return sum
}

// exitCode reports the error of a command on groups of a kind. Kafka's tool exits with 0 after most
// errors. Here that holds only if no requested change is missing.
func exitCode(cmd cli.Command, set *options.Set, kind string, err error) int {
	var bad *cli.ArgumentError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &bad):
		return cmd.Usage(bad.Reason)
	case errors.Is(err, cli.ErrFailed):
		return 1
	case slices.Contains(set.Values("output"), "json"):
		fmt.Fprintln(cmd.Stderr, err)
		return 1
	case !errors.Is(err, cli.ErrIncomplete):
		groupError(cmd, fmt.Sprintf("Executing %s group command failed due to %s", kind, cli.ExecutionFailure(err)))
		fmt.Fprint(cmd.Stderr, cli.StackTrace(err))
	}
	changes := set.Has("delete") || set.Has("delete-offsets") || set.Has("reset-offsets") && set.Has("execute")
	if cli.Strict() || changes && !errors.Is(err, errAlreadyAbsent) && !cli.Lenient() {
		return 1
	}
	return 0
}

// groupError reports a failure where Kafka's tool does.
func groupError(cmd cli.Command, text string) { fmt.Fprintf(cmd.Stdout, "\nError: %s\n", text) }

func checkGroupsArgs(cmd cli.Command, set *options.Set) string {
	given := func(names ...string) int { return cli.Given(set, names...) }
	if given(groupActions...) != 1 {
		return "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets"
	}
	named := given("group", "all-groups") > 0
	switch {
	case given("group", "all-groups") == 2:
		return cli.ConflictingOptions("group", "all-groups")
	case set.Has("describe") && !named:
		return "Option [describe] takes one of these options: [group], [all-groups]"
	case set.Has("describe") && given("members", "offsets", "state") > 1:
		return "Option [describe] takes at most one of these options: [members], [offsets], [state]"
	case set.Has("describe") && len(set.Values("state")) > 0:
		return "Option [describe] does not take a value for [state]"
	case set.Has("delete") && !named:
		return "Option [delete] takes one of these options: [group], [all-groups]"
	case set.Has("delete") && set.Has("topic"):
		return "The consumer does not support topic-specific offset deletion from a consumer group."
	case set.Has("delete-offsets") && (!set.Has("group") || !set.Has("topic")):
		return "Option [delete-offsets] takes the following options: [group], [topic]"
	case set.Has("output") && given("list", "describe") == 0:
		return "Option [output] takes one of these options: [list], [describe]"
	case !set.Has("reset-offsets"):
		return ""
	case given("dry-run", "execute") == 2:
		return "Option [reset-offsets] only accepts one of [execute] and [dry-run]"
	}
	if given("dry-run", "execute") == 0 {
		fmt.Fprintln(cmd.Stderr, "WARN: No action will be performed as the --execute option is missing.In "+
			"a future major release, the default behavior of this command will be to prompt the user before "+
			"executing the reset rather than doing a dry run. You should add the --dry-run option explicitly "+
			"if you are scripting this command and want to keep the current default behavior without prompting.")
	}
	if !named {
		return "Option [reset-offsets] takes one of these options: [group], [all-groups]"
	}
	return cli.AtMostOne(set, resetModes)
}

// groupTool holds the state that all actions on groups share.
type groupTool struct {
	cmd     cli.Command
	set     *options.Set
	client  *kgo.Client
	cluster *cluster.Cluster
	ctx     context.Context
	timeout time.Duration // of ctx
	json    bool
}

func runGroupTool(cmd cli.Command, set *options.Set, defaultTimeoutMs int64, run func(groupTool) error) error {
	timeout, err := set.Int("timeout", defaultTimeoutMs)
	if err != nil {
		return &cli.ArgumentError{Reason: err.Error()}
	}
	output, err := set.Value("output")
	if err != nil {
		return &cli.ArgumentError{Reason: err.Error()}
	}
	if set.Has("output") && output != "json" && output != "text" {
		return &cli.ArgumentError{Reason: fmt.Sprintf("Invalid output '%s'. Valid outputs are: text, json", output)}
	}
	// Kafka's tool has the timeout for each of its requests. Here it limits the wait for a first broker,
	// and the requests get more, because the client needs 20 s to give up on a frozen broker.
	each := max(time.Duration(min(timeout, math.MaxInt32))*time.Millisecond, time.Second)
	admin := connect.Admin{Stderr: cmd.Stderr, Timeout: max(4*each, time.Minute), MaxWait: each}
	if set.Has("timeout") {
		admin.Timeout = 4 * each
	}
	client, err := admin.Connect(connect.AdminClient, set)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), admin.Timeout)
	defer cancel()
	return connect.WithCause(client, run(groupTool{cmd, set, client, cluster.New(client), ctx, admin.Timeout, output == "json"}))
}

func (g groupTool) run() error {
	switch set := g.set; {
	case set.Has("list"):
		return g.list()
	case set.Has("describe"):
		return g.describe()
	case set.Has("delete"):
		return g.deleteGroups()
	case set.Has("delete-offsets"):
		return g.deleteOffsets()
	}
	return g.reset()
}

// inPortions calls do for some groups at a time, until it fails. Each portion gets the whole timeout, so
// that a tool can handle any number of groups. A timeout that has passed also ends the later portions.
func (g groupTool) inPortions(groups []string, size int, do func(groupTool, []string) error) error {
	timedOut := false
	for some := range slices.Chunk(groups, size) {
		cancel := func() {}
		if !timedOut {
			g.ctx, cancel = context.WithTimeout(context.Background(), g.timeout)
		}
		err := do(g, some)
		timedOut = g.ctx.Err() != nil
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// groups returns the named groups, or all groups.
func (g groupTool) groups() ([]string, error) {
	if !g.set.Has("all-groups") {
		names := slices.Clone(g.set.Values("group"))
		slices.Sort(names)
		return slices.Compact(names), nil
	}
	listed, err := g.cluster.Groups(g.ctx)
	var names []string
	for _, l := range listed {
		names = append(names, l.Name)
	}
	return slices.Compact(names), err // two brokers may list a group while its coordinator changes
}

// groupStates are the states that a group can be in, in Kafka's order.
func groupStates() []string {
	states := []string{"PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty"}
	if cli.Compat39() {
		states = append(states, "Assigning", "Reconciling")
	}
	return states
}

func (g groupTool) list() error {
	wanted := map[string][]string{}
	for _, option := range []string{"state", "type"} {
		for _, value := range g.set.Values(option) {
			for part := range strings.SplitSeq(value, ",") {
				wanted[option] = append(wanted[option], strings.ToLower(strings.TrimSpace(part)))
			}
		}
	}
	for _, kind := range wanted["type"] {
		// A Kafka 4 cluster may also have share and Streams groups.
		if !slices.Contains([]string{cluster.ClassicType, cluster.ConsumerType, "share", "streams"}, kind) {
			return &cli.ArgumentError{Reason: fmt.Sprintf("Invalid types list '%s'. Valid types are: Consumer, Classic",
				strings.Join(g.set.Values("type"), ","))}
		}
	}
	for _, state := range wanted["state"] {
		if !slices.ContainsFunc(append(groupStates(), "Assigning", "Reconciling"), func(known string) bool { return strings.EqualFold(known, state) }) {
			return &cli.ArgumentError{Reason: fmt.Sprintf("Invalid state list '%s'. Valid states are: %s",
				strings.Join(g.set.Values("state"), ","), strings.Join(groupStates(), ", "))}
		}
	}
	listed, err := g.cluster.Groups(g.ctx)
	if err != nil {
		return err
	}
	listed = slices.DeleteFunc(listed, func(l cluster.ListedGroup) bool {
		states, types := wanted["state"], wanted["type"]
		return states != nil && !slices.Contains(states, strings.ToLower(l.State)) || types != nil && !slices.Contains(types, l.Type)
	})
	if g.json {
		g.printJSON(listedGroupsJSON(listed))
		return nil
	}
	buffered, flush := g.cmd.Buffered()
	defer flush()
	rows := [][]string{{"GROUP"}}
	if g.set.Has("type") {
		rows[0] = append(rows[0], "TYPE")
	}
	if g.set.Has("state") {
		rows[0] = append(rows[0], "STATE")
	}
	width := 15
	for _, l := range listed {
		row := []string{l.Name}
		if g.set.Has("type") {
			row = append(row, strings.ToUpper(l.Type[:1])+l.Type[1:])
		}
		if g.set.Has("state") {
			row = append(row, l.State)
		}
		rows, width = append(rows, row), max(width, len(l.Name))
	}
	if len(rows[0]) == 1 {
		for _, row := range rows[1:] {
			fmt.Fprintln(buffered.Stdout, row[0])
		}
		return nil
	}
	consumer := slices.ContainsFunc(listed, func(l cluster.ListedGroup) bool { return l.Type == cluster.ConsumerType })
	for _, row := range rows {
		if cli.Compat39() || len(row) > 2 || consumer {
			const wider = 10 // than the longest name
			fmt.Fprintf(buffered.Stdout, "%-*s", width+wider, row[0])
			for _, cell := range row[1:] {
				fmt.Fprintf(buffered.Stdout, " %-20s", cell)
			}
			fmt.Fprintln(buffered.Stdout)
			continue
		}
		fmt.Fprintf(buffered.Stdout, "%-*s %s\n", width, row[0], row[1])
	}
	return nil
}

func (g groupTool) deleteGroups() error {
	groups, err := g.groups()
	if err != nil {
		return err
	}
	var done, failed []string
	var results []error
	deleted := g.cluster.DeleteGroups(g.ctx, groups)
	for _, group := range groups {
		err := deleted[group]
		results = append(results, err)
		if err == nil {
			done = append(done, "'"+group+"'")
			continue
		}
		failed = append(failed, fmt.Sprintf("* Group '%s' could not be deleted due to: "+
			"java.util.concurrent.ExecutionException: %s: %s", group, cli.ExceptionClass(err), cli.ErrorDescription(err)))
	}
	g.reportDeletion("consumer", done, failed)
	return deletionResult(results...)
}

func (g groupTool) reportDeletion(kind string, done, failed []string) {
	if failed == nil {
		fmt.Fprintf(g.cmd.Stdout, "Deletion of requested %s groups (%s) was successful.\n", kind, strings.Join(done, ", "))
		return
	}
	groupError(g.cmd, "Deletion of some "+kind+" groups failed:")
	fmt.Fprintln(g.cmd.Stdout, strings.Join(failed, "\n"))
	if done != nil {
		fmt.Fprintf(g.cmd.Stdout, "\nThese %s groups were deleted successfully: %s\n", kind, strings.Join(done, ", "))
	}
}

func (g groupTool) deleteOffsets() error {
	group := g.set.Values("group")[0]
	whole, partitions, err := cluster.ParseScope(g.set.Values("topic"))
	if err != nil {
		return badReset(err)
	}
	found, unknown, err := g.cluster.Replicas(g.ctx, whole)
	if err != nil {
		return err
	}
	partitions = append(partitions, found.Partitions()...)
	slices.SortFunc(partitions, plan.Partition.Compare)
	results, err := g.cluster.ForgetOffsets(g.ctx, group, partitions)
	failures := 0
	switch {
	case err == nil:
		for _, err := range results {
			if err != nil {
				failures++
			}
		}
		if failures > 0 {
			groupError(g.cmd, "Encounter some partition level error, see the follow-up details:")
		} else {
			fmt.Fprintf(g.cmd.Stdout, "Request succeed for deleting offsets with topic %s group %s\n", strings.Join(g.set.Values("topic"), ", "), group)
		}
	case errors.Is(err, kerr.InvalidGroupID):
		groupError(g.cmd, fmt.Sprintf("'%s' is not valid.", group))
	case errors.Is(err, kerr.GroupIDNotFound):
		groupError(g.cmd, fmt.Sprintf("'%s' does not exist.", group))
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		groupError(g.cmd, fmt.Sprintf("Access to '%s' is not authorized.", group))
	case errors.Is(err, kerr.NonEmptyGroup):
		groupError(g.cmd, fmt.Sprintf("Deleting offsets of a consumer group '%s' is forbidden if the group is not empty.", group))
	default:
		groupError(g.cmd, fmt.Sprintf("Encounter some unknown error: %s", err))
	}
	buffered, flush := g.cmd.Buffered()
	defer flush()
	const row = "%-30s %-15s %-15s\n"
	fmt.Fprintf(buffered.Stdout, "\n"+row, "TOPIC", "PARTITION", "STATUS")
	for _, topic := range slices.Sorted(maps.Keys(unknown)) {
		fmt.Fprintf(buffered.Stdout, row, topic, "Not Provided", "Error: "+cli.ExecutionFailure(unknown[topic]))
	}
	for _, p := range partitions {
		status := "Successful"
		if failure := cmp.Or(err, results[p]); failure != nil {
			status = "Error: " + cli.ExecutionFailure(failure)
		}
		fmt.Fprintf(buffered.Stdout, row, p.Topic, strconv.Itoa(int(p.ID)), status)
	}
	return deletionResult(slices.Concat([]error{err}, slices.Collect(maps.Values(results)), slices.Collect(maps.Values(unknown)))...)
}
