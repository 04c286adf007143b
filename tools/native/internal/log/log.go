package log

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/kafka/dumplog"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/native/internal/recordrow"
	"barnabas/tools/workflow/logdir"
)

// Command is `barnabas log`.
func Command() *cli.Command {
	c := command.Parent("log", "inspect log directories, and check a cluster's logs for damage", logDump(), logVerify(), logScrub(), logSkip(), logClearLoss())
	return command.Like(c, kafkaDumpLog)
}

// batchLine is a batch of a log.
type batchLine struct {
	Version       int     `json:"version"`
	File          string  `json:"file"`
	Position      int64   `json:"position"`
	Size          int64   `json:"size_bytes"`
	BaseOffset    int64   `json:"base_offset"`
	LastOffset    int64   `json:"last_offset"`
	Count         *int64  `json:"count"`
	Magic         int8    `json:"magic"`
	Codec         string  `json:"codec"`
	MaxTimestamp  *int64  `json:"max_timestamp"`
	TimeType      string  `json:"timestamp_type"` // create, append or none
	LeaderEpoch   *int64  `json:"leader_epoch"`
	ProducerID    *int64  `json:"producer_id"`
	ProducerEpoch *int64  `json:"producer_epoch"`
	BaseSequence  *int64  `json:"base_sequence"`
	Transactional bool    `json:"transactional"`
	Marker        *string `json:"marker"` // of a control batch: commit, abort or other
	Valid         bool    `json:"valid"`
}

func batchLineOf(file string, b dumplog.Batch) *batchLine {
	l := &batchLine{Version: documents.Version, File: file, Position: b.Position, Size: b.Size, BaseOffset: b.BaseOffset,
		LastOffset: b.LastOffset, Magic: b.Magic, Codec: b.Codec, MaxTimestamp: documents.Known(b.MaxTimestamp), TimeType: "create",
		LeaderEpoch: documents.Known(int64(b.LeaderEpoch)), ProducerID: documents.Known(b.ProducerID), ProducerEpoch: documents.Known(int64(b.ProducerEpoch)),
		BaseSequence: documents.Known(int64(b.BaseSequence)), Transactional: b.Transactional, Valid: b.Valid}
	if b.Count > 0 {
		l.Count = documents.Known(int64(b.Count))
	}
	switch {
	case l.MaxTimestamp == nil:
		l.TimeType = "none"
	case b.LogAppendTime:
		l.TimeType = "append"
	}
	if b.Control {
		l.Marker = output.Textf("other")
		_ = b.Records(func(r record.Record) error {
			if m, ok, err := record.ParseEndTxnMarker(r); err == nil && ok {
				l.Marker = output.Textf("%s", strings.ToLower(m.Type.String()))
			}
			return nil
		})
	}
	return l
}

const batchColumns = "%-22s %12s %12s %10s %8s %-7s %6s %10s %10s %s\n"

func batchHead(w io.Writer) {
	fmt.Fprintf(w, batchColumns, "SEGMENT", "BASE", "LAST", "POSITION", "BYTES", "CODEC", "EPOCH", "PRODUCER", "SEQUENCE", "STATE")
}

func (l *batchLine) Show(w io.Writer) {
	state := "valid"
	switch {
	case !l.Valid:
		state = "CRC MISMATCH"
	case l.Marker != nil:
		state = *l.Marker
	case l.Transactional:
		state = "transactional"
	}
	segment := filepath.Base(l.File)
	fmt.Fprintf(w, batchColumns, segment[:len(segment)-len(filepath.Ext(segment))],
		fmt.Sprint(l.BaseOffset), fmt.Sprint(l.LastOffset), fmt.Sprint(l.Position), fmt.Sprint(l.Size),
		l.Codec, output.NumberOrDash(l.LeaderEpoch), output.NumberOrDash(l.ProducerID), output.NumberOrDash(l.BaseSequence), state)
}

func logDump() *cli.Command {
	return command.Spec{
		Name: "dump", Usage: "print the batches or records of log segments", Arguments: "PATH...", MinArgs: 1,
		MaxArgs: -1, Backend: command.LocalFiles, LongRunning: true, Formats: []string{"table", "json", "json-rows", "yaml"},
		Help: `Reads segment files, a partition directory or its quarantine directly from disk, and prints one line per batch, or with --records per record. -o json (or json-rows) prints one document per line. Records have the format of 'barnabas consume', so that 'barnabas produce --input json-rows' can restore the readable part of a log.

A CRC mismatch is reported and reading continues. Bytes that are not a batch end the command with exit code 1. 'barnabas log verify' shows what log recovery would do. kafka-dump-log shows indexes, snapshots and internal topics.

Fields of a batch: file, position, size_bytes, base_offset, last_offset, count, magic, codec, max_timestamp (milliseconds), timestamp_type, leader_epoch, producer_id, producer_epoch, base_sequence, transactional, marker (of a control batch: commit, abort or other), valid.
Fields of a record: topic, partition, offset, timestamp, timestamp_type, headers (key, value), key, value; key_base64 and value_base64 replace key and value if those are not UTF-8.

    barnabas log dump /var/lib/kafka/orders-0 --from 1000 --max 10
    barnabas log dump /var/lib/kafka/orders-0 --records -o json-rows | barnabas produce orders-saved --input json-rows`,
		Flags: []cli.Flag{
			&cli.BoolFlag{Name: "records", Usage: "print records instead of batches, without control records"},
			&cli.Int64Flag{Name: "from", Usage: "start at the batch that contains `OFFSET`, or with --records at that record"},
			&cli.Int64Flag{Name: "max", Usage: "stop after `N` batches or records"},
		},
		Run: dumpLogs,
	}.Build()
}

// dump is one run of log dump.
type dump struct {
	*command.Call
	from, left int64 // left -1: any number
	format     string
	out        *bufio.Writer
}

func dumpLogs(c *command.Call) (output.Document, error) {
	d := &dump{c, c.Int64("from"), -1, strings.TrimSuffix(c.String("output"), "-rows"), bufio.NewWriter(c.App.Writer)} // JSON is always one row per line
	if n := c.Int64("max"); n > 0 {
		d.left = n
	}
	if d.format == "table" && !c.Bool("records") {
		batchHead(d.out)
	}
	var err error
	for _, path := range c.Args().Slice() {
		if err = d.path(path); err != nil {
			break
		}
	}
	if errors.Is(err, recordrow.ErrEnough) {
		err = nil
	}
	return nil, cmp.Or(err, d.out.Flush())
}

// path reads a segment file, or the segments of a partition's directory or of its quarantine.
func (d *dump) path(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	abs, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return d.file(path, logdir.Log{Dir: filepath.Dir(abs)})
	}
	switch {
	case isQuarantine(abs):
		return d.quarantine(abs)
	case isQuarantine(filepath.Dir(abs)), straySuffix.MatchString(abs):
		return d.segments(logdir.Log{Dir: abs})
	}
	logs, err := logdir.Find(path)
	if err != nil {
		return err
	}
	if len(logs) != 1 || logs[0].Dir != abs {
		return command.UsageErrorf("%s is neither a segment file nor a partition's directory", path)
	}
	return d.segments(logs[0])
}

var straySuffix = regexp.MustCompile(`\.[^./]+-stray$`)

// partitionOf returns the partition of a log's directory, which may be a stray one.
func partitionOf(dir string) (topicref.TopicPartition, bool) {
	tp, _, ok := commitlog.PartitionOfDir(straySuffix.ReplaceAllString(filepath.Base(dir), ""))
	return tp, ok
}

func isQuarantine(dir string) bool {
	_, inPartition := partitionOf(filepath.Dir(dir))
	return inPartition && filepath.Base(dir) == commitlog.QuarantineDir
}

// quarantine reads all that a partition has set aside, oldest first.
func (d *dump) quarantine(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := d.path(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

func (d *dump) segments(log logdir.Log) error {
	files, _, err := log.Segments()
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := d.file(file, log); err != nil {
			return err
		}
	}
	return nil
}

func (d *dump) file(file string, of logdir.Log) error {
	if parent := filepath.Dir(of.Dir); isQuarantine(parent) {
		of.Dir = filepath.Dir(parent)
	}
	if tp, ok := partitionOf(of.Dir); ok {
		of.Partition = tp
	}
	rest, err := dumplog.Batches(file, func(b dumplog.Batch) error {
		switch {
		case d.Ctx.Err() != nil:
			return recordrow.ErrEnough
		case b.LastOffset < d.from:
			return nil
		case !d.Bool("records"):
			return d.one(batchLineOf(file, b))
		case b.Control:
			return nil
		}
		return b.Records(func(r record.Record) error {
			if r.Offset < d.from {
				return nil
			}
			return d.one(recordRow(of.Partition, b, r))
		})
	})
	switch {
	case err != nil && !errors.Is(err, recordrow.ErrEnough):
		return fmt.Errorf("%s: %w", file, err)
	case err == nil && rest > 0:
		d.Note("%s: the last %s are not a complete batch", file, phrase.Count(int(rest), "byte"))
	}
	return err
}

// one prints one document, unless the limit has been reached.
func (d *dump) one(doc output.Document) error {
	if d.format == "yaml" {
		fmt.Fprintln(d.out, "---")
	}
	if err := output.Render(d.out, d.format, doc, true); err != nil {
		return err
	}
	if d.left > 0 {
		d.left--
		if d.left == 0 {
			return recordrow.ErrEnough
		}
	}
	return nil
}

// recordRow is a record of a log as consume prints it.
func recordRow(tp topicref.TopicPartition, b dumplog.Batch, r record.Record) *recordrow.Row {
	var headers []kgo.RecordHeader
	for _, h := range r.Headers {
		headers = append(headers, kgo.RecordHeader(h))
	}
	out := recordrow.New(tp.Topic, tp.Partition, r.Offset, r.Key, r.Value, headers)
	switch {
	case b.Magic == 0:
	case b.LogAppendTime:
		out.Timestamp, out.TimeType = b.MaxTimestamp, "append"
	default:
		out.Timestamp, out.TimeType = r.Timestamp, "create"
	}
	return out
}

type verifiedLogs struct {
	Version int           `json:"version"`
	Sound   bool          `json:"sound"`
	InUse   []string      `json:"in_use"` // log directories that a broker has locked
	Logs    []verifiedLog `json:"logs"`
}

type verifiedLog struct {
	Dir       string         `json:"dir"`
	Topic     string         `json:"topic"`
	Partition int32          `json:"partition"`
	Future    bool           `json:"future"`
	Segments  int            `json:"segments"`
	Bytes     int64          `json:"size_bytes"`
	Problems  []logProblem   `json:"problems"`
	Start     *startupResult `json:"start"` // the log after a simulated startup; null unless requested

	// Null for other topics than __consumer_offsets, and if it could not be read.
	ConsumerRecords *bool `json:"consumer_protocol_records"`
}

type logProblem struct {
	File     string `json:"file"`
	Position *int64 `json:"position"`
	Cause    string `json:"cause"`
}

// startupResult is the state of a log after a simulated startup.
type startupResult struct {
	Clean     bool    `json:"clean_stop"`
	Recovers  bool    `json:"recovers"`
	Cut       int64   `json:"cut_bytes"`
	Start     int64   `json:"log_start_offset"`
	End       int64   `json:"log_end_offset"`
	Committed *int64  `json:"lost_up_to"` // committed records up to here would be missing
	OutOfUse  *string `json:"out_of_use"`
}

func (l verifiedLog) sound() bool {
	return len(l.Problems) == 0 && (l.Start == nil || l.Start.OutOfUse == nil && l.Start.Committed == nil)
}

func (d *verifiedLogs) Show(w io.Writer) {
	for _, dir := range d.InUse {
		fmt.Fprintf(w, "%s is in use: a segment that the broker is writing may look incomplete.\n", dir)
	}
	rows := [][]string{{"LOG", "SEGMENTS", "BYTES", "START", "END", "PROBLEMS", "ON STARTUP"}}
	for _, l := range d.Logs {
		start, end, would := "-", "-", "-"
		if s := l.Start; s != nil {
			start, end, would = strconv.FormatInt(s.Start, 10), strconv.FormatInt(s.End, 10), s.startupText()
		}
		rows = append(rows, []string{filepath.Base(l.Dir), strconv.Itoa(l.Segments),
			strconv.FormatInt(l.Bytes, 10), start, end, strconv.Itoa(len(l.Problems)), would})
	}
	output.Columns(w, rows)
	for _, l := range d.Logs {
		for _, p := range l.Problems {
			fmt.Fprintf(w, "%s at %s: %s\n", p.File, output.NumberOrDash(p.Position), p.Cause)
		}
		if l.ConsumerRecords != nil && *l.ConsumerRecords {
			fmt.Fprintf(w, "%s has records of the consumer protocol or of share groups: "+
				"run 'barnabas group prepare-handback' before going back to Apache Kafka.\n", filepath.Base(l.Dir))
		} else if l.ConsumerRecords == nil && l.Topic == cluster.GroupOffsetsTopic {
			fmt.Fprintf(w, "%s could not be read completely, so it may have records of the consumer protocol.\n", filepath.Base(l.Dir))
		}
	}
}

// startupText describes what a startup would do to the log.
func (s *startupResult) startupText() string {
	switch {
	case s.OutOfUse != nil:
		return "take it offline: " + *s.OutOfUse
	case s.Committed != nil:
		return fmt.Sprintf("truncate %s, losing committed records up to offset %d", phrase.Count(int(s.Cut), "byte"), *s.Committed)
	case s.Cut > 0:
		return "truncate " + phrase.Count(int(s.Cut), "byte") + " of incomplete data"
	case s.Recovers:
		return "recover it without truncation"
	}
	return "load it without recovery"
}

func logVerify() *cli.Command {
	return command.Spec{
		Name: "verify", Usage: "verify logs, and show what log recovery would do", Arguments: "DIR...", MinArgs: 1, MaxArgs: -1, Backend: command.LocalFiles, LongRunning: true,
		Help: `Checks every batch, index, leader epoch and producer snapshot in the given log or partition directories, then simulates the broker's log recovery in memory. It changes nothing. Exits with 5 if a log has a problem.

After an unclean shutdown the last segment may end in an incomplete batch and have short indexes. These are reported as problems that recovery fixes. A directory that a broker is using is reported as in use, and may show the same problems.

Fields: sound, in_use, logs (dir, topic, partition, future, segments, size_bytes, consumer_protocol_records, problems (file, position, cause), start (clean_stop, recovers, cut_bytes, log_start_offset, log_end_offset, lost_up_to, out_of_use)).

    barnabas log verify /var/lib/kafka
    barnabas log verify /var/lib/kafka/orders-0 --no-start -o json`,
		Flags: []cli.Flag{&cli.BoolFlag{Name: "no-start", Usage: "do not simulate log recovery"}},
		Run: func(c *command.Call) (output.Document, error) {
			d := &verifiedLogs{documents.Version, true, []string{}, []verifiedLog{}}
			for _, path := range c.Args().Slice() {
				if err := verify(c, d, path); err != nil {
					return nil, err
				}
			}
			if !d.Sound {
				return d, command.Unhealthy
			}
			return d, nil
		},
	}.Build()
}

// verify adds the logs in a directory.
func verify(c *command.Call, d *verifiedLogs, path string) error {
	logs, err := logdir.Find(path)
	if err != nil {
		return err
	}
	if len(logs) == 0 {
		if _, isLogDir, err := commitlog.ReadMeta(vfs.OS, path); isLogDir { // of a broker without replicas
			return err
		}
		return command.UsageErrorf("there is no log in %s", path)
	}
	dir := filepath.Dir(logs[0].Dir)
	if used, err := logdir.InUse(dir); err != nil {
		return err
	} else if used && !slices.Contains(d.InUse, dir) {
		d.InUse = append(d.InUse, dir)
	}
	var starts logdir.Rehearsal
	if !c.Bool("no-start") {
		if starts, err = logdir.Rehearse(dir, logs); err != nil {
			return err
		}
	}
	checkpoints, err := logdir.ReadCheckpoints(dir)
	if err != nil {
		return err
	}
	for i, l := range logs {
		if c.Ctx.Err() != nil {
			return errors.New("interrupted")
		}
		line := verifiedLog{Dir: l.Dir, Topic: l.Partition.Topic, Partition: l.Partition.Partition, Future: l.Future, Problems: []logProblem{}}
		files, bytes, err := l.Segments()
		if err != nil {
			return err
		}
		line.Segments, line.Bytes = len(files), bytes
		if line.Topic == cluster.GroupOffsetsTopic {
			line.ConsumerRecords = hasConsumerRecords(files)
		}
		problems, err := checkpoints.ProblemsOf(l)
		if err != nil {
			return err
		}
		if i == 0 { // those of the log directory are shown once
			problems = append(problems, checkpoints.Problems...)
		}
		for _, p := range problems {
			line.Problems = append(line.Problems, logProblem{p.File, documents.Known(p.Position), p.Cause})
		}
		if o, ok := starts.Logs[l.Dir]; ok {
			line.Start = startupResultOf(starts.Clean, o)
		}
		d.Sound = d.Sound && line.sound()
		d.Logs = append(d.Logs, line)
	}
	return nil
}

func startupResultOf(clean bool, o logdir.Outcome) *startupResult {
	s := &startupResult{Clean: clean, Recovers: o.Recovery.Ran, Cut: o.Recovery.Truncated, Start: o.Start, End: o.End}
	if o.Recovery.LostCommitted() {
		s.Committed = documents.Known(o.Recovery.KnownCommitted)
	}
	if o.OutOfUse != nil {
		s.OutOfUse = output.Textf("%v", o.OutOfUse)
	}
	return s
}

// hasConsumerRecords reports whether segments of the offsets topic have records of the consumer
// protocol. It returns nil if it found none but could not read everything.
func hasConsumerRecords(segments []string) *bool {
	found, complete := false, true
	for _, file := range segments {
		_, err := dumplog.Batches(file, func(b dumplog.Batch) error {
			if b.Control {
				return nil
			}
			return b.Records(func(r record.Record) error {
				found = found || cluster.IsConsumerProtocolKey(r.Key)
				return nil
			})
		})
		if found {
			return &found
		}
		complete = complete && err == nil
	}
	if !complete {
		return nil
	}
	return &found
}
