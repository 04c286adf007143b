package backup

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/objectstore"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
	"barnabas/internal/storage/record"
)

var (
	modelSeeds = flag.Int("seeds", 25, "how many seeds of the model to run")
	modelFirst = flag.Uint64("first", 1, "the first seed")
)

// memoryStore can fail from some write on, as if the writer had been killed. That write may arrive later.
type memoryStore struct {
	objectstore.Store
	mu      sync.Mutex
	objects map[string][]byte
	writes  int // that are left; negative for no limit
	late    []func()
	locked  bool // objects can be neither replaced nor deleted
	// requests counts those that S3 would get.
	requests, overwrites int
}

var errKilled = errors.New("killed")

func newMemoryStore(t *testing.T) (*backupstore.Store, *memoryStore) {
	store, err := backupstore.Open(map[string]string{"storage.root": t.TempDir()})
	require.NoError(t, err)
	m := &memoryStore{Store: store.Objects, objects: map[string][]byte{}, writes: -1}
	store.Objects, store.RetryDelay = m, 0
	return store, m
}

func (m *memoryStore) limitWrites(n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes = n
}

func (m *memoryStore) write(key string, apply func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.requests++; m.locked && m.objects[key] != nil {
		return objectstore.ErrDenied
	}
	switch m.writes {
	case 1:
		m.writes, m.late = 0, append(m.late, apply)
		fallthrough
	case 0:
		return errKilled
	}
	m.writes--
	apply()
	return nil
}

func (m *memoryStore) Put(_ context.Context, key string, r io.Reader) (int64, error) {
	b, _ := io.ReadAll(r)
	return int64(len(b)), m.write(key, func() {
		if m.objects[key] != nil {
			m.overwrites++
		}
		m.objects[key] = b
	})
}

func (m *memoryStore) Delete(_ context.Context, key string) error {
	return m.write(key, func() { delete(m.objects, key) })
}

func (m *memoryStore) Get(_ context.Context, key string, position, length int64) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests++
	b, found := m.objects[key]
	switch {
	case !found:
		return nil, objectstore.ErrNotFound
	case position+length > int64(len(b)):
		return nil, objectstore.ErrTooShort
	case length != objectstore.Whole:
		b = b[position : position+length]
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

func (m *memoryStore) Size(ctx context.Context, key string) (int64, error) {
	_, err := m.Get(ctx, key, 0, objectstore.Whole)
	return 0, err
}

func (m *memoryStore) List(_ context.Context, prefix string, visit func(objectstore.Object)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	listed := 0
	for key, b := range m.objects {
		if strings.HasPrefix(key, prefix) {
			listed++
			visit(objectstore.Object{Key: key, Size: int64(len(b))})
		}
	}
	m.requests += 2 + listed/objectstore.PageSize
	return nil
}

func (m *memoryStore) Names(_ context.Context, prefix, after string, limit int) (names []string, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for key := range m.objects {
		if name, found := strings.CutPrefix(key, prefix); found && name > after {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	names = names[:min(limit, len(names))]
	m.requests += 1 + (len(names)-1)/objectstore.PageSize
	return names, nil
}

// modelBatch has one record. An empty value is a tombstone.
type modelBatch struct {
	offset     int64
	epoch      int32
	key, value string
	cleanedAt  time.Time // when compaction first kept it
}

func (b modelBatch) encode() []byte {
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(0, []byte(b.key), []byte(b.value))
	batch, err := builder.Build()
	if err != nil {
		panic(err)
	}
	batch.SetBaseOffset(b.offset)
	batch.SetPartitionLeaderEpoch(b.epoch)
	return batch
}

// modelTopic has one partition.
type modelTopic struct {
	name, id   string
	compacted  bool
	start, end int64
	cleaned    int64
	epoch      int32
	batches    []modelBatch
	epochs     map[int64]int32 // by offset, also of the batches that are gone
}

const (
	modelInterval  = time.Minute
	modelRetention = 8 * time.Minute
	tombstonesKept = 3 * time.Minute
)

// model is a source that deletes, compacts and truncates, and a writer that is killed at any write.
type model struct {
	*testing.T
	rand   *rand.Rand
	now    time.Time
	store  *backupstore.Store
	memory *memoryStore
	topics map[string]*modelTopic
	serial int

	archive *archive
	tracker *tracker
	had     map[int64]map[string]modelTopic // by the time of a point
	erased  []string                        // ids of topics that were deleted, and then erased
	exempt  map[string]bool                 // ids of topics of which that took longer than tombstones are kept
	tally   map[string]int
	hold    *backupstore.Hold // of a restore that is running
}

func (m *model) newTopic(name string) {
	m.serial++
	m.topics[name] = &modelTopic{name: name, id: fmt.Sprint("id", m.serial), compacted: name >= "c", epochs: map[int64]int32{}}
}

func (m *model) changeSource() {
	t := m.topics[string(rune('a'+m.rand.IntN(4)))]
	switch n := m.rand.IntN(100); {
	case n < 70:
		for range 1 + m.rand.IntN(4) {
			m.serial++
			b := modelBatch{offset: t.end, epoch: t.epoch, key: fmt.Sprint("k", m.rand.IntN(6)), value: fmt.Sprintf("<%s>%d", t.id, m.serial)}
			if m.rand.IntN(5) == 0 {
				b.value = ""
			}
			t.batches, t.epochs[t.end], t.end = append(t.batches, b), t.epoch, t.end+1
		}
	case n < 78:
		t.epoch++
	case n < 81: // an unclean election
		t.end, t.epoch = max(t.start, t.cleaned, t.end-m.rand.Int64N(8)), t.epoch+1
		t.batches = slices.DeleteFunc(t.batches, func(b modelBatch) bool { return b.offset >= t.end })
	case n < 82:
		m.newTopic(t.name)
	case !t.compacted || t.name == "d" && n < 85:
		t.start += m.rand.Int64N(t.end - t.start + 1)
		t.batches = slices.DeleteFunc(t.batches, func(b modelBatch) bool { return b.offset < t.start })
	default:
		m.compact(t)
	}
}

// compact keeps the last batch, as Kafka does.
func (m *model) compact(t *modelTopic) {
	latest := map[string]int64{}
	for i := range t.batches {
		if b := &t.batches[i]; b.cleanedAt.IsZero() {
			b.cleanedAt = m.now
		}
		latest[t.batches[i].key] = t.batches[i].offset
	}
	t.cleaned, t.batches = t.end, slices.DeleteFunc(t.batches, func(b modelBatch) bool {
		return b.offset < latest[b.key] || b.value == "" && m.now.Sub(b.cleanedAt) > tombstonesKept && b.offset < t.end-1
	})
}

func (m *model) observe() {
	var listed []listing
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		listed = append(listed, listing{name, m.topics[name].id, 1})
	}
	m.tracker.observe(listed, m.now)
}

// fetch does what the fetcher and a broker would.
func (m *model) fetch(c *cursor, limit int) {
	t := m.topics[c.topic.Name]
	if t.id != c.topic.ID || !c.wanted() {
		return
	}
	diverges := min(c.End, t.end)
	for diverges > c.start() && len(c.Epochs) > 0 {
		i, _ := slices.BinarySearchFunc(c.Epochs, diverges, func(e epochStart, offset int64) int { return int(e.Start - offset) })
		if c.Epochs[max(i-1, 0)].Epoch >= t.epochs[diverges-1] {
			break
		}
		diverges--
	}
	switch {
	case diverges < c.End:
		m.tracker.truncated(c, diverges, m.now)
	case c.End < t.start:
		if t.name == "b" && c.CurrentAt != 0 {
			m.tally["missed purges"]++
		}
		m.tracker.startsAt(c, t.start, m.now)
	default:
		var records []byte
		for _, b := range t.batches {
			if b.offset >= c.End && limit > 0 {
				records, limit = append(records, b.encode()...), limit-1
			}
		}
		batches, err := splitBatches(nil, records)
		require.NoError(m, err)
		m.noteSlowCopy(c)
		require.NoError(m, m.tracker.fetched(c, batches, t.end, t.epoch, m.now))
	}
}

// noteSlowCopy applies Kafka's own limit: a reader from the start must end within delete.retention.ms.
func (m *model) noteSlowCopy(c *cursor) {
	if c.CurrentAt == 0 && m.now.UnixMilli()-c.BasedAt > tombstonesKept.Milliseconds() && c.End > c.start() {
		m.exempt[c.topic.ID] = true
	}
}

func (m *model) beginPoint() {
	began := m.now
	p, epochs, had := &backupstore.Point{Quiet: m.serial%3 > 0}, map[string][]int32{}, map[string]modelTopic{}
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		t, policy := *m.topics[name], "delete"
		if t.batches = slices.Clone(t.batches); t.compacted {
			policy = "compact"
		}
		had[name] = t
		p.Topics = append(p.Topics, backupstore.Topic{Name: name, ID: t.id, Partitions: []backupstore.Partition{{Start: t.start, End: t.end}},
			Defaults: map[string]string{"cleanup.policy": policy, "delete.retention.ms": fmt.Sprint(tombstonesKept.Milliseconds())}})
	}
	p.Time, m.had[m.now.UnixMilli()] = m.now.UnixMilli(), had
	// Topic b is purged behind its group, as by Kafka Streams.
	p.Groups = []mirrorstate.GroupOffsets{{Group: "streams", Offsets: []mirrorstate.Offset{{Topic: "b", Offset: had["b"].start}}}}
	// The source and the cursors move on while a point is read.
	for range m.rand.IntN(4) {
		m.now = m.now.Add(time.Millisecond)
		m.changeSource()
		m.fetchAny()
	}
	m.observe()
	p.Topics = slices.DeleteFunc(p.Topics, func(t backupstore.Topic) bool { return m.topics[t.Name].id != t.ID })
	for _, t := range p.Topics {
		epochs[t.Name] = []int32{had[t.Name].epoch}
	}
	m.tracker.begin(p, epochs, began, m.now)
}

func (m *model) fetchAny() {
	if all := slices.Collect(m.tracker.cursors()); len(all) > 0 {
		m.fetch(all[m.rand.IntN(len(all))], 1+m.rand.IntN(12))
	}
}

// start is a session's start.
func (m *model) start() error {
	m.serial++
	a := &archive{store: m.store, writer: fmt.Sprint("w", m.serial), confirm: func(context.Context) error { return nil }, logf: func(string, ...any) {}}
	if err := a.load(m.Context()); err != nil {
		return err
	}
	a.state.Backup, a.state.IntervalMs, a.state.RetentionMs = "b", modelInterval.Milliseconds(), modelRetention.Milliseconds()
	m.archive, m.tracker = a, newTracker(trackerConfig{retention: modelRetention, patience: modelInterval, objectBytes: 700, logf: a.logf,
		newLog: func() backupstore.LogID { return backupstore.LogID(1 + m.rand.Uint64N(1<<53-1)) }, newBuffer: func() []byte { return nil },
	}, a.state.Progress, a.state.NextObject)
	if err := a.adopt(m.Context(), m.tracker.adopter(m.now)); err != nil {
		return err
	}
	m.tracker.checkpoint(nil, nil)
	return m.commit()
}

func (m *model) commit() error {
	m.tracker.complete()
	for len(m.tracker.jobs) > 0 {
		j := m.tracker.jobs[0]
		if m.tracker.jobs = m.tracker.jobs[1:]; j.object != nil {
			if _, err := m.archive.upload(m.Context(), j.object); err != nil {
				return err
			}
		}
		if err := m.archive.commit(m.Context(), j); err != nil {
			return err
		}
	}
	return nil
}

func (m *model) tidy() error {
	ctx := m.Context()
	if err := m.archive.expire(ctx); err != nil {
		return err
	}
	if err := m.archive.collect(ctx, time.Now().Add(time.Duration(m.rand.IntN(2))*time.Hour)); err != nil {
		return err
	}
	if err := m.archive.locate(ctx); err != nil {
		return err
	}
	return m.archive.sweep(ctx)
}

// erase is repeated after a crash, as a request is.
func (m *model) erase(name string) error {
	m.tracker.erase(name, m.now)
	m.tracker.checkpoint(nil, nil)
	if err := m.commit(); err != nil {
		return err
	}
	_, err := m.archive.erase(m.Context(), name, m.archive.snapshot())
	return err
}

func (m *model) step() error {
	m.now = m.now.Add(time.Second)
	switch n := m.rand.IntN(100); {
	case n < 25:
		m.changeSource()
	case n < 80:
		m.fetchAny()
	case n < 83:
		m.observe()
		m.tracker.tick(m.now)
	case n < 86 && m.tracker.mayBegin():
		m.beginPoint()
	case n == 86 && m.tracker.changed:
		m.tracker.checkpoint(nil, nil)
	case n == 87:
		return m.tidy()
	case n > 90:
		return m.commit()
	}
	m.tracker.complete()
	return nil
}

func (m *model) restore(p *backupstore.Point) map[string][]modelBatch {
	batches, logs := map[string][]modelBatch{}, make([][]byte, len(p.Topics))
	var readings []*backupstore.Reading
	for i, t := range p.Topics {
		readings = append(readings, &backupstore.Reading{Partition: t.Partitions[0], Position: t.Partitions[0].Start, Concurrent: true, Append: func(b []byte) error {
			logs[i] = append(logs[i], b...)
			return nil
		}})
	}
	require.NoError(m, m.store.Read(m.Context(), p.Objects, readings))
	for i, t := range p.Topics {
		require.NoError(m, readings[i].Err, "point %s, topic %s", p.Name(), t.Name)
		for rest := logs[i]; len(rest) > 0; {
			b, after, err := record.Next(rest)
			require.NoError(m, err)
			for r, err := range b.Records(record.Limits{}) {
				require.NoError(m, err)
				batches[t.Name] = append(batches[t.Name], modelBatch{offset: r.Offset, epoch: b.PartitionLeaderEpoch(), key: string(r.Key), value: string(r.Value)})
			}
			rest = after
		}
	}
	return batches
}

func keysOf(batches []modelBatch) map[string]string {
	keys := map[string]string{}
	for _, b := range batches {
		if keys[b.key] = b.value; b.value == "" {
			delete(keys, b.key)
		}
	}
	return keys
}

// check restores each listed point. One without a fault has what the source had.
func (m *model) check() {
	names, err := m.store.Points(m.Context())
	require.NoError(m, err)
	for _, name := range names {
		p, err := m.store.Point(m.Context(), name)
		require.NoError(m, err)
		if quiet := m.archive.state.Consistency.Of(p.Number); quiet != nil {
			require.Equal(m, p.Quiet, *quiet)
		}
		restored := m.restore(p)
		for _, t := range p.Topics {
			got, had := restored[t.Name], m.had[p.Time][t.Name]
			if slices.ContainsFunc(p.Faults, func(f backupstore.Fault) bool { return f.Topic == t.Name }) {
				m.tally["incomplete"]++
				continue
			}
			m.tally["complete"]++
			m.tally["with several spans"] += min(1, len(t.Partitions[0].Spans)-1)
			where := fmt.Sprintf("point %s, topic %s", name, t.Name)
			require.Equal(m, [2]int64{had.start, had.end}, [2]int64{t.Partitions[0].Start, t.Partitions[0].End}, where)
			for i := range had.batches {
				had.batches[i].cleanedAt = time.Time{}
			}
			if !had.compacted {
				require.Equal(m, append([]modelBatch{}, had.batches...), append([]modelBatch{}, got...), where)
			} else if !m.exempt[t.ID] {
				require.Equal(m, keysOf(had.batches), keysOf(got), where)
			}
		}
	}
}

// changeHold ends a restore, or may begin one of the oldest point.
func (m *model) changeHold() {
	if points := m.archive.state.Points; m.hold != nil {
		require.Contains(m, m.memory.objects, m.hold.Point.Key())
		m.hold.Release(m.store)
		m.hold = nil
		m.tally["held points"]++
	} else if len(points) > 0 && m.rand.IntN(3) == 0 {
		m.hold = &backupstore.Hold{Point: points[0]}
		require.NoError(m, m.hold.Renew(m.Context(), m.store))
	}
}

// requireLocated follows the locators to an extent, since a restore would find it without them too.
func (m *model) requireLocated(o backupstore.Object, e backupstore.Extent) {
	for number := m.archive.located; o.Number < number; {
		var l backupstore.Locator
		require.NoError(m, m.store.Get(m.Context(), backupstore.LocatorKey(number), &l))
		i := slices.IndexFunc(l.Logs[e.Log], func(b backupstore.Block) bool { return b.From <= o.Number && o.Number < b.To && e.To <= b.End })
		require.GreaterOrEqual(m, i, 0, "locator %d lacks object %d", number, o.Number)
		b := l.Logs[e.Log][i]
		if number = b.To; b.To-b.From == 1 {
			m.tally["located extents"]++
			return
		}
	}
}

func (m *model) run() {
	var erasing string
	for range 10 {
		m.memory.locked = erasing == "" && m.rand.IntN(4) == 0
		m.memory.writes = 1 + m.rand.IntN(120)
		err := m.start()
		for steps := 0; err == nil; steps++ {
			if late := m.memory.late; len(late) > 0 && m.rand.IntN(20) == 0 {
				late[0]()
				m.memory.late = late[1:]
			}
			if erasing == "" && !m.memory.locked && m.rand.IntN(1500) == 0 {
				erasing, m.erased = "a", append(m.erased, m.topics["a"].id)
				m.newTopic("a")
			}
			if erasing == "" {
				err = m.step()
			} else if m.memory.late = nil; m.erase(erasing) == nil {
				erasing = ""
			} else {
				err = errKilled
			}
		}
		require.ErrorIs(m, err, errKilled)
		for range m.rand.IntN(3) * m.rand.IntN(40) {
			m.now = m.now.Add(5 * time.Second)
			m.changeSource()
		}
		m.memory.writes, m.memory.locked = -1, false
		m.check()
		m.changeHold()
	}
	m.memory.late = nil
	require.NoError(m, m.start())
	if erasing != "" {
		require.NoError(m, m.erase(erasing))
	}
	m.converge()
}

// converge ends with a complete point, and nothing that is erased, left over or stored twice.
func (m *model) converge() {
	for range 4 {
		m.now = m.now.Add(modelInterval)
		m.tracker.tick(m.now)
		m.beginPoint()
		for range 5 {
			for _, c := range slices.Collect(m.tracker.cursors()) {
				m.fetch(c, 1000)
			}
		}
		require.NoError(m, m.commit())
	}
	m.tracker.checkpoint(nil, nil)
	require.NoError(m, m.commit())
	require.NoError(m, m.tidy())
	m.check()
	v, err := m.store.Verify(m.Context(), func(_, _, _ int64) {})
	require.NoError(m, err)
	require.Empty(m, v.Problems)
	require.Empty(m, v.Broken)
	require.Empty(m, v.Leftovers)
	require.Empty(m, m.tracker.pending)
	ends := map[backupstore.LogID]int64{}
	for o, x := range m.store.Indexes(m.Context(), m.archive.state.Objects.From(0)) {
		for _, e := range x.Extents {
			require.GreaterOrEqual(m, e.From, ends[e.Log], "stored twice")
			if ends[e.Log] = e.To; o.Number >= m.archive.sealed || m.archive.needed.has(&e) {
				m.requireLocated(o, e)
			}
		}
	}
	for key, object := range m.memory.objects {
		for _, id := range m.erased {
			require.NotContains(m, string(object), "<"+id+">", key)
		}
	}
	for _, g := range m.tracker.gaps {
		require.NotEqual(m, "b", g.Topic, "a purge is no gap")
	}
	for c := range m.tracker.cursors() {
		require.False(m, c.topic.UnlistedAt == 0 && len(c.Missed) > 0, "missed records were never judged")
	}
	m.tally["erasures"] += len(m.erased)
	m.tally["gaps"] += len(m.tracker.gaps)
	m.tally["expired points"] += int(m.archive.state.Points[0].Number)
	m.tally["collected objects"] += int(m.archive.state.NextObject - m.archive.state.Objects.Count())
}

func TestEveryListedPointRestoresWhatTheSourceHad(t *testing.T) {
	tally := map[string]int{}
	for seed := *modelFirst; seed < *modelFirst+uint64(*modelSeeds); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{T: t, rand: rand.New(rand.NewPCG(seed, 0)), now: time.UnixMilli(1e12), topics: map[string]*modelTopic{},
				had: map[int64]map[string]modelTopic{}, exempt: map[string]bool{}, tally: tally}
			m.store, m.memory = newMemoryStore(t)
			for _, name := range []string{"a", "b", "c", "d"} {
				m.newTopic(name)
			}
			m.run()
		})
	}
	t.Log(tally)
	assert.Greater(t, tally["complete"], 3*tally["incomplete"])
	for _, kind := range []string{"incomplete", "with several spans", "erasures", "gaps", "missed purges", "expired points", "collected objects", "held points", "located extents"} {
		assert.Positive(t, tally[kind], kind)
	}
}

func (*memoryStore) KeepsVersions(context.Context, string) (bool, error) { return true, nil }
