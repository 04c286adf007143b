package backupstore

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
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

	// Objects and Points must exist. The newest point is listed only by the state after it.
	Objects    Objects     `json:"objects"`
	Points     []PointName `json:"points"`
	NextObject int64       `json:"next_object"`
	NextPoint  int64       `json:"next_point"`
	// CollectedAt is when the data objects were last searched for extents that no point needs.
	CollectedAt int64 `json:"collected_at,omitempty"`

	Progress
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
		names, err := s.Names(ctx, StateFolder)
		if err != nil {
			return nil, err
		}
		names = slices.DeleteFunc(names, func(name string) bool {
			_, ok := ParseName(name)
			return !ok
		})
		if len(names) == 0 {
			return nil, fmt.Errorf("%s: %w", StateFolder, ErrNotFound)
		}
		name, _ := ParseName(names[len(names)-1])
		var state State
		switch err := s.Get(ctx, StateFolder+names[len(names)-1], &state); {
		case errors.Is(err, ErrNotFound): // the writer has replaced it
		case err != nil:
			return &State{Generation: name.Number, Writer: name.Writer}, err
		default:
			return &state, nil
		}
	}
	return nil, fmt.Errorf("%s: the state keeps changing", StateFolder)
}

// Writer is the lease of a process that writes to the backup. Times are milliseconds since 1970.
type Writer struct {
	ID   string `json:"id"`
	Host string `json:"host"`
	PID  int    `json:"pid"`
	// Scope identifies the boot and the PID namespace, and Started the process, if the system tells them.
	Scope   string `json:"scope,omitempty"`
	Started string `json:"started,omitempty"`
	// Renewals rises several times within LeaseMs while the writer is alive.
	Renewals  int64 `json:"renewals"`
	RenewedAt int64 `json:"renewed_at"`
	LeaseMs   int64 `json:"lease_ms"`
	// Problem is why the writer could not do all its work when it last renewed the lease.
	Problem string `json:"problem,omitempty"`
	// Lag is how many offsets it had yet to copy then, as far as it knew.
	Lag int64 `json:"lag"`
}

// Writers reads the leases. One that is damaged has only its ID.
func (s *Store) Writers(ctx context.Context) (all []Writer, err error) {
	names, err := s.Names(ctx, WritersFolder)
	for _, name := range names {
		w := Writer{ID: name}
		switch err := s.Get(ctx, WritersFolder+name, &w); {
		case errors.Is(err, ErrNotFound):
		case err == nil, errors.Is(err, ErrDamaged):
			all = append(all, w)
		default:
			return nil, err
		}
	}
	return all, err
}

// Erasure asks the writer to remove a topic from the backup. The writer deletes it when it has done so.
type Erasure struct {
	Topic string `json:"topic"`
	// Failure is set instead if a damaged object may still have the topic.
	Failure string `json:"failure,omitempty"`
}
