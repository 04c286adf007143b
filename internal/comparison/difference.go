package comparison

import (
	"cmp"
	"slices"
)

// Kind is what a Difference is about.
type Kind string

// The kinds.
const (
	StartOffset Kind = "start_offset"
	EndOffset   Kind = "end_offset"
	GroupOffset Kind = "group_offset"
	Config      Kind = "config"
	ReadAccess  Kind = "access" // also Write
	Login       Kind = "user"
	QueuePart   Kind = "queue"
)

// Effect is what a Difference means for applications.
type Effect string

// The effects.
const (
	Skips        Effect = "skips_records"
	Resets       Effect = "skips_or_repeats_records" // auto.offset.reset decides
	Repeats      Effect = "repeats_records"
	Opens        Effect = "more_access"
	Closes       Effect = "less_access"
	DropsLetters Effect = "drops_dead_letters"
	Unknown      Effect = "unknown"
	Harmless     Effect = "none" // no record is skipped or repeated
)

var byHarm = []Effect{Skips, Resets, Repeats, DropsLetters, Opens, Closes, Unknown, Harmless}

// Difference is one way in which the copy differs, or a part that could not be compared.
type Difference struct {
	Kind      Kind   `json:"kind"`
	Effect    Effect `json:"effect"`
	Topic     string `json:"topic,omitempty"` // the copy's name; empty if it applies to all
	Partition *int32 `json:"partition,omitempty"`
	Group     string `json:"group,omitempty"`
	Text      string `json:"text"`
	// MayBeIntended means that an operator may want it so, as on a read-only standby.
	MayBeIntended bool `json:"may_be_intended,omitempty"`
	Fix           *Fix `json:"fix,omitempty"`
}

// Blocks reports whether a result of Missing would keep an application from working. Unknown ACLs and
// users may be equal, but what a queue's copy could not read is not there.
func (d Difference) Blocks() bool {
	return !d.MayBeIntended && (d.Effect != Unknown || d.Kind == QueuePart)
}

// Differences is the result of a comparison. It is nil if there was none.
type Differences []Difference

// With returns the differences that have one of the effects.
func (all Differences) With(effects ...Effect) Differences {
	return slices.DeleteFunc(slices.Clone(all), func(d Difference) bool { return !slices.Contains(effects, d.Effect) })
}

// Harmful returns the differences by which records would be skipped or repeated.
func (all Differences) Harmful() Differences { return all.With(Skips, Resets, Repeats) }

// Sorted returns each difference once, the most harmful first.
func (all Differences) Sorted() Differences {
	seen := map[string]bool{}
	all = slices.DeleteFunc(slices.Clone(all), func(d Difference) bool {
		repeated := seen[d.Text]
		seen[d.Text] = true
		return repeated
	})
	slices.SortStableFunc(all, func(a, b Difference) int {
		return cmp.Compare(a.rank(), b.rank())
	})
	return all
}

// rank is lower for more harm. Within an effect, what may be intended comes last.
func (d Difference) rank() int {
	rank := 2 * slices.Index(byHarm, d.Effect)
	if d.MayBeIntended {
		rank++
	}
	return rank
}
