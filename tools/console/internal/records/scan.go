package records

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/plan"
)

// A search merges a topic's partitions by timestamp, up to their end offsets at its start. It runs
// in steps of a limited budget and keeps its position between them. The partition that is furthest
// behind is always read next, so the results of every step are final and in order.

const (
	scanRecords = 2_000_000 // per step, as are scanBytes and scanTime
	scanBytes   = 512 << 20
	scanTime    = 4 * time.Second
	fetchBytes  = 1 << 20
	maxRows     = 500
	heldBytes   = 8 << 20  // of matches that wait for their turn; others are fetched again
	resultBytes = 64 << 20 // of one page
)

// scan is what to search for.
type scan struct {
	unresponsive map[int32]error // brokers that do not respond
	topic        cluster.Topic
	only         int32  // partition; -1: all
	from         string // newest, oldest, offset or time
	offset       int64
	at           int64 // milliseconds
	filter       filter
	limit        int   // records per page
	records      int64 // budget of a step
	uncommitted  bool  // with the records of aborted and open transactions
}

// found is the state of a search.
type found struct {
	scan
	readers []*reader
	held    int           // bytes in the readers' queues
	size    int           // bytes in records
	records []*kgo.Record // the results, with transaction markers

	Matches int   // results without markers
	Scanned int64 // records read, without markers
	Bytes   int64
	Of      int64  // offsets to search
	Stopped string // why the last step ended early; "" if the search is complete
	Paused  bool   // the step's budget ended it, and another step can follow
	Faults  []string
	Open    []openTransaction // those that hide later records
}

// openTransaction is where a partition's first open transaction begins.
type openTransaction struct {
	partition plan.Partition
	offset    int64
}

func (o openTransaction) String() string {
	return fmt.Sprintf("%v is read only up to offset %d, where a transaction is still open", o.partition, o.offset)
}

// reader is the position in one partition.
type reader struct {
	partition plan.Partition
	leader    int32
	low, high int64     // the offsets that are left to read
	end       int64     // the partition's end offset when the search started
	reached   time.Time // timestamp of the last record in reading order; zero before the first
	queue     []hit     // in reading order
	failed    bool

	// Fetches only go forward, so a search from the newest reads one window after another.
	span, windowLow, windowAt int64
	windowBytes               int
	windowTime                time.Time // of its first record
	window                    []hit     // its last matches, oldest first
	inWindow                  bool
	counted                   int64 // records from this offset on are in Scanned
}

type hit struct {
	offset int64
	time   time.Time
	record *kgo.Record // nil if it did not fit into heldBytes
}

// start looks up the offsets to search.
func (s scan) start(ctx context.Context, c core.Cluster) (*found, error) {
	f := &found{scan: s}
	var readers []reader
	var partitions []plan.Partition
	for _, p := range s.topic.Partitions {
		key := plan.Partition{Topic: s.topic.Name, ID: p.ID}
		switch {
		case s.only >= 0 && p.ID != s.only:
		case p.Unavailable():
			f.fault(key, errors.New("the partition has no leader"))
		case s.unresponsive[p.Leader] != nil:
			f.fault(key, fmt.Errorf("its leader, broker %d, does not respond", p.Leader))
		default:
			readers, partitions = append(readers, reader{partition: key, leader: p.Leader}), append(partitions, key)
		}
	}
	starts, noStart, err := c.Offsets(ctx, partitions, cluster.Earliest)
	if err != nil {
		return nil, err
	}
	ends, noEnd, err := c.Offsets(ctx, partitions, cluster.Latest)
	if err != nil {
		return nil, err
	}
	stable := ends
	var noStable map[plan.Partition]error
	if !s.uncommitted {
		if stable, noStable, err = c.StableOffsets(ctx, partitions); err != nil {
			return nil, err
		}
	}
	var times map[plan.Partition]int64
	var untimed map[plan.Partition]error
	if s.from == "time" {
		if times, untimed, err = c.Offsets(ctx, partitions, s.at); err != nil {
			return nil, err
		}
	}
	for _, r := range readers {
		start, begun := starts[r.partition]
		end, ended := ends[r.partition]
		stableEnd, known := stable[r.partition]
		if !begun || !ended || !known || untimed[r.partition] != nil {
			f.fault(r.partition, cmp.Or(noEnd[r.partition], noStart[r.partition], noStable[r.partition], untimed[r.partition], errors.New("its offsets are unknown")))
			continue
		}
		if stableEnd < end {
			f.Open = append(f.Open, openTransaction{r.partition, stableEnd})
			end = stableEnd
		}
		r.low, r.high, r.end = start, end, end
		if at, later := times[r.partition]; later && at >= 0 {
			r.low = max(start, at)
		} else if s.from == "time" {
			r.low = end
		} else if s.from == "offset" {
			r.low = max(start, s.offset)
		}
		f.add(r)
	}
	return f, nil
}

// add adds the offsets from r.low to r.high to the search.
func (f *found) add(r reader) {
	low := min(r.low, r.high)
	f.readers = append(f.readers, &reader{partition: r.partition, leader: r.leader, low: low, high: r.high, end: r.end, counted: r.high, span: int64(f.limit)})
	f.Of += r.high - low
}

func (f *found) fault(p plan.Partition, err error) {
	f.Faults = append(f.Faults, p.String()+": "+core.Fault(err))
}

func (f *found) backward() bool { return f.from == "newest" }

// unshown is the range of r's offsets that the results do not cover.
func (f *found) unshown(r *reader) (low, high int64) {
	switch {
	case len(r.queue) == 0:
		return r.low, r.high
	case f.backward():
		return r.low, r.queue[0].offset + 1
	}
	return r.queue[0].offset, r.high
}

// nextPage is the search for the records that follow f's results.
func (f *found) nextPage() *found {
	next := &found{scan: f.scan, Faults: slices.Clone(f.Faults), Open: f.Open}
	for _, r := range f.readers {
		if rest := *r; !r.failed {
			rest.low, rest.high = f.unshown(r)
			next.add(rest)
		}
	}
	return next
}

// covered is how many of the Of offsets have been searched.
func (f *found) covered() int64 {
	n := f.Of
	for _, r := range f.readers {
		n -= r.high - r.low
		if r.inWindow {
			n += r.windowAt - r.windowLow
		}
	}
	return n
}

// next is the reader with the first match or unread record in reading order, or nil at the end.
func (f *found) next() (first *reader) {
	var firstTime time.Time
	for _, r := range f.readers {
		at := r.reached
		switch {
		case len(r.queue) > 0:
			at = r.queue[0].time
		case r.failed || r.low >= r.high:
			continue
		case at.IsZero():
			return r
		}
		if first == nil || f.backward() && at.After(firstTime) || !f.backward() && at.Before(firstTime) {
			first, firstTime = r, at
		}
	}
	return first
}

// step searches until the page is full, the partitions end, or the budget is used up.
func (f *found) step(ctx context.Context, c core.Cluster, d *recordDecoder) {
	records, bytes, deadline := f.Scanned+f.scan.records, f.Bytes+scanBytes, time.Now().Add(scanTime)
	for f.Stopped, f.Paused = "", false; f.Stopped == ""; {
		var err error
		r := f.next()
		switch {
		case r == nil:
			return
		case f.Matches >= f.limit || len(f.records) >= 3*maxRows || f.size >= resultBytes:
			f.Stopped = "the result limit was reached"
		case len(r.queue) > 0 && r.queue[0].record != nil:
			err = f.emit(ctx, c, r)
		case f.Scanned >= records:
			f.Stopped, f.Paused = "the scan's record limit was reached", true
		case f.Bytes >= bytes:
			f.Stopped, f.Paused = "the scan's byte limit was reached", true
		case ctx.Err() != nil || time.Now().After(deadline):
			f.Stopped, f.Paused = "the time limit was reached", true
		case len(r.queue) > 0:
			err = f.emit(ctx, c, r)
		case f.backward():
			err = f.readBackward(ctx, c, d, r)
		default:
			err = f.readForward(ctx, c, d, r)
		}
		if errors.Is(err, cluster.ErrThrottled) {
			f.Stopped, f.Paused = "the time limit was reached while a consumer quota throttled the search", true
		} else if err != nil && !errors.Is(ctx.Err(), context.Canceled) { // a closed page is not an error of the partition
			f.fault(r.partition, err)
			r.failed, r.queue = true, nil
		}
	}
}

// emit moves r's first match to the results.
func (f *found) emit(ctx context.Context, c core.Cluster, r *reader) error {
	record := r.queue[0].record
	if record != nil {
		f.held -= recordSize(record)
	} else {
		piece, err := c.Read(ctx, r.leader, r.partition, r.queue[0].offset, 1)
		if err != nil {
			return err
		}
		if len(piece.Records) > 0 && piece.Records[0].Offset == r.queue[0].offset { // else compacted since
			record = copyRecord(piece.Records[0])
		}
	}
	r.queue = slices.Delete(r.queue, 0, 1)
	if record != nil {
		f.records, f.size = append(f.records, record), f.size+recordSize(record)
		if !record.Attrs.IsControl() {
			f.Matches++
		}
	}
	return nil
}

// queueLength has room for a page of records with a marker after each.
func (f *found) queueLength() int { return 2 * f.limit }

func (f *found) hold(record *kgo.Record) hit {
	h := hit{offset: record.Offset, time: record.Timestamp}
	if size := recordSize(record); f.held+size <= heldBytes {
		h.record, f.held = copyRecord(record), f.held+size
	}
	return h
}

func (f *found) count(record *kgo.Record) {
	if !record.Attrs.IsControl() {
		f.Scanned++
		f.Bytes += int64(recordSize(record))
	}
}

// readRange fetches records from low up to at most high, and returns the offset to continue at.
func (f *found) readRange(ctx context.Context, c core.Cluster, r *reader, low, high int64) ([]*kgo.Record, int64, error) {
	piece, err := c.Read(ctx, r.leader, r.partition, low, fetchBytes)
	if err != nil {
		return nil, low, err
	}
	if piece.Next <= low { // compaction left nothing up to the end
		return nil, high, nil
	}
	n, _ := slices.BinarySearchFunc(piece.Records, high, func(r *kgo.Record, offset int64) int { return cmp.Compare(r.Offset, offset) })
	records := piece.Records[:n]
	if !f.uncommitted {
		records, err = cluster.WithoutAborted(ctx, c, r.leader, r.partition, records)
	}
	return records, min(piece.Next, high), err
}

func (f *found) readForward(ctx context.Context, c core.Cluster, d *recordDecoder, r *reader) error {
	records, next, err := f.readRange(ctx, c, r, r.low, r.high)
	if err != nil {
		return err
	}
	for _, record := range records {
		matches := f.filter.matches(ctx, d, record)
		if ctx.Err() != nil || len(r.queue) >= f.queueLength() {
			next = record.Offset
			break
		}
		f.count(record)
		r.reached = record.Timestamp
		if matches {
			r.queue = append(r.queue, f.hold(record))
		}
	}
	r.low = next
	return nil
}

func (f *found) readBackward(ctx context.Context, c core.Cluster, d *recordDecoder, r *reader) error {
	if !r.inWindow {
		r.windowLow = max(r.low, r.high-r.span)
		r.inWindow, r.windowAt, r.windowBytes, r.windowTime = true, r.windowLow, 0, time.Time{}
	}
	records, next, err := f.readRange(ctx, c, r, r.windowAt, r.high)
	if err != nil {
		return err
	}
	for _, record := range records {
		matches := f.filter.matches(ctx, d, record)
		if ctx.Err() != nil {
			next = record.Offset
			break
		}
		if record.Offset < r.counted {
			f.count(record)
		}
		r.windowBytes += recordSize(record)
		if r.windowTime.IsZero() {
			r.windowTime = record.Timestamp
		}
		if !matches {
			continue
		}
		r.window = append(r.window, f.hold(record))
		if len(r.window) > f.queueLength() {
			if dropped := r.window[0].record; dropped != nil {
				f.held -= recordSize(dropped)
			}
			r.window[0] = hit{}
			r.window = r.window[1:]
		}
	}
	r.windowAt = next
	if next >= r.high {
		f.closeWindow(r)
	}
	return nil
}

// closeWindow queues a window's matches, and sizes the next window to a few fetches.
func (f *found) closeWindow(r *reader) {
	r.high, r.counted = r.windowLow, min(r.counted, r.windowLow)
	if len(r.window) == f.queueLength() { // older matches may have been dropped
		r.high, r.windowTime = r.window[0].offset, r.window[0].time
	}
	if !r.windowTime.IsZero() {
		r.reached = r.windowTime
	}
	slices.Reverse(r.window)
	r.queue, r.window, r.inWindow = r.window, nil, false
	switch {
	case r.windowBytes < 2*fetchBytes:
		r.span = min(4*r.span, 1<<40)
	case r.windowBytes > 16*fetchBytes:
		r.span = max(r.span/4, 1)
	}
}

func recordSize(r *kgo.Record) int {
	const lengths = 2 // so that empty headers count
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Key) + len(h.Value) + lengths
	}
	return size
}

// copyRecord detaches a record from the buffer of its fetch.
func copyRecord(r *kgo.Record) *kgo.Record {
	c := *r
	c.Key, c.Value, c.Headers, c.Context = bytes.Clone(r.Key), bytes.Clone(r.Value), nil, nil
	for _, h := range r.Headers {
		c.Headers = append(c.Headers, kgo.RecordHeader{Key: strings.Clone(h.Key), Value: bytes.Clone(h.Value)})
	}
	return &c
}
