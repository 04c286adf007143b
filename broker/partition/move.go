package partition

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// Moves of replicas between the log directories of this broker (KIP-113).
//
// The target directory gets a future log, which Movers fill from the current log in chunks while
// the replica leads or follows as usual. When the future log has caught up, the last chunk is
// copied and the logs are swapped with the replica locked (io held for writing), so nothing is
// appended to the log that is being replaced. The future log is flushed by then, so durable records
// stay durable.
//
// The future log is the only stored state: it is found again after a restart. After each role
// change, copying resumes from the current log.

// Movers fill future logs.
type Movers interface {
	// Start begins or resumes copying to the future logs of these partitions.
	Start(ps []*Partition)
	// Stop ends the copying. It does not wait for a call of Partition.Move that has begun.
	Stop(tps []topicref.TopicPartition)
}

// noMovers is used when Config.Movers is nil. It copies nothing.
type noMovers struct{}

func (noMovers) Start([]*Partition)             {}
func (noMovers) Stop([]topicref.TopicPartition) {}

// ErrNotMoving is returned to a mover whose partition has no future log (any more).
var ErrNotMoving = errors.New("the replica is not being moved to another log directory")

// Limits on the work that may be left for the swap of the two logs, which locks the replica: the
// number of chunks to copy, and of bytes to flush.
const (
	chunksAtSwap    = 16
	unflushedAtSwap = 16 << 20
)

// LogDirChange asks for a replica to be in a log directory.
type LogDirChange struct {
	TP  topicref.TopicPartition
	Dir string
}

// AlterLogDirs begins to move replicas to other log directories, or cancels a move if the requested
// directory is the replica's current one. A replica that does not exist yet will be created in the
// requested directory. Errors, in request order:
//
//   - LOG_DIR_NOT_FOUND: the directory is not in log.dirs
//   - KAFKA_STORAGE_ERROR: the directory or the replica is offline; or another directory is, which
//     may hold the future log of an earlier move
//   - REPLICA_NOT_AVAILABLE, UNKNOWN_TOPIC_OR_PARTITION: there is no such replica here; the
//     directory is remembered
//   - INVALID_TOPIC_EXCEPTION: the topic's name is too long for a future log's directory name
func (m *Manager) AlterLogDirs(changes []LogDirChange) []PartitionError {
	m.requests.Lock()
	defer m.requests.Unlock()
	each := make([]PartitionError, len(changes))
	for i, c := range changes {
		m.requests.progress.Add(1)
		each[i] = PartitionError{TP: c.TP, Err: m.alterLogDir(c)}
		if each[i].Err != nil {
			m.cfg.Log.WithField("partition", c.TP.String()).WithError(each[i].Err).Warnf("Cannot move the replica to log directory %s", c.Dir)
		}
	}
	return each
}

func (m *Manager) alterLogDir(c LogDirChange) error {
	m.mu.RLock()
	p, known := m.mu.partitions[c.TP]
	m.mu.RUnlock()
	if err := m.logs.CheckDir(c.Dir); err != nil {
		return err
	}
	if known && p == nil {
		return kerr.KafkaStorageError
	}
	if p != nil {
		if future := p.futureLog(); future != nil && !future.IsIn(c.Dir) {
			m.endMove(p)
		}
	}
	if err := m.logs.PreferDir(c.TP, c.Dir); err != nil {
		return err
	}
	if _, err := m.hostedPartition(c.TP); err != nil {
		return asReplicaNotAvailable(err)
	}
	begun, err := p.beginMove(c.Dir)
	if err != nil {
		return asReplicaNotAvailable(err)
	}
	if begun && !m.requests.closed {
		m.cfg.Movers.Start([]*Partition{p})
	}
	return nil
}

// asReplicaNotAvailable maps NOT_LEADER_OR_FOLLOWER to REPLICA_NOT_AVAILABLE, which is the error
// that Kafka's AlterReplicaLogDirs returns.
func asReplicaNotAvailable(err error) error {
	if errors.Is(err, kerr.NotLeaderForPartition) {
		return kerr.ReplicaNotAvailable
	}
	return err
}

// beginMove creates the future log, unless the replica is already in dir or being moved.
func (p *Partition) beginMove(dir string) (begun bool, err error) {
	p.role.Lock()
	defer p.role.Unlock()
	log, err := p.localLog(None, false)
	if err != nil || log.IsIn(dir) || p.role.future != nil {
		return false, err
	}
	if offline := p.m.logs.OfflineDir(); offline != "" {
		return false, fmt.Errorf("log directory %s is offline and may hold an earlier future log: %w", offline, kerr.KafkaStorageError)
	}
	if p.role.future, err = p.m.logs.GetOrCreate(p.tp, log.TopicID(), true); err != nil {
		p.role.future = nil
		return false, err
	}
	p.m.cfg.Log.WithField("partition", p.tp.String()).Infof("Moving the replica from log directory %s to %s", log.ParentDir(), dir)
	return true, nil
}

// endMove cancels a move and deletes the future log.
func (m *Manager) endMove(p *Partition) {
	if p.forgetFuture() == nil {
		return
	}
	m.cfg.Log.WithField("partition", p.tp.String()).Info("Cancelled the move to another log directory")
	if err := m.logs.DeleteFuture(p.tp); err != nil {
		m.cfg.Log.WithField("partition", p.tp.String()).WithError(err).Warn("Cannot delete the future log")
	}
}

// forgetFuture stops the mover, detaches the future log and returns it, or nil if there is none.
func (p *Partition) forgetFuture() *commitlog.Log {
	p.m.cfg.Movers.Stop([]topicref.TopicPartition{p.tp})
	p.role.Lock()
	future := p.role.future
	p.role.future = nil
	p.role.Unlock()
	if future != nil {
		p.role.truncating.Lock() // waits for a copy in progress
		p.role.flushed = 0
		p.role.truncating.Unlock()
	}
	return future
}

func (p *Partition) futureLog() *commitlog.Log {
	p.role.RLock()
	defer p.role.RUnlock()
	return p.role.future
}

// resumeMoveLocked adopts a future log that was found at startup. It sets one aside as stray that
// belongs to another topic of the same name, or that is in the current log's directory: the log that
// it copied may be gone.
func (p *Partition) resumeMoveLocked() {
	log, future := p.role.log, p.m.logs.GetFuture(p.tp)
	if p.role.future != nil || future == nil {
		return
	}
	other := !future.TopicID().IsZero() && !log.TopicID().IsZero() && future.TopicID() != log.TopicID()
	if other || future.ParentDir() == log.ParentDir() {
		entry := p.m.cfg.Log.WithField("partition", p.tp.String())
		entry.Warnf("Renaming the obsolete future log %s as stray", future.Dir())
		if err := p.m.logs.MarkFutureStray(p.tp); err != nil {
			entry.WithError(err).Warn("Cannot rename the obsolete future log")
		}
		return
	}
	p.role.future = future
}

// resumeMoves starts the movers for the replicas of a LeaderAndIsr request that have a future log.
func (m *Manager) resumeMoves(ts []transition) {
	var moving []*Partition
	for _, t := range ts {
		if t.out.Err == nil && t.p.futureLog() != nil {
			moving = append(moving, t.p)
		}
	}
	if len(moving) > 0 && !m.requests.closed {
		m.cfg.Movers.Start(moving)
	}
}

// Move does one step of a move between log directories: it copies up to maxBytes, but at least one
// batch. Once the future log has caught up, it swaps the logs and returns done. Errors:
// ErrNotMoving if there is no move, KAFKA_STORAGE_ERROR if either directory has failed.
//
// Before the swap, Move flushes the future log and copies the records that were appended meanwhile.
// So little is left to copy and to flush while the replica is locked.
func (p *Partition) Move(maxBytes int) (copied int, done bool, err error) {
	future, copied, unflushed, err := p.moveChunk(maxBytes)
	if err != nil || copied >= maxBytes/2 {
		return copied, false, err // the future log has probably not caught up yet
	}
	if unflushed > unflushedAtSwap {
		err := future.Flush()
		p.role.truncating.Lock()
		p.role.flushed = future.Size()
		p.role.truncating.Unlock()
		return copied, false, err
	}
	n, done, err := p.swapInFutureLog(maxBytes)
	return copied + n, done, err
}

func (p *Partition) moveChunk(maxBytes int) (future *commitlog.Log, copied int, unflushed int64, err error) {
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	current, future, err := p.currentAndFutureLogs()
	if err != nil {
		return nil, 0, 0, err
	}
	copied, err = p.moveIfSpace(current, future, maxBytes)
	p.role.flushed = min(p.role.flushed, future.Size())
	return future, copied, future.Size() - p.role.flushed, err
}

// currentAndFutureLogs returns the two logs of a move.
func (p *Partition) currentAndFutureLogs() (current, future *commitlog.Log, err error) {
	p.role.RLock()
	defer p.role.RUnlock()
	current, err = p.localLog(None, false)
	if err != nil || p.role.future == nil {
		return nil, nil, ErrNotMoving
	}
	return current, p.role.future, nil
}

// swapInFutureLog copies the remaining records and replaces the current log with the future log.
func (p *Partition) swapInFutureLog(maxBytes int) (copied int, done bool, err error) {
	copied, done, err = p.lockAndSwap(maxBytes)
	if done {
		p.wakeAll()
	}
	return copied, done, err
}

func (p *Partition) lockAndSwap(maxBytes int) (copied int, done bool, err error) {
	p.io.Lock()
	defer p.io.Unlock()
	p.role.truncating.Lock()
	defer p.role.truncating.Unlock()
	current, future, err := p.currentAndFutureLogs()
	if err != nil {
		return 0, false, err
	}
	for range chunksAtSwap {
		n, err := p.moveIfSpace(current, future, maxBytes)
		copied += n
		if err != nil {
			return copied, false, err
		}
		if n == 0 && future.EndOffset() == current.EndOffset() {
			break
		}
	}
	if future.EndOffset() < current.EndOffset() {
		return copied, false, nil // too much was appended to copy with the replica locked
	}
	// Readers wait from here on, or they would find the current log closed.
	p.role.Lock()
	defer p.role.Unlock()
	if p.role.future != future {
		return copied, false, ErrNotMoving
	}
	promoted, err := p.m.logs.PromoteFuture(p.tp)
	if err != nil {
		return copied, false, err
	}
	p.role.log = promoted
	p.role.future, p.role.flushed = nil, 0
	p.state.Lock()
	defer p.state.Unlock()
	p.state.onLogReplaced(promoted.RecoveryPoint())
	p.m.cfg.Log.WithField("partition", p.tp.String()).Infof("Moved the replica from log directory %s to %s", current.ParentDir(), promoted.ParentDir())
	p.endRecopy() // it is in the old log directory
	if p.state.role == roleFollower {
		p.recopyIfIncomplete()
	}
	return copied, true, nil
}

// onLogReplaced records that the future log has replaced the log. Offsets now have other segment
// positions, and durable is the new log's recovery point.
func (c *core) onLogReplaced(durable int64) {
	c.hw = commitlog.Position{Offset: c.hw.Offset, SegmentBase: -1}
	for i := range c.remotes {
		c.remotes[i].end = commitlog.Position{Offset: c.remotes[i].end.Offset, SegmentBase: -1}
	}
	c.durable = commitlog.Position{Offset: durable, SegmentBase: -1}
}
