package consumergroup

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Change is a record to write; a nil Value is a tombstone.
type Change struct {
	Key   Key
	Value []byte
}

func sortedKeys[V any](m map[Key]V) []Key {
	return slices.SortedFunc(maps.Keys(m), func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
}

// Changes returns the records that bring the log up to date, to be written as one batch.
// Tombstones come first and in reverse, since Kafka removes a member after its assignments.
func (g *Group) Changes() []Change {
	if len(g.dirty) == 0 {
		return nil
	}
	maps.Copy(g.dirty, g.uncertain)
	var tombstones, values []Change
	for _, k := range sortedKeys(g.dirty) {
		switch v := g.value(k); {
		case bytes.Equal(v, g.stored[k]) && !g.uncertain[k]:
		case v == nil:
			tombstones = append(tombstones, Change{Key: k})
		default:
			values = append(values, Change{k, v})
		}
	}
	g.dirty = map[Key]bool{}
	slices.Reverse(tombstones)
	return append(tombstones, values...)
}

// Commit records that changes are committed in the log.
func (g *Group) Commit(changes []Change) {
	clear(g.uncertain)
	for _, c := range changes {
		if g.stored[c.Key] = c.Value; c.Value == nil {
			delete(g.stored, c.Key)
		}
	}
}

// Rollback returns to the committed state. maybeWritten is the changes that may be in the log
// despite the failure: the next write overwrites them.
func (g *Group) Rollback(nowMs int64, maybeWritten []Change) {
	was := *g
	restored, _ := Restore(nowMs, g.name, g.cfg, g.stored) // these records were read or written before
	*g = *restored
	g.uncertain = was.uncertain
	for _, c := range maybeWritten {
		g.uncertain[c.Key], g.dirty[c.Key] = true, true
	}
	maps.Copy(g.dirty, g.uncertain)
	for _, m := range g.order {
		m.sessionEndMs = nowMs // its removal was undone, and is due again
		if old := was.members[m.ID]; old != nil {
			m.sessionEndMs = old.sessionEndMs
		}
		g.nextMs = min(g.nextMs, m.sessionEndMs)
	}
}

// Overwrite has the next write replace or remove records that may be in the log.
func (g *Group) Overwrite(keys []Key) {
	for _, k := range keys {
		g.uncertain[k], g.dirty[k] = true, true
	}
}

// Stored reports whether the group has, or may have, records in the log.
func (g *Group) Stored() bool { return len(g.stored)+len(g.uncertain) > 0 }

// Tombstones returns the keys of all the group's records, in the order in which to remove them.
func (g *Group) Tombstones() []Key {
	keys := maps.Clone(g.uncertain)
	for _, k := range sortedKeys(g.stored) {
		keys[k] = true
	}
	list := sortedKeys(keys)
	slices.Reverse(list)
	return list
}

// Restore builds a group from the latest value of each key, and keeps the map. Sessions start at
// nowMs. The error names the first unreadable record; the group is usable without it.
func Restore(nowMs int64, name string, cfg *Config, records map[Key][]byte) (g *Group, err error) {
	g = New(name, cfg)
	g.stored = records
	for _, k := range sortedKeys(records) {
		if bad := g.read(k, records[k]); bad != nil && err == nil {
			err = fmt.Errorf("record of type %d for %q: %w", k.Kind, k.Name, bad)
		}
	}
	for _, m := range g.order {
		if m.state == unrevoked && m.Epoch != staticLeaveEpoch {
			m.revokeEndMs = nowMs + int64(m.RebalanceTimeoutMs)
		}
		g.extendSession(m, nowMs)
	}
	clear(g.dirty)
	return g, err
}
