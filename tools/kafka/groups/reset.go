package groups

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/offsetreset"
)

// resetModes are the reset scenarios. One is required.
var resetModes = []string{"to-offset", "to-datetime", "by-duration", "to-earliest", "to-latest", "to-current", "shift-by", "from-file"}

// resetAtOnce is how many groups have their new offsets computed within one timeout.
const resetAtOnce = 100

func (g groupTool) reset() error {
	groups, err := g.groups()
	if err != nil || len(groups) == 0 {
		return err
	}
	described, err := g.cluster.AwaitGroups(g.ctx, groups)
	if err != nil {
		return err
	}
	file, err := resetFile(g.set, g.onlyGroup())
	if err != nil {
		return err
	}
	resets := map[string]map[plan.Partition]int64{}
	refused := false
	err = g.inPortions(groups, resetAtOnce, func(g groupTool, some []string) error {
		inactive := slices.DeleteFunc(slices.Clone(some), func(group string) bool { return !cluster.Inactive(described[group]) })
		committed, failed := g.cluster.CommittedOfEach(g.ctx, inactive)
		lookups := g.cluster.NewResets() // after the committed offsets, so that none of those is beyond its log's end
		for _, group := range some {
			switch d := described[group]; {
			case d.Err != nil && !errors.Is(d.Err, kerr.GroupIDNotFound):
				return d.Err
			case failed[group] != nil:
				return failed[group]
			case !cluster.Inactive(d):
				groupError(g.cmd, fmt.Sprintf("Assignments can only be reset if the group '%s' is inactive, but the current state is %s.", group, d.State))
				resets[group], refused = nil, true
			default:
				to, err := g.offsetsAfterReset(lookups, group, committed[group], file[group])
				if err != nil {
					return err
				}
				resets[group], refused = to, refused || g.lacksPlan(to)
			}
		}
		return nil
	})
	if err == nil && g.set.Has("execute") { // only when the offsets of all groups have been computed
		err = g.commit(groups, resets)
	}
	if err != nil {
		return err
	}
	if g.set.Has("export") {
		fmt.Fprintln(g.cmd.Stdout, exportedOffsets(resets, g.onlyGroup() != ""))
	} else {
		g.printReset(resets)
	}
	if refused {
		return cli.ErrIncomplete
	}
	return nil
}

// commit commits the new offsets. An OffsetCommit request has only one group.
func (g groupTool) commit(groups []string, resets map[string]map[plan.Partition]int64) error {
	changed := slices.DeleteFunc(slices.Clone(groups), func(group string) bool { return len(resets[group]) == 0 })
	return g.inPortions(changed, 1, func(g groupTool, one []string) error { return g.cluster.Commit(g.ctx, one[0], resets[one[0]]) })
}

// lacksPlan reports whether a group that was named for a reset has no line in --from-file.
func (g groupTool) lacksPlan(to map[plan.Partition]int64) bool {
	return len(to) == 0 && g.set.Has("from-file") && g.set.Has("execute") && !g.set.Has("all-groups")
}

// onlyGroup is the group that CSV lines without a group are about: "" unless exactly one is named.
func (g groupTool) onlyGroup() string {
	if named := g.set.Values("group"); len(named) == 1 && !g.set.Has("all-groups") {
		return named[0]
	}
	return ""
}

func (g groupTool) printReset(resets map[string]map[plan.Partition]int64) {
	buffered, flush := g.cmd.Buffered()
	defer flush()
	fmt.Fprintf(buffered.Stdout, "\n%-30s %-30s %-10s %-15s\n", "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET")
	for _, group := range slices.Sorted(maps.Keys(resets)) {
		for _, p := range cluster.PartitionsOf(resets[group]) {
			fmt.Fprintf(buffered.Stdout, "%-30s %-30s %-10d %-15d\n", group, p.Topic, p.ID, resets[group][p])
		}
	}
}

// exportedOffsets are the new offsets as CSV, which --from-file reads. The group is left out when
// there is only one.
func exportedOffsets(resets map[string]map[plan.Partition]int64, one bool) string {
	var out strings.Builder
	for _, group := range slices.Sorted(maps.Keys(resets)) {
		for _, p := range cluster.PartitionsOf(resets[group]) {
			if !one {
				out.WriteString(cluster.ResetFileField(group) + ",")
			}
			fmt.Fprintf(&out, "%s,%d,%d\n", p.Topic, p.ID, resets[group][p])
		}
	}
	return out.String()
}

func (g groupTool) offsetsAfterReset(
	lookups cluster.Resets, group string, committed map[plan.Partition]int64, fromFile cluster.GivenOffsets,
) (to map[plan.Partition]int64, err error) {
	if !g.set.Has("from-file") && !g.set.Has("all-topics") && !g.set.Has("topic") {
		return nil, &cli.ArgumentError{Reason: "One of the reset scopes should be defined: --all-topics, --topic."}
	}
	reset, given, err := parseReset(g.set, fromFile)
	if err != nil {
		return nil, err
	}
	if !given {
		return nil, &cli.ArgumentError{Reason: "Option '[reset-offsets]' requires one of the following scenarios: [" + strings.Join(resetModes, "], [") + "]"}
	}
	if reset.Mode == cluster.ToGiven && reset.Given == nil {
		groupError(g.cmd, fmt.Sprintf("No reset plan for group %s found", group))
		return nil, nil
	}
	request := offsetreset.Request{Group: group, Reset: reset, File: fromFile, Committed: committed}
	if !g.set.Has("all-topics") {
		request.Topics = g.set.Values("topic")
	}
	to, clamped, err := request.Offsets(g.ctx, lookups)
	if _, badFile := errors.AsType[offsetreset.FileError](err); badFile {
		groupError(g.cmd, fmt.Sprintf("Cannot reset the offsets of group %s: %s", group, err))
		return nil, cli.ErrFailed
	}
	for _, c := range clamped {
		g.warn(c.String())
	}
	return to, badReset(err)
}

// badReset turns an error of the reset plan into an argument error, as Kafka's tool does.
func badReset(err error) error {
	if impossible, ok := errors.AsType[*cluster.ImpossibleResetError](err); ok {
		return &cli.ArgumentError{Reason: impossible.Reason}
	}
	return err
}

// parseReset parses the reset scenario, if one is given.
func parseReset(set *options.Set, fromFile cluster.GivenOffsets) (r cluster.Reset, given bool, err error) {
	number := func(option string) (int64, error) {
		n, err := set.Int(option, 0)
		if err != nil {
			return 0, &cli.ArgumentError{Reason: err.Error()}
		}
		return n, nil
	}
	text := ""
	switch {
	case set.Has("from-file"):
		r.Mode, r.Given = cluster.ToGiven, fromFile.Offsets
	case set.Has("to-earliest"):
		r.Mode = cluster.ToEarliest
	case set.Has("to-latest"):
		r.Mode = cluster.ToLatest
	case set.Has("to-current"):
		r.Mode = cluster.ToCurrent
	case set.Has("to-offset"):
		r.Mode = cluster.ToOffset
		r.Number, err = number("to-offset")
	case set.Has("shift-by"):
		r.Mode = cluster.ShiftBy
		r.Number, err = number("shift-by")
	case set.Has("to-datetime"):
		r.Mode = cluster.ToTime
		if text, err = set.Value("to-datetime"); err == nil {
			var at time.Time
			if at, err = cluster.ParseDateTime(text); err != nil {
				err = &cli.Exception{Class: "java.text.ParseException", Reason: err.Error()}
			}
			r.Number = at.UnixMilli()
		}
	case set.Has("by-duration"):
		r.Mode = cluster.ToTime
		if text, err = set.Value("by-duration"); err == nil {
			var back time.Duration
			if back, err = cluster.ParseDuration(text); err != nil {
				err = &cli.Exception{Class: "java.time.format.DateTimeParseException", Reason: err.Error()}
			}
			r.Number = time.Now().Add(-back).UnixMilli()
		}
	default:
		return r, false, nil
	}
	return r, true, err
}

func (g groupTool) warn(text string) {
	fmt.Fprintf(g.cmd.Stderr, "[%s] WARN %s (%s)\n", time.Now().Format("2006-01-02 15:04:05,000"), text, g.cmd.Class)
}

// resetFile reads the file of --from-file, if there is one. Lines without a group are about group.
func resetFile(set *options.Set, group string) (cluster.ResetFile, error) {
	if !set.Has("from-file") {
		return nil, nil
	}
	path, err := set.Value("from-file")
	if err != nil {
		return nil, err
	}
	text, err := textfile.Offsets.ReadKeepingLineEnds(path)
	if err != nil {
		return nil, err
	}
	return cluster.ParseResetFile(string(text), group)
}
