package group

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/integration/lane"
	"barnabas/integration/smallworld"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// A model check of one group (see integration/smallworld): two members, one partition and a few
// offset commits, one of them transactional. Events are explored in every order. The coordinators
// are real cores; their log is a slice. An append is committed later, or times out but stays in the
// log. The coordinator moves to another broker, with or without its uncommitted appends, and the
// old one keeps running until it notices. A member disappears and rejoins. An offset commit may be
// delayed indefinitely.
//
// Invariants of every state:
//
//   - no offset that was acknowledged, or committed by a marker, is lost or goes back (I15)
//   - a transactional offset is not visible before its marker, nor after an abort
//     (I14); until then a fetch that requires stable offsets gets UNSTABLE_OFFSET_COMMIT
//   - a partition has one owner in a generation, and only the latest generation commits (I16)
//
// Liveness: from any state, once the faults end, the group becomes stable and can commit.

var smallWorldStates = flag.Int("smallworld", 10_000, "how many states of the small world to look at, from each beginning")

// Bounds of the model. Smaller bounds allow a deeper exploration.
const (
	worldCommits  = 3
	worldMoves    = 2
	worldTimeouts = 1
	worldVanished = 1
	worldTicks    = 3
	worldRejoins  = 3
	worldProducer = 7
)

var worldPartition = topicref.TopicPartition{Topic: "t", Partition: 0}

// modelEntry is one record of the offsets partition.
type modelEntry struct {
	kv       coordinator.KeyValue
	producer int64 // record.NoProducerID outside a transaction
	offset   int64 // the committed offset; NoOffset for metadata and markers
	marker   bool
	commit   bool
}

// modelCoordinator is one coordinator of the model. The last one in smallWorld.coordinators is the
// current coordinator.
type modelCoordinator struct {
	core    *Core
	pending []*coordinator.Append
	gone    bool // the coordinator has noticed that it was replaced
}

type modelTxn struct {
	acked        bool // the commit was acknowledged
	asked, ended bool
	at           int // log position of its offset commit; -1 until appended
}

type smallWorld struct {
	nowMs               int64
	log                 []modelEntry
	high                int // the high watermark
	pendingLogPositions []int
	coordinators        []*modelCoordinator
	members             [2]*modelMember
	owners              map[int32]string // by generation
	latest              int32            // the latest generation that a member has seen
	ackedLogPosition    int              // log position after the last acknowledged commit
	txn                 modelTxn
	commitsSent         int64
	timeouts            int
	vanished            int
	ticks               int
	rejoins             int
	injectedFault       string
	err                 error
}

func (w *smallWorld) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

// newSmallWorld starts with both members in a stable group. If open is set, the transaction has
// already sent its offset commit.
func newSmallWorld(open bool, plant string) *smallWorld {
	w := &smallWorld{nowMs: startMs, injectedFault: plant, owners: map[int32]string{}, txn: modelTxn{at: -1}}
	w.members = [2]*modelMember{{name: "A", state: "out"}, {name: "B", state: "out"}}
	w.coordinators = []*modelCoordinator{{core: NewCore(w.config())}}
	for _, m := range w.members {
		w.join(m)
	}
	w.tick()
	w.commitOldestAppend()
	w.ticks, w.rejoins = 0, 0
	if open {
		for _, m := range w.members {
			w.sendCommit(m, &Producer{ID: worldProducer})
			w.deliverCommit(m)
		}
		w.commitOldestAppend()
	}
	return w
}

func (w *smallWorld) config() CoreConfig {
	cfg := harnessConfig()
	// Member ids need no random suffix: the client ids are unique.
	cfg.InitialRebalanceDelayMs, cfg.NewID = 0, func() string { return "" }
	return cfg
}

func (w *smallWorld) currentCoordinator() *modelCoordinator {
	return w.coordinators[len(w.coordinators)-1]
}

// runEffects carries out the cores' effects. A replaced coordinator appends nothing.
func (w *smallWorld) runEffects() {
	for again := true; again; {
		again = false
		for i, c := range w.coordinators {
			out := c.core.Take()
			for _, a := range out.Appends {
				again = true
				if i < len(w.coordinators)-1 && w.injectedFault != "deposed coordinators append" {
					a.Ended(w.nowMs, 0, kerr.NotLeaderForPartition)
					continue
				}
				w.append(c, a)
			}
			for _, replyFn := range out.Answers {
				again = true
				replyFn()
			}
		}
	}
}

func (w *smallWorld) append(c *modelCoordinator, a *coordinator.Append) {
	first := len(w.log)
	for _, kv := range a.Records {
		e := modelEntry{kv: kv, producer: record.NoProducerID, offset: NoOffset}
		if a.Producer != nil {
			e.producer = a.Producer.ID
		}
		if k, _ := readKey(kv.Key); k.isOffset {
			v, _ := readOffset(kv.Value)
			e.offset = v.offset
		}
		w.log = append(w.log, e)
	}
	switch {
	case a.Producer != nil && w.txn.ended:
		w.log = w.log[:first] // transaction verification fails (KIP-890)
		a.Ended(w.nowMs, 0, kerr.InvalidTxnState)
	case c != w.currentCoordinator():
		w.high = len(w.log)
		a.Ended(w.nowMs, int64(first), nil)
	case w.injectedFault == "answers do not wait for the replicas":
		a.Ended(w.nowMs, int64(first), nil)
		a.Done = nil
		fallthrough
	default:
		c.pending, w.pendingLogPositions = append(c.pending, a), append(w.pendingLogPositions, first)
	}
}

// commitOldestAppend commits the oldest append.
func (w *smallWorld) commitOldestAppend() bool {
	c := w.currentCoordinator()
	if len(c.pending) == 0 {
		return false
	}
	a, first := c.pending[0], w.pendingLogPositions[0]
	c.pending, w.pendingLogPositions = c.pending[1:], w.pendingLogPositions[1:]
	w.high = first + len(a.Records)
	a.Ended(w.nowMs, int64(first), nil)
	w.runEffects()
	return true
}

// timeOutOldestAppend makes the oldest append time out. It stays in the log, but its coordinator
// does not learn whether it is committed.
func (w *smallWorld) timeOutOldestAppend() bool {
	c := w.currentCoordinator()
	if len(c.pending) == 0 || w.timeouts == worldTimeouts {
		return false
	}
	w.timeouts++
	a, first := c.pending[0], w.pendingLogPositions[0]
	c.pending, w.pendingLogPositions = c.pending[1:], w.pendingLogPositions[1:]
	w.high = first + len(a.Records) // the append's records are committed after the timeout
	a.Ended(w.nowMs, 0, kerr.RequestTimedOut)
	w.runEffects()
	return true
}

// move makes another broker the coordinator, with the whole log or only its committed part. The old
// coordinator does not know yet.
func (w *smallWorld) move(all bool) bool {
	old := w.currentCoordinator()
	if len(w.coordinators) > worldMoves || all && len(old.pending) == 0 {
		return false
	}
	if !all {
		w.log = w.log[:w.high]
	}
	w.high = len(w.log)
	next := &modelCoordinator{core: NewCore(w.config())}
	w.coordinators = append(w.coordinators, next)
	for _, a := range old.pending {
		a.Ended(w.nowMs, 0, kerr.NotLeaderForPartition)
	}
	old.pending, w.pendingLogPositions = nil, nil
	l := NewLoader(record.Limits{})
	list := w.log
	if w.injectedFault == "not all is loaded" && len(list) > 0 {
		list = list[:len(list)-1]
	}
	for i, e := range list {
		l.Add(record.Entry(e.batch(int64(i))))
	}
	if l.First != nil {
		w.fail("load: %v", l.First)
	}
	next.core.Loaded(w.nowMs, l)
	w.runEffects()
	return true
}

func (e *modelEntry) batch(at int64) []byte {
	o := record.BuilderOptions{BaseOffset: at, Control: e.marker}
	if e.producer != record.NoProducerID {
		o.Producer = &record.Producer{ID: e.producer, Transactional: true}
	}
	b := record.NewBuilder(o)
	key, value := e.kv.Key, e.kv.Value
	if e.marker {
		key, value = []byte{0, 0, 0, byte(record.Abort)}, make([]byte, 6)
		if e.commit {
			key[3] = byte(record.Commit)
		}
	}
	b.Append(startMs, key, value)
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// noticeReplacement lets a previous coordinator learn that it was replaced.
func (w *smallWorld) noticeReplacement() bool {
	for _, c := range w.coordinators[:len(w.coordinators)-1] {
		if !c.gone {
			c.gone = true
			c.core.Unload(w.nowMs)
			w.runEffects()
			return true
		}
	}
	return false
}

// logPositionOf returns the position of an offset's record in the log, or -1.
func (w *smallWorld) logPositionOf(offset int64) int {
	for i, e := range w.log {
		if e.offset == offset {
			return i
		}
	}
	return -1
}

func (w *smallWorld) acknowledged(req *CommitRequest) {
	at := w.logPositionOf(req.Offsets[0].Offset)
	if req.Producer != nil {
		w.txn.acked, w.txn.at = true, at
		return
	}
	w.ackedLogPosition = max(w.ackedLogPosition, at+1)
}

// end writes the transaction's marker, which is committed at once.
func (w *smallWorld) end(commit bool) bool {
	c := w.currentCoordinator()
	if commit && !w.txn.acked || !w.txn.asked || w.txn.ended || len(c.pending) > 0 {
		return false
	}
	w.txn.ended = true
	w.log = append(w.log, modelEntry{producer: worldProducer, offset: NoOffset, marker: true, commit: commit})
	w.high = len(w.log)
	if commit {
		w.ackedLogPosition = max(w.ackedLogPosition, w.txn.at+1)
	}
	if w.injectedFault != "markers do not reach the group" {
		c.core.EndTransaction(worldProducer, commit)
	}
	w.runEffects()
	return true
}

// tick advances the clock to the next timer.
func (w *smallWorld) tick() bool {
	next := int64(0)
	for _, c := range w.coordinators {
		if at, any := c.core.Next(); any && (next == 0 || at < next) {
			next = at
		}
	}
	if next == 0 || w.ticks == worldTicks {
		return false
	}
	w.ticks++
	w.pass(max(next, w.nowMs))
	return true
}

func (w *smallWorld) pass(until int64) {
	w.nowMs = until
	for _, c := range w.coordinators {
		c.core.Tick(w.nowMs)
	}
	w.runEffects()
}

// fetch returns the committed offset that a consumer would get.
func (w *smallWorld) fetch(core *Core, stable bool) (offset int64, err error) {
	core.FetchOffsets(w.nowMs, &FetchOffsetsRequest{Group: "g", Partitions: []topicref.TopicPartition{worldPartition}, RequireStable: stable}, func(r FetchOffsetsResult) {
		offset, err = r.Offsets[0].Offset, r.Offsets[0].Err
	})
	w.runEffects()
	return offset, err
}

// check queries the current coordinator. A replaced one does not respond from memory
// (coordinator.Shell.DoAsConfirmedLeader).
func (w *smallWorld) check() error {
	core := w.currentCoordinator().core
	if w.injectedFault == "deposed coordinators answer by heart" {
		core = w.coordinators[0].core
	}
	if w.err != nil {
		return w.err
	}
	offset, _ := w.fetch(core, false)
	at := -1
	if offset != NoOffset {
		if at = w.logPositionOf(offset); at < 0 {
			return fmt.Errorf("I15: offset %d is told, which is not in the log", offset)
		}
		if e := w.log[at]; e.producer != record.NoProducerID && !w.endedWith(true) {
			return fmt.Errorf("I14: offset %d of a transaction that is not committed is told", offset)
		}
	}
	if at+1 < w.ackedLogPosition {
		return fmt.Errorf("I15: offset %d is told, which is older than what was acknowledged", offset)
	}
	if w.txn.acked && !w.txn.ended {
		if _, err := w.fetch(core, w.injectedFault != "open offsets are taken for stable"); !errors.Is(err, kerr.UnstableOffsetCommit) {
			return fmt.Errorf("I14: an offset is told as stable while a transaction may change it: %v", err)
		}
	}
	return w.err
}

func (w *smallWorld) endedWith(commit bool) bool {
	for _, e := range w.log {
		if e.marker {
			return e.commit == commit
		}
	}
	return false
}

type smallEvent struct {
	name string
	do   func(*smallWorld) bool
}

func smallEvents() []smallEvent {
	list := []smallEvent{
		{"an append is committed", (*smallWorld).commitOldestAppend},
		{"an append times out", (*smallWorld).timeOutOldestAppend},
		{"the coordinator moves, what was not committed is lost", func(w *smallWorld) bool { return w.move(false) }},
		{"the coordinator moves with all that it appended", func(w *smallWorld) bool { return w.move(true) }},
		{"a coordinator notices that it is none", (*smallWorld).noticeReplacement},
		{"the transaction is committed", func(w *smallWorld) bool { return w.end(true) }},
		{"the transaction is aborted", func(w *smallWorld) bool { return w.end(false) }},
		{"time passes", (*smallWorld).tick},
	}
	for i, name := range []string{"A", "B"} {
		list = append(list,
			smallEvent{name + " joins", func(w *smallWorld) bool { return w.join(w.members[i]) }},
			smallEvent{name + " vanishes", func(w *smallWorld) bool { return w.vanish(w.members[i]) }},
			smallEvent{name + " sends a commit", func(w *smallWorld) bool { return w.sendCommit(w.members[i], nil) }},
			smallEvent{name + " sends a commit of the transaction", func(w *smallWorld) bool { return w.sendCommit(w.members[i], &Producer{ID: worldProducer}) }},
			smallEvent{"the commit of " + name + " arrives", func(w *smallWorld) bool { return w.deliverCommit(w.members[i]) }},
		)
	}
	return list
}

var theSmallEvents = smallEvents()

// Do implements smallworld.World.
func (w *smallWorld) Do(event int) (bool, error) {
	if !theSmallEvents[event].do(w) {
		return false, nil
	}
	return true, w.check()
}

// Heal implements smallworld.World.
func (w *smallWorld) Heal() error {
	for w.noticeReplacement() || w.commitOldestAppend() || w.deliverCommit(w.members[0]) || w.deliverCommit(w.members[1]) {
	}
	w.end(false)
	for round := 0; round < 60 && !w.converged(); round++ {
		w.rejoins = 0
		for _, m := range w.members {
			if m.state == "in" {
				w.sendHeartbeat(m)
			} else {
				w.join(m)
			}
		}
		w.commitOldestAppend()
		w.pass(w.nowMs + 3)
		if err := w.check(); err != nil {
			return err
		}
	}
	if !w.converged() {
		return fmt.Errorf("the group is not stable: %+v; members %+v, %+v", w.currentCoordinator().core.Describe("g"), w.members[0], w.members[1])
	}
	owner := w.members[0]
	if !owner.owns {
		owner = w.members[1]
	}
	w.commitsSent = 0
	w.sendCommit(owner, nil)
	owner.commit.req.Offsets[0].Offset = 100
	w.deliverCommit(owner)
	w.commitOldestAppend()
	if offset, err := w.fetch(w.currentCoordinator().core, true); offset != 100 || err != nil {
		return fmt.Errorf("offset %d, %v after a commit", offset, err)
	}
	return w.check()
}

// converged reports whether both members are in one stable generation, and one of them owns the
// partition.
func (w *smallWorld) converged() bool {
	g, a, b := w.currentCoordinator().core.groups["g"], w.members[0], w.members[1]
	return g != nil && g.state == Stable && len(g.orderedMembers) == 2 && g.members[a.id] != nil && g.members[b.id] != nil && a.state == "in" && b.state == "in" &&
		a.generation == g.generation && b.generation == g.generation && a.owns != b.owns && min(a.to, b.to) == len(w.coordinators)-1
}

// Key implements smallworld.World.
func (w *smallWorld) Key(b []byte) []byte {
	num := func(list ...int64) {
		for _, n := range list {
			b = binary.AppendVarint(b, n)
		}
	}
	text := func(s string) { b = append(append(b, s...), 0) }
	num(int64(w.high), int64(w.ackedLogPosition), w.commitsSent, int64(w.timeouts), int64(w.vanished), int64(w.ticks), int64(w.rejoins), int64(w.latest), int64(w.txn.at))
	num(boolToInt(w.txn.acked), boolToInt(w.txn.asked), boolToInt(w.txn.ended))
	for i, e := range w.log {
		num(e.producer, e.offset, boolToInt(e.marker), boolToInt(e.commit))
		if e.offset == NoOffset && !e.marker {
			if g, err := readGroup("g", e.kv.Value); err == nil && (i >= w.high || i == w.lastMetadata()) {
				num(int64(g.generation))
				for _, m := range g.orderedMembers {
					text(m.id)
					num(int64(len(m.assignment)))
				}
			}
		}
	}
	for _, c := range w.coordinators {
		num(int64(len(c.pending)), boolToInt(c.gone))
		if g := c.core.groups["g"]; g != nil {
			b = w.groupKey(b, c.core, g)
		}
	}
	for _, m := range w.members {
		text(m.id)
		text(m.state)
		num(int64(m.restarts), int64(m.ids), int64(m.generation), boolToInt(m.owns), int64(m.to), boolToInt(m.leads))
		if m.commit != nil {
			text(m.commit.req.MemberID)
			num(int64(m.commit.to), m.commit.req.Offsets[0].Offset, int64(m.commit.req.Generation), boolToInt(m.commit.req.Producer != nil))
		}
	}
	for generation := range w.latest + 1 {
		text(w.owners[generation])
	}
	return b
}

func (w *smallWorld) lastMetadata() int {
	for i := w.high - 1; i >= 0; i-- {
		if e := w.log[i]; e.offset == NoOffset && !e.marker {
			return i
		}
	}
	return -1
}

func (w *smallWorld) groupKey(b []byte, c *Core, g *group) []byte {
	num := func(list ...int64) {
		for _, n := range list {
			b = binary.AppendVarint(b, n)
		}
	}
	due := func(t *timer) {
		if t == nil || t.index == notSet {
			num(-1)
		} else {
			num(t.atMs-w.nowMs, t.heapMs-w.nowMs)
		}
	}
	num(int64(g.state), int64(g.generation), int64(len(g.unsynced)), boolToInt(g.initial.on))
	b = append(b, g.leader...)
	due(g.rebalance)
	due(g.syncTimer)
	for _, m := range g.orderedMembers {
		b = append(append(b, m.id...), 0)
		num(int64(len(m.assignment)), boolToInt(m.fresh), boolToInt(m.joining != nil), boolToInt(m.syncing != nil), boolToInt(g.unsynced[m.id]))
		due(m.session)
	}
	v := g.committed.At(worldPartition)
	num(v.offset, v.at)
	for _, u := range g.inFlight[worldPartition] {
		num(u.offset, u.at)
	}
	for _, o := range g.pendingTxnOffsets[worldProducer][worldPartition] {
		num(o.offset, o.at)
	}
	num(int64(len(c.openTxnGroups)))
	return b
}

func boolToInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func exploreGroup(open bool, plant string, limit int) smallworld.Found {
	var names []string
	for _, e := range theSmallEvents {
		names = append(names, e.name)
	}
	return smallworld.Explore(names, func() smallworld.World { return newSmallWorld(open, plant) }, limit)
}

// smallWorldLimit returns how many states to explore. The limit is lower where each step is slow,
// as under the race detector.
func smallWorldLimit() int {
	if !lane.FullSize() {
		return min(*smallWorldStates, 2000)
	}
	return *smallWorldStates
}

func TestSmallWorldBreaksNoInvariant(t *testing.T) {
	for name, open := range map[string]bool{"a stable group": false, "a transaction is open": true} {
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			found := exploreGroup(open, "", smallWorldLimit())
			require.NoError(t, found.Err, "%s", strings.Join(found.History, "; "))
			t.Logf("%d states, %d events deep, in %v", found.States, found.Depth, time.Since(began).Round(time.Millisecond))
		})
	}
}

// To show that the model check can find bugs, this test alters the messages between the cores, the
// log and the members as if a check were missing.
func TestSmallWorldFindsPlantedFaults(t *testing.T) {
	for _, plant := range []string{
		"answers do not wait for the replicas", "not all is loaded", "deposed coordinators append", "deposed coordinators answer by heart",
		"generations of commits are not compared", "offsets of a transaction without their generation", "open offsets are taken for stable",
		"markers do not reach the group",
	} {
		t.Run(plant, func(t *testing.T) {
			found := exploreGroup(false, plant, 20_000)
			require.Error(t, found.Err)
			t.Logf("%d states: %v: %s", found.States, found.Err, strings.Join(found.History, "; "))
		})
	}
}
