package sharing

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/peer"
	"barnabas/broker/sharing/sharestore"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/record"
)

// StoreConfig connects a Store to its broker.
type StoreConfig struct {
	BrokerID   int32
	Replicas   *partition.Manager
	Cluster    *metadata.Cache
	Peers      *peer.Pool
	Topic      coordinator.Topic
	Partitions func() (count int32, exists bool)
	// CreateTopic starts creating __share_group_state.
	CreateTopic        func()
	UpdatesPerSnapshot int
	PruneInterval      time.Duration
	Limits             record.Limits
	Log                *logrus.Entry
}

// Store runs this broker's share coordinator, and takes operations to the brokers that serve them.
type Store struct {
	cfg     StoreConfig
	shell   *coordinator.Shell[*sharestore.Core]
	inspect func(*sharestate.Operation) sharestate.Result
	links   sync.Map // *link by broker id
}

// pruneRecords is about 3 MB of updates.
const pruneRecords = 20_000

// NewStore returns a Store with this broker's share coordinator, which prunes its partitions of
// __share_group_state every PruneInterval. The Store stops with its Service.
func NewStore(cfg StoreConfig) *Store {
	s := &Store{cfg: cfg}
	core := sharestore.Config{
		UpdatesPerSnapshot: cfg.UpdatesPerSnapshot,
		PruneRecords:       pruneRecords,
		LeaderEpoch:        s.leaderEpochOf,
	}
	s.shell = coordinator.New(coordinator.Config[*sharestore.Core]{
		NewCore:    func(int32) *sharestore.Core { return sharestore.NewCore(core) },
		NewLoader:  func() coordinator.Loader[*sharestore.Core] { return sharestore.NewLoader(cfg.Limits) },
		Take:       s.takeEffects,
		Reload:     true,
		Partitions: cfg.Partitions,
		Now:        time.Now,
		Log:        cfg.Log,
	}, cfg.Topic)
	s.shell.Every(cfg.PruneInterval, (*sharestore.Core).Prune)
	return s
}

// Close waits for the appends in flight, which end at once when the replicas are closed.
func (s *Store) Close() { s.shell.Close() }

// takeEffects returns what a share coordinator's core wants done since the last call, for the shell to
// perform. If new snapshots have made older records obsolete, it starts pruning those in the background.
func (s *Store) takeEffects(shard *coordinator.Shard[*sharestore.Core], core *sharestore.Core) coordinator.Effects {
	effects, pruneBelow := core.Take()
	if pruneBelow > 0 {
		shard.Go(func(ctx context.Context) func(*sharestore.Core, int64) {
			s.prune(ctx, topicref.TopicPartition{Topic: sharestate.Topic, Partition: shard.Partition()}, pruneBelow)
			return func(*sharestore.Core, int64) {} // the core does not need the outcome
		})
	}
	return effects
}

// prune deletes the records below an offset from a partition of __share_group_state. It flushes the log
// first, or a power cut could lose the new snapshots after the old ones are deleted. Failures are
// ignored, since the next prune covers these records too.
func (s *Store) prune(ctx context.Context, tp topicref.TopicPartition, below int64) {
	replica := s.cfg.Replicas.Partition(tp.Topic, tp.Partition)
	if replica == nil {
		return
	}
	log := replica.Log()
	if log == nil {
		return
	}
	if err := log.Flush(); err != nil {
		return
	}
	if ctx.Err() != nil {
		return // the coordinator was unloaded during the flush
	}
	ignoreResult := func(map[topicref.TopicPartition]partition.DeleteRecordsResult) {}
	s.cfg.Replicas.DeleteRecords(map[topicref.TopicPartition]int64{tp: below}, 0, ignoreResult)
}

// leaderEpochOf returns the leader epoch that this broker's metadata has for a key's partition, or
// None if it does not have the partition.
func (s *Store) leaderEpochOf(key sharestate.Key) int32 {
	if p := s.partitionOf(key); p != nil {
		return p.LeaderEpoch
	}
	return sharestate.None
}

// partitionOf returns the metadata of the partition whose records a key is about, or nil if that is
// unknown.
func (s *Store) partitionOf(key sharestate.Key) *metadata.Partition {
	if t := s.cfg.Cluster.Load().TopicByID(key.TopicID); t != nil {
		return t.Partition(key.Partition)
	}
	return nil
}

// PartitionFor returns the partition of __share_group_state for a sharestate.Key in its text form.
func (s *Store) PartitionFor(key string) int32 { return s.shell.PartitionFor(key) }

// Serve runs operations that another broker has sent to this one, and calls reply once with their
// results, in the same order.
func (s *Store) Serve(ops []sharestate.Operation, reply func([]sharestate.Result)) {
	runAll(ops, s.serve, reply)
}

// runAll starts each operation with run, which may deliver its result later and from any goroutine.
// Once all have ended, it calls reply with their results, in the order of ops.
func runAll(ops []sharestate.Operation, run func(*sharestate.Operation, func(sharestate.Result)), reply func([]sharestate.Result)) {
	results := make([]sharestate.Result, len(ops))
	var unfinished atomic.Int64
	unfinished.Store(int64(len(ops)) + 1) // the loop counts as one, so that reply is also called without ops
	finishOne := func() {
		left := unfinished.Add(-1)
		if left == 0 {
			reply(results)
		}
	}
	for i := range ops {
		run(&ops[i], func(r sharestate.Result) {
			results[i] = r
			finishOne()
		})
	}
	finishOne()
}

// serve runs an operation on this broker, and calls done with its result. An Inspect is served at once,
// as the partition's leader. All others go to the share coordinator.
func (s *Store) serve(op *sharestate.Operation, done func(sharestate.Result)) {
	if op.Action == sharestate.Inspect {
		done(s.inspect(op))
		return
	}
	run := func(core *sharestore.Core, nowMs int64) { core.Do(nowMs, op, done) }
	// The caller may hold a lock that done takes.
	refuse := func(err error) { go done(sharestate.Result{Err: err}) }
	if op.Action == sharestate.Write {
		// A write succeeds only by an append, which fails on a replaced coordinator.
		s.shell.Do(op.Key.String(), run, refuse)
		return
	}
	// The others may be served from memory, which is outdated on a replaced coordinator.
	s.shell.DoAsConfirmedLeader(op.Key.String(), run, refuse)
}

// send takes an operation to the broker that serves it, which may be this one, and calls done with the
// result. It does not retry. Except for an Inspect, it calls done from another goroutine, so the caller
// may hold a lock that done takes.
func (s *Store) send(op *sharestate.Operation, done func(sharestate.Result)) {
	p := s.servingPartition(op)
	switch {
	case p == nil || p.Leader == metadata.NoLeader:
		go done(sharestate.Result{Err: kerr.LeaderNotAvailable})
	case p.Leader == s.cfg.BrokerID:
		s.serve(op, done)
	default:
		s.linkTo(p.Leader).add(op, done)
	}
}

// servingPartition returns the partition whose leader serves an operation, or nil if it is unknown: for
// an Inspect the key's own partition, and otherwise the key's partition of __share_group_state.
func (s *Store) servingPartition(op *sharestate.Operation) *metadata.Partition {
	if op.Action == sharestate.Inspect {
		return s.partitionOf(op.Key)
	}
	return s.cfg.Cluster.Load().Partition(sharestate.Topic, s.PartitionFor(op.Key.String()))
}

// linkTo returns the link that sends operations to a broker, and creates it at the first call.
func (s *Store) linkTo(broker int32) *link {
	l, found := s.links.Load(broker)
	if !found {
		l, _ = s.links.LoadOrStore(broker, &link{peers: s.cfg.Peers, broker: broker})
	}
	return l.(*link)
}

// attempt sends each operation once, and waits for all results. If ctx ends first, every result is
// REQUEST_TIMED_OUT, although some operations may have been applied.
func (s *Store) attempt(ctx context.Context, ops []sharestate.Operation) []sharestate.Result {
	done := make(chan []sharestate.Result, 1)
	if ctx.Err() == nil {
		runAll(ops, s.send, func(r []sharestate.Result) { done <- r })
	}
	select {
	case r := <-done:
		return r
	case <-ctx.Done():
		return slices.Repeat([]sharestate.Result{{Err: kerr.RequestTimedOut}}, len(ops))
	}
}

// Do runs operations, and returns the last result of each. It repeats the failed ones until they
// succeed, are fenced, or retryFor has passed. It takes at most confirmTimeout in all.
func (s *Store) Do(ctx context.Context, ops []sharestate.Operation, retryFor time.Duration) []sharestate.Result {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	deadline := time.Now().Add(retryFor)
	results := s.attempt(ctx, ops)
	for {
		var again []sharestate.Operation
		var indexes []int // of again in ops
		for i, r := range results {
			if r.Err != nil && !isFenced(r.Err) {
				again = append(again, ops[i])
				indexes = append(indexes, i)
			}
		}
		if len(again) == 0 || time.Now().After(deadline) {
			return results
		}
		mayRetry := wait.For(ctx, retryBackoff)
		if !mayRetry {
			return results
		}
		for i, r := range s.attempt(ctx, again) {
			results[indexes[i]] = r
		}
	}
}

// administerRetry is how long the group coordinator's operations are repeated.
const administerRetry = 5 * time.Second

// Administer runs the group coordinator's operations, such as creations, resets and deletions, like
// Do. First it starts creating __share_group_state if that does not exist, and completes the resets
// with their partitions' log positions.
func (s *Store) Administer(ctx context.Context, ops []sharestate.Operation) []sharestate.Result {
	if len(ops) > 0 && s.cfg.Cluster.Load().Topic(sharestate.Topic) == nil {
		s.cfg.CreateTopic()
	}
	return s.Do(ctx, s.withLogPositions(ctx, ops), administerRetry)
}

// inspectTimeout is how long a leader that does not respond delays a reset.
const inspectTimeout = 2 * time.Second

// withLogPositions returns a copy of ops in which each reset that needs it is completed with what its
// partition's leader knows: the leader epoch at the new start offset, and the log start offset. A reset
// whose leader does not respond within inspectTimeout stays as it is.
func (s *Store) withLogPositions(ctx context.Context, ops []sharestate.Operation) []sharestate.Operation {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	completed := slices.Clone(ops)
	// Each has its own attempt, so that one unresponsive leader does not fail those of the others.
	var inspections sync.WaitGroup
	for i, op := range ops {
		if !needsLogPosition(op) {
			continue
		}
		inspections.Go(func() {
			inspect := sharestate.Operation{Action: sharestate.Inspect, Key: op.Key, State: op.State}
			result := s.attempt(ctx, []sharestate.Operation{inspect})[0]
			completed[i].State = withLogPosition(op.State, result.Status)
		})
	}
	inspections.Wait()
	return completed
}

// StatePartitionsInUse returns the partition count by which this broker assigns share partitions to
// __share_group_state.
func (s *Service) StatePartitionsInUse() int32 { return s.cfg.Store.shell.PartitionsInUse() }
