package simulation

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// This file runs the product's log cleaner, and writes to a compacted topic. key_model.go has the
// checks.

// tableTopic gets keyed values, tombstones and transactions. It is never deleted.
const tableTopic = "table"

// compaction holds the configs and the models of a run with compacted topics.
type compaction struct {
	config commitlog.Config
	hold   time.Duration        // barnabas.tombstone.hold.ms
	eager  bool                 // tombstones and markers go so soon that a short absence misses some
	models map[string]*keyModel // by the name of the partition's directory
}

// drawCompaction compacts tableTopic and the coordinators' topics. It has its own random source, so
// that seeds saved without compaction replay unchanged.
func (s *Sim) drawCompaction(seed uint64) {
	if !s.only.compacted || s.unclean {
		return
	}
	w := &world{rand: rand.New(rand.NewPCG(seed, 48))}
	c := &compaction{config: s.logConfig, models: map[string]*keyModel{}}
	c.config.CleanupCompact, c.config.CleanupDelete = true, false
	c.config.SegmentBytes = pick(w, []int32{400, 1 << 10})
	c.config.IndexInterval = pick(w, []int32{100, 4096})
	c.config.MinCleanableDirtyRatio = pick(w, []float64{0.01, 0.3, 0.5})
	c.config.DeleteRetentionMs = pick(w, []int64{500, 3000, time.Hour.Milliseconds()})
	c.hold = pick(w, []time.Duration{0, 0, 2 * time.Second, time.Hour})
	if s.only.defaults {
		c.hold = time.Hour
	}
	c.eager = s.only.purgesEagerly || !s.only.defaults && w.chance(0.25)
	if c.eager {
		c.config.SegmentBytes, c.config.MinCleanableDirtyRatio, c.config.DeleteRetentionMs, c.hold = 400, 0.01, 0, 0
	}
	if !s.fetchesHaveTags() {
		c.config.DeleteRetentionMs = math.MaxInt64 // see oldProtocolCompaction
	}
	for _, topic := range []string{tableTopic, offsetsTopic, transactionTopic} {
		for p := range int32(durablePartitions) {
			tp := topicref.TopicPartition{Topic: topic, Partition: p}
			c.models[tp.String()] = newKeyModel(s, tp)
		}
	}
	s.compaction = c
}

// fetchesHaveTags reports whether a leader can tell its followers what compaction has removed.
func (s *Sim) fetchesHaveTags() bool { return s.ibp.AtLeast(2, 7, 1) }

func (s *Sim) tombstoneHold() time.Duration {
	if s.compaction == nil {
		return 0
	}
	return s.compaction.hold
}

func (s *Sim) isCompacted(topic string) bool {
	return s.compaction != nil && (topic == tableTopic || topic == offsetsTopic || topic == transactionTopic)
}

// modelOf returns the model of a partition, or nil if it is not compacted.
func (s *Sim) modelOf(tp topicref.TopicPartition) *keyModel {
	if !s.isCompacted(tp.Topic) {
		return nil
	}
	return s.compaction.models[tp.String()]
}

// startCleaner starts the cleaner of a broker process. Each has its own pace and buffer size, so
// that the replicas of a partition differ. The small buffer takes several cleanings for a segment.
func (n *node) startCleaner() {
	if w := n.s.w; n.s.compaction != nil {
		backoffs := []time.Duration{200 * time.Millisecond, time.Second, 4 * time.Second}
		if n.s.compaction.eager {
			backoffs = []time.Duration{50 * time.Millisecond, 200 * time.Millisecond}
		}
		n.planCleaning(commitlog.CleanerConfig{
			Backoff:     pick(w, backoffs),
			DedupeBytes: pick(w, []int64{300, 1 << 20, 1 << 20}), BufferBytes: 1,
		})
	}
}

func (n *node) planCleaning(cfg commitlog.CleanerConfig) {
	n.later(n.s.w.between(cfg.Backoff/2, cfg.Backoff), func() {
		n.planCleaning(cfg)
		if b := n.broker; b.logs != nil && !b.failed {
			n.clean(cfg)
		}
	})
}

func (n *node) clean(cfg commitlog.CleanerConfig) {
	s, b, before := n.s, n.broker, n.disk.Ops()
	logs := slices.DeleteFunc(b.sortedLogs(), func(l *commitlog.Log) bool { return s.modelOf(l.TP()) == nil })
	if !b.logs.Clean(cfg) {
		return
	}
	s.Done.Cleanings++
	for _, log := range logs {
		err := log.CleanerError()
		s.check(err == nil || errors.Is(err, errDisk), "H48: node %d cannot clean %s: %v", n.id, log.TP(), err)
		for _, op := range n.disk.History(before) {
			if path.Dir(op.Name) == log.Dir() {
				s.modelOf(log.TP()).noteCleaning(n, log)
				break
			}
		}
	}
	b.afterStep()
	n.mayDieSince(before, 0.05)
}

// mayDieSince may end the process at one of the disk operations that it has just done, from number
// first on. The step must not have sent anything. Other faults come only between steps, and so never
// in the middle of a swap of segments.
func (n *node) mayDieSince(first int, chance float64) {
	s := n.s
	kinds := slices.DeleteFunc(slices.Clone(s.faults.kinds), func(k faultKind) bool { return k != crash && k != powerCut })
	if s.faultsOver || n.broker.failed || len(kinds) == 0 || n.disk.Ops() == first || !s.w.chance(chance) {
		return
	}
	n.undoneOps = 1 + s.w.rand.IntN(n.disk.Ops()-first)
	if s.try(pick(s.w, kinds), n); !n.up {
		s.Done.Interrupted++
	}
	n.undoneOps = 0
}

// mayVoidSegmentLists does to a stopped broker's compacted logs what earlier releases do
// when they load them. The broker must then compare their offset gaps, and find no loss.
func (n *node) mayVoidSegmentLists() {
	s := n.s
	ignored := s.hasPlantedBug(plantedNoSegmentList)
	if s.compaction == nil || !ignored && (s.faultsOver || !s.w.chance(0.15)) {
		return
	}
	for _, log := range n.broker.sortedLogs() {
		if s.isCompacted(log.TP().Topic) && (ignored || !n.damaged[log.TP()]) {
			s.w.tracef("node %d: the list of segments of %s is void", n.id, log.TP())
			must(n.disk.RemoveAll(path.Join(log.Dir(), ".ledger.tmp")))
			n.listsAreVoid = !ignored
		}
	}
}

// endAtUnlistedLoss ends the run if a lost segment was not in the list of segments, after a power cut or
// with a void list. The broker then takes the loss for a gap, which reads pass until it has been compared.
func (n *node) endAtUnlistedLoss() {
	if !n.lostWrites && !n.listsAreVoid || len(n.damagedRecords) == 0 {
		return
	}
	for _, c := range n.broker.logs.GapChecks() {
		m := n.s.modelOf(c.Log.TP())
		for _, d := range n.damagedRecords[c.Log.TP()] {
			if slices.ContainsFunc(c.Gaps, func(gap commitlog.OffsetRange) bool { return m.mustKeepAny(max(gap.From, d.from), min(gap.To, d.to)) }) {
				n.s.w.tracef("node %d: takes the lost offsets %d to %d of %s for a gap", n.id, d.from, d.to-1, c.Log.TP())
				n.s.endAtLimit(unlistedLoss)
			}
		}
	}
}

// noteAppend passes the batches that a broker appends to a compacted log to the log's model.
func (n *node) noteAppend(file string, pieces [][]byte) {
	n.s.site.noteAppend(n, file, pieces)
	if c := n.s.compaction; c != nil && strings.HasSuffix(file, ".log") {
		if m := c.models[path.Base(path.Dir(file))]; m != nil {
			m.noteAppend(n, slices.Concat(pieces...))
		}
	}
}

// appendKeyed adds a record for tableTopic to a batch. Its key, and whether it is a tombstone,
// follow from the value, which a tombstone has in a header. Few keys are written often and many
// seldom, so that old segments keep some records.
func appendKeyed(b *record.Builder, nowMs int64, value string) {
	hash := fnv.New64a()
	hash.Write([]byte(value))
	r := rand.New(rand.NewPCG(hash.Sum64(), 0))
	key := fmt.Appendf(nil, "k%d", r.IntN(1+r.IntN(40)))
	if r.IntN(4) == 0 {
		b.Append(nowMs, key, nil, record.Header{Value: []byte(value)})
	} else {
		b.Append(nowMs, key, []byte(value))
	}
}
