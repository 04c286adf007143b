package group

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/offsetreset"
)

type resetDocument struct {
	Version int         `json:"version"`
	Group   string      `json:"group"`
	DryRun  bool        `json:"dry_run"`
	Offsets []resetLine `json:"offsets"`
}

type resetLine struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Old        *int64 `json:"old_offset"`
	New        int64  `json:"new_offset"`
	Difference *int64 `json:"difference"`
	Requested  *int64 `json:"asked_offset"` // set if it was out of range
}

func (d *resetDocument) Show(w io.Writer) {
	rows := [][]string{{"TOPIC", "PARTITION", "OLD", "NEW", "DIFFERENCE", "NOTE"}}
	for _, o := range d.Offsets {
		difference, note := "-", "-"
		if o.Difference != nil {
			difference = fmt.Sprintf("%+d", *o.Difference)
		}
		if o.Requested != nil {
			note = fmt.Sprintf("offset %d is out of range", *o.Requested)
		}
		rows = append(rows, []string{o.Topic, strconv.Itoa(int(o.Partition)), output.NumberOrDash(o.Old), strconv.FormatInt(o.New, 10), difference, note})
	}
	output.Columns(w, rows)
	if d.DryRun {
		fmt.Fprintln(w, "\nNothing was changed (--dry-run).")
	}
}

func groupReset() *cli.Command {
	return command.Spec{
		Name: "reset", Usage: "reset the offsets of a group without members", Arguments: "GROUP", MinArgs: 1, MaxArgs: 1, Alters: true, Warns: true, ShareGroups: true,
		Help: `Resets a group's committed offsets, and shows the old and new offsets and their difference. --topic, --match or --all-topics selects the partitions, and one of the other flags the new offsets. An offset out of range becomes the log start or log end offset. A group with active members is refused, and its members are listed. Except with --all-topics, a group that does not exist is created: as a share group with --share or if it has only configs of share groups, and otherwise as a consumer group. It warns of that, and of records that the group skips.

In a share group it sets the start offsets, and forgets which later records were acknowledged or dead, so they are delivered again.

Unlike kafka-consumer-groups, this command applies the change unless --dry-run is given.

Fields: group, dry_run, offsets (topic, partition, old_offset, new_offset, difference, asked_offset).

    barnabas group reset billing --topic orders --to-earliest --dry-run
    barnabas group reset billing --topic orders:0,3 --shift-by -100
    barnabas group reset billing --all-topics --by-duration 1h`,
		Flags: []cli.Flag{
			command.RepeatedFlag("topic", "`TOPIC`, or TOPIC:0,1 for some of its partitions (repeatable)"),
			input.MatchFlag(),
			&cli.BoolFlag{Name: "share", Usage: "create a group that does not exist as a share group"},
			&cli.BoolFlag{Name: "all-topics", Usage: "all partitions for which the group has committed offsets"},
			&cli.BoolFlag{Name: "to-earliest", Usage: "reset to the log start offset"},
			&cli.BoolFlag{Name: "to-latest", Usage: "reset to the log end offset"},
			&cli.Int64Flag{Name: "to-offset", Usage: "reset to `OFFSET`"},
			&cli.Int64Flag{Name: "shift-by", Usage: "shift the committed offset by `N`, which may be negative"},
			&cli.StringFlag{Name: "to-datetime", Usage: "reset to `TIME`, such as 2026-01-31T09:00 (UTC, unless a zone such as +01:00 follows)"},
			&cli.StringFlag{Name: "by-duration", Usage: "reset to `DURATION` ago, such as 1h, 30m or P1DT2H"},
			&cli.StringFlag{Name: "from-file", Usage: "reset to the offsets in a CSV `FILE` of topic,partition,offset lines"},
		},
		Run: resetGroup,
	}.Build()
}

func resetGroup(c *command.Call) (output.Document, error) {
	name := c.Args().First()
	reset, err := readReset(c, name)
	if err != nil {
		return nil, err
	}
	described, err := c.Cluster.AwaitGroups(c.Ctx, []string{name})
	if err != nil {
		return nil, err
	}
	switch {
	case cluster.Gone(described[name]) && c.Bool("all-topics"):
		return nil, &cluster.NotFoundError{Kind: "group", Name: name}
	case c.Bool("share") && described[name].Err == nil && !cluster.Gone(described[name]) && described[name].ProtocolType != queues.Type:
		return nil, fmt.Errorf("group %s exists, and is not a share group", name)
	}
	if err := offsetreset.CheckInactive(described[name]); err != nil {
		return nil, err
	}
	reset.Committed, err = c.Cluster.Committed(c.Ctx, name)
	if err != nil {
		return nil, err
	}
	reset.Topics, err = input.WithMatches(c, c.Values("topic"), c.TopicNames)
	if err != nil {
		return nil, err
	}
	to, clamped, err := reset.Offsets(c.Ctx, c.Cluster)
	if err != nil {
		return nil, c.NameMissingTopic(reset.Topics, err)
	}
	warn := func() error { return c.Warn(reset.Warnings(c.Ctx, c.Cluster, to), name) }
	if err := c.AskAboutTopics(offsetreset.TopicsOf(to), warn); err != nil {
		return nil, err
	}
	if !c.Bool("dry-run") && len(to) > 0 {
		commit := c.Cluster.Commit
		if c.Bool("share") || strings.HasSuffix(name, queues.RedriveSuffix) {
			commit = c.Cluster.SetStartOffsets
		}
		if err := commit(c.Ctx, name, to); err != nil {
			return nil, err
		}
	}
	if c.Bool("all-topics") && c.String("output") == "table" {
		if topics, err := c.Cluster.AllTopics(c.Ctx); err == nil { // only a hint
			c.CheckAllTopicsSeen(topics, offsetreset.HiddenFromReset)
		}
	}
	return resetOf(name, c.Bool("dry-run"), to, reset.Committed, clamped), nil
}

func resetOf(name string, dry bool, to, committed map[plan.Partition]int64, clamped []cluster.Clamped) *resetDocument {
	d := &resetDocument{documents.Version, name, dry, []resetLine{}}
	requested := map[plan.Partition]*int64{}
	for _, c := range clamped {
		requested[c.Partition] = &c.Asked
	}
	for _, p := range cluster.PartitionsOf(to) {
		line := resetLine{Topic: p.Topic, Partition: p.ID, New: to[p], Requested: requested[p]}
		if old, there := committed[p]; there {
			difference := to[p] - old
			line.Old, line.Difference = &old, &difference
		}
		d.Offsets = append(d.Offsets, line)
	}
	return d
}

// readReset reads the reset mode, and checks that the partitions are specified in only one way.
func readReset(c *command.Call, group string) (r offsetreset.Request, err error) {
	var modes []string
	for _, mode := range offsetreset.Modes {
		if c.IsSet(mode) {
			modes = append(modes, mode)
		}
	}
	scopes := 0
	for _, scope := range []bool{c.Bool("all-topics"), input.Scoped(c), c.IsSet("from-file")} {
		if scope {
			scopes++
		}
	}
	switch {
	case len(modes) != 1:
		return r, command.UsageErrorf("one of --%s is required", strings.Join(offsetreset.Modes, ", --"))
	case scopes != 1:
		return r, command.UsageErrorf("one of --topic, --all-topics and --from-file is required")
	}
	mode, now := modes[0], time.Now()
	value := fmt.Sprint(c.Value(mode))
	if mode == "to-datetime" {
		if err := input.CheckZone(c, mode, value, now); err != nil {
			return r, command.UsageErrorf("--%s: %v", mode, err)
		}
	}
	r = offsetreset.Request{Group: group, Share: c.Bool("share")}
	r.Reset, err = offsetreset.Parse(mode, value, now)
	if err != nil {
		return r, command.UsageErrorf("--%s: %v", mode, err)
	}
	if r.Reset.Mode == cluster.ToGiven {
		r.File, err = resetFile(value, group)
	}
	return r, err
}

// resetFile reads a group's offsets from a CSV file.
func resetFile(path, group string) (cluster.GivenOffsets, error) {
	text, err := textfile.Offsets.ReadKeepingLineEnds(path)
	if err != nil {
		return cluster.GivenOffsets{}, err
	}
	file, err := cluster.ParseResetFile(string(text), group)
	if err == nil && file[group].Offsets == nil {
		err = fmt.Errorf("%s has no offsets for group %s", path, group)
	}
	return file[group], err
}
