package sharing

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog"
	"barnabas/broker/coordinator"
	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/record"
	"barnabas/internal/engine/peerclient"
	"barnabas/internal/engine/sharestore"
	"barnabas/internal/sharestate"
)

// StoreConfig connects a Store to its broker.
type StoreConfig struct {
	BrokerID   int32
	Replicas   *partition.Manager
	Cluster    *metadata.Cache
	Peers      *peerclient.Pool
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

// NewStore returns a Store, which stops with its Service.
func NewStore(cfg StoreConfig) *Store {
	s := &Store{cfg: cfg}
	core := sharestore.Config{UpdatesPerSnapshot: cfg.UpdatesPerSnapshot, PruneRecords: pruneRecords, LeaderEpoch: func(key sharestate.Key) int32 {
		if p := s.partitionOf(key); p != nil {
			return p.LeaderEpoch
		}
		return sharestate.None
	}}
	s.shell = coordinator.New(coordinator.Config[*sharestore.Core]{
		NewCore:   func(int32) *sharestore.Core { return sharestore.NewCore(core) },
		NewLoader: func() coordinator.Loader[*sharestore.Core] { return sharestore.NewLoader(cfg.Limits) },
		Take:      s.take, Reload: true, Partitions: cfg.Partitions, Now: time.Now, Log: cfg.Log,
	}, cfg.Topic)
	s.shell.Every(cfg.PruneInterval, (*sharestore.Core).Prune)
	return s
}

// Close waits for the appends in flight, which end at once when the replicas are closed.
func (s *Store) Close() { s.shell.Close() }

func (s *Store) take(shard *coordinator.Shard[*sharestore.Core], core *sharestore.Core) coordinator.Effects {
	out, below := core.Take()
	if below > 0 {
		shard.Go(func(ctx context.Context) func(*sharestore.Core, int64) {
			s.prune(ctx, commitlog.TopicPartition{Topic: sharestate.Topic, Partition: shard.Partition()}, below)
			return func(*sharestore.Core, int64) {}
		})
	}
	return out
}

// prune flushes first, or a power cut could lose the new snapshots after the old ones are deleted.
// After a failure, the next prune deletes the records.
func (s *Store) prune(ctx context.Context, tp commitlog.TopicPartition, below int64) {
	if replica := s.cfg.Replicas.Partition(tp.Topic, tp.Partition); replica != nil {
		if log := replica.Log(); log != nil && log.Flush() == nil && ctx.Err() == nil {
			s.cfg.Replicas.DeleteRecords(map[commitlog.TopicPartition]int64{tp: below}, 0, func(map[commitlog.TopicPartition]partition.DeleteRecordsResult) {})
		}
	}
}

func (s *Store) partitionOf(key sharestate.Key) *metadata.Partition {
	if t := s.cfg.Cluster.Load().TopicByID(key.TopicID); t != nil {
		return t.Partition(key.Partition)
	}
	return nil
}

// PartitionFor returns the partition of __share_group_state for a sharestate.Key in its text form.
func (s *Store) PartitionFor(key string) int32 { return s.shell.PartitionFor(key) }

// Serve runs operations from another broker.
func (s *Store) Serve(ops []sharestate.Operation, reply func([]sharestate.Result)) {
	runAll(ops, s.serve, reply)
}

func runAll(ops []sharestate.Operation, run func(*sharestate.Operation, func(sharestate.Result)), reply func([]sharestate.Result)) {
	results := make([]sharestate.Result, len(ops))
	var left atomic.Int64
	left.Store(int64(len(ops)) + 1)
	ended := func() {
		if left.Add(-1) == 0 {
			reply(results)
		}
	}
	for i := range ops {
		run(&ops[i], func(r sharestate.Result) {
			results[i] = r
			ended()
		})
	}
	ended()
}

func (s *Store) serve(op *sharestate.Operation, done func(sharestate.Result)) {
	do := s.shell.DoAsConfirmedLeader
	switch op.Action {
	case sharestate.Inspect:
		done(s.inspect(op))
		return
	case sharestate.Write:
		do = s.shell.Do
	}
	do(op.Key.String(), func(core *sharestore.Core, nowMs int64) { core.Do(nowMs, op, done) }, func(err error) { go done(sharestate.Result{Err: err}) })
}

// send makes one attempt. Except for Inspect, it calls done from another goroutine.
func (s *Store) send(op *sharestate.Operation, done func(sharestate.Result)) {
	var p *metadata.Partition
	if op.Action == sharestate.Inspect {
		p = s.partitionOf(op.Key)
	} else {
		p = s.cfg.Cluster.Load().Partition(sharestate.Topic, s.PartitionFor(op.Key.String()))
	}
	switch {
	case p == nil || p.Leader == metadata.NoLeader:
		go done(sharestate.Result{Err: kerr.LeaderNotAvailable})
	case p.Leader == s.cfg.BrokerID:
		s.serve(op, done)
	default:
		l, found := s.links.Load(p.Leader)
		if !found {
			l, _ = s.links.LoadOrStore(p.Leader, &link{peers: s.cfg.Peers, broker: p.Leader})
		}
		l.(*link).add(op, done)
	}
}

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

// Do runs operations, and repeats those that fail until they are fenced or retryFor has passed.
func (s *Store) Do(ctx context.Context, ops []sharestate.Operation, retryFor time.Duration) []sharestate.Result {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	deadline := time.Now().Add(retryFor)
	for results := s.attempt(ctx, ops); ; {
		var again []sharestate.Operation
		var places []int
		for i, r := range results {
			if r.Err != nil && !isFenced(r.Err) {
				again, places = append(again, ops[i]), append(places, i)
			}
		}
		if len(again) == 0 || time.Now().After(deadline) || !pause(ctx) {
			return results
		}
		for i, r := range s.attempt(ctx, again) {
			results[places[i]] = r
		}
	}
}

// Administer is Do for the group coordinator, whose first operation creates the topic.
func (s *Store) Administer(ctx context.Context, ops []sharestate.Operation) []sharestate.Result {
	if len(ops) > 0 && s.cfg.Cluster.Load().Topic(sharestate.Topic) == nil {
		s.cfg.CreateTopic()
	}
	return s.Do(ctx, s.withLogPositions(ctx, ops), 5*time.Second)
}

// inspectTimeout is how long a leader that does not respond delays a reset.
const inspectTimeout = 2 * time.Second

// withLogPositions completes the resets that ask for it with what the partitions' leaders know: the
// epoch at the new start offset, without which a truncation would go unnoticed, and the log start offset.
// A partition without a leader can still be reset. Its next leader adds the epoch at the first fetch.
func (s *Store) withLogPositions(ctx context.Context, ops []sharestate.Operation) []sharestate.Operation {
	var inspections []sharestate.Operation
	var resets []*sharestate.State
	ops = slices.Clone(ops)
	for i, op := range ops {
		if op.Action == sharestate.Reset && op.State.LeaderEpoch == sharestate.None && op.State.Start != sharestate.None {
			inspections = append(inspections, sharestate.Operation{Action: sharestate.Inspect, Key: op.Key, State: op.State})
			resets = append(resets, &ops[i].State)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	// Each waits for itself, so that one silent leader does not cost the others their epochs.
	var waiting sync.WaitGroup
	for i, reset := range resets {
		waiting.Go(func() {
			status := s.attempt(ctx, inspections[i:i+1])[0].Status
			if status == nil {
				return
			}
			if status.StartEpoch != nil {
				reset.LogEpoch = *status.StartEpoch
			}
			if status.LogStart > reset.Start {
				reset.Floor = status.LogStart
			}
		})
	}
	waiting.Wait()
	return ops
}
