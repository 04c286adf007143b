package comparison

import (
	"cmp"
	"fmt"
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

// byHarm lists the effects, the most harmful first.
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

// Blocks reports whether a difference that Missing has found would keep an application from working.
func (d Difference) Blocks() bool {
	switch {
	case d.MayBeIntended:
		return false
	case d.Effect == Unknown:
		// ACLs and users that could not be read may be equal on both sides. A part of a share group
		// that could not be read has certainly not been copied.
		return d.Kind == QueuePart
	}
	return true
}

// Differences is the result of a comparison. It is nil if there was none.
type Differences []Difference

// With returns the differences that have one of the effects.
func (all Differences) With(effects ...Effect) Differences {
	return slices.DeleteFunc(slices.Clone(all), func(d Difference) bool { return !slices.Contains(effects, d.Effect) })
}

// Harmful returns the differences by which records would be skipped or repeated.
func (all Differences) Harmful() Differences { return all.With(Skips, Resets, Repeats) }

// Sorted returns the differences, the most harmful first. Of those with the same text, it keeps only
// the first. The receiver is not modified.
func (all Differences) Sorted() Differences {
	seen := map[string]bool{}
	unique := slices.Clone(all)[:0] // nil only if all is: JSON tells "not compared" from "equal"
	for _, d := range all {
		if !seen[d.Text] {
			seen[d.Text] = true
			unique = append(unique, d)
		}
	}
	slices.SortStableFunc(unique, func(a, b Difference) int {
		return cmp.Compare(a.rank(), b.rank())
	})
	return unique
}

// rank is the sort key of a difference: lower for a more harmful effect. Within an effect, what may
// be intended comes last.
func (d Difference) rank() int {
	rank := 2 * slices.Index(byHarm, d.Effect)
	if d.MayBeIntended {
		rank++
	}
	return rank
}

// verdict is the result of one rule: the fields of a Difference that do not say what was compared.
type verdict struct {
	effect        Effect
	text          string
	mayBeIntended bool
	fix           *Fix
}

// agree is the verdict that there is no difference to report.
var agree verdict

// differs returns the verdict that the sides differ, with an effect and a formatted text.
func differs(effect Effect, format string, args ...any) verdict {
	return verdict{effect: effect, text: fmt.Sprintf(format, args...)}
}

// differsMaybeOnPurpose is like differs, for a difference that an operator may want. Such a
// difference is reported, but blocks nothing.
func differsMaybeOnPurpose(effect Effect, format string, args ...any) verdict {
	v := differs(effect, format, args...)
	v.mayBeIntended = true
	return v
}

// withFix returns the verdict with the command that removes the difference. fix may be nil.
func (v verdict) withFix(fix *Fix) verdict {
	v.fix = fix
	return v
}

// about turns the verdict into a Difference. subject has its kind, topic, partition and group.
func (v verdict) about(subject Difference) Difference {
	subject.Effect = v.effect
	subject.Text = v.text
	subject.MayBeIntended = v.mayBeIntended
	subject.Fix = v.fix
	return subject
}
