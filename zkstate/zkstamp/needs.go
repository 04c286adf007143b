package zkstamp

import (
	"sync"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// Needs decides, without I/O, which stamp a broker's logs need: the first one after the last change
// that matters. A change of the definitions (topics, replicas, configs and ACLs) always matters. A
// partition's new leader epoch or smaller ISR matters once a record is written or committed in it.
//
// Appends are not followed. So a running broker needs every state, and only its shutdown finds out
// which ones were never used.
type Needs struct {
	mu          sync.Mutex
	upcoming    int64 // no stamp from this one on has been sent to ZooKeeper
	certain     int64 // the stamp after the last change that is known to matter
	possible    int64 // the stamp after the last change of a partition's state
	definitions uint64
	states      map[topicref.TopicPartition]state
}

// state is a partition's current leader epoch and ISR.
type state struct {
	stamp int64 // a ZooKeeper with this stamp has the state
	from  int64 // a log that still ends here has not used it
}

// NewNeeds continues from the copy that the previous process has left.
func NewNeeds(c Copy) *Needs {
	return &Needs{upcoming: max(c.Count+1, c.Needed), certain: c.Needed, definitions: c.Definitions, states: map[topicref.TopicPartition]state{}}
}

// StateChanged notes a partition's new leader epoch or smaller ISR. end is its log end offset, and
// from the first offset that depends on the new state. A nil Needs ignores it.
func (n *Needs) StateChanged(tp topicref.TopicPartition, from, end int64) {
	if n == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closeState(tp, end)
	n.states[tp], n.possible = state{n.upcoming, from}, n.upcoming
}

// Deleted forgets a replica.
func (n *Needs) Deleted(tp topicref.TopicPartition) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closeState(tp, -1)
}

func (n *Needs) closeState(tp topicref.TopicPartition, end int64) {
	if s := n.states[tp]; s.from != end {
		n.certain = max(n.certain, s.stamp)
	}
	delete(n.states, tp)
}

// Stopped is called after the last append. end returns a log end offset, or -1 if it is unknown.
func (n *Needs) Stopped(end func(topicref.TopicPartition) int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for tp := range n.states {
		n.closeState(tp, end(tp))
	}
	n.possible = 0
}

// EndsOf returns the argument of Stopped for a broker's logs.
func EndsOf(logs *commitlog.Manager) func(topicref.TopicPartition) int64 {
	return func(tp topicref.TopicPartition) int64 {
		if l := logs.Get(tp); l != nil {
			return l.EndOffset()
		}
		return -1
	}
}

// Next returns the stamp to write after s, given the data of its znode and a digest of the present
// definitions. The znode is ahead after a crash between the two writes, and after a disk was replaced.
func (n *Needs) Next(s Stamp, znode []byte, definitions uint64) Stamp {
	n.mu.Lock()
	defer n.mu.Unlock()
	stored, _ := Decode(znode)
	s.Count = max(stored.Count+1, n.upcoming)
	n.upcoming = s.Count + 1
	if definitions != n.definitions || n.certain == 0 {
		n.certain, n.definitions = s.Count, definitions
	}
	return s
}

// Copy returns what the log directories store once ZooKeeper has acknowledged s.
func (n *Needs) Copy(s Stamp) Copy {
	n.mu.Lock()
	defer n.mu.Unlock()
	return Copy{Stamp: s, Needed: max(n.certain, n.possible), Definitions: n.definitions}
}
