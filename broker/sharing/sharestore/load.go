package sharestore

import (
	"cmp"
	"fmt"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// Loader implements coordinator.Loader.
type Loader struct {
	limits       record.Limits
	entries      map[sharestate.Key]*entry
	end          int64
	records, bad int
	firstErr     error
}

// NewLoader returns an empty Loader.
func NewLoader(limits record.Limits) *Loader {
	return &Loader{limits: limits, entries: map[sharestate.Key]*entry{}}
}

// Add replays the next entry of the log. An unreadable record is skipped, so that other keys load.
func (l *Loader) Add(e record.Entry) {
	l.end = e.LastOffset() + 1
	for r, err := range e.Records(l.limits) {
		if l.records++; err == nil && !e.IsControl() {
			err = l.replay(&r)
		}
		if err != nil {
			l.bad++
			l.firstErr = cmp.Or(l.firstErr, fmt.Errorf("offset %d: %w", e.LastOffset(), err))
		}
	}
}

func (l *Loader) replay(r *record.Record) error {
	kind, key, err := sharestate.DecodeKey(r.Key)
	if err != nil {
		return err
	}
	if r.Value == nil {
		delete(l.entries, key)
		return nil
	}
	s, _, err := sharestate.DecodeValue(kind, r.Value)
	switch e := l.entries[key]; {
	case err != nil:
	case kind == sharestate.Snapshot:
		l.entries[key] = &entry{state: &s}
	case e != nil && e.state.SnapshotEpoch == s.SnapshotEpoch: // otherwise its snapshot is gone
		e.state.Apply(&s)
		e.updates++
	}
	return err
}

// Load implements coordinator.Loader.
func (l *Loader) Load(c *Core, _ int64) string {
	c.entries, c.end, c.records = l.entries, l.end, l.records-len(l.entries)
	if l.bad > 0 {
		c.out.Remarks = append(c.out.Remarks, fmt.Sprintf("Skipped %s in %s; the first is at %v", phrase.Count(l.bad, "unreadable record"), sharestate.Topic, l.firstErr))
	}
	return fmt.Sprintf("share partitions: %d, records: %d", len(l.entries), l.records)
}
