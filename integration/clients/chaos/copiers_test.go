package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

const (
	transactionTimeout = 10 * time.Second
	perTransaction     = 100
)

// copiers are clients that copy the load topic to another topic, partition by partition, in
// transactions that also commit the offsets. A copied value holds two identifiers of type
// history.Name: the source record's and a new one for the copy. The copiers of one library form a
// group, and their output topic has the group's name.
type copiers struct {
	name            string
	library         copierLibrary
	targetCluster   *testCluster
	requestRecorder *recorder
	ctx             context.Context
	cancel          context.CancelFunc
	working         sync.WaitGroup
	// Each value sent on abandon makes one franz-go copier abandon its session with an open
	// transaction.
	abandon chan struct{}

	mu            sync.Mutex
	transactions  []history.Transaction
	faults        []string
	zombies       int // abandoned sessions that tried to commit after they were replaced
	sessionErrors map[string]int
}

// copierLibrary describes the copiers of one client library.
type copierLibrary struct {
	topic   string // the output topic, and also the group id
	copiers int
	run     func(c *copiers, number uint32) // copies until c.ctx is done
	// verbatim is set if values are copied unchanged, without a second history.Name for the copy.
	verbatim bool
	// the minimum number of committed transactions per injected fault
	minTxnsPerFault int
}

var (
	franzCopiers  = copierLibrary{topic: "copied", copiers: copierCount, run: copyWithFranz, minTxnsPerFault: 2}
	saramaCopiers = copierLibrary{topic: "copied-by-sarama", copiers: 2, run: copyWithSarama, minTxnsPerFault: 2}
)

// startCopiers starts copiers, each of which runs in a goroutine of its own.
func startCopiers(t testing.TB, w *testCluster, l *recorder, of copierLibrary) *copiers {
	name := of.topic
	c := &copiers{name: name, library: of, targetCluster: w, requestRecorder: l, abandon: make(chan struct{}), sessionErrors: map[string]int{}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	cluster.CreateTopic(t, w, name, w.partitions, replicas)
	w.WaitWhole(t, name, w.partitions, replicas)
	t.Cleanup(c.stop)
	for i := range of.copiers {
		c.working.Go(func() { of.run(c, uint32(i+1)) })
	}
	return c
}

// id is the transactional id of one copier.
func (c *copiers) id(number uint32) string { return c.name + "-" + strconv.Itoa(int(number)) }

// countError counts the error that ended a copier's session.
func (c *copiers) countError(err error) {
	if err == nil {
		return
	}
	what := err.Error()
	if lost, ok := errors.AsType[*net.OpError](err); ok {
		// leave out the addresses, so that equal errors are counted together
		what = lost.Op + ": " + lost.Err.Error()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sessionErrors[what]++
}

func (c *copiers) stop() {
	c.cancel()
	c.working.Wait()
}

// copyOf returns the value that a copier writes for a source value: the source's history.Name
// followed by the copy's own.
func copyOf(value []byte, own history.Name) []byte {
	return own.AppendTo(append([]byte(nil), value[:history.NameSize]...))
}

func (c *copiers) recordTransaction(t history.Transaction) {
	if len(t.Records) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.transactions = append(c.transactions, t)
}

// countByOutcome returns the number of transactions by outcome.
func (c *copiers) countByOutcome() (fates [3]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.transactions {
		fates[t.Fate]++
	}
	return fates
}

// copier is a franz-go copier. It keeps its transactional id across sessions.
type copier struct {
	*copiers
	number uint32
	own    uint64 // the number of the last record that the copier wrote
	zombie *txnSession
}

// txnSession is one session of a copier.
type txnSession struct {
	*kgo.GroupTransactSession
	open history.Transaction
}

func copyWithFranz(c *copiers, number uint32) { (&copier{copiers: c, number: number}).run() }

func (c *copier) run() {
	for c.ctx.Err() == nil {
		s, err := kgo.NewGroupTransactSession(c.targetCluster.throughTap(c.requestRecorder, kgo.TransactionalID(c.id(c.number)), kgo.TransactionTimeout(transactionTimeout),
			kgo.ConsumerGroup(c.name), kgo.ConsumeTopics(loadTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(c.name), kgo.HeartbeatInterval(memberHeartbeat), kgo.SessionTimeout(memberSession),
			kgo.RebalanceTimeout(4*time.Second), kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond), kgo.UnknownTopicRetries(-1),
			kgo.RequestTimeoutOverhead(3*time.Second), kgo.RecordDeliveryTimeout(15*time.Second))...)
		if err != nil {
			c.recordViolation("%v", err)
			return
		}
		c.countError(c.copy(&txnSession{GroupTransactSession: s}))
	}
	if c.zombie != nil {
		c.zombie.Close()
	}
}

func (c *copiers) recordViolation(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = append(c.faults, fmt.Sprintf(format, args...))
}

var errAbandoned = errors.New("left behind")

// copy copies until an error occurs, like an application that relies on a supervisor to restart it.
func (c *copier) copy(s *txnSession) (err error) {
	defer func() {
		if !errors.Is(err, errAbandoned) {
			s.Close()
		}
	}()
	for c.ctx.Err() == nil {
		polled, done := context.WithTimeout(c.ctx, time.Second)
		fetches := s.PollRecords(polled, perTransaction)
		done()
		var err error
		switch {
		case fetches.NumRecords() > 0:
			err = c.transact(s, fetches)
		case c.zombie != nil:
			// The abandoned session (the zombie) keeps its partitions until it is closed, so the
			// new session may never get records for a transaction. Fence the zombie with
			// InitProducerId alone.
			_, _, err = s.Client().ProducerID(c.ctx)
		}
		if err != nil {
			return err
		}
		c.resumeZombie()
	}
	return nil
}

// transact copies what was fetched in one transaction, which it aborts now and then.
func (c *copier) transact(s *txnSession, fetches kgo.Fetches) error {
	if err := s.Begin(); err != nil {
		return err
	}
	ctx, done := context.WithTimeout(c.ctx, 30*time.Second)
	defer done()
	s.open = history.Transaction{ID: c.id(c.number)}
	var failed error
	var mu sync.Mutex
	fetches.EachRecord(func(r *kgo.Record) {
		c.own++
		own := history.Name{Producer: c.number, Number: c.own}
		s.open.Records = append(s.open.Records, history.Placed{Name: own, Partition: r.Partition})
		s.Produce(ctx, &kgo.Record{Partition: r.Partition, Value: copyOf(r.Value, own)}, func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			if failed == nil {
				failed = err
			}
		})
	})
	if err := s.Client().Flush(ctx); err != nil {
		c.recordTransaction(s.open)
		return err
	}
	select {
	case <-c.abandon:
		if c.zombie == nil {
			c.zombie = s
			return errAbandoned
		}
	default:
	}
	committed, err := s.End(ctx, kgo.TransactionEndTry(failed == nil && rand.IntN(8) != 0))
	switch {
	case err != nil: // the outcome is unknown
	case committed:
		s.open.Fate = history.Done
	default:
		s.open.Fate = history.Refused
	}
	c.recordTransaction(s.open)
	return errors.Join(err, failed)
}

// resumeZombie lets an abandoned session try to commit its open transaction. Another session has
// initialized the transactional id by now, so the attempt must fail.
func (c *copier) resumeZombie() {
	if c.zombie == nil {
		return
	}
	ctx, done := context.WithTimeout(c.ctx, 15*time.Second)
	defer done()
	if committed, err := c.zombie.End(ctx, kgo.TryCommit); committed && err == nil {
		c.recordViolation("a zombie of %s could commit", c.id(c.number))
	}
	c.zombie.Close()
	c.zombie.open.Fate = history.Refused
	c.recordTransaction(c.zombie.open)
	c.zombie = nil
	c.mu.Lock()
	c.zombies++
	c.mu.Unlock()
}

// check compares the output with the recorded transactions and with the input.
func (c *copiers) check(t testing.TB, in map[int32][]history.Read) []string {
	t.Helper()
	own, from := map[int32][]history.Read{}, map[int32][]history.Read{}
	history.ReadCommitted(t, c.targetCluster.Seeds(), c.name, func(r *kgo.Record) {
		require.GreaterOrEqual(t, len(r.Value), history.NameSize)
		from[r.Partition] = append(from[r.Partition], history.Read{Name: history.NameOf(r.Value), Offset: r.Offset})
		if c.library.verbatim {
			return
		}
		require.Len(t, r.Value, 2*history.NameSize)
		own[r.Partition] = append(own[r.Partition], history.Read{Name: history.NameOf(r.Value[history.NameSize:]), Offset: r.Offset})
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	faults := append([]string(nil), c.faults...)
	if !c.library.verbatim {
		faults = append(faults, history.JudgeTransactions(c.transactions, own)...)
	}
	return append(faults, history.JudgeCopies(in, from)...)
}
