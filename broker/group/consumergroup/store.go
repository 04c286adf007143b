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

// batch holds the encoded records of the next write. Keys in Group.dirty are not yet included.
type batch struct {
	values              map[Key][]byte
	bytes               int
	bytesBeforeLastStep int // the value of bytes before the last step (see HasRoom)
}

// recordOverhead covers the fixed parts of a key and a record's framing.
const recordOverhead = 16

// recordBatchBytes returns the bytes that a record takes in a batch. It counts the larger of the
// new and the stored value, since after a failure the next write has to restore the stored one.
func (g *Group) recordBatchBytes(k Key, value []byte) int {
	return recordOverhead + len(g.name) + len(k.Name) + max(len(value), len(g.stored[k]))
}

// encodeDirty moves the dirty keys into the batch.
func (g *Group) encodeDirty() {
	if len(g.dirty) == 0 {
		return
	}
	b := &g.batch
	if b.values == nil {
		b.values = map[Key][]byte{}
	}
	//purecore:anyorder each key for itself
	for k := range g.dirty {
		if old, found := b.values[k]; found {
			b.bytes -= g.recordBatchBytes(k, old)
			delete(b.values, k)
		}
		if v := g.encodeValue(k); !bytes.Equal(v, g.stored[k]) || g.uncertain[k] {
			b.values[k] = v
			b.bytes += g.recordBatchBytes(k, v)
		}
	}
	g.dirty = map[Key]bool{}
}

// HasRoom reports whether the next write is still within batchBytes, so that it can take another
// step: a request, or the removal of a member. The records of one step are never divided.
func (g *Group) HasRoom(batchBytes int) bool {
	g.encodeDirty()
	if g.batch.bytes > batchBytes {
		return false
	}
	g.batch.bytesBeforeLastStep = g.batch.bytes
	return true
}

// BytesBeforeLastStep returns the size that the next write had before its last step (see HasRoom).
// It is 0 if the write cannot be made smaller by taking fewer steps.
func (g *Group) BytesBeforeLastStep() int { return g.batch.bytesBeforeLastStep }

// Changes returns the records that bring the log up to date, to be written as one batch. Tombstones
// come first and in reverse key order, since Kafka removes a member after its assignments.
func (g *Group) Changes() []Change {
	g.encodeDirty()
	pending := g.batch.values
	g.batch = batch{}
	if len(pending) == 0 {
		return nil
	}
	var tombstones, values []Change
	for _, k := range sortedKeys(pending) {
		if v := pending[k]; v == nil {
			tombstones = append(tombstones, Change{Key: k})
		} else {
			values = append(values, Change{k, v})
		}
	}
	slices.Reverse(tombstones)
	return append(tombstones, values...)
}

// Commit records that changes are committed in the log.
func (g *Group) Commit(changes []Change) {
	clear(g.uncertain)
	clear(g.replacedSessionDeadlines)
	for _, c := range changes {
		g.stored[c.Key] = c.Value
		if c.Value == nil {
			delete(g.stored, c.Key)
		}
	}
}

// Rollback returns to the committed state. maybeWritten is the changes that may be in the log
// despite the failure: the next write overwrites them.
func (g *Group) Rollback(nowMs int64, maybeWritten []Change) {
	was := *g
	// Ignore the error: these records were read or written before, so Restore finds nothing new.
	restored, _ := Restore(nowMs, g.name, g.cfg, g.stored)
	*g = *restored
	g.uncertain = was.uncertain
	for _, c := range maybeWritten {
		g.uncertain[c.Key], g.dirty[c.Key] = true, true
	}
	maps.Copy(g.dirty, g.uncertain)
	for _, m := range g.order {
		m.sessionEndMs = nowMs // A member that the failed write was removing times out again at once.
		if old := was.members[m.ID]; old != nil {
			m.sessionEndMs = old.sessionEndMs
		} else if endMs, found := was.replacedSessionDeadlines[m.ID]; found {
			m.sessionEndMs = endMs
		}
		g.nextMs = min(g.nextMs, m.sessionEndMs)
	}
}

// Overwrite makes the next write replace or delete the records with these keys, which may be in the
// log.
func (g *Group) Overwrite(keys []Key) {
	for _, k := range keys {
		g.uncertain[k], g.dirty[k] = true, true
	}
}

// Stored reports whether the group has, or may have, records in the log.
func (g *Group) Stored() bool { return len(g.stored)+len(g.packed)+len(g.uncertain) > 0 }

// Tombstones returns the keys of all the group's records, in the order in which to remove them.
// The group must not be packed.
func (g *Group) Tombstones() []Key {
	keys := maps.Clone(g.uncertain)
	for _, k := range sortedKeys(g.stored) {
		keys[k] = true
	}
	list := sortedKeys(keys)
	slices.Reverse(list)
	return list
}

// Restore builds a group from the latest value of each key, and takes ownership of the map. The
// members' session timeouts start at nowMs. The error names the first unreadable record; the group
// is usable without that record.
func Restore(nowMs int64, name string, cfg *Config, records map[Key][]byte) (g *Group, err error) {
	g = New(name, cfg)
	g.stored = records
	for _, k := range sortedKeys(records) {
		if bad := g.applyRecord(k, records[k]); bad != nil && err == nil {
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
