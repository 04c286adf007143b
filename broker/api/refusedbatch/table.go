// Package refusedbatch remembers the batches that idempotent producers will send again, so that their
// later batches do not overtake them (KAFKA-15591).
//
// A log accepts any sequence number from a producer that it does not know, since it may have
// forgotten the producer. If the producer's first batch is refused while its second is in flight, the
// second would thus be stored. The retry of the first is then out of order, and a client may take that
// for a duplicate and report the batch as delivered.
//
// A batch can be overtaken only on its own connection: on a new one, a producer begins with its
// oldest batch. The memory is therefore by connection, and needs no partition to be hosted.
//
// The package does no I/O and reads no clock.
package refusedbatch

import (
	"container/list"
	"hash/maphash"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// lifetime is how long a refusal is remembered. It bounds the wait of a producer that gives up a
// batch and goes on in the same producer epoch. Producers usually begin a new epoch, and do not wait.
const lifetime = 30 * time.Second

// Batch identifies a batch of an idempotent producer on one connection.
type Batch struct {
	Conn       uint64
	Topic      string
	Partition  int32
	ProducerID int64
	Epoch      int16
	Sequence   int32 // of the first record
}

// stream identifies the batches that are numbered together. It has a hash of the topic, because a
// request can name any topic, with a name of any length.
type stream struct {
	conn, topic uint64
	producerID  int64
	partition   int32
	epoch       int16
}

// refusal is the first batch of a stream that awaits its retry.
type refusal struct {
	stream   stream
	sequence int32
	at       time.Time
}

// Table holds the refusals of all connections. It is safe for concurrent use.
type Table struct {
	limit int
	seed  maphash.Seed
	used  atomic.Bool // mu.byAge has entries

	mu struct {
		sync.Mutex
		byStream map[stream]*list.Element
		byAge    list.List // of refusal, oldest first
	}
}

// NewTable returns a Table for limit refusals. Beyond that, it forgets the oldest.
func NewTable(limit int) *Table { return &Table{limit: limit, seed: maphash.MakeSeed()} }

// Empty reports, without a lock, that no refusal is remembered. Only Refused then has an effect.
func (t *Table) Empty() bool { return !t.used.Load() }

// Refused notes that b got an error after which its producer sends it again. The refusal of a later
// batch changes nothing, so it cannot prolong the wait for a batch that was given up.
func (t *Table) Refused(now time.Time, b Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := t.streamOf(b)
	if first, found := t.find(now, key); found && isLater(b.Sequence, first) {
		return
	}
	t.forget(key)
	if t.mu.byAge.Len() == t.limit {
		t.forget(t.oldest().stream)
	}
	if t.mu.byStream == nil {
		t.mu.byStream = map[stream]*list.Element{}
	}
	t.mu.byStream[key] = t.mu.byAge.PushBack(refusal{key, b.Sequence, now})
	t.used.Store(true)
}

// Stored notes that b is in the log, which checks the producer's sequence numbers from now on.
func (t *Table) Stored(now time.Time, b Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := t.streamOf(b)
	if first, found := t.find(now, key); found && !isLater(first, b.Sequence) {
		t.forget(key)
	}
}

// Failed notes that b got an error after which its producer gives it up.
func (t *Table) Failed(now time.Time, b Batch) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := t.streamOf(b)
	if first, found := t.find(now, key); found && first == b.Sequence {
		t.forget(key)
	}
}

// Overtakes reports whether b comes after a batch that awaits its retry.
func (t *Table) Overtakes(now time.Time, b Batch) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	first, found := t.find(now, t.streamOf(b))
	return found && isLater(b.Sequence, first)
}

func (t *Table) streamOf(b Batch) stream {
	return stream{conn: b.Conn, topic: maphash.String(t.seed, b.Topic), producerID: b.ProducerID, partition: b.Partition, epoch: b.Epoch}
}

// find forgets the expired refusals, and returns the sequence number that a stream waits for.
func (t *Table) find(now time.Time, key stream) (sequence int32, found bool) {
	for t.mu.byAge.Len() > 0 && now.Sub(t.oldest().at) >= lifetime {
		t.forget(t.oldest().stream)
	}
	e := t.mu.byStream[key]
	if e == nil {
		return 0, false
	}
	return e.Value.(refusal).sequence, true
}

func (t *Table) oldest() refusal { return t.mu.byAge.Front().Value.(refusal) }

func (t *Table) forget(key stream) {
	e := t.mu.byStream[key]
	if e == nil {
		return
	}
	t.mu.byAge.Remove(e)
	delete(t.mu.byStream, key)
	if t.mu.byAge.Len() == 0 {
		t.mu.byStream = nil // a map keeps the memory of its largest size
		t.used.Store(false)
	}
}

// isLater reports whether sequence number a follows b. The numbers wrap from math.MaxInt32 to 0.
func isLater(a, b int32) bool {
	ahead := (a - b) & math.MaxInt32
	return ahead > 0 && ahead <= math.MaxInt32/2
}
