package undeleting

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

const (
	// gatherDelay lets the coordinators of all partitions share one znode.
	gatherDelay  = 50 * time.Millisecond
	retryDelay   = time.Second
	maxNoteBytes = 256 << 10
	// lastWriteTimeout is how long an unreachable ZooKeeper may delay a shutdown that has notes to write.
	lastWriteTimeout = 5 * time.Second
	// lastTryTimeout replaces it if the shutdown has already waited for ZooKeeper in vain. Both waits
	// together must leave time to close the logs within Docker's 10 s.
	lastTryTimeout = time.Second
	// maxSaveWait is how long a group coordinator waits for a note, and so delays its other requests.
	maxSaveWait = 250 * time.Millisecond
)

// Notes writes undelete.Note znodes in the background.
type Notes struct {
	zk            *zkstate.Client
	log           *logrus.Entry
	added, urgent chan struct{}
	deletions     deletions
	slow          atomic.Bool // a wait has timed out, and the notes have not been written since
	unreachable   atomic.Bool // see ZooKeeperUnreachable

	mu      sync.Mutex
	pending map[string]undelete.Note // by topic id
	tried   chan struct{}            // closed once there was an attempt to write pending
}

// NewNotes returns a Notes that writes once Run is called.
func NewNotes(zk *zkstate.Client, log *logrus.Entry) *Notes {
	return &Notes{
		zk: zk, log: log, added: make(chan struct{}, 1), urgent: make(chan struct{}, 1), pending: map[string]undelete.Note{}, tried: make(chan struct{}),
	}
}

// add returns a channel that is closed after the attempt to write the note.
func (n *Notes) add(id string, more undelete.Note) (tried <-chan struct{}) {
	n.mu.Lock()
	defer n.mu.Unlock()
	note := n.pending[id]
	n.pending[id] = undelete.Note{
		Complete: append(note.Complete, more.Complete...), Offsets: append(note.Offsets, more.Offsets...), Outcomes: append(note.Outcomes, more.Outcomes...),
	}
	wait.Signal(n.added)
	return n.tried
}

// await has the notes written now, and waits for that unless ZooKeeper is slow.
func (n *Notes) await(tried <-chan struct{}) {
	if n.slow.Load() {
		return
	}
	wait.Signal(n.urgent)
	select {
	case <-tried:
	case <-time.After(maxSaveWait):
		n.slow.Store(true)
	}
}

// ZooKeeperUnreachable shortens Run's last attempt. It is called before Run's context ends.
func (n *Notes) ZooKeeperUnreachable() { n.unreachable.Store(true) }

func (n *Notes) shutdownTimeout() time.Duration {
	if n.unreachable.Load() {
		return lastTryTimeout
	}
	return lastWriteTimeout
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
		case <-n.urgent:
		case <-time.After(delay):
		}
		if delay = gatherDelay; n.writePending(ctx) > 0 {
			delay = retryDelay
		}
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), n.shutdownTimeout())
	defer cancel()
	for left := n.writePending(ctx); left > 0; left = n.writePending(ctx) {
		select {
		case <-ctx.Done():
			n.log.Warnf("Shutting down without saving the group offsets and transactions of %s: ZooKeeper does not respond", phrase.Count(left, "deleted topic"))
			return
		case <-time.After(gatherDelay):
		}
	}
}

// writePending returns how many notes have to be tried again.
func (n *Notes) writePending(ctx context.Context) (left int) {
	n.mu.Lock()
	notes, tried := n.pending, n.tried
	n.pending, n.tried = map[string]undelete.Note{}, make(chan struct{})
	n.mu.Unlock()
	defer close(tried)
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
	n.slow.Store(left > 0)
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
