package records

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/wait"
	"barnabas/tools/cluster"
	"barnabas/tools/decode"
	"barnabas/tools/input/units"
	toolcli "barnabas/tools/kafka/cli"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/native/internal/recordrow"
	"barnabas/tools/plan"
)

func ConsumeCommand() *cli.Command {
	c := command.Spec{
		Name: "consume", Usage: "print the records of a topic", Arguments: "TOPIC[:PARTITION,...]", MinArgs: 1,
		MaxArgs: 1, Alters: true, LongRunning: true, Formats: []string{"table", "json", "json-rows", "yaml"},
		Help: `Prints records up to the log end offsets at the time of the call, unless --follow is given. It leaves out the records of aborted transactions, and stops before an open transaction, unless --read-committed=false is given.

With --group it joins that consumer group, starts at its committed offsets, and commits what it has printed or filtered out. --from and --since then apply only to partitions without a committed offset. Only joining a group in which an application is running needs confirmation. With --dry-run it prints what the group would read next, without joining or committing.

--key-as, --value-as and --schema-registry decode records as the console does. The registry and its credentials can also come from --context. Filters then match the bytes or the decoded text. A record that cannot be decoded is printed as it is, and the exit code is 1.

-o json (or json-rows) prints one record per line, from which 'barnabas produce --input json-rows' recreates the record: data that is not valid UTF-8 is base64 in key_base64 or value_base64, and null is null. -f takes a format string: %t topic, %p partition, %o offset, %T milliseconds, %k key, %v value, %K and %V their lengths (-1 for null), %h headers, %%; \n, \t, \0.

A time is 2026-01-31 09:00 (UTC, unless a zone such as +01:00 follows), a timestamp in milliseconds, a duration such as 10m (that long ago), or now.

Fields: topic, partition, offset, timestamp (milliseconds; -1 is none), timestamp_type, headers (key, value), key, value; key_base64 and value_base64 replace key and value if those are not UTF-8. Decoding adds key_decoded, value_decoded, key_warning and value_warning.

    barnabas consume orders --tail 20
    barnabas consume orders --since 10m --grep-value refund --header tenant=a -o json-rows
    barnabas consume orders --group billing --dry-run --max 1 --schema-registry http://localhost:8081
    barnabas consume orders -o json-rows | barnabas produce orders-copy --input json-rows`,
		Flags: []cli.Flag{
			command.RepeatedFlag("partition", "only partition `NUMBER` (repeatable)"),
			&cli.StringFlag{Name: "from", Value: "oldest", Usage: "start position: oldest, newest, an `OFFSET` or a time"},
			&cli.StringFlag{Name: "since", Usage: "start at `TIME`, or a duration ago such as 10m"},
			&cli.StringFlag{Name: "until", Usage: "stop before the first record at or after `TIME`; a number without a unit is an offset"},
			&cli.IntFlag{Name: "tail", Usage: "only the last `N` records by timestamp, across all partitions"},
			&cli.IntFlag{Name: "max", Usage: "stop after `N` records"},
			&cli.BoolFlag{Name: "follow", Usage: "keep consuming new records until interrupted"},
			&cli.BoolFlag{Name: "read-committed", Value: true, Usage: "leave out aborted transactions, and stop before the first open one; --read-committed=false prints them"},
			&cli.StringFlag{Name: "group", Usage: "consume as a member of `GROUP`, and commit its offsets"},
			&cli.StringFlag{Name: "key-as", Usage: "decode keys as `TYPE`: " + strings.Join(decode.Formats, ", ")},
			&cli.StringFlag{Name: "value-as", Usage: "decode values as `TYPE`, as for --key-as"},
			&cli.StringFlag{Name: "schema-registry", Usage: "decode Avro, Protobuf and JSON Schema with the registry at `URL`"},
			&cli.StringFlag{Name: "grep-key", Usage: "only records whose key matches the regular `EXPRESSION`"},
			&cli.StringFlag{Name: "grep-value", Usage: "only records whose value matches the regular `EXPRESSION`"},
			command.RepeatedFlag("header", "only records with the header `NAME=VALUE` (repeatable)"),
			&cli.StringFlag{Name: "format", Aliases: []string{"f"}, Usage: "`FORMAT` string for each record"},
		},
		YesUsage: "join --group without confirmation, even if an application is running in it",
		Run:      consume,
	}.Build()
	c.Category = command.Category
	return command.Like(c, kafkaConsoleConsumer)
}

// consumption is one run of consume.
type consumption struct {
	*command.Call
	topic   string
	parts   []*partitionCursor // by partition
	printer *recordPrinter
	left    int // records that may still be printed; -1: any number
	out     *bufio.Writer
	noted   map[string]bool

	incomplete error // why a partition may have committed records beyond its end offset

	// The high watermarks of some time ago, by which --follow finds transactions that stay open.
	sampledEnds map[plan.Partition]int64
	sampledAt   time.Time
}

// noteOnce is Note for what is found again after each rebalance.
func (k *consumption) noteOnce(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !k.noted[text] {
		k.noted[text] = true
		k.Note("%s", text)
	}
}

// partitionCursor is the position in one partition.
type partitionCursor struct {
	partition      plan.Partition
	start, at, end int64
	leader         int32
	failed         int
}

func consume(c *command.Call) (output.Document, error) {
	c.OnlyReads = !c.IsSet("group")
	k := &consumption{Call: c, left: -1, out: bufio.NewWriter(c.App.Writer), noted: map[string]bool{}}
	if n := c.Int("max"); n > 0 {
		k.left = n
	}
	if c.IsSet("tail") && (c.IsSet("since") || c.IsSet("from") || c.Bool("follow")) {
		return nil, command.UsageErrorf("--tail cannot be combined with --from, --since or --follow")
	}
	if c.IsSet("from") && c.IsSet("since") {
		return nil, command.UsageErrorf("--from cannot be combined with --since")
	}
	var err error
	if k.topic, err = input.CutPartitions(c, c.Args().First()); err != nil {
		return nil, err
	}
	if n, err := units.Count(c.String("since")); err == nil && n > 0 && !units.IsTimestamp(n) {
		return nil, command.UsageErrorf("--since %d has no unit; write --since %[1]dm for minutes, or --from %[1]d for the offset", n)
	}
	for _, option := range []string{"from", "since", "until"} {
		if err := input.CheckZone(c, option, c.String(option), time.Now()); err != nil {
			return nil, command.UsageErrorf("--%s: %v", option, err)
		}
	}
	if err := k.checkGroupFlags(); err != nil {
		return nil, err
	}
	if k.printer, err = newRecordPrinter(c, k.out); err != nil {
		return nil, err
	}
	switch err = k.locate(time.Now()); {
	case err != nil:
	case c.Int("tail") > 0:
		err = k.tail(c.Int("tail"))
	case c.IsSet("group") && !c.Bool("dry-run"):
		err = k.readInGroup()
	default:
		err = cmp.Or(k.readToEnd(k.round), k.incomplete)
	}
	flushed := k.out.Flush()
	if toolcli.IsClosedPipe(flushed) {
		return nil, nil
	}
	err = cmp.Or(err, flushed)
	interrupted := errors.Is(c.Ctx.Err(), context.Canceled) && !errors.Is(err, errNotCommitted)
	if err == nil || interrupted || errors.Is(err, recordrow.ErrEnough) {
		k.printer.noteQuotedFilters()
		return nil, k.printer.undecoded
	}
	return nil, err
}

// partitions returns the topic's partitions and their leaders. It does not read the topic's configs,
// which a consumer's ACLs do not allow.
func (k *consumption) partitions() ([]cluster.Partition, error) {
	s, err := k.Cluster.Topology(k.Ctx)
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
	k.parts = nil
	var all []plan.Partition
	for _, p := range partitions {
		if only := k.Values("partition"); len(only) == 0 || slices.Contains(only, strconv.Itoa(int(p.ID))) {
			all = append(all, plan.Partition{Topic: k.topic, ID: p.ID})
			k.parts = append(k.parts, &partitionCursor{partition: plan.Partition{Topic: k.topic, ID: p.ID}, leader: p.Leader})
		}
	}
	for _, text := range k.Values("partition") {
		if !slices.ContainsFunc(all, func(p plan.Partition) bool { return strconv.Itoa(int(p.ID)) == text }) {
			return &cluster.NotFoundError{Kind: "partition", Name: k.topic + "-" + text}
		}
	}
	starts, err := k.offsets(all, cluster.Earliest)
	if err != nil {
		return err
	}
	ends, err := k.endOffsets(all, starts)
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
	if err := k.startAtCommitted(ends); err != nil {
		return err
	}
	return k.endAtStableOffsets()
}

// offsets looks up a timestamp in all partitions. Those without a record that late are left out.
func (k *consumption) offsets(all []plan.Partition, at int64) (map[plan.Partition]int64, error) {
	found, failed, err := k.Cluster.Offsets(k.Ctx, all, at)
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
		return nil, command.UsageErrorf("%v; an offset, oldest or newest may be given too", err)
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

// readToEnd prints the records up to the end offsets and, when following, those that arrive later.
func (k *consumption) readToEnd(round func() (atEnd bool, err error)) error {
	for {
		atEnd, err := round()
		if err != nil || atEnd && !k.Bool("follow") {
			return err
		}
		if atEnd {
			if err := k.awaitMore(); err != nil {
				return err
			}
		}
	}
}

// round fetches once from each partition that is not at its end offset.
func (k *consumption) round() (atEnd bool, err error) {
	atEnd = true
	for _, p := range k.parts {
		if p.at < p.end {
			if err := k.fetch(p, k.keep); err != nil {
				return false, err
			}
		}
		atEnd = atEnd && p.at >= p.end
	}
	return atEnd, nil
}

// awaitMore pauses, and then moves the end offsets forward.
func (k *consumption) awaitMore() error {
	if err := k.out.Flush(); err != nil {
		return err
	}
	if err := k.pause(); err != nil {
		return err
	}
	k.printer.decoder.RetryLookups()
	ends := k.followEnds(time.Now())
	for _, p := range k.parts {
		p.end = max(p.end, ends[p.partition]) // a partition without a leader is waited for
	}
	return k.Ctx.Err()
}

func (k *consumption) keep(r *kgo.Record) error {
	if !k.printer.wanted(r) {
		return nil
	}
	if err := k.printer.print(r); err != nil {
		return err
	}
	k.left--
	if k.left == 0 {
		return recordrow.ErrEnough
	}
	return nil
}

func (k *consumption) pause() error {
	wait.For(k.Ctx, idlePause)
	return k.Ctx.Err()
}

// readAll reads a partition to its end offset.
func (k *consumption) readAll(p *partitionCursor, keep func(*kgo.Record) error) error {
	for p.at < p.end {
		if err := k.fetch(p, keep); err != nil {
			return err
		}
	}
	return nil
}

// fetch fetches from a partition once. It follows leader changes, and continues at the log start
// offset if records were deleted in the meantime.
func (k *consumption) fetch(p *partitionCursor, keep func(*kgo.Record) error) error {
	got, err := k.Cluster.Read(k.Ctx, p.leader, p.partition, p.at, fetchBytes)
	got.Records = slices.DeleteFunc(got.Records, func(r *kgo.Record) bool { return r.Offset >= p.end })
	if err == nil && k.Bool("read-committed") {
		got.Records, err = cluster.WithoutAborted(k.Ctx, k.Cluster, p.leader, p.partition, got.Records)
	}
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
		if p.failed > maxConsecutiveErrors || k.Ctx.Err() != nil {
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
		err := keep(r)
		if err == nil || errors.Is(err, recordrow.ErrEnough) {
			p.at = r.Offset + 1
		}
		if err != nil {
			return err
		}
	}
	p.at = min(got.Next, p.end) // --follow continues with the records beyond the end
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
			if err := k.readAll(p, func(r *kgo.Record) error {
				if k.printer.wanted(r) {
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
		if err := k.printer.print(r); err != nil {
			return err
		}
	}
	return nil
}
