package partition

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// loneWorld leads a-0 as its only replica, in a cluster without other brokers while lone is set.
type loneWorld struct {
	*drivenWorld
	lone bool
}

func newLoneWorld(t *testing.T, policy FlushPolicy) *loneWorld {
	w := &loneWorld{lone: true}
	w.drivenWorld = newDrivenWorld(t, withFlush(policy), func(c *Config) { c.Lone = func() bool { return w.lone } })
	w.lead([]int32{1}, []int32{1})
	return w
}

func (w *loneWorld) produceAll() <-chan []ProduceResult {
	return w.produce(-1, time.Hour, batch(1, 10))
}

func (w *loneWorld) segmentSyncs() (n int) {
	for _, op := range w.disk.History(0) {
		if op.Kind == vfstest.OpSync && strings.HasSuffix(op.Name, ".log") {
			n++
		}
	}
	return n
}

func TestALoneBrokerSyncsOnceForAllWritesThatWait(t *testing.T) {
	w := newLoneWorld(t, FlushThinISR)
	waiting := []<-chan []ProduceResult{w.produceAll(), w.produceAll(), w.produceAll()}
	w.write(1)
	assert.Equal(t, offsets{0, 4, 4}, w.offsets(), "neither acks=1 nor the high watermark waits")
	for _, response := range waiting {
		require.Empty(t, response)
	}

	before := w.segmentSyncs()
	require.True(t, w.driven.Flush())
	for _, response := range waiting {
		assert.NoError(t, responseNow(t, response).Err)
	}
	assert.Equal(t, before+1, w.segmentSyncs())
	assert.Zero(t, w.driven.Flushes())
}

func TestAWriteDuringALoneBrokersSyncWaitsForTheNext(t *testing.T) {
	w := newLoneWorld(t, FlushThinISR)
	first := w.produceAll()
	var second <-chan []ProduceResult
	w.duringFlush = func() { second = w.produceAll() }
	require.True(t, w.driven.Flush())
	assert.NoError(t, responseNow(t, first).Err)
	require.Empty(t, second)
	require.True(t, w.driven.Flush())
	assert.NoError(t, responseNow(t, second).Err)
}

func TestALoneBrokersSyncOutlastsAShortTimeout(t *testing.T) {
	w := newLoneWorld(t, FlushThinISR)
	response := w.produce(-1, 0, batch(1, 10))

	replicated := w.partitionState(1, everyReplica, everyReplica)
	replicated.Topic = "b"
	replicated.TopicID = topicref.TopicID{2}
	require.NoError(t, w.apply(replicated)[0].Err)
	expired := make(chan error, 1)
	w.m.Produce(&ProduceRequest{Acks: -1, Timeout: 20 * time.Millisecond, Partitions: []ProducePartition{{Topic: "b", Records: batch(1, 10)}}},
		func(r []ProduceResult) { expired <- r[0].Err })
	require.ErrorIs(t, <-expired, kerr.RequestTimedOut, "a longer wait for followers has ended")

	require.True(t, w.driven.Flush())
	assert.NoError(t, responseNow(t, response).Err)
}

func TestWritesThatALoneBrokerDoesNotSync(t *testing.T) {
	for name, c := range map[string]struct {
		policy  FlushPolicy
		others  bool
		request ProduceRequest
	}{
		"acks=0":           {policy: FlushThinISR},
		"acks=1":           {policy: FlushThinISR, request: ProduceRequest{Acks: 1}},
		"a plain offset":   {policy: FlushThinISR, request: ProduceRequest{Acks: -1, SkipLoneSync: true}},
		"the policy kafka": {policy: FlushAsKafka, request: ProduceRequest{Acks: -1}},
		"another broker":   {policy: FlushThinISR, others: true, request: ProduceRequest{Acks: -1}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newLoneWorld(t, c.policy)
			w.lone = !c.others
			c.request.Partitions = []ProducePartition{{Topic: "a", Records: batch(1, 10)}}
			response := make(chan []ProduceResult, 1)
			w.m.Produce(&c.request, func(r []ProduceResult) { response <- r })
			assert.NoError(t, responseNow(t, response).Err)
			assert.Zero(t, w.driven.Flushes())
		})
	}
}

func TestALoneBrokersWriteIsAcknowledgedAfterAChangeDuringItsSync(t *testing.T) {
	for name, change := range map[string]func(*loneWorld){
		"a broker joins":     func(w *loneWorld) { w.lone = false },
		"a new leader epoch": func(w *loneWorld) { w.lead([]int32{1}, []int32{1}) },
		"a second replica":   func(w *loneWorld) { w.lead([]int32{1, 2}, []int32{1}) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newLoneWorld(t, FlushThinISR)
			response := w.produceAll()
			w.duringFlush = func() {
				change(w)
				require.Empty(t, response)
			}
			require.True(t, w.driven.Flush())
			assert.NoError(t, responseNow(t, response).Err)
		})
	}
}

func TestALoneBrokerAcknowledgesARetryOnlyAfterTheSync(t *testing.T) {
	w := newLoneWorld(t, FlushThinISR)
	send := func() <-chan []ProduceResult {
		b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 7}})
		b.Append(time.Now().UnixMilli(), nil, []byte("v"))
		records, err := b.Build()
		require.NoError(t, err)
		return w.produce(-1, time.Hour, records)
	}
	send()
	retry := send()
	require.Empty(t, retry)
	require.True(t, w.driven.Flush())
	assert.NoError(t, responseNow(t, retry).Err)
	assert.EqualValues(t, 1, w.log().EndOffset())
}

func TestALoneBrokerDoesNotAcknowledgeAfterAFailedSync(t *testing.T) {
	w := newLoneWorld(t, FlushThinISR)
	response := w.produceAll()
	w.duringFlush = func() { w.disk.Inject(vfstest.FailAt(0, errors.New("input/output error"))) }
	require.True(t, w.driven.Flush())
	w.disk.Inject(nil)
	require.Empty(t, response)
	w.m.LogDirFailed("/a")
	w.driven.FollowDirs()
	assert.ErrorIs(t, responseNow(t, response).Err, kerr.KafkaStorageError)
}

func TestALoneBrokersAcknowledgedRecordsSurviveAPowerCutAtAnyMoment(t *testing.T) {
	w := newLoneWorld(t, FlushThinISR)
	w.configure(func(c *commitlog.Config) { c.SegmentBytes = 300 })
	first := w.disk.Ops()
	acknowledged := map[int]int64{} // the log end that is promised, by the number of disk operations
	for range 8 {
		w.write(2)
		w.m.Produce(&ProduceRequest{Acks: -1, Timeout: time.Hour, Partitions: []ProducePartition{{Topic: "a", Records: batch(1, 10)}}},
			func(r []ProduceResult) {
				require.NoError(t, r[0].Err)
				acknowledged[w.disk.Ops()] = r[0].BaseOffset + 1
			})
		require.True(t, w.driven.Flush())
	}
	require.Len(t, acknowledged, 8)

	var promised int64
	for cut := first; cut <= w.disk.Ops(); cut++ {
		promised = max(promised, acknowledged[cut])
		for _, adversary := range vfstest.Adversaries {
			logs, err := openDrivenLogs(commitlog.ManagerConfig{
				Dirs: []string{"/a", "/b"}, FS: w.disk.Image(cut, adversary, uint64(cut)), Default: w.config,
				TopicConfig: func(string) commitlog.Config { return w.config }, Now: time.Now, Log: quiet(),
			})
			require.NoError(t, err)
			var end int64
			if log := logs.Get(topicA); log != nil {
				end = log.EndOffset()
			}
			require.GreaterOrEqual(t, end, promised, "%s after operation %d", adversary, cut)
			require.NoError(t, logs.Close())
		}
	}
}
