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

// Run writes the notes until ctx ends.
func (n *Notes) Run(ctx context.Context) {
	for delay := gatherDelay; ; {
		select {
		case <-ctx.Done():
			return
		case <-n.added:
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(delay):
		}
		n.mu.Lock()
		notes := n.pending
		n.pending = map[string]undelete.Note{}
		n.mu.Unlock()
		delay = gatherDelay
		for id, note := range notes {
			switch err := n.write(ctx, id, note); {
			case err == nil, ctx.Err() != nil, errors.Is(err, zkstate.ErrNoNode): // the topic is not kept
			case errors.Is(err, zkstate.ErrConnectionLoss), errors.Is(err, zkstate.ErrSessionExpired):
				n.add(id, note) // a second copy does no harm
				delay = retryDelay
			default:
				n.log.WithError(err).Warnf("Cannot save the group offsets and transactions of the deleted topic with id %s", id)
			}
		}
	}
}

// write splits a large note. Only its last part claims to be complete.
func (n *Notes) write(ctx context.Context, id string, note undelete.Note) error {
	note.Version = undelete.Version
	data := undelete.Encode(note)
	if half := len(note.Offsets) / 2; len(data) > maxNoteBytes && half > 0 {
		if err := n.write(ctx, id, undelete.Note{Offsets: note.Offsets[:half]}); err != nil {
			return err
		}
		note.Offsets = note.Offsets[half:]
		return n.write(ctx, id, note)
	}
	_, err := n.zk.One(ctx, zkstate.CreateSequential(undelete.Path(id)+"/note_", data))
	return err
}
