package top

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/group"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
)

type topDocument struct {
	Version int       `json:"version"`
	By      string    `json:"by"`
	Over    float64   `json:"over_seconds"` // between the two readings
	Rows    []topLine `json:"rows"`

	Estimated bool `json:"bytes_out_estimated"` // from committed offsets, not counted by the brokers

	Incomplete *string `json:"incomplete"` // why rows are missing
}

// topLine has null for unknown values, and in the fields that do not apply to its kind of row.
type topLine struct {
	Broker   *int64   `json:"broker"`
	Topic    *string  `json:"topic"`
	Group    *string  `json:"group"`
	Messages *float64 `json:"messages_per_second"`
	BytesIn  *int64   `json:"bytes_in_per_second"`
	BytesOut *int64   `json:"bytes_out_per_second"`
	Size     *int64   `json:"size_bytes"`
	Lag      *int64   `json:"lag"`
	LagRate  *float64 `json:"lag_per_second"`
	Clears   *int64   `json:"clear_in_seconds"`

	Status *verdict.Status `json:"status"` // a group's verdict
	Reason *string         `json:"reason"`
	Bad    *bool           `json:"needs_attention"`

	*queues.Counts // only of a share group

	Unknown     int  `json:"unknown_partitions"` // which the rates and the lag leave out
	SizePartial bool `json:"size_partial"`       // Size leaves out replicas

	noSizes bool // no broker has reported sizes, although Metadata was served
}

// note says what a row's sums leave out.
func (l topLine) note() string {
	var notes []string
	if l.Unknown > 0 {
		notes = append(notes, phrase.Count(l.Unknown, "partition")+" unknown")
	}
	switch {
	case l.SizePartial && l.noSizes:
		notes = append(notes, "sizes need Describe on the cluster")
	case l.SizePartial && l.Broker != nil:
		notes = append(notes, "down or not responding")
	case l.SizePartial:
		notes = append(notes, "size without offline replicas")
	}
	return strings.Join(notes, "; ")
}

var topKinds = []string{"topic", "broker", "group", "partition", "client"}

func (d *topDocument) Show(w io.Writer) {
	out := map[bool]string{false: "OUT", true: "OUT (EST.)"}[d.Estimated]
	head := map[string][]string{
		"topic":  {"TOPIC", "MESSAGES/S", "IN", out, "SIZE"},
		"broker": {"BROKER", "MESSAGES/S", "IN", out, "SIZE"},
		"group":  {"GROUP", "READS/S", out, "LAG", "LAG/S", "CATCH-UP", "STATUS"},
	}[d.By]
	if slices.ContainsFunc(d.Rows, func(l topLine) bool { return l.Counts != nil }) {
		head = slices.Insert(head, len(head)-1, "DEAD", "EXPIRED")
	}
	if slices.ContainsFunc(d.Rows, func(l topLine) bool { return l.note() != "" }) {
		head = append(head, "NOTE")
	}
	rows := [][]string{head}
	for _, l := range d.Rows {
		cells := map[string]string{"TOPIC": output.TextOrDash(l.Topic), "BROKER": output.NumberOrDash(l.Broker), "GROUP": output.TextOrDash(l.Group),
			"MESSAGES/S": atLeast(l.Unknown > 0, decimal(l.Messages, "%.1f")), "READS/S": decimal(l.Messages, "%.1f"), "IN": atLeast(l.Unknown > 0, output.PerSecond(l.BytesIn)),
			out: output.PerSecond(l.BytesOut), "SIZE": atLeast(l.SizePartial, output.Size(l.Size)), "LAG": atLeast(l.Unknown > 0, output.NumberOrDash(l.Lag)),
			"LAG/S": decimal(l.LagRate, "%+.1f"), "CATCH-UP": output.Seconds(l.Clears),
			"STATUS": output.TextOrDash(l.Reason), "NOTE": output.OrDash(l.note())}
		counts := cmp.Or(l.Counts, &queues.Counts{})
		cells["DEAD"] = output.NumberOrDash(counts.Dead)
		cells["EXPIRED"] = output.NumberOrDash(counts.Expired)
		var row []string
		for _, name := range head {
			row = append(row, cells[name])
		}
		rows = append(rows, row)
	}
	output.Columns(w, rows)
	output.ShowIncomplete(w, d.Incomplete)
}

// atLeast marks a known value that is only a lower bound.
func atLeast(bound bool, text string) string {
	if bound && text != "-" {
		return ">=" + text
	}
	return text
}

func decimal(n *float64, format string) string {
	if n == nil {
		return "-"
	}
	return fmt.Sprintf(format, *n)
}

func rateOf(r cluster.Rate) *float64 {
	if !r.Known {
		return nil
	}
	return &r.PerSecond
}

func bytesOf(r cluster.Rate) *int64 {
	if !r.Known {
		return nil
	}
	return documents.Known(int64(r.PerSecond))
}

func topOf(by string, before, after *topSample) *topDocument {
	d := &topDocument{Version: documents.Version, By: by, Over: after.EndsAt.Sub(before.EndsAt).Round(time.Millisecond).Seconds(), Rows: []topLine{}}
	if by == "group" && after.GroupsMissing != nil {
		d.Incomplete = output.Textf("%v", after.GroupsMissing)
	}
	brokers, topics, groups := cluster.Rates(before.Reading, after.Reading)
	counted := countedBytesOut(before, after)
	d.Estimated = counted == nil || by == "group"
	for _, t := range map[string][]cluster.Traffic{"broker": brokers, "topic": topics, "group": groups}[by] {
		if by != "group" {
			t.BytesOut = counted.of(t, by == "broker")
		}
		line := topLine{Messages: rateOf(t.Messages), BytesIn: bytesOf(t.BytesIn),
			BytesOut: bytesOf(t.BytesOut), Size: documents.Known(t.Size), Lag: documents.Known(t.Lag), LagRate: rateOf(t.LagRate),
			Unknown: t.Unknown, SizePartial: t.Unsized, noSizes: len(after.Sizes) == 0}
		switch by {
		case "broker":
			line.Broker = documents.Known(int64(t.Broker))
		case "topic":
			line.Topic = output.Textf("%s", t.Name)
		case "group":
			line.Group = output.Textf("%s", t.Name)
		}
		d.Rows = append(d.Rows, line)
	}
	return d
}

// busiest sorts brokers and topics by incoming traffic, and groups by lag.
func (d *topDocument) busiest() {
	slices.SortStableFunc(d.Rows, func(a, b topLine) int {
		if d.By == "group" {
			return cmp.Compare(group.LagRank(documents.LagSum{Lag: b.Lag, Unknown: new(int64(b.Unknown))}),
				group.LagRank(documents.LagSum{Lag: a.Lag, Unknown: new(int64(a.Unknown))}))
		}
		return cmp.Compare(output.OrNone(b.BytesIn), output.OrNone(a.BytesIn))
	})
}

func Command() *cli.Command {
	var last *topSample // of the run before, with --watch
	var lastClients *clients.View
	c := command.Spec{
		Name: "top", Usage: "show throughput by topic, broker, group, partition or client, highest first", Watchable: true,
		Help: `Samples offsets, log sizes and committed offsets twice; with --watch each sample is compared with the previous one. Message rates come from offsets, so they include compacted records and transaction markers. Bytes in is log growth, which for a broker includes its follower replicas. Bytes out is what the brokers have counted; a partition gets a share of its topic's. For groups, with Apache Kafka's brokers and without Describe on the cluster, it is estimated from committed offsets and the record size on disk, and is unknown if no commit falls between the samples.

A group's rates span up to 3 minutes and its status is as in group list. Its lag per second is 0 while the lag only rises and falls between commits. With Apache Kafka's brokers the rates are unknown until --watch has seen two commits at least 10s apart. A share group has no rates, and has the counts of group describe, such as dead and expired.

Topics and brokers are sorted by bytes in, groups by lag.

A row of --by partition has topic, partition, leader, the three rates and the size_bytes of the leader. --by client shows what the brokers have counted, as ` + "`client list`" + ` does, sorted by bytes in and out; its rows have client_id, principal, host, requests_per_second, bytes_in_per_second, bytes_out_per_second and errors_per_second.

Fields: by, over_seconds, bytes_out_estimated, rows (broker, topic, group, messages_per_second, bytes_in_per_second, bytes_out_per_second, size_bytes, lag, lag_per_second, clear_in_seconds, status, reason, needs_attention, unknown_partitions, size_partial), incomplete. A sum that leaves out partitions or replicas is a lower bound, marked by >= and by the last two fields of its row. Fields that are unknown or do not apply to a row are null.

    barnabas top --watch
    barnabas top --by group --over 10s -o json`,
		Flags: []cli.Flag{
			input.ByFlag(topKinds, "topic"),
			&cli.DurationFlag{Name: "over", Value: 2 * time.Second, Usage: "`DURATION` between the first two samples"},
			&cli.StringFlag{Name: "sort", Value: "rate", Usage: "sort by rate or name"},
			input.TopFlag(),
		},
		Run: func(c *command.Call) (output.Document, error) {
			by, err := input.Kind(c, topKinds)
			if err != nil {
				return nil, err
			}
			order := c.String("sort")
			switch {
			case order != "rate" && order != "name":
				return nil, command.UsageErrorf("--sort %s is neither rate nor name", order)
			case c.Duration("over") <= 0:
				return nil, command.UsageErrorf("--over must be positive")
			}
			if by == "client" {
				return topClients(c, &lastClients)
			}
			before := last
			if before == nil {
				if by == "group" { // a first reading, for brokers that keep no history
					if _, err := groupsTop(c); err != nil {
						return nil, err
					}
				}
				if before, err = sample(c); err != nil {
					return nil, err
				}
				if !wait.For(c.Ctx, c.Duration("over")) {
					return nil, c.Ctx.Err()
				}
			}
			after, err := sample(c)
			if err != nil {
				return nil, err
			}
			last = after
			if by == "partition" {
				return topPartitions(c, before, after), nil
			}
			d := topOf(by, before, after)
			if by == "group" {
				groups, err := groupsTop(c)
				if err != nil {
					return nil, err
				}
				d.addShareGroups(groups)
				d.setVerdicts(groups, after.Reading)
			}
			if order == "rate" {
				d.busiest()
			}
			d.Rows = input.TopRows(c, d.Rows)
			return d, command.ExitIncomplete(d.Incomplete)
		},
	}.Build()
	c.Category = command.Category
	return c
}
