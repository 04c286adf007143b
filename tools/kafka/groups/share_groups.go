package groups

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

var shareGroupsOptions = append(cli.Pick(consumerGroupsOptions, "all-groups", "all-topics", "bootstrap-server", "command-config", "delete",
	"delete-offsets", "describe", "dry-run", "execute", "export", "from-file", "help", "list", "members", "offsets", "state", "to-current",
	"to-datetime", "to-earliest", "to-latest", "to-offset", "version"), []options.Option{
	{Name: "group", Arity: options.Many, Value: "String: group id", Doc: "The share group; --describe and --delete take several."},
	{Name: "reset-offsets", Doc: "Set the start offsets of a group without members, by one of --to-datetime, --to-earliest, " +
		"--to-latest, --from-file, --to-current and --to-offset. Needs --dry-run or --execute."},
	{Name: "timeout", Arity: options.One, Value: "Long: timeout (ms)", Doc: "Request timeout in milliseconds. (default: 30000)"},
	{Name: "topic", Arity: options.Many, Value: "String: topic",
		Doc: "The topic whose offsets are reset or deleted; may be given more than once. A reset takes partitions as topic1:0,1,2."},
	{Name: "verbose", Doc: "With --describe: show epochs too."},
}...)

// shareTool has the actions of kafka-share-groups.
type shareTool struct{ groupTool }

// ShareGroups is kafka-share-groups, as in Kafka 4.4.
func ShareGroups(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "org.apache.kafka.tools.consumer.group.ShareGroupCommand", Options: shareGroupsOptions,
		Required: []string{"bootstrap-server"}, OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr,
		Intro: "This tool helps to list, describe, delete and manage the offsets of share groups."}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if reason := checkShareGroupsArgs(set); reason != "" {
		return cmd.Usage(reason)
	}
	err := runGroupTool(cmd, set, 30_000, func(g groupTool) error { return shareTool{g}.run() })
	return exitCode(cmd, set, "share", cli.ExplainNoShareGroups(err))
}

func checkShareGroupsArgs(set *options.Set) string {
	given := func(names ...string) int { return cli.Given(set, names...) }
	for _, name := range []string{"members", "offsets", "state", "verbose"} {
		if set.Has(name) && !set.Has("describe") && (name != "state" || !set.Has("list")) {
			return "Option(s) [" + name + "] are unavailable given other options on the command line"
		}
	}
	named, scopes := given("group", "all-groups"), []string{"topic", "all-topics", "from-file"}
	switch {
	case given(groupActions...) != 1:
		return "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets."
	case set.Has("describe") && named == 0:
		return "Option [describe] takes one of these options: [all-groups], [group]"
	case set.Has("describe") && given("members", "offsets", "state") > 1:
		return "Option [describe] takes at most one of these options: [members], [offsets], [state]"
	case set.Has("describe") && len(set.Values("state")) > 0:
		return "Option [describe] does not take a value for [state]"
	case set.Has("delete") && named == 0:
		return "Option [delete] takes the options [group] or [all-groups]."
	case set.Has("delete") && named == 2:
		return "Option [delete] takes either [group] or [all-groups], not both."
	case set.Has("delete") && given("topic", "all-topics") > 0:
		return "Option [delete] does not take the options [topic] or [all-topics]."
	case set.Has("delete-offsets") && given("group", "topic") < 2:
		return "Option [delete-offsets] takes the following options: [group], [topic]"
	case named == 2:
		return cli.ConflictingOptions("group", "all-groups")
	case !set.Has("reset-offsets"):
		return cmp.Or(cli.AtMostOne(set, []string{"group", "list"}), cli.AtMostOne(set, []string{"topic", "list", "describe"}),
			cli.AtMostOne(set, []string{"dry-run", "delete", "delete-offsets"})) // Kafka's tool would delete
	case given("dry-run", "execute") == 2:
		return "Option [reset-offsets] only accepts one of [execute] and [dry-run]"
	case given("dry-run", "execute") == 0:
		return "Option [reset-offsets] takes the option: [execute] or [dry-run]"
	case !set.Has("group"):
		return "Option [reset-offsets] takes the option: [group]"
	case given(scopes...) == 0:
		return "Option [reset-offsets] takes one of these options: [all-topics], [from-file], [topic]"
	case given(resetModes...) == 0:
		return "Option [reset-offsets] takes one of these options: [from-file], [to-current], [to-datetime], [to-earliest], [to-latest], [to-offset]"
	}
	return cmp.Or(cli.AtMostOne(set, scopes), cli.AtMostOne(set, resetModes))
}

func (s shareTool) run() error {
	switch group, several := s.set.Value("group"); {
	case s.set.Has("list"):
		return s.list()
	case s.set.Has("describe"):
		return s.describe()
	case s.set.Has("delete"):
		return s.deleteGroups()
	case several != nil:
		return several
	case s.set.Has("delete-offsets"):
		return s.deleteOffsets(group)
	default:
		return s.reset(group)
	}
}

// states returns the state of each share group.
func (s shareTool) states() (map[string]string, error) {
	if err := connect.RequireMetadata(s.ctx, s.client); err != nil {
		return nil, err
	}
	resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(s.ctx, s.client)
	if err != nil {
		return nil, err
	}
	states := map[string]string{}
	for _, g := range resp.Groups {
		if strings.EqualFold(g.GroupType, "share") {
			states[g.Group] = g.GroupState
		}
	}
	return states, cli.CheckResponse(resp.ErrorCode, nil)
}

// groups returns the named groups, or all share groups.
func (s shareTool) groups() ([]string, error) {
	if !s.set.Has("all-groups") {
		return s.groupTool.groups()
	}
	states, err := s.states()
	return slices.Sorted(maps.Keys(states)), err
}

func (s shareTool) list() error {
	filter := strings.Join(s.set.Values("state"), ",")
	wanted := strings.Fields(strings.ToLower(strings.ReplaceAll(filter, ",", " ")))
	if slices.ContainsFunc(wanted, func(state string) bool { return state != "stable" && state != "dead" && state != "empty" }) {
		return &cli.ArgumentError{Reason: fmt.Sprintf("Invalid state list '%s'. Valid states are: Stable, Dead, Empty", filter)}
	}
	states, err := s.states()
	if err != nil {
		return err
	}
	buffered, flush := s.cmd.Buffered()
	defer flush()
	s.cmd = buffered
	var rows [][]string
	for _, group := range slices.Sorted(maps.Keys(states)) {
		if !s.set.Has("state") {
			fmt.Fprintln(s.cmd.Stdout, group)
		} else if len(wanted) == 0 || slices.Contains(wanted, strings.ToLower(states[group])) {
			rows = append(rows, []string{group, states[group]})
		}
	}
	if s.set.Has("state") {
		s.printRows([]column{{"GROUP", 15, true, true}, {"STATE", 0, false, true}}, rows, "")
	}
	return nil
}

func (s shareTool) deleteGroups() error {
	groups, err := s.groups()
	if err != nil {
		return err
	}
	states, err := s.states()
	if err != nil {
		return err
	}
	empty := slices.DeleteFunc(slices.Clone(groups), func(group string) bool { return states[group] != "Empty" })
	deleted := s.cluster.DeleteGroups(s.ctx, empty)
	var done, failed []string
	var results []error
	for _, group := range groups {
		switch states[group] {
		case "": // DeleteGroups would delete a consumer group too
			err = &cli.ResponseError{Code: kerr.GroupIDNotFound, Message: "Group '" + group + "' is not a share group."}
		case "Empty":
			err = deleted[group]
		default:
			err = &cli.ResponseError{Code: kerr.NonEmptyGroup, Message: "Share group '" + group + "' is not EMPTY."}
		}
		results = append(results, err)
		if err == nil {
			done = append(done, "'"+group+"'")
		} else {
			failed = append(failed, fmt.Sprintf("* Group '%s' could not be deleted due to: %s: %s", group, cli.ExceptionClass(err), err))
		}
	}
	s.reportDeletion("share", done, failed)
	return deletionResult(results...)
}
