package undeleting

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/txn"
	"barnabas/internal/undelete"
	"barnabas/zkstate"
)

const (
	// gatherDelay lets the coordinators of all partitions share one znode.
	gatherDelay  = 50 * time.Millisecond
	retryDelay   = time.Second
	maxNoteBytes = 256 << 10
	// lastWriteTimeout is how long an unreachable ZooKeeper may delay a shutdown that has notes to write.
	lastWriteTimeout = 5 * time.Second
	// The ids of at least this many of the last deleted topics are remembered.
	rememberedTopics = 20000
)

// Notes writes undelete.Note znodes in the background, so that no deletion waits for them.
type Notes struct {
	zk    *zkstate.Client
	log   *logrus.Entry
	added chan struct{}

	mu      sync.Mutex
	pending map[string]undelete.Note // by topic id
	ids     [2]map[string]string     // by name; the newer generation first
}

// NewNotes returns a Notes that writes once Run is called.
func NewNotes(zk *zkstate.Client, log *logrus.Entry) *Notes {
	return &Notes{zk: zk, log: log, added: make(chan struct{}, 1), pending: map[string]undelete.Note{}}
}

func (n *Notes) remember(topics map[string]DeletedTopic) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.ids[0] == nil || len(n.ids[0]) >= rememberedTopics {
		n.ids = [2]map[string]string{{}, n.ids[0]}
	}
	for name, t := range topics {
		n.ids[0][name] = t.ID
	}
}

// MarkerSkipped saves the outcome of a transaction for a partition of a deleted topic.
func (n *Notes) MarkerSkipped(tp txn.TopicPartition, producerID int64, commit bool) {
	n.mu.Lock()
	id, known := n.ids[0][tp.Topic]
	if !known {
		id, known = n.ids[1][tp.Topic]
	}
	n.mu.Unlock()
	if known {
		n.add(id, undelete.Note{Outcomes: []undelete.Outcome{{Partition: tp.Partition, ProducerID: producerID, Commit: commit}}})
	}
}

func (n *Notes) add(id string, more undelete.Note) {
	n.mu.Lock()
	defer n.mu.Unlock()
	note := n.pending[id]
	n.pending[id] = undelete.Note{
		Complete: append(note.Complete, more.Complete...), Offsets: append(note.Offsets, more.Offsets...), Outcomes: append(note.Outcomes, more.Outcomes...),
	}
	select {
	case n.added <- struct{}{}:
	default:
	}
}

// Run writes the notes until ctx ends, and then those that are left. The coordinators have already
// removed these offsets, so they must be closed first.
func (n *Notes) Run(ctx context.Context) {
	for delay := gatherDelay; ctx.Err() == nil; {
		select {
		case <-ctx.Done():
		case <-n.added:
		}
		select {
		case <-ctx.Done():
		case <-time.After(delay):
			if delay = gatherDelay; n.writePending(ctx) > 0 {
				delay = retryDelay
			}
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastWriteTimeout)
	defer cancel()
	for left := n.writePending(ctx); left > 0; left = n.writePending(ctx) {
		select {
		case <-ctx.Done():
			n.log.Warnf("Shutting down without saving the group offsets and transactions of %d deleted topics: ZooKeeper does not respond", left)
			return
		case <-time.After(gatherDelay):
		}
	}
}

// writePending returns how many notes have to be tried again.
func (n *Notes) writePending(ctx context.Context) (left int) {
	n.mu.Lock()
	notes := n.pending
	n.pending = map[string]undelete.Note{}
	n.mu.Unlock()
	for id, note := range notes {
		switch err := n.write(ctx, id, note); {
		case err == nil, errors.Is(err, zkstate.ErrNoNode): // the topic is not kept
		case ctx.Err() != nil, errors.Is(err, zkstate.ErrConnectionLoss), errors.Is(err, zkstate.ErrSessionExpired):
			n.add(id, note) // a second copy does no harm
			left++
		default:
			n.log.WithError(err).Warnf("Cannot save the group offsets and transactions of the deleted topic with id %s", id)
		}
	}
	return left
}

// write splits a large note. Only its last part claims to be complete.
func (n *Notes) write(ctx context.Context, id string, note undelete.Note) error {
	note.Version = undelete.Version
	data := undelete.Encode(note)
	if offsets, outcomes := len(note.Offsets)/2, len(note.Outcomes)/2; len(data) > maxNoteBytes && offsets+outcomes > 0 {
		if err := n.write(ctx, id, undelete.Note{Offsets: note.Offsets[:offsets], Outcomes: note.Outcomes[:outcomes]}); err != nil {
			return err
		}
		note.Offsets, note.Outcomes = note.Offsets[offsets:], note.Outcomes[outcomes:]
		return n.write(ctx, id, note)
	}
	_, err := n.zk.One(ctx, zkstate.CreateSequential(undelete.Path(id)+"/note_", data))
	return err
}
