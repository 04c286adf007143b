package interop

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
)

const (
	copiedTopic          = "copied"
	copyingID            = "copying" // the group and the transactional id
	copyingTimeout       = 20 * time.Second
	recordsPerCopy       = 200
	copyingPatience      = patience
	transactionsPerPhase = 5
)

// txnCopier is an application that copies a test load's records to another topic while the cluster
// changes. It commits its offsets in the same transactions, and aborts some of them.
type txnCopier struct {
	t    *testing.T
	c    *cluster.Cluster
	from string
	end  func()

	mu            sync.Mutex
	committed     int
	sessionErrors []error
}

// startTxnCopier starts the application. The target topic has as many partitions as the source.
func startTxnCopier(t *testing.T, c *cluster.Cluster, from string) *txnCopier {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	a := &txnCopier{t: t, c: c, from: from}
	var working sync.WaitGroup
	a.end = func() {
		cancel()
		working.Wait()
	}
	t.Cleanup(a.end)
	working.Go(func() {
		for ctx.Err() == nil {
			if err := a.runSession(ctx); err != nil && ctx.Err() == nil {
				a.mu.Lock()
				a.sessionErrors = append(a.sessionErrors, err)
				a.mu.Unlock()
			}
		}
	})
	return a
}

// runSession copies records until an error occurs. A new session then takes over, as a restarted
// application would.
func (a *txnCopier) runSession(ctx context.Context) error {
	s, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(a.c.Seeds()...), kgo.TransactionalID(copyingID), kgo.TransactionTimeout(copyingTimeout), kgo.ConsumerGroup(copyingID),
		kgo.ConsumeTopics(a.from), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(copiedTopic), kgo.SessionTimeout(10*time.Second), kgo.MetadataMinAge(50*time.Millisecond), kgo.AlwaysRetryEOF(),
		kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(30*time.Second))
	if err != nil {
		return err
	}
	defer s.Close()
	for ctx.Err() == nil {
		polled, done := context.WithTimeout(ctx, time.Second)
		fetches := s.PollRecords(polled, recordsPerCopy)
		done()
		if fetches.NumRecords() == 0 {
			continue
		}
		if err := a.transact(ctx, s, fetches); err != nil {
			return err
		}
	}
	return nil
}

func (a *txnCopier) transact(ctx context.Context, s *kgo.GroupTransactSession, fetches kgo.Fetches) error {
	if err := s.Begin(); err != nil {
		return err
	}
	ctx, done := context.WithTimeout(ctx, copyingPatience)
	defer done()
	var mu sync.Mutex
	var failed error
	fetches.EachRecord(func(r *kgo.Record) {
		s.Produce(ctx, &kgo.Record{Partition: r.Partition, Value: r.Value}, func(_ *kgo.Record, err error) {
			mu.Lock()
			defer mu.Unlock()
			failed = errors.Join(failed, err)
		})
	})
	if err := s.Client().Flush(ctx); err != nil {
		return err
	}
	committed, err := s.End(ctx, kgo.TransactionEndTry(failed == nil && rand.IntN(8) != 0))
	if committed && err == nil {
		a.mu.Lock()
		a.committed++
		a.mu.Unlock()
	}
	if err != nil || failed != nil {
		return errors.Join(err, failed)
	}
	return nil
}

func (a *txnCopier) commits() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.committed
}

// awaitProgress waits until some more transactions are committed.
func (a *txnCopier) awaitProgress(when string) {
	a.t.Helper()
	least := a.commits() + transactionsPerPhase
	if !assert.Eventually(a.t, func() bool { return a.commits() >= least }, copyingPatience, 20*time.Millisecond, "transactions are committed %s", when) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.t.Fatalf("a copier's sessions ended by: %v", a.sessionErrors)
	}
}

// verify waits until everything is copied after the load has ended, and compares the topics.
func (a *txnCopier) verify() {
	a.t.Helper()
	in := history.ReadAll(a.t, a.c.Seeds(), a.from)
	client, err := kgo.NewClient(kgo.SeedBrokers(a.c.Seeds()...), kgo.MetadataMinAge(50*time.Millisecond), kgo.AlwaysRetryEOF())
	require.NoError(a.t, err)
	defer client.Close()
	adm := kadm.NewClient(client)
	copied := func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		stored, err := adm.FetchOffsets(ctx, copyingID)
		for p, log := range in {
			if at, found := stored.Lookup(a.from, p); err != nil || !found || at.At <= log[len(log)-1].Offset {
				return false
			}
		}
		return true
	}
	// On a busy machine the copier is far behind the load, so there is no overall deadline. The
	// test fails only if the copier stops making progress.
	for commits, since := a.commits(), time.Now(); !copied(); time.Sleep(100 * time.Millisecond) {
		if now := a.commits(); now > commits {
			commits, since = now, time.Now()
		}
		if !assert.Less(a.t, time.Since(since), copyingPatience, "everything is copied") {
			break
		}
	}
	a.end()
	out := map[int32][]history.Read{}
	history.ReadCommitted(a.t, a.c.Seeds(), copiedTopic, func(r *kgo.Record) {
		out[r.Partition] = append(out[r.Partition], history.Read{Name: history.NameOf(r.Value), Offset: r.Offset})
	})
	assert.Empty(a.t, history.JudgeCopies(in, out))
	a.t.Logf("%d transactions committed; sessions ended by: %v", a.committed, a.sessionErrors)
}
