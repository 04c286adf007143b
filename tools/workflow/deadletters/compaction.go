package deadletters

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// In a compacted topic a record that is sent back becomes its key's value. That would undo a newer
// value or a tombstone. This file finds the letters for which that is so.

// policy is what is known of a topic's cleanup.policy and max.message.bytes.
type policy struct {
	compacted bool
	maxBytes  int // 0 if unknown
	err       error
}

// Compacted reports whether a topic of the group is compacted, or why that is unknown. A redrive does
// not need DescribeConfigs, so it goes on without that check, and the caller warns.
func (t *Topic) Compacted(ctx context.Context, topic string) (bool, error) {
	p := t.policyOf(ctx, topic)
	return p.compacted, p.err
}

func (t *Topic) policyOf(ctx context.Context, topic string) policy {
	p, known := t.policies[topic]
	if !known {
		p = t.readPolicy(ctx, topic)
		t.policies[topic] = p
	}
	return p
}

func (t *Topic) readPolicy(ctx context.Context, topic string) policy {
	configs, err := t.src.TopicConfig(ctx, topic)
	p := policy{err: cmp.Or(err, errors.New("the broker does not report cleanup.policy"))}
	for _, c := range configs {
		switch {
		case c.Value == nil:
		case c.Name == "cleanup.policy":
			p.compacted = strings.Contains(*c.Value, "compact")
			p.err = nil
		case c.Name == "max.message.bytes":
			p.maxBytes, _ = strconv.Atoi(*c.Value)
		}
	}
	return p
}

func (t *Topic) isCompacted(ctx context.Context, topic string) bool {
	compacted, _ := t.Compacted(ctx, topic)
	return compacted
}

// keyIndex has the last offset of some keys in a compacted partition. It holds only the keys of
// letters, since the partition may have more than fit into memory.
type keyIndex struct {
	last map[[sha256.Size]byte]int64
	next int64 // the first offset that has not been searched for all keys
}

// watchKey makes the next searchKeys look for records that have replaced a letter's.
func (t *Topic) watchKey(ctx context.Context, l *Letter) error {
	if !t.mayWrite(l) || !t.isCompacted(ctx, l.Origin.Topic) {
		return nil
	}
	r, err := t.original(ctx, l.Origin, l.Offset)
	if err != nil {
		return fmt.Errorf("reading %v at offset %d: %w", l.Origin, l.Offset, err)
	}
	if r == nil {
		return nil
	}
	index := t.keys[l.Origin]
	if index == nil {
		index = &keyIndex{last: map[[sha256.Size]byte]int64{}, next: l.Offset + 1}
		t.keys[l.Origin] = index
	}
	key := sha256.Sum256(r.Key)
	if _, watched := index.last[key]; !watched || l.Offset > index.last[key] {
		index.next = min(index.next, l.Offset+1)
		index.last[key] = l.Offset
	}
	return nil
}

// searchKeys reads the compacted partitions up to their present ends. It continues where the last
// call has ended.
func (t *Topic) searchKeys(ctx context.Context) error {
	if len(t.keys) == 0 {
		return nil
	}
	partitions := slices.SortedFunc(maps.Keys(t.keys), plan.Partition.Compare)
	ends, err := t.offsets(ctx, partitions, cluster.Latest)
	if err != nil {
		return err
	}
	for _, p := range partitions {
		for index := t.keys[p]; index.next < ends[p]; {
			if err := t.searchPiece(ctx, p, index); err != nil {
				return fmt.Errorf("searching the compacted partition %v for newer records, at offset %d: %w", p, index.next, err)
			}
		}
	}
	return nil
}

func (t *Topic) searchPiece(ctx context.Context, p plan.Partition, index *keyIndex) error {
	const searchBytes = 4 << 20
	piece, err := t.src.Read(ctx, t.leaders[p], p, index.next, searchBytes)
	if errors.Is(err, kerr.OffsetOutOfRange) {
		// Retention has passed the search. It has deleted the older originals too, which is a doubt.
		starts, startErr := t.offsets(ctx, []plan.Partition{p}, cluster.Earliest)
		if startErr == nil && starts[p] > index.next {
			index.next = starts[p]
			t.dropRead(p)
			return nil
		}
	}
	if err != nil || piece.Next <= index.next {
		return cmp.Or(err, errors.New("no records arrive"))
	}
	matches := slices.DeleteFunc(piece.Records, func(r *kgo.Record) bool {
		_, watched := index.last[sha256.Sum256(r.Key)]
		return !watched || r.Attrs.IsControl()
	})
	aborted, err := t.aborted(ctx, p, matches)
	if err != nil {
		return err
	}
	for _, r := range matches {
		if !aborted[r.Offset] { // a record of an open transaction counts, since that may commit
			key := sha256.Sum256(r.Key)
			index.last[key] = max(index.last[key], r.Offset)
		}
	}
	index.next = piece.Next
	return nil
}

// compactionDoubt returns why sending a letter's record may undo a later one, or "".
func (t *Topic) compactionDoubt(ctx context.Context, l *Letter) string {
	if !t.isCompacted(ctx, l.Origin.Topic) {
		return ""
	}
	// No search can clear this letter: the cleaner removes tombstones too.
	if !l.Original {
		return "its topic is compacted and no longer has the record, so it may undo a newer value or a tombstone"
	}
	if index := t.keys[l.Origin]; index != nil && index.last[sha256.Sum256(l.Record.Key)] > l.Offset {
		return "its topic is compacted, and it would undo a newer value or a tombstone of its key"
	}
	return ""
}
