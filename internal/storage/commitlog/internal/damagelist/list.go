// Package damagelist is the list of a log's damaged offset ranges, and the file "damage" that
// stores it. The life cycle of a range is described in package damage.
package damagelist

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Span is a half-open range of offsets: To is exclusive.
type Span struct{ From, To int64 }

// Damage is a range of offsets that a log cannot serve.
type Damage struct {
	From, To    int64 // To is exclusive
	File, Cause string
	Since       time.Time
	NoCopy      bool // no other replica has a good copy, or there is no other replica
	NoSpace     bool // the repair has waited for free disk space
	// The path of the damaged file inside the partition's quarantine; "" if it is unknown.
	KeptFile string
}

// Unreadable reports whether the cause is a read error, so that the file's bytes may be intact.
func (d Damage) Unreadable() bool {
	return strings.HasSuffix(d.Cause, syscall.EIO.Error()) || strings.HasSuffix(d.Cause, syscall.EBADMSG.Error())
}

// Kind is the reason why a range of offsets is in the damage list.
type Kind string

// The reasons for which a range is in the damage list.
const (
	Lost Kind = "lost" // the log is known to have had the range
	Gap  Kind = "gap"  // no segment has the offsets, and the ledger does not say why
	// The range's batch disagrees with the leader epoch checkpoint or the offset index.
	Mismatch Kind = "mismatch"
)

// FileMissing is the cause of a range whose segments are gone.
const FileMissing = "the file is missing"

// WrongEpoch is the cause of a Mismatch with the leader epochs.
const WrongEpoch = "a batch's leader epoch differs from that in leader-epoch-checkpoint"

// Range is one range of a list.
type Range struct {
	Damage
	Kind     Kind
	Presumed bool // the range counts as damage unless another replica shows otherwise
	Reported bool // the range has been logged and is shown to the operator

	// The size and the bound that the segment in KeptFile had in the log.
	KeptBytes, KeptBound int64
	// MissingBytes is the size of the range's segments, at least 1, if their files are gone.
	MissingBytes int64
	// EpochsUnknown is set if the leader epoch cache was derived without the range's batches.
	EpochsUnknown bool
}

// Err returns the error for a read of the range. It is retriable, so no client skips a record.
func (r *Range) Err() error {
	return fmt.Errorf("%w: offsets %d to %d are damaged in %s: %s", kerr.KafkaStorageError, r.From, r.To-1, r.File, r.Cause)
}

// List is the damage list of one log. A published list is replaced as a whole, never
// modified.
type List struct {
	Ranges []Range // sorted and disjoint; reads of them fail
	// Offset gaps that are known to be harmless, because the operator skipped them or the other
	// replicas have them too. They are never added to Ranges again.
	Accepted []Span
	// Offset gaps of a compacted log that have not been compared with the other replicas yet. Reads
	// pass them. They are sorted and disjoint.
	Unverified []Span

	// If Stale is set, producer state and transaction indexes were derived while
	// batches were missing, and may be wrong from StaleFrom on.
	Stale     bool
	StaleFrom int64
}

// First returns the first range that has an offset in [from, to).
func (d *List) First(from, to int64) *Range {
	for i := range d.Ranges {
		if r := &d.Ranges[i]; r.To > from && r.From < to {
			return r
		}
	}
	return nil
}

// Lacks reports whether records in [from, to) are missing or about to be replaced. Ranges of kind
// Mismatch do not count: their records are there, and only await confirmation.
func (d *List) Lacks(from, to int64) bool {
	return slices.ContainsFunc(d.Ranges, func(r Range) bool {
		return r.Kind != Mismatch && r.To > from && r.From < to
	})
}

// Knows reports whether every offset in [from, to) is in Ranges or in Accepted.
func (d *List) Knows(from, to int64) bool {
	for from < to {
		next := from
		if r := d.First(from, from+1); r != nil {
			next = r.To
		}
		for _, a := range d.Accepted {
			if a.From <= from && from < a.To {
				next = max(next, a.To)
			}
		}
		if next == from {
			return false
		}
		from = next
	}
	return true
}

// Accepts reports whether every offset in [from, to) is in Accepted.
func (d *List) Accepts(from, to int64) bool { return d.Knows(from, to) && d.First(from, to) == nil }

// IsLost reports whether one range of kind Lost already covers [from, to).
func (d *List) IsLost(from, to int64) bool {
	r := d.First(from, from+1)
	return r != nil && r.Kind == Lost && r.To >= to
}

// Remove takes the offsets in [from, to) out of the ranges.
func (d *List) Remove(from, to int64) {
	var left []Range
	for _, r := range d.Ranges {
		before, after := r, r
		before.To, after.From = min(r.To, from), max(r.From, to)
		for _, part := range []Range{before, after} {
			if part.From < part.To {
				if r.MissingBytes > 0 {
					part.MissingBytes = max(1, int64(float64(r.MissingBytes)*(float64(part.To-part.From)/float64(r.To-r.From))))
				}
				left = append(left, part)
			}
		}
	}
	d.Ranges = left
}

// Add adds r to Ranges, and removes its offsets from any ranges that overlap it.
func (d *List) Add(r Range) {
	d.Remove(r.From, r.To)
	d.Ranges = append(d.Ranges, r)
}

// AddAround adds the parts of r that no range has yet.
func (d *List) AddAround(r Range) {
	parts := List{Ranges: []Range{r}}
	for _, listed := range d.Ranges {
		parts.Remove(listed.From, listed.To)
	}
	d.Ranges = append(d.Ranges, parts.Ranges...)
}

// AddUnverified adds a gap to Unverified, and joins it with those that it overlaps.
func (d *List) AddUnverified(gap Span) {
	d.Unverified = slices.DeleteFunc(d.Unverified, func(other Span) bool {
		overlaps := other.From < gap.To && gap.From < other.To
		if overlaps {
			gap = Span{min(gap.From, other.From), max(gap.To, other.To)}
		}
		return overlaps
	})
	d.Unverified = append(d.Unverified, gap)
	slices.SortFunc(d.Unverified, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
}

// AwaitsProducers reports whether the producer state is stale and a repair can still correct it.
func (d *List) AwaitsProducers() bool {
	return d.Stale && !slices.ContainsFunc(d.Ranges, func(r Range) bool { return r.NoCopy && r.To > d.StaleFrom })
}

// Empty reports whether the list has nothing to store, so that no damage file is needed.
func (d *List) Empty() bool { return len(d.Ranges)+len(d.Accepted)+len(d.Unverified) == 0 && !d.Stale }

// Has reports whether offset is in the span.
func (s Span) Has(offset int64) bool { return s.From <= offset && offset < s.To }
