package group

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/broker/internal/consumergroup"
	"barnabas/broker/record"
)

// Loader replays the records of an offsets partition, to build the initial state of a Core.
type Loader struct {
	limits record.Limits

	groups    map[string]*group // a nil value means that a tombstone removed the group
	committed map[string]map[TopicPartition]offset
	open      map[int64]map[string]map[TopicPartition]*offset
	consumers map[string]*loadedConsumer
	shares    map[string]map[consumergroup.Key][]byte
	names     map[string]string // interned group and topic names

	// A new group's offsets map is sized by the previous group's, up to the records of the current
	// batch. Growing each map would double the memory that a load allocates.
	previous     map[TopicPartition]offset
	batchRecords int

	// Bad counts the unreadable records, which are skipped. First is the error of the first one.
	Bad   int
	First error
	// Records counts all records.
	Records int
}

// NewLoader returns an empty Loader.
func NewLoader(l record.Limits) *Loader {
	return &Loader{
		limits: l, groups: map[string]*group{}, committed: map[string]map[TopicPartition]offset{},
		open: map[int64]map[string]map[TopicPartition]*offset{}, names: map[string]string{},
		consumers: map[string]*loadedConsumer{}, shares: map[string]map[consumergroup.Key][]byte{},
	}
}

// Add reads the next entry. An unreadable record is counted and skipped, so that other groups still
// load.
func (l *Loader) Add(e record.Entry) {
	b, isBatch := e.Batch()
	if l.batchRecords = 0; isBatch {
		l.batchRecords = int(b.Count())
	}
	for r, err := range e.Records(l.limits) {
		if err != nil {
			l.countBadRecord(e.LastOffset(), err)
			return
		}
		l.Records++
		if e.IsControl() {
			l.marker(b.ProducerID(), &r)
			continue
		}
		producer := record.NoProducerID
		if isBatch && b.IsTransactional() {
			producer = b.ProducerID()
		}
		if err := l.record(producer, &r); err != nil {
			l.countBadRecord(r.Offset, err)
		}
	}
}

func (l *Loader) countBadRecord(offset int64, err error) {
	l.Bad++
	if l.First == nil {
		l.First = fmt.Errorf("offset %d: %w", offset, err)
	}
}

// marker ends a transaction. Its offset commits are ordered against other commits by the log
// positions of their own records, not by the position of the marker.
func (l *Loader) marker(producer int64, r *record.Record) {
	if kind, err := record.ParseControlType(r.Key); err == nil && kind == record.Commit {
		//purecore:anyorder each group for itself
		for group, pending := range l.open[producer] {
			//purecore:anyorder each partition for itself
			for tp, v := range pending {
				if known, found := l.committed[group][tp]; !found || known.at <= v.at {
					l.put(group, tp, *v)
				}
			}
		}
	}
	delete(l.open, producer)
}

func (l *Loader) put(group string, tp TopicPartition, v offset) {
	committed := l.committed[group]
	if committed == nil {
		committed = make(map[TopicPartition]offset, max(0, min(len(l.previous), l.batchRecords)))
		l.committed[group], l.previous = committed, committed
	}
	committed[tp] = v
}

func (l *Loader) record(producer int64, r *record.Record) error {
	if name, k, ok := consumergroup.DecodeKey(r.Key); ok {
		l.consumer(name, k, r)
		return nil
	}
	if name, k, ok := consumergroup.DecodeShareKey(r.Key); ok {
		l.share(name, k, r.Value)
		return nil
	}
	k, err := readKey(r.Key)
	if err != nil {
		return err
	}
	k.group, k.tp.Topic = l.intern(k.group), l.intern(k.tp.Topic)
	if !k.isOffset {
		return l.group(k.group, r)
	}
	if r.Value == nil {
		l.remove(producer, k)
		return nil
	}
	v, err := readOffset(r.Value)
	if err != nil {
		return err
	}
	v.at = r.Offset
	if producer == record.NoProducerID {
		l.put(k.group, k.tp, v)
	} else {
		l.putTxnOffset(producer, k, v)
	}
	return nil
}

func (l *Loader) remove(producer int64, k key) {
	if producer == record.NoProducerID {
		delete(l.committed[k.group], k.tp)
		//purecore:anyorder each producer for itself
		for _, groups := range l.open {
			delete(groups[k.group], k.tp)
		}
	} else {
		delete(l.open[producer][k.group], k.tp)
	}
}

func (l *Loader) putTxnOffset(producer int64, k key, v offset) {
	if l.open[producer] == nil {
		l.open[producer] = map[string]map[TopicPartition]*offset{}
	}
	if l.open[producer][k.group] == nil {
		l.open[producer][k.group] = map[TopicPartition]*offset{}
	}
	l.open[producer][k.group][k.tp] = &v
}

func (l *Loader) group(name string, r *record.Record) error {
	if r.Value == nil {
		delete(l.groups, name)
		return nil
	}
	// Copy the value, since the members' metadata and assignments keep referencing it.
	g, err := readGroup(name, bytes.Clone(r.Value))
	if err != nil {
		return err
	}
	l.groups[name] = g
	if older := l.consumers[name]; older != nil {
		older.superseded = true
	}
	return nil
}

func (l *Loader) consumer(name string, k consumergroup.Key, r *record.Record) {
	to := l.consumers[name]
	if to == nil {
		to = &loadedConsumer{records: map[consumergroup.Key][]byte{}}
		l.consumers[name] = to
	}
	if r.Value != nil {
		to.records[k], to.lastMs, to.superseded = bytes.Clone(r.Value), r.Timestamp, false
		delete(l.groups, name)
		return
	}
	delete(to.records, k)
	if len(to.records) == 0 {
		delete(l.consumers, name)
	}
}

func (l *Loader) share(name string, k consumergroup.Key, value []byte) {
	if l.shares[name] == nil {
		l.shares[name] = map[consumergroup.Key][]byte{}
	}
	if value != nil {
		l.shares[name][k] = bytes.Clone(value)
	} else if delete(l.shares[name], k); len(l.shares[name]) == 0 {
		delete(l.shares, name)
	}
}

func (l *Loader) intern(s string) string {
	known, found := l.names[s]
	if !found {
		known = strings.Clone(s)
		l.names[known] = known
	}
	return known
}

// Load implements coordinator.Loader.
func (l *Loader) Load(core *Core, nowMs int64) string {
	core.Loaded(nowMs, l)
	return fmt.Sprintf("groups: %d, records: %d", len(core.groups), l.Records)
}

// Loaded installs a Loader's state. The Core must be new, and the Loader is not used again.
// Sessions start now, since the members have yet to find the new coordinator.
func (c *Core) Loaded(nowMs int64, l *Loader) {
	of := func(name string) *group {
		if l.groups[name] == nil {
			l.groups[name] = newGroup(name, nowMs)
		}
		return l.groups[name]
	}
	//purecore:anyorder each group for itself
	for name, committed := range l.committed {
		if len(committed) > 0 {
			of(name).committed = committed
		}
	}
	//purecore:anyorder each producer and group for itself
	for producer, groups := range l.open {
		//purecore:anyorder each producer and group for itself
		for name, pending := range groups {
			//purecore:anyorder each partition for itself
			for tp, v := range pending {
				c.beginTxnOffset(of(name), producer, tp, v)
			}
		}
	}
	c.groups = l.groups
	for _, name := range slices.Sorted(maps.Keys(c.groups)) {
		g := c.groups[name]
		for _, m := range g.orderedMembers {
			c.newSessionTimer(g, m)
			c.extendSession(m, nowMs)
		}
		if len(g.members) > c.cfg.MaxSize {
			c.prepareRebalance(g, nowMs, "the group has more members than group.max.size")
		}
	}
	c.loadConsumers(nowMs, l.consumers)
	c.loadShares(nowMs, l.shares)
	if l.Bad > 0 {
		c.logf("Skipped %d unreadable records in __consumer_offsets; the first is at %v", l.Bad, l.First)
	}
}
