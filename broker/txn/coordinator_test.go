package txn

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// fakeCluster fakes the transaction topic, the producer id allocator and a cluster of two brokers.
// Broker 1 coordinates every id, and broker 2 leads every partition.
type fakeCluster struct {
	mu             sync.Mutex
	logs           map[int32][]record.Batch
	next           int64
	markers        [][]*Marker // the markers of each WriteTxnMarkers request
	verifyRequests [][]*PartitionsRequest
	hold           chan struct{} // if not nil, requests to broker 2 block until it is closed
	coord          int32
}

func (m *fakeCluster) Append(p int32, batch []byte, _ coordinator.Terms, done func(int64, error)) {
	m.mu.Lock()
	m.logs[p] = append(m.logs[p], record.Batch(batch))
	m.mu.Unlock()
	done(0, nil)
}

func (*fakeCluster) Began(int32)                         {}
func (*fakeCluster) Ended(int32)                         {}
func (*fakeCluster) Leads(int32) bool                    { return true }
func (*fakeCluster) Confirm(context.Context, int32) bool { return true }
func (*fakeCluster) Replaced(int32) bool                 { return false }

func (m *fakeCluster) Read(_ context.Context, p int32, each func(record.Entry)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, b := range m.logs[p] {
		each(record.Entry(b))
	}
	return nil
}

func (m *fakeCluster) Next(context.Context) (int64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.next++
	return m.next, nil
}

func (m *fakeCluster) Leader(tp topicref.TopicPartition) (int32, bool) {
	return 2, tp.Topic != "deleted" && tp.Topic != "untold"
}

func (m *fakeCluster) Deleted(_ context.Context, tp topicref.TopicPartition) bool {
	return tp.Topic == "deleted"
}

func (m *fakeCluster) Coordinator(int32) int32 { return m.coord }

func (m *fakeCluster) wait(ctx context.Context) error {
	if m.hold == nil {
		return nil
	}
	select {
	case <-m.hold:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *fakeCluster) WriteMarkers(ctx context.Context, _ int32, markers []*Marker) [][]error {
	m.mu.Lock()
	m.markers = append(m.markers, markers)
	m.mu.Unlock()
	err := m.wait(ctx)
	results := make([][]error, len(markers))
	for i := range results {
		results[i] = make([]error, len(markers[i].Partitions))
		for j := range results[i] {
			results[i][j] = err
		}
	}
	return results
}

func (m *fakeCluster) Verify(ctx context.Context, _ int32, reqs []*PartitionsRequest) [][]error {
	m.mu.Lock()
	m.verifyRequests = append(m.verifyRequests, reqs)
	m.mu.Unlock()
	err := m.wait(ctx)
	results := make([][]error, len(reqs))
	for i := range results {
		results[i] = []error{err}
	}
	return results
}

func quietLog() *logrus.Entry {
	l := logrus.New()
	l.SetOutput(io.Discard)
	return logrus.NewEntry(l)
}

func newFakeCluster() *fakeCluster { return &fakeCluster{logs: map[int32][]record.Batch{}, coord: 1} }

func (m *fakeCluster) coordinator(t *testing.T) *Coordinator { return m.coordinatorOver(t, m) }

func (m *fakeCluster) coordinatorOver(t *testing.T, topic coordinator.Topic) *Coordinator {
	c := New(Config{
		BrokerID: 1, Core: CoreConfig{MaxTimeoutMs: 900_000, IDExpirationMs: time.Hour.Milliseconds()}, AbortCheck: 5 * time.Millisecond, ExpiryCheck: time.Hour,
		Partitions: func() (int32, bool) { return 3, true }, Now: time.Now, Log: quietLog(),
	}, topic, m, m)
	t.Cleanup(c.Close)
	return c
}

// awaitResponse waits for the response to a request.
func awaitResponse[T any](t *testing.T, ask func(reply func(T))) T {
	t.Helper()
	got := make(chan T, 1)
	ask(func(x T) { got <- x })
	select {
	case x := <-got:
		return x
	case <-time.After(time.Minute):
		t.Fatal("no response")
		panic("unreachable")
	}
}

func initProducer(t *testing.T, c *Coordinator, id string, timeoutMs int32) InitResult {
	return awaitResponse(t, func(reply func(InitResult)) { c.Init(&InitRequest{ID: id, TimeoutMs: timeoutMs}, reply) })
}

func leadAll(t *testing.T, c *Coordinator, epoch int32) {
	for p := range int32(3) {
		c.Lead(p, epoch)
	}
	require.Eventually(t, func() bool {
		return awaitResponse(t, func(reply func(error)) {
			c.List(&ListRequest{LongerMs: -1}, func(_ []Listed, err error) { reply(err) })
		}) == nil
	}, time.Minute, time.Millisecond)
}

func stateOf(t *testing.T, c *Coordinator, id string) string {
	d := awaitResponse(t, func(reply func(Description)) { c.Describe(id, reply) })
	if d.Err != nil {
		return d.Err.Error()
	}
	return d.State.String()
}

func TestAReelectedCoordinatorResumesFromItsLog(t *testing.T) {
	m := newFakeCluster()
	m.hold = make(chan struct{})
	c := m.coordinator(t)
	assert.ErrorIs(t, initProducer(t, c, "id", 60_000).Err, kerr.NotCoordinator)
	leadAll(t, c, 0)
	p := initProducer(t, c, "id", 60_000)
	require.NoError(t, p.Err)
	require.NoError(t, awaitResponse(t, func(reply func(error)) {
		c.AddPartitions(&PartitionsRequest{ID: "id", Producer: p.Producer, Partitions: []topicref.TopicPartition{p0}}, reply)
	}))
	require.NoError(t, awaitResponse(t, func(reply func(error)) {
		c.End(&EndRequest{ID: "id", Producer: p.Producer, Commit: true}, reply)
	}))
	assert.Equal(t, "PrepareCommit", stateOf(t, c, "id"))
	c.Resign(c.PartitionFor("id"))
	assert.ErrorIs(t, initProducer(t, c, "id", 60_000).Err, kerr.NotCoordinator)
	leadAll(t, c, 7)
	assert.Equal(t, "PrepareCommit", stateOf(t, c, "id"))
	close(m.hold)
	require.Eventually(t, func() bool { return stateOf(t, c, "id") == "CompleteCommit" }, time.Minute, time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	last := m.markers[len(m.markers)-1]
	assert.Equal(t, int32(7), last[len(last)-1].CoordinatorEpoch)
}

// deposedTopic is a topic whose leader has changed without this broker knowing.
type deposedTopic struct {
	*fakeCluster
	since atomic.Bool
}

func (d *deposedTopic) Leads(int32) bool                  { return !d.since.Load() }
func (*deposedTopic) Confirm(context.Context, int32) bool { return false }

// A coordinator that was replaced without noticing still has the previous transaction in memory. If
// it responded from that state, it would tell a producer that the transaction now open at the new
// coordinator is committed, and it would allow writes to a finished transaction.
func TestAReplacedCoordinatorRefusesEndTxnAndVerification(t *testing.T) {
	d := &deposedTopic{fakeCluster: newFakeCluster()}
	c := d.coordinatorOver(t, d)
	leadAll(t, c, 0)
	p := initProducer(t, c, "id", 60_000)
	req := &PartitionsRequest{ID: "id", Producer: p.Producer, Partitions: []topicref.TopicPartition{p0}}
	end := func() error {
		return awaitResponse(t, func(reply func(error)) { c.End(&EndRequest{ID: "id", Producer: p.Producer, Commit: true}, reply) })
	}
	verify := func() error { return awaitResponse(t, func(reply func([]error)) { c.Verify(req, reply) })[0] }
	require.NoError(t, awaitResponse(t, func(reply func(error)) { c.AddPartitions(req, reply) }))
	require.NoError(t, verify())
	require.NoError(t, end())
	require.Eventually(t, func() bool { return stateOf(t, c, "id") == "CompleteCommit" }, time.Minute, time.Millisecond)
	require.NoError(t, end(), "it is repeated")
	d.since.Store(true)
	require.ErrorIs(t, end(), kerr.NotCoordinator)
	require.ErrorIs(t, verify(), kerr.NotCoordinator)
}

func TestTheCoordinatorAbortsTimedOutTransactionsInTheBackground(t *testing.T) {
	m := newFakeCluster()
	c := m.coordinator(t)
	leadAll(t, c, 0)
	p := initProducer(t, c, "id", 20)
	require.NoError(t, awaitResponse(t, func(reply func(error)) {
		c.AddPartitions(&PartitionsRequest{ID: "id", Producer: p.Producer, Partitions: []topicref.TopicPartition{p0}}, reply)
	}))
	require.Eventually(t, func() bool { return stateOf(t, c, "id") == "CompleteAbort" }, time.Minute, time.Millisecond)
}

func TestOneRequestToABrokerIsUnderwayAtATime(t *testing.T) {
	m := newFakeCluster()
	m.hold, m.coord = make(chan struct{}), 2
	c := m.coordinator(t)
	const n = 50
	answers := make(chan error, 2*n)
	ask := func(id string) {
		c.Confirm(&PartitionsRequest{ID: id, Partitions: []topicref.TopicPartition{p0}}, func(errs []error) { answers <- errs[0] })
	}
	for i := range n {
		ask(fmt.Sprint("id", i))
	}
	ask("id0")
	close(m.hold)
	for range n + 1 {
		require.NoError(t, <-answers)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	assert.LessOrEqual(t, len(m.verifyRequests), 4)
	for _, reqs := range m.verifyRequests {
		seen := map[string]bool{}
		for _, r := range reqs {
			assert.False(t, seen[r.ID], "an id is in a request once")
			seen[r.ID] = true
		}
	}
}

func TestVerificationReportsFencingAsInvalidProducerEpoch(t *testing.T) {
	m := newFakeCluster()
	c := m.coordinator(t)
	leadAll(t, c, 0)
	p := initProducer(t, c, "id", 60_000)
	p.Producer.Epoch++
	errs := awaitResponse(t, func(reply func([]error)) {
		c.Confirm(&PartitionsRequest{ID: "id", Producer: p.Producer, Partitions: []topicref.TopicPartition{p0}}, reply)
	})
	assert.ErrorIs(t, errs[0], kerr.InvalidProducerEpoch)
	m.coord = NoBroker
	errs = awaitResponse(t, func(reply func([]error)) {
		c.Confirm(&PartitionsRequest{ID: "id", Producer: p.Producer, Partitions: []topicref.TopicPartition{p0}}, reply)
	})
	assert.ErrorIs(t, errs[0], kerr.CoordinatorNotAvailable)
}

func TestCloseCompletesWhatIsUnderway(t *testing.T) {
	m := newFakeCluster()
	m.hold, m.coord = make(chan struct{}), 2
	c := m.coordinator(t)
	leadAll(t, c, 0)
	p := initProducer(t, c, "id", 60_000)
	require.NoError(t, awaitResponse(t, func(reply func(error)) {
		c.AddPartitions(&PartitionsRequest{ID: "id", Producer: p.Producer, Partitions: []topicref.TopicPartition{p0, {Topic: "deleted", Partition: 0}}}, reply)
	}))
	require.NoError(t, awaitResponse(t, func(reply func(error)) { c.End(&EndRequest{ID: "id", Producer: p.Producer}, reply) }))
	asked := make(chan []error, 1)
	c.Confirm(&PartitionsRequest{ID: "id", Partitions: []topicref.TopicPartition{p0}}, func(errs []error) { asked <- errs })
	c.Close()
	assert.Error(t, (<-asked)[0])
	assert.ErrorIs(t, initProducer(t, c, "id", 60_000).Err, kerr.NotCoordinator)
}

func TestAMarkerIsLeftOutOnlyForAPartitionThatZooKeeperDoesNotHave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster().coordinator(t)
		leadAll(t, c, 0)
		for topic, state := range map[string]string{"deleted": "CompleteCommit", "untold": "PrepareCommit"} {
			p := initProducer(t, c, topic, 60_000).Producer
			require.NoError(t, awaitResponse(t, func(reply func(error)) {
				c.AddPartitions(&PartitionsRequest{ID: topic, Producer: p, Partitions: []topicref.TopicPartition{{Topic: topic}}}, reply)
			}))
			require.NoError(t, awaitResponse(t, func(reply func(error)) { c.End(&EndRequest{ID: topic, Producer: p, Commit: true}, reply) }))
			time.Sleep(3 * assumeDeletedAfterMs * time.Millisecond)
			assert.Equal(t, state, stateOf(t, c, topic), topic)
		}
	})
}
