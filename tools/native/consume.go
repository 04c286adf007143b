package native

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/base/units"
)

func consumeCommand() *cli.Command {
	c := command{
		name: "consume", usage: "print the records of a topic", arguments: "TOPIC[:PARTITION,...]", minArgs: 1,
		maxArgs: 1, longRunning: true, formats: []string{"table", "json", "json-rows", "yaml"},
		help: `Prints records up to the log end offsets at the time of the call, unless --follow is given. It joins no group and commits no offsets. Records of open and aborted transactions are included (read_uncommitted).

-o json (or json-rows) prints one record per line, from which 'barnabas produce --input json-rows' recreates the record: data that is not valid UTF-8 is base64 in key_base64 or value_base64, and null is null. -f takes a format string: %t topic, %p partition, %o offset, %T milliseconds, %k key, %v value, %K and %V their lengths (-1 for null), %h headers, %%; \n, \t, \0.

A time is 2026-01-31 09:00 (UTC, unless a zone such as +01:00 follows), a timestamp in milliseconds, a duration such as 10m (that long ago), or now.

Fields: topic, partition, offset, timestamp (milliseconds; -1 is none), timestamp_type, headers (key, value), key, value; key_base64 and value_base64 replace key and value if those are not UTF-8.

    barnabas consume orders --tail 20
    barnabas consume orders --since 10m --grep-value refund --header tenant=a -o json-rows
    barnabas consume orders -o json-rows | barnabas produce orders-copy --input json-rows`,
		flags: []cli.Flag{
			many("partition", "only partition `NUMBER` (repeatable)"),
			&cli.StringFlag{Name: "from", Value: "oldest", Usage: "start position: oldest, newest, an `OFFSET` or a time"},
			&cli.StringFlag{Name: "since", Usage: "start at `TIME`, or a duration ago such as 10m"},
			&cli.StringFlag{Name: "until", Usage: "stop before the first record at or after `TIME`; a number without a unit is an offset"},
			&cli.IntFlag{Name: "tail", Usage: "only the last `N` records by timestamp, across all partitions"},
			&cli.IntFlag{Name: "max", Usage: "stop after `N` records"},
			&cli.BoolFlag{Name: "follow", Usage: "keep consuming new records until interrupted"},
			&cli.StringFlag{Name: "grep-key", Usage: "only records whose key matches the regular `EXPRESSION`"},
			&cli.StringFlag{Name: "grep-value", Usage: "only records whose value matches the regular `EXPRESSION`"},
			many("header", "only records with the header `NAME=VALUE` (repeatable)"),
			&cli.StringFlag{Name: "format", Aliases: []string{"f"}, Usage: "`FORMAT` string for each record"},
		},
		run: consume,
	}.build()
	c.Category = category
	return c
}

// consumption is one run of consume.
type consumption struct {
	*call
	topic  string
	parts  []*partitionCursor // by partition
	wanted func(*kgo.Record) bool
	print  func(*kgo.Record) error
	left   int // records that may still be printed; -1: any number
	out    *bufio.Writer
}

// partitionCursor is the position in one partition.
type partitionCursor struct {
	partition      plan.Partition
	start, at, end int64
	leader         int32
	failed         int
}

func consume(c *call) (document, error) {
	k := &consumption{call: c, left: -1, out: bufio.NewWriter(c.App.Writer)}
	if n := c.Int("max"); n > 0 {
		k.left = n
	}
	if c.IsSet("tail") && (c.IsSet("since") || c.IsSet("from") || c.Bool("follow")) {
		return nil, wrongUsage("--tail cannot be combined with --from, --since or --follow")
	}
	if c.IsSet("from") && c.IsSet("since") {
		return nil, wrongUsage("--from cannot be combined with --since")
	}
	var err error
	if k.topic, err = c.cutPartitions(c.Args().First()); err != nil {
		return nil, err
	}
	// Releases took such a number for an offset, so it cannot be refused.
	if n, err := units.Count(c.String("since")); err == nil && n > 0 && !units.IsTimestamp(n) {
		c.note("Warning: --since %d has no unit, so it means offset %[1]d. Write --since %[1]dm for minutes, or --from %[1]d for the offset.", n)
	}
	if k.wanted, err = readFilter(c); err != nil {
		return nil, err
	}
	if k.print, err = k.printer(); err != nil {
		return nil, err
	}
	if err = k.locate(time.Now()); err == nil {
		if n := c.Int("tail"); n > 0 {
			err = k.tail(n)
		} else {
			err = k.readToEnd()
		}
	}
	if flushed := k.out.Flush(); err == nil {
		err = flushed
	}
	if errors.Is(c.ctx.Err(), context.Canceled) || errors.Is(err, errEnough) {
		return nil, nil
	}
	return nil, err
}

// readFilter combines the filter flags into one predicate.
func readFilter(c *call) (func(*kgo.Record) bool, error) {
	var all []func(*kgo.Record) bool
	for option, of := range map[string]func(*kgo.Record) []byte{"grep-key": func(r *kgo.Record) []byte { return r.Key },
		"grep-value": func(r *kgo.Record) []byte { return r.Value }} {
		if !c.IsSet(option) {
			continue
		}
		pattern, err := regexp.Compile(c.String(option))
		if err != nil {
			return nil, wrongUsage("--%s: %v", option, err)
		}
		all = append(all, func(r *kgo.Record) bool { return pattern.Match(of(r)) })
	}
	for _, text := range c.values("header") {
		name, value, ok := strings.Cut(text, "=")
		if !ok {
			return nil, wrongUsage("--header %s is not of the form NAME=VALUE", text)
		}
		all = append(all, func(r *kgo.Record) bool {
			return slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == name && string(h.Value) == value })
		})
	}
	return func(r *kgo.Record) bool {
		return !r.Attrs.IsControl() && !slices.ContainsFunc(all, func(is func(*kgo.Record) bool) bool { return !is(r) })
	}, nil
}

func (k *consumption) printer() (func(*kgo.Record) error, error) {
	if k.IsSet("format") {
		pieces, err := readFormat(k.String("format"))
		return func(r *kgo.Record) error {
			for _, p := range pieces {
				p(k.out, r)
			}
			return nil
		}, err
	}
	format := strings.TrimSuffix(k.String("output"), "-rows") // JSON is always one row per line
	return func(r *kgo.Record) error {
		if format == "yaml" {
			fmt.Fprintln(k.out, "---")
		}
		return render(k.out, format, rowOf(r), true)
	}, nil
}

// partitions returns the topic's partitions and their leaders. It does not read the topic's configs,
// which a consumer's ACLs do not allow.
func (k *consumption) partitions() ([]cluster.Partition, error) {
	s, err := k.cluster.Topology(k.ctx)
	if err != nil {
		return nil, err
	}
	for _, t := range s.Topics {
		if t.Name == k.topic {
			return t.Partitions, nil
		}
	}
	return nil, &cluster.NotFoundError{Kind: "topic", Name: k.topic}
}

// locate sets each partition's start and end offset.
func (k *consumption) locate(now time.Time) error {
	partitions, err := k.partitions()
	if err != nil {
		return err
	}
	var all []plan.Partition
	for _, p := range partitions {
		if only := k.values("partition"); len(only) == 0 || slices.Contains(only, strconv.Itoa(int(p.ID))) {
			all = append(all, plan.Partition{Topic: k.topic, ID: p.ID})
			k.parts = append(k.parts, &partitionCursor{partition: plan.Partition{Topic: k.topic, ID: p.ID}, leader: p.Leader})
		}
	}
	for _, text := range k.values("partition") {
		if !slices.ContainsFunc(all, func(p plan.Partition) bool { return strconv.Itoa(int(p.ID)) == text }) {
			return &cluster.NotFoundError{Kind: "partition", Name: k.topic + "-" + text}
		}
	}
	starts, err := k.offsets(all, cluster.Earliest)
	if err != nil {
		return err
	}
	ends, err := k.offsets(all, cluster.Latest)
	if err != nil {
		return err
	}
	from, err := k.bound(all, cmp.Or(k.String("since"), k.String("from")), now, starts, ends)
	if err != nil {
		return err
	}
	until := ends
	if k.IsSet("until") {
		if until, err = k.bound(all, k.String("until"), now, starts, ends); err != nil {
			return err
		}
	}
	for _, p := range k.parts {
		p.start = starts[p.partition]
		p.at, p.end = max(p.start, from[p.partition]), min(until[p.partition], ends[p.partition])
	}
	return nil
}

// offsets looks up a timestamp in all partitions. Those without a record that late are left out.
func (k *consumption) offsets(all []plan.Partition, at int64) (map[plan.Partition]int64, error) {
	found, failed, err := k.cluster.Offsets(k.ctx, all, at)
	if err != nil {
		return nil, err
	}
	for _, p := range all {
		if failed[p] != nil {
			return nil, fmt.Errorf("partition %v: %w", p, failed[p])
		}
	}
	return found, nil
}

// bound reads oldest, newest, an offset or a time.
func (k *consumption) bound(all []plan.Partition, text string, now time.Time, starts, ends map[plan.Partition]int64) (map[plan.Partition]int64, error) {
	switch text {
	case "oldest":
		return starts, nil
	case "newest":
		return ends, nil
	}
	out := map[plan.Partition]int64{}
	offset, err := units.Count(text)
	// A number is a timestamp, not an offset, if it is beyond the end of every partition.
	timestamp := units.IsTimestamp(offset) && !slices.ContainsFunc(all, func(p plan.Partition) bool { return ends[p] >= offset })
	if err == nil && offset >= 0 && !timestamp {
		for _, p := range all {
			out[p] = min(offset, ends[p])
		}
		return out, nil
	}
	at, err := units.Time(text, now)
	if err != nil {
		return nil, wrongUsage("%v; an offset, oldest or newest may be given too", err)
	}
	found, err := k.offsets(all, max(0, at.UnixMilli())) // -1 and -2 mean latest and earliest
	if err != nil {
		return nil, err
	}
	for _, p := range all {
		if offset, there := found[p]; there {
			out[p] = offset
		} else {
			out[p] = ends[p]
		}
	}
	return out, nil
}

const (
	fetchBytes           = 1 << 20
	idlePause            = 300 * time.Millisecond
	maxConsecutiveErrors = 20 // consecutive errors of one partition
)

// errEnough stops consuming once the requested number of records is printed.
var errEnough = errors.New("enough")

// readToEnd prints the records up to the end offsets and, when following, those that arrive later.
func (k *consumption) readToEnd() error {
	for {
		if err := k.readAll(k.parts, k.keep); err != nil || !k.Bool("follow") {
			return err
		}
		if err := k.out.Flush(); err != nil {
			return err
		}
		if err := k.pause(); err != nil {
			return err
		}
		var all []plan.Partition
		for _, p := range k.parts {
			all = append(all, p.partition)
		}
		ends, _, err := k.cluster.Offsets(k.ctx, all, cluster.Latest)
		if err != nil {
			return err
		}
		for _, p := range k.parts {
			p.end = max(p.end, ends[p.partition]) // a partition without a leader is waited for
		}
	}
}

func (k *consumption) keep(r *kgo.Record) error {
	if !k.wanted(r) {
		return nil
	}
	if err := k.print(r); err != nil {
		return err
	}
	k.left--
	if k.left == 0 {
		return errEnough
	}
	return nil
}

func (k *consumption) pause() error {
	select {
	case <-k.ctx.Done():
		return k.ctx.Err()
	case <-time.After(idlePause):
		return nil
	}
}

// readAll reads partitions to their end offsets, with one fetch from each in turn.
func (k *consumption) readAll(parts []*partitionCursor, keep func(*kgo.Record) error) error {
	open := slices.Clone(parts)
	for len(open) > 0 {
		open = slices.DeleteFunc(open, func(p *partitionCursor) bool { return p.at >= p.end })
		for _, p := range open {
			if err := k.fetch(p, keep); err != nil {
				return err
			}
		}
	}
	return nil
}

// fetch fetches from a partition once. It follows leader changes, and continues at the log start
// offset if records were deleted in the meantime.
func (k *consumption) fetch(p *partitionCursor, keep func(*kgo.Record) error) error {
	got, err := k.cluster.Read(k.ctx, p.leader, p.partition, p.at, fetchBytes)
	switch {
	case err == nil:
		p.failed = 0
	case errors.Is(err, kerr.OffsetOutOfRange):
		starts, err := k.offsets([]plan.Partition{p.partition}, cluster.Earliest)
		if err != nil {
			return err
		}
		if starts[p.partition] <= p.at {
			return fmt.Errorf("partition %v was truncated below offset %d: records were lost", p.partition, p.at)
		}
		p.at = starts[p.partition]
		return nil
	case kerr.IsRetriable(err) || cluster.IsUnreachable(err):
		p.failed++
		if p.failed > maxConsecutiveErrors || k.ctx.Err() != nil {
			return fmt.Errorf("partition %v: %w", p.partition, err)
		}
		if err := k.pause(); err != nil {
			return err
		}
		partitions, err := k.partitions()
		if err != nil {
			return err
		}
		for _, now := range partitions {
			if now.ID == p.partition.ID {
				p.leader = now.Leader
			}
		}
		return nil
	default:
		return fmt.Errorf("partition %v: %w", p.partition, err)
	}
	for _, r := range got.Records {
		if r.Offset >= p.end {
			break
		}
		if err := keep(r); err != nil {
			return err
		}
	}
	p.at = got.Next
	return nil
}

// tail prints the last n matching records of all partitions together. It goes back from the end
// offsets in growing steps, since compaction leaves gaps and the filter drops records.
func (k *consumption) tail(n int) error {
	var last []*kgo.Record
	for _, p := range k.parts {
		first, end := p.at, p.end
		var found []*kgo.Record
		for back := int64(n); ; back *= 4 {
			p.at, found = max(first, end-back), nil
			from := p.at
			if err := k.readAll([]*partitionCursor{p}, func(r *kgo.Record) error {
				if k.wanted(r) {
					found = append(found, r)
					if len(found) > n {
						found = found[1:]
					}
				}
				return nil
			}); err != nil {
				return err
			}
			if len(found) >= n || from <= first {
				break
			}
		}
		last = append(last, found...)
	}
	slices.SortStableFunc(last, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
	for _, r := range last[max(0, len(last)-n):] {
		if err := k.print(r); err != nil {
			return err
		}
	}
	return nil
}
