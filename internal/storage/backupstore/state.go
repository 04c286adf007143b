package backupstore

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/protocol/mirrorstate"
)

// State is what a writer needs to resume, and what status and verify need. A restore does not read it.
// Times are milliseconds since 1970.
type State struct {
	Backup    string `json:"backup_id"`
	ClusterID string `json:"cluster_id"`
	// Generation and Writer make up its name.
	Generation int64  `json:"generation"`
	Writer     string `json:"writer"`

	IntervalMs  int64 `json:"interval_ms"`
	RetentionMs int64 `json:"retention_ms"`
	Scope       Scope `json:"scope,omitzero"`

	// Objects and Points must exist. The newest point is listed only by the state after it.
	Objects    Objects     `json:"objects"`
	Points     []PointName `json:"points"`
	NextObject int64       `json:"next_object"`
	NextPoint  int64       `json:"next_point"`
	// CollectedAt is when the data objects were last searched for extents that no point needs.
	CollectedAt int64 `json:"collected_at,omitempty"`
	// Consistency has Point.Quiet for the points since 1.2.0, so that a listing need not read them.
	Consistency Consistency `json:"consistency,omitempty"`
	// Refusal is the store's response if it refused a deletion when leftovers were last removed.
	Refusal string `json:"refusal,omitempty"`

	Progress
}

// Options returns the options of the run that stored the state.
func (s *State) Options() Options { return Options{s.IntervalMs, s.RetentionMs, s.Scope} }

// Options are what a run uses for the options that it is not given.
type Options struct {
	IntervalMs  int64 `json:"interval_ms"`
	RetentionMs int64 `json:"retention_ms"`
	// Scope has no topic pattern if 1.1.0 has stored it.
	Scope Scope `json:"scope,omitzero"`
}

// Scope is what a backup copies.
type Scope struct {
	Topics   mirrorstate.Selection `json:"topics"`
	Groups   mirrorstate.Selection `json:"groups"`
	NoACLs   bool                  `json:"no_acls,omitempty"`
	NoQuotas bool                  `json:"no_quotas,omitempty"`
}

// Consistency has ranges of points, with rising numbers. It is never changed in place.
type Consistency []PointRange

// PointRange is the points from From up to To, which it excludes.
type PointRange struct {
	From  int64 `json:"from"`
	To    int64 `json:"to"`
	Quiet bool  `json:"quiet"`
}

// From returns the ranges that end above a number.
func (c Consistency) From(number int64) Consistency {
	i, _ := slices.BinarySearchFunc(c, number+1, func(r PointRange, n int64) int { return cmp.Compare(r.To, n) })
	return c[i:]
}

// Of returns whether a point is quiet, or nil if that is unknown.
func (c Consistency) Of(number int64) *bool {
	if c = c.From(number); len(c) > 0 && c[0].From <= number {
		return new(c[0].Quiet)
	}
	return nil
}

// With adds a point whose number is above all others.
func (c Consistency) With(p *Point) Consistency {
	r := PointRange{p.Number, p.Number + 1, p.Quiet}
	if n := len(c); n > 0 && c[n-1].To == r.From && c[n-1].Quiet == r.Quiet {
		r.From, c = c[n-1].From, c[:n-1]
	}
	return append(slices.Clip(c), r)
}

// Progress is the part of a State that describes the copying.
type Progress struct {
	Gaps []Gap `json:"gaps,omitempty"`
	// Unlisted are topics that some point has, and that the source no longer lists or the backup selects.
	Unlisted []Unlisted `json:"unlisted,omitempty"`
	// Cursors is for the writer alone. One that cannot use it copies everything again.
	Cursors json.RawMessage `json:"cursors,omitempty"`
}

// Gap is offsets that the source deleted before they were copied. It excludes To.
type Gap struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	Time      int64  `json:"time"` // when it was found
}

// Unlisted is a topic with the time of the last point that has it.
type Unlisted struct {
	Topic     string `json:"topic"`
	ID        string `json:"id,omitempty"`
	LastPoint int64  `json:"last_point"`
}

// Key returns the key of the state's object.
func (s *State) Key() string { return StateFolder + numbered(s.Generation, s.Writer) }

// IsLeftover reports whether an entry is an unfinished upload, a data object that the state lacks, or an
// earlier state. What has no name of this format is never one.
func (s *State) IsLeftover(e Entry) bool {
	if o, ok := DataObject(e.Key); ok {
		return e.Unfinished || !s.Objects.Has(o)
	}
	if name, found := strings.CutPrefix(e.Key, StateFolder); found {
		o, ok := ParseName(name)
		return ok && (e.Unfinished || o.Number < s.Generation)
	}
	var n PointName
	return e.Unfinished && n.UnmarshalText([]byte(strings.TrimPrefix(e.Key, PointsFolder))) == nil
}

// State reads the newest state. Its error is ErrNotFound if there is none. With ErrDamaged it returns a
// State that has only its name.
func (s *Store) State(ctx context.Context) (*State, error) {
	for range attempts {
		last, err := s.lastName(ctx, StateFolder, func(name string) bool {
			_, ok := ParseName(name)
			return ok
		})
		if err != nil {
			return nil, err
		} else if last == "" {
			return nil, fmt.Errorf("%s: %w", StateFolder, ErrNotFound)
		}
		name, _ := ParseName(last)
		var state State
		switch err := s.Get(ctx, StateFolder+last, &state); {
		case errors.Is(err, ErrNotFound): // the writer has replaced it
		case err != nil:
			return &State{Generation: name.Number, Writer: name.Writer}, err
		default:
			return &state, nil
		}
	}
	return nil, fmt.Errorf("%s: the state keeps changing", StateFolder)
}
