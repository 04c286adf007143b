package deadletters

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// RedriveHeader is added to a record that is sent back. Its value is the group.
const RedriveHeader = "barnabas.redrive.group"

// maxClockSkew is by how much a producer's clock may be ahead of a broker's.
const maxClockSkew = time.Minute

// fetched is the latest read of a partition, which often has the next letter's record too.
type fetched struct {
	from, next int64
	records    []*kgo.Record
	aborted    map[int64]bool
	bytes      int // the memory of the records
}

// The letters of a group's partitions alternate, so a read of each partition is kept. The more
// partitions there are, the smaller the reads.
const (
	fetchBytesOfAll = 8 << 20
	minFetchBytes   = 8 << 10
	maxKeptBytes    = 64 << 20
	minKeptReads    = 32 // whatever their size
)

// examine finds a letter's record, and decides whether it can be sent back.
func (t *Topic) examine(ctx context.Context, l *Letter) error {
	if l.Stored.Key != nil || l.Stored.Value != nil {
		l.Record = &kgo.Record{Key: l.Stored.Key, Value: l.Stored.Value}
	}
	if !t.mayWrite(l) {
		l.Doubt = "the group does not consume its partition"
		l.barred = true
		return nil
	}
	if err := t.findOriginal(ctx, l); err != nil || l.Record == nil {
		return err
	}
	l.Doubt = cmp.Or(t.compactionDoubt(ctx, l), l.Doubt)
	if l.span != nil { // only brokers write the group's state
		if l.span.Mixed {
			l.Doubt = cmp.Or(l.Doubt, "it lies between records that died, and may have been accepted")
		}
		return nil
	}
	authors, err := t.authorsFor(ctx, l.Origin.Topic)
	if err != nil {
		return fmt.Errorf("reading the ACLs of topics %s and %s: %w", t.Name, l.Origin.Topic, err)
	}
	if why, barred := authors.doubt(l.Original); why != "" {
		l.Doubt = joinDoubts(why, t.compactionDoubt(ctx, l))
		l.barred = barred
	}
	return nil
}

// findOriginal replaces the letter's copy by the original, if the log still has it.
func (t *Topic) findOriginal(ctx context.Context, l *Letter) error {
	r, err := t.original(ctx, l.Origin, l.Offset)
	if err != nil {
		return fmt.Errorf("reading %v at offset %d: %w", l.Origin, l.Offset, err)
	}
	// After a truncation, or in a new topic of the same name, another record has the offset.
	switch {
	case r == nil && l.Record == nil:
		l.Doubt = "the record is deleted, and the letter has no copy"
		return nil
	case r == nil, l.Record != nil && !(bytes.Equal(r.Key, l.Record.Key) && bytes.Equal(r.Value, l.Record.Value)):
		return nil
	case l.Record == nil && l.span == nil && r.Timestamp.Sub(l.Stored.Timestamp) > maxClockSkew:
		l.Doubt = "the record at its offset is newer than the letter"
	case t.fetched[l.Origin].aborted[l.Offset]:
		l.Doubt = "its transaction was aborted"
	case slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return isRedriveHeader(h, t.Group) }):
		l.Doubt = "it died again after a redrive"
	}
	l.Record, l.Original = r, true
	return nil
}

// mayWrite keeps a forged letter from directing a redrive to any topic.
func (t *Topic) mayWrite(l *Letter) bool {
	_, exists := t.leaders[l.Origin]
	return exists && t.consumed[l.Origin.Topic]
}

func isRedriveHeader(h kgo.RecordHeader, group string) bool {
	return h.Key == RedriveHeader && string(h.Value) == group
}

// original returns nil if the log no longer has the offset.
func (t *Topic) original(ctx context.Context, p plan.Partition, offset int64) (*kgo.Record, error) {
	f := t.fetched[p]
	if offset < f.from || offset >= f.next {
		var err error
		if f, err = t.fetchOriginals(ctx, p, offset); err != nil {
			return nil, err
		}
		t.keep(p, f)
	}
	if at, found := slices.BinarySearchFunc(f.records, offset, func(r *kgo.Record, offset int64) int { return int(r.Offset - offset) }); found {
		return f.records[at], nil
	}
	return nil, nil
}

func (t *Topic) fetchOriginals(ctx context.Context, p plan.Partition, offset int64) (f fetched, _ error) {
	size := min(max(fetchBytesOfAll/max(t.consumedPartitions, 1), minFetchBytes), fetchBytes)
	piece, err := t.src.Read(ctx, t.leaders[p], p, offset, int32(size))
	if errors.Is(err, kerr.OffsetOutOfRange) {
		// The other offsets below the log start offset need no Fetch. If that is unknown, each gets one.
		starts, _ := t.offsets(ctx, []plan.Partition{p}, cluster.Earliest)
		return fetched{next: starts[p]}, nil
	} else if err != nil {
		return f, err
	}
	f = fetched{from: offset, next: piece.Next, records: slices.DeleteFunc(piece.Records, func(r *kgo.Record) bool { return r.Attrs.IsControl() })}
	for _, r := range f.records {
		f.bytes += sizeOfRecord(r)
	}
	f.aborted, err = t.aborted(ctx, p, f.records)
	return f, err
}

// keep replaces a partition's read, and drops others if they take too much memory. It drops them at
// random, since the oldest one is needed next when partitions take turns.
func (t *Topic) keep(p plan.Partition, f fetched) {
	t.dropRead(p)
	for other := range t.fetched {
		if t.fetchedBytes+f.bytes <= maxKeptBytes || len(t.fetched) < minKeptReads {
			break
		}
		t.dropRead(other)
	}
	t.fetched[p] = f
	t.fetchedBytes += f.bytes
}

func (t *Topic) dropRead(p plan.Partition) {
	t.fetchedBytes -= t.fetched[p].bytes
	delete(t.fetched, p)
}

// aborted returns, by offset, whether the records belong to aborted transactions.
func (t *Topic) aborted(ctx context.Context, p plan.Partition, records []*kgo.Record) (map[int64]bool, error) {
	var transactional []int64
	for _, r := range records {
		if r.Attrs.IsTransactional() {
			transactional = append(transactional, r.Offset)
		}
	}
	return t.src.Aborted(ctx, t.leaders[p], p, transactional)
}

// joinDoubts names both, so that the decision about one does not hide the other. second may be empty.
func joinDoubts(first, second string) string {
	if second == "" {
		return first
	}
	return first + ", and " + second
}
