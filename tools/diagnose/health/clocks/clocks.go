// Package clocks decides which broker's clock is wrong. No clock is trusted by itself, not even that
// of the machine on which a tool runs. It does no I/O.
package clocks

import (
	"slices"
	"time"
)

// Tolerance is by how much clocks that agree may differ. It covers a slow response, and the time that
// a record spends in its producer.
const Tolerance = 2 * time.Minute

// Agree compares two offsets from the same clock.
func Agree(a, b time.Duration) bool { return (a/2 - b/2).Abs() <= Tolerance/2 }

// Readings are offsets from the tool's clock. A positive one is ahead.
type Readings struct {
	Brokers map[int32]time.Duration // of those that report their time
	// Producers are read from timestamps that a broker has found odd. They may be events' times, so
	// they only confirm another clock, and together count as one.
	Producers []time.Duration
}

// Verdict is what the other clocks say of a broker's.
type Verdict struct {
	// Wrong is set if at least two clocks agree against it, and are more than those that agree with it.
	Wrong bool
	// InDoubt is set if another clock differs, unless more agree with the broker's. Wrong implies it.
	InDoubt bool
	// Ahead is the difference from the largest group of clocks that differ, and Others is its size.
	Ahead  time.Duration
	Others int
}

// Of judges one broker's clock. An unknown clock has the zero Verdict.
func (r Readings) Of(broker int32) (v Verdict) {
	own, known := r.Brokers[broker]
	if !known {
		return v
	}
	measured := []time.Duration{0}
	for _, offset := range r.Brokers {
		measured = append(measured, offset)
	}
	slices.Sort(measured)
	agreeing, differing := 0, measured[:0:0]
	for _, offset := range measured {
		if Agree(offset, own) {
			agreeing++
		} else {
			differing = append(differing, offset)
		}
	}
	for _, offset := range differing {
		near := func(other time.Duration) bool { return Agree(offset, other) }
		n := 0
		for _, other := range differing {
			if near(other) {
				n++
			}
		}
		if slices.ContainsFunc(r.Producers, func(p time.Duration) bool { return near(p) && !Agree(p, own) }) {
			n++
		}
		if n > v.Others {
			v.Others, v.Ahead = n, own-offset
		}
	}
	v.InDoubt = v.Others >= agreeing
	v.Wrong = v.Others > agreeing
	return v
}
