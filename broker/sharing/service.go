// Package sharing serves share groups (KIP-932) on a broker: sessions, fetches, acknowledgements and
// dead letters on the leader of a partition, and the share coordinator. It is the shell of the
// packages delivery and sharestore.
//
// Each request runs on a goroutine of its own. Locks are taken in the order Service, queue, sourceSet,
// and none is held during I/O. The files named *_rules.go have the decisions, as functions without side
// effects.
package sharing

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// Config connects a Service to its broker.
type Config struct {
	Replicas    *partition.Manager
	Cluster     *metadata.Cache
	Store       *Store
	Groups      func(group string) *groupconfig.Values
	SyncGroups  func(context.Context) error // makes Groups current
	MaxSessions int
	Limits      record.Limits

	DeadLetters *DeadLetterTopics
	Log         *logrus.Entry
}

// Service is a broker's side of the share partitions that it leads.
type Service struct {
	cfg         Config
	started     time.Time
	fetches     *purgatory.Purgatory // the timeouts of waiting requests
	watches     *purgatory.Purgatory // tells the queues of new records
	ctx         context.Context
	cancel      context.CancelFunc
	running     sync.WaitGroup
	tasks       chan func(context.Context) // read by the idle workers
	idleWorkers atomic.Int32
	stopping    sync.RWMutex // orders Go and Close
	Counts      Counts

	mu           sync.Mutex
	sessions     map[sessionKey]*session
	byConnection map[uint64][]*session
	queues       map[sharestate.Key]*queue
	idleness     idleness
}

// Counts are the totals since the broker's start.
type Counts struct {
	Acknowledged                   [delivery.Renew + 1]atomic.Int64 // records, by acknowledgement type
	Expired                        atomic.Int64                     // records whose lock expired
	DeadLetters, UnsentDeadLetters atomic.Int64
	Deleted                        atomic.Int64 // offsets that were deleted before they were finished
	Dropped                        atomic.Int64 // records that died without a dead-letter topic
	Evictions                      atomic.Int64 // sessions that ended with their connection
}

// New returns a Service, which Close stops. It lets the store inspect the partitions that this broker
// leads, and starts checking the groups' dead-letter topics in the background.
func New(cfg Config) *Service {
	s := &Service{
		cfg:          cfg,
		started:      time.Now(),
		fetches:      purgatory.New(math.MaxInt),
		watches:      purgatory.New(math.MaxInt),
		tasks:        make(chan func(context.Context)),
		sessions:     map[sessionKey]*session{},
		byConnection: map[uint64][]*session{},
		queues:       map[sharestate.Key]*queue{},
		idleness:     idleness{},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	cfg.Store.inspect = s.inspect
	if cfg.DeadLetters != nil {
		s.running.Go(func() { cfg.DeadLetters.checkAhead(s.ctx) })
	}
	return s
}

// Store returns the access to the stored state.
func (s *Service) Store() *Store { return s.cfg.Store }

// Configs returns a group's effective configs.
func (s *Service) Configs(group string) *groupconfig.Values { return s.cfg.Groups(group) }

// Go runs f in the background, on an idle worker or a new one, and Close waits for it. After Close, f
// still runs, but with an ended context, and nothing waits for it.
func (s *Service) Go(f func(context.Context)) {
	select {
	case s.tasks <- f:
		return
	default: // no worker is idle
	}
	s.stopping.RLock()
	defer s.stopping.RUnlock()
	if s.ctx.Err() == nil {
		s.running.Go(func() { s.work(f) })
	} else {
		go f(s.ctx)
	}
}

// work is the goroutine of a worker. It runs task, and then further ones from Go until awaitTask has
// none. Workers are reused since growing a new stack costs a tenth of a fetch.
func (s *Service) work(task func(context.Context)) {
	for task != nil {
		task(s.ctx)
		task = s.awaitTask()
	}
}

const maxIdleWorkers = 64

// awaitTask waits for the next task from Go. It returns nil, so that the calling worker ends, if
// maxIdleWorkers already wait or the service is closed.
func (s *Service) awaitTask() func(context.Context) {
	idle := s.idleWorkers.Add(1)
	defer s.idleWorkers.Add(-1)
	if idle > maxIdleWorkers {
		return nil
	}
	select {
	case task := <-s.tasks:
		return task
	case <-s.ctx.Done():
		return nil
	}
}

// Close closes all queues, completes the waiting requests, stops the share coordinator, and waits for
// the goroutines that Go has started.
func (s *Service) Close() {
	s.stopping.Lock()
	s.cancel()
	s.stopping.Unlock()
	for _, q := range s.allQueues() {
		q.close(kerr.NotLeaderForPartition)
	}
	s.fetches.Close()
	s.watches.Close()
	s.cfg.Store.shell.Stop()
	s.running.Wait()
}

// nowMs returns the milliseconds since the service's start. It is monotonic, so that locks keep their
// length when the clock is set.
func (s *Service) nowMs() int64 { return time.Since(s.started).Milliseconds() }

// allQueues returns a copy of the list of queues in memory, which the caller can use without holding
// mu.
func (s *Service) allQueues() []*queue {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.queues))
}

// Sizes returns the number of sessions, of the partitions in them, and of waiting fetches.
func (s *Service) Sizes() (sessions, partitions, waiting int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, one := range s.sessions {
		partitions += len(one.byID)
	}
	return len(s.sessions), partitions, s.fetches.Len()
}

// RolesChanged applies this broker's new roles in partitions. For those of __share_group_state, it
// loads or unloads the share coordinator. It tells each queue the new role in its partition, which
// closes the queues of former leaderships.
func (s *Service) RolesChanged(roles []partition.Role) {
	changed := make(map[topicref.TopicPartition]partition.Role, len(roles))
	for _, r := range roles {
		changed[r.TP] = r
		if r.TP.Topic != sharestate.Topic {
			continue
		}
		if r.Leader {
			s.cfg.Store.shell.Lead(r.TP.Partition, r.LeaderEpoch)
		} else {
			s.cfg.Store.shell.Resign(r.TP.Partition)
		}
	}
	s.mu.Lock()
	for _, r := range roles {
		s.idleness.setRole(r.TP, r.Leader, s.nowMs())
	}
	s.mu.Unlock()
	for _, q := range s.allQueues() {
		if r, found := changed[q.replica.TP()]; found {
			q.followRole(r.Leader, r.LeaderEpoch)
		}
	}
}

// leader returns this broker's replica of a key's partition. It returns the error for clients if the
// topic id is unknown, the broker does not lead the partition, or the service is closed.
func (s *Service) leader(key sharestate.Key) (*partition.Partition, error) {
	t := s.cfg.Cluster.Load().TopicByID(key.TopicID)
	if t == nil {
		return nil, kerr.UnknownTopicID
	}
	replica := s.cfg.Replicas.Partition(t.Name, key.Partition)
	if replica == nil || !replica.Leading() || s.ctx.Err() != nil {
		return nil, kerr.NotLeaderForPartition
	}
	return replica, nil
}

// inspect serves an Inspect operation on the partition's leader. It returns the log's offsets, the
// group's idle time, and the status of its queue if that is in memory; it loads none. If the
// operation has a start offset, the status also has the leader epoch of the record before it.
func (s *Service) inspect(op *sharestate.Operation) sharestate.Result {
	key := op.Key
	replica, err := s.leader(key)
	if err != nil {
		return sharestate.Result{Err: err}
	}
	log := replica.Log()
	if log == nil {
		return sharestate.Result{Err: kerr.NotLeaderForPartition}
	}
	status := &sharestate.Status{LogStart: log.StartOffset(), LastStable: log.LastStableOffset()}
	status.End, err = s.listOffset(replica, partition.TimeLatest)
	if err != nil {
		return sharestate.Result{Err: err}
	}
	if op.State.Start > 0 {
		status.StartEpoch = new(delivery.EpochBefore(op.State.Start, log, replica.Status().LeaderEpoch))
	}
	s.mu.Lock()
	q := s.queues[key]
	status.IdleMs = s.idleness.idleMs(replica.TP(), key.Group, s.nowMs())
	s.mu.Unlock()
	if q != nil {
		q.describe(status)
	}
	return sharestate.Result{Status: status}
}

// listOffset returns the offset that a consumer's ListOffsets request would get for a timestamp, or for
// TimeEarliest or TimeLatest. It is negative if no record is that new. If the lookup needs remote
// storage, it waits for that, or until the service is closed.
func (s *Service) listOffset(replica *partition.Partition, timestamp int64) (int64, error) {
	const version = 5
	const readCommitted = false
	tp := replica.TP()
	_, offset, _, err := s.cfg.Replicas.ListOffset(tp.Topic, tp.Partition, timestamp, readCommitted, partition.ConsumerReplica, partition.None, version)
	if lookup, remote := errors.AsType[*partition.RemoteLookup](err); remote {
		return s.awaitRemoteLookup(lookup)
	}
	return offset, err
}

// awaitRemoteLookup starts a lookup in remote storage, and waits for the offset that it finds. If the
// service is closed first, it returns NOT_LEADER_OR_FOLLOWER.
func (s *Service) awaitRemoteLookup(lookup *partition.RemoteLookup) (int64, error) {
	type result struct {
		offset int64
		err    error
	}
	done := make(chan result, 1)
	lookup.Start(func(found partition.FoundOffset, err error) { done <- result{found.Offset, err} })
	select {
	case r := <-done:
		return r.offset, r.err
	case <-s.ctx.Done():
		return 0, kerr.NotLeaderForPartition
	}
}

// retryBackoff is the pause after a failed request to another broker.
const retryBackoff = 100 * time.Millisecond
