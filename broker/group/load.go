package group

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/leanmap"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// Loader replays the records of an offsets partition, to build the initial state of a Core. It builds
// the groups that the Core then takes over, and allocates little for a record that a later one
// replaces. So a load needs hardly more memory than its result.
type Loader struct {
	limits record.Limits

	// groups has the groups with a classic group's record or with offsets. One that has only offsets
	// is in the state Dead until the load ends.
	groups map[string]*group
	// withMembers has the last record of each group, if that record has members. It is decoded at the
	// end of the load, since most such records are replaced.
	withMembers map[*group][]byte
	spare       []byte // the buffer of a record that was replaced
	decoded     kmsg.GroupMetadataValue

	open      map[int64]map[string]map[topicref.TopicPartition]*offset
	consumers map[string]*loadedConsumer
	shares    map[string]map[consumergroup.Key][]byte
	topics    map[string]string // interned names
	shrinker  leanmap.Shrinker[string, *group]

	// Bad counts the unreadable records, which are skipped. First is the error of the first one.
	Bad   int
	First error
	// Records counts all records.
	Records int
}

// NewLoader returns an empty Loader.
func NewLoader(l record.Limits) *Loader {
	return &Loader{
		limits: l, groups: map[string]*group{}, withMembers: map[*group][]byte{},
		open: map[int64]map[string]map[topicref.TopicPartition]*offset{}, topics: map[string]string{},
		consumers: map[string]*loadedConsumer{}, shares: map[string]map[consumergroup.Key][]byte{},
	}
}

// Add reads the next entry. An unreadable record is counted and skipped, so that other groups still
// load.
func (l *Loader) Add(e record.Entry) {
	b, isBatch := e.Batch()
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
				g := l.groupNamed(group)
				if known, found := g.committed.Get(tp); !found || known.at <= v.at {
					g.setCommitted(tp, *v)
				}
			}
		}
	}
	delete(l.open, producer)
}

// groupNamed finds or adds a group. name may alias a record.
func (l *Loader) groupNamed(name string) *group {
	g := l.groups[name]
	if g == nil {
		g = &group{name: strings.Clone(name), state: Dead}
		l.groups[g.name] = g
	}
	return g
}

// removeIfUnused removes a group that has neither a classic group's record nor offsets.
func (l *Loader) removeIfUnused(g *group) {
	if g.state == Dead && g.committed.Len() == 0 {
		l.groups = l.shrinker.Delete(l.groups, g.name)
	}
}

// resetToOffsets forgets what a classic group's record has said about a group.
func (l *Loader) resetToOffsets(g *group) {
	*g = group{name: g.name, state: Dead, offsets: g.offsets}
	if buffer := l.withMembers[g]; buffer != nil {
		l.spare = buffer
		delete(l.withMembers, g)
	}
}

func (l *Loader) removeClassicRecord(name string) {
	if g := l.groups[name]; g != nil {
		l.resetToOffsets(g)
		l.removeIfUnused(g)
	}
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
	if !k.isOffset {
		return l.group(k.group, r)
	}
	k.tp.Topic = l.intern(k.tp.Topic)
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
		l.groupNamed(k.group).setCommitted(k.tp, v)
	} else {
		l.putTxnOffset(producer, k, v)
	}
	return nil
}

func (l *Loader) remove(producer int64, k key) {
	if producer == record.NoProducerID {
		if g := l.groups[k.group]; g != nil {
			g.deleteCommitted(k.tp)
			l.removeIfUnused(g)
		}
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
		l.open[producer] = map[string]map[topicref.TopicPartition]*offset{}
	}
	if l.open[producer][k.group] == nil {
		l.open[producer][strings.Clone(k.group)] = map[topicref.TopicPartition]*offset{}
	}
	l.open[producer][k.group][k.tp] = &v
}

func (l *Loader) group(name string, r *record.Record) error {
	if r.Value == nil {
		l.removeClassicRecord(name)
		return nil
	}
	if err := decodeGroup(name, r.Value, &l.decoded); err != nil {
		return err
	}
	g := l.groupNamed(name)
	l.resetToOffsets(g)
	if len(l.decoded.Members) == 0 {
		g.restore(&l.decoded)
	} else {
		g.state = Stable
		l.withMembers[g] = append(l.spare[:0], r.Value...)
		l.spare = nil
	}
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
		l.removeClassicRecord(name)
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
	known, found := l.topics[s]
	if !found {
		known = strings.Clone(s)
		l.topics[known] = known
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
	//purecore:anyorder each producer and group for itself
	for producer, groups := range l.open {
		//purecore:anyorder each producer and group for itself
		for name, pending := range groups {
			//purecore:anyorder each partition for itself
			for tp, v := range pending {
				c.beginTxnOffset(l.groupNamed(name), producer, tp, v)
			}
		}
	}
	//purecore:anyorder each group for itself
	for g, value := range l.withMembers {
		// The members keep the record alive, so they get a copy without the buffer's spare capacity.
		// The record was decoded before without an error.
		_ = decodeGroup(g.name, bytes.Clone(value), &l.decoded)
		g.restore(&l.decoded)
		delete(l.withMembers, g)
	}
	c.groups = l.groups
	//purecore:anyorder each group for itself
	for _, g := range c.groups {
		if g.state == Dead {
			g.state, g.stateMs = Empty, c.cfg.Clock.Stamp(nowMs)
		}
		c.active[g] = struct{}{}
		c.deactivate(g)
	}
	for _, g := range c.sortedGroups(func(g *group) bool { return len(g.members) > 0 }) {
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
	c.sweep()
	if l.Bad > 0 {
		c.logf("Skipped %s in __consumer_offsets; the first is at %v", phrase.Count(l.Bad, "unreadable record"), l.First)
	}
}
