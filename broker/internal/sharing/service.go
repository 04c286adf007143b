// Package sharing serves share groups (KIP-932) on a broker: sessions, fetches, acknowledgements and
// dead letters on the leader of a partition, and the share coordinator. It is the shell of the
// packages delivery and sharestore.
//
// Each request runs on a goroutine of its own. Locks are taken in the order Service, queue, and none
// is held during I/O.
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

	"barnabas/broker/commitlog"
	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/purgatory"
	"barnabas/broker/record"
	"barnabas/internal/engine/delivery"
	"barnabas/internal/groupconfig"
	"barnabas/internal/sharestate"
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
	cfg              Config
	started          time.Time
	fetches, watches *purgatory.Purgatory
	ctx              context.Context
	cancel           context.CancelFunc
	running          sync.WaitGroup
	idle             chan func(context.Context) // read by goroutines that wait for more work
	idlers           atomic.Int32
	stopping         sync.RWMutex // orders Go and Close
	Counts           Counts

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

// New returns a Service, which Close stops.
func New(cfg Config) *Service {
	s := &Service{
		cfg: cfg, started: time.Now(), fetches: purgatory.New(math.MaxInt), watches: purgatory.New(math.MaxInt),
		sessions: map[sessionKey]*session{}, byConnection: map[uint64][]*session{}, queues: map[sharestate.Key]*queue{},
		idleness: idleness{},
	}
	s.idle = make(chan func(context.Context))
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

// Go runs f on a goroutine that Close waits for. After Close, f runs with an ended context.
func (s *Service) Go(f func(context.Context)) {
	select {
	case s.idle <- f:
		return
	default:
	}
	s.stopping.RLock()
	defer s.stopping.RUnlock()
	if s.ctx.Err() == nil {
		s.running.Go(func() { s.work(f) })
	} else {
		go f(s.ctx)
	}
}

// work keeps some goroutines for later requests, since growing a new stack costs a tenth of a fetch.
func (s *Service) work(f func(context.Context)) {
	const maxIdlers = 64
	for f != nil {
		f(s.ctx)
		if f = nil; s.idlers.Add(1) <= maxIdlers {
			select {
			case f = <-s.idle:
			case <-s.ctx.Done():
			}
		}
		s.idlers.Add(-1)
	}
}

// Close completes the waiting requests, and stops the share coordinator.
func (s *Service) Close() {
	s.stopping.Lock()
	s.cancel()
	s.stopping.Unlock()
	for _, q := range s.allQueues() {
		q.fail(kerr.NotLeaderForPartition)
	}
	s.fetches.Close()
	s.watches.Close()
	s.cfg.Store.shell.Stop()
	s.running.Wait()
}

// nowMs is monotonic, so that locks keep their length when the clock is set.
func (s *Service) nowMs() int64 { return time.Since(s.started).Milliseconds() }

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
		partitions += len(one.partitions)
	}
	return len(s.sessions), partitions, s.fetches.Len()
}

// RolesChanged loads and unloads the share coordinator, and drops the state of former leaderships.
func (s *Service) RolesChanged(roles []partition.Role) {
	changed := make(map[commitlog.TopicPartition]partition.Role, len(roles))
	for _, r := range roles {
		changed[r.TP] = r
		switch {
		case r.TP.Topic != sharestate.Topic:
		case r.Leader:
			s.cfg.Store.shell.Lead(r.TP.Partition, r.LeaderEpoch)
		default:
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

// leader returns the local replica of a partition if it leads.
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
	if status.End, err = s.listOffset(replica, partition.TimeLatest); err != nil {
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

func (s *Service) listOffset(replica *partition.Partition, timestamp int64) (int64, error) {
	const version = 5
	tp := replica.TP()
	_, offset, _, err := s.cfg.Replicas.ListOffset(tp.Topic, tp.Partition, timestamp, false, partition.ConsumerReplica, partition.None, version)
	if lookup, remote := errors.AsType[*partition.RemoteLookup](err); remote {
		done := make(chan struct{})
		lookup.Start(func(found partition.FoundOffset, failure error) {
			offset, err = found.Offset, failure
			close(done)
		})
		select {
		case <-done:
		case <-s.ctx.Done():
			return 0, kerr.NotLeaderForPartition
		}
	}
	return offset, err
}

// retryBackoff is the pause after a failed request to another broker.
const retryBackoff = 100 * time.Millisecond

// pause waits before a retry, and returns false if ctx ends first.
func pause(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(retryBackoff):
		return true
	}
}
