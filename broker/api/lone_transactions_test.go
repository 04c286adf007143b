package api

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator/statetopic"
	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/zkstate/admin/audit"
)

// loneBroker is a cluster of one broker whose coordinators write to real logs, on a disk that can lose
// its power. It has the topic "out" with two partitions.
type loneBroker struct {
	*world
	disk *vfstest.CrashFS
	logs *commitlog.Manager
	stop func()
}

type endlessSession struct{}

func (endlessSession) Session() (int64, int) { return 1, 1 }
func (endlessSession) Alive(int) bool        { return true }

func startLoneBroker(t *testing.T, disk *vfstest.CrashFS, leaderEpoch int32) *loneBroker {
	w := &world{t: t, cache: metadata.NewCache(), ids: &countingIDs{last: 100 * int64(leaderEpoch)}}
	w.conns = map[string]*wire.Conn{"PLAINTEXT": {Listener: "PLAINTEXT", Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}}
	logs, err := commitlog.Open(commitlog.ManagerConfig{
		Dirs: []string{"/logs"}, FS: disk, Default: commitlog.DefaultConfig(), Now: time.Now, Log: discardLogger(),
		TopicConfig: func(string) commitlog.Config { return commitlog.DefaultConfig() },
	})
	require.NoError(t, err)
	w.replicas = partition.NewManager(partition.Config{
		BrokerID: 1, ReplicaLagTimeMax: time.Hour, FS: disk, Log: discardLogger(), Now: time.Now,
		Flush: partition.FlushThinISR, Lone: func() bool { return w.cache.Load().IsLone(1) },
	}, logs, noISRChange{}, noFetchers{})
	topic := func(name string) *statetopic.Topic {
		return statetopic.New(statetopic.Config{Name: name, Replicas: w.replicas, Sessions: endlessSession{}, Acks: -1, Timeout: time.Minute, LoadBuffer: 4096})
	}
	one := func() (int32, bool) { return 1, true }
	groups := group.New(group.Config{
		Core:        group.CoreConfig{OffsetMetadataMaxBytes: 4096, OffsetsRetentionMs: 1e9, Format: group.FormatSince23},
		ExpiryCheck: time.Hour, Partitions: one, Now: time.Now, Log: discardLogger(),
	}, topic(offsetsTopic))
	transactions := txn.New(txn.Config{
		BrokerID: 1, Core: txn.CoreConfig{MaxTimeoutMs: 900_000, IDExpirationMs: 1e9},
		AbortCheck: time.Hour, ExpiryCheck: time.Hour, Partitions: one, Now: time.Now, Log: discardLogger(),
	}, topic(transactionsTopic), w.ids, singleBroker{w.cache, func() *Dispatcher { return w.d }})
	w.d = New(Config{
		BrokerID: 1, OffsetMetadataMaxBytes: 4096, Log: discardLogger(), VerifyTransactions: func() bool { return true }, MarkerTimeout: time.Minute,
	}, Dependencies{
		Replicas: w.replicas, Metadata: w.cache, Controller: &fakeController{}, ProducerIDs: w.ids, BrokerEpoch: brokerEpoch(100),
		Registrations: fakeRegistrations{}, Groups: groups, Transactions: transactions, Audit: audit.NewLog(discardLogger()),
	})

	leadership := partition.LeaderAndISR{ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: -1, Version: 7}
	update := &kmsg.UpdateMetadataRequest{Version: 8, ControllerID: 1, ControllerEpoch: 1, BrokerEpoch: -1, LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{{ID: 1}}}
	for name, partitions := range map[string]int{"out": 2, offsetsTopic: 1, transactionsTopic: 1} {
		id := topicref.TopicID{1, name[2]}
		update.TopicStates = append(update.TopicStates, topicState(name, id, slices.Repeat([][]int32{{1}}, partitions)))
		for p := range int32(partitions) {
			leadership.Partitions = append(leadership.Partitions, partition.LeaderAndISRPartition{
				Topic: name, TopicID: id, Partition: p, ControllerEpoch: 1, Leader: 1, LeaderEpoch: leaderEpoch,
				ISR: []int32{1}, Replicas: []int32{1}, IsNew: leaderEpoch == 0,
			})
		}
	}
	err, each := w.replicas.ApplyLeaderAndISR(leadership)
	require.NoError(t, err)
	for _, result := range each {
		require.NoError(t, result.Err)
	}
	require.NoError(t, w.d.applyMetadata(update))
	groups.Lead(0, leaderEpoch)
	transactions.Lead(0, leaderEpoch)
	return &loneBroker{world: w, disk: disk, logs: logs, stop: func() {
		transactions.Close()
		groups.Close()
		w.d.Close()
		w.replicas.Close()
		require.NoError(t, logs.Close())
	}}
}

// succeed repeats a request while a coordinator loads or writes markers.
func succeed[R kmsg.Response](b *loneBroker, version int16, req kmsg.Request, errorCode func(R) int16) R {
	b.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Microsecond) {
		resp, _ := requestOn[R](b.world, "PLAINTEXT", version, req)
		err := kerr.ErrorForCode(errorCode(resp))
		if err != kerr.ConcurrentTransactions && err != kerr.CoordinatorLoadInProgress || time.Now().After(deadline) {
			require.NoError(b.t, err)
			return resp
		}
	}
}

// initProducer returns once the previous transaction of the id has ended.
func (b *loneBroker) initProducer() txn.Producer {
	r := succeed(b, 4, initProducerIDOf("id", 600_000, nil), func(r *kmsg.InitProducerIDResponse) int16 { return r.ErrorCode })
	return txn.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
}

// transact runs the producer's transaction number n, from 1. That writes a record with the timestamp n
// to both partitions, and the offset n.
func (b *loneBroker) transact(by txn.Producer, n int64, commit bool) {
	succeed(b, 3, addPartitionsOf("id", by, "out", 0, 1), func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	for p := range int32(2) {
		builder := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: by.ID, Epoch: by.Epoch, BaseSequence: int32(n - 1), Transactional: true}})
		builder.Append(n, nil, []byte("v"))
		batch, err := builder.Build()
		require.NoError(b.t, err)
		req := produceOne(-1, "out", p, batch)
		req.TransactionID = new("id")
		req.TimeoutMillis = 60_000
		require.NoError(b.t, b.produceError("PLAINTEXT", req))
	}
	succeed(b, 3, addOffsetsOf("id", by, "group"), func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode })
	succeed(b, 3, txnCommitOf("id", by, "group", "out", n), func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	succeed(b, 3, endTxnOf("id", by, commit), func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
}

// committed returns the numbers of the transactions that a partition of "out" has committed.
func (b *loneBroker) committed(p int32) []int64 {
	log := b.replicas.Partition("out", p).Log()
	committed, open := []int64{}, []int64{}
	for at := int64(0); at < log.EndOffset(); at++ {
		read, err := log.Read(at, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: log.EndOffset()})
		require.NoError(b.t, err)
		data, err := read.Range.ReadAll()
		require.NoError(b.t, err)
		read.Range.Release()
		entry, _, err := record.NextEntry(data)
		require.NoError(b.t, err)
		for r, err := range entry.Records(record.Limits{}) {
			require.NoError(b.t, err)
			if !entry.IsControl() {
				open = append(open, r.Timestamp)
				continue
			}
			marker, _, err := record.ParseEndTxnMarker(r)
			require.NoError(b.t, err)
			if marker.Type == record.Commit {
				committed = append(committed, open...)
			}
			open = nil
		}
	}
	return committed
}

func (b *loneBroker) groupOffset() int64 {
	req := &kmsg.OffsetFetchRequest{Group: "group", RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "out", Partitions: []int32{0}}}}
	r := succeed(b, 7, req, func(r *kmsg.OffsetFetchResponse) int16 { return r.ErrorCode })
	require.Zero(b.t, r.Topics[0].Partitions[0].ErrorCode)
	return r.Topics[0].Partitions[0].Offset
}

// settledTransactions ends the last transaction as a restarted producer does, requires that all were
// atomic, and returns the numbers of the committed ones.
func (b *loneBroker) settledTransactions(when string) []int64 {
	b.initProducer()
	for _, log := range b.logs.All() {
		require.Equal(b.t, log.EndOffset(), log.LastStableOffset(), "%s: a transaction hangs in %s", when, log.TP())
	}
	committed := b.committed(0)
	require.Equal(b.t, committed, b.committed(1), "%s: the partitions disagree", when)
	require.Equal(b.t, slices.Max(append([]int64{-1}, committed...)), b.groupOffset(), "%s: the offset disagrees with the records", when)
	return committed
}

func TestALoneBrokersTransactionsSurviveAPowerCutAtAnyMoment(t *testing.T) {
	b := startLoneBroker(t, vfstest.NewCrashFS(), 0)
	defer b.stop()
	by := b.initProducer()
	first := b.disk.Ops()
	acknowledged := map[int64]int{} // the number of disk operations at the response to each commit
	for n := int64(1); n <= 3; n++ {
		b.transact(by, n, n != 2)
		acknowledged[n] = b.disk.Ops()
	}
	delete(acknowledged, 2)
	require.Equal(t, []int64{1, 3}, b.settledTransactions("without a power cut"))

	for cut, last := first, b.disk.Ops(); cut <= last; cut++ {
		// With Mixed, some logs keep their unsynced writes and others lose them.
		for seed, adversary := range []vfstest.Adversary{vfstest.Synced, vfstest.Everything, vfstest.Mixed, vfstest.Mixed, vfstest.Mixed} {
			when := fmt.Sprintf("%s (seed %d) after operation %d", adversary, seed, cut)
			restarted := startLoneBroker(t, b.disk.Image(cut, adversary, uint64(100*cut+seed)), 1)
			committed := restarted.settledTransactions(when)
			restarted.stop()
			require.NotContains(t, committed, int64(2), when)
			for n := range acknowledged {
				require.True(t, cut < acknowledged[n] || slices.Contains(committed, n), "%s: transaction %d is lost", when, n)
			}
		}
	}
}

// segmentOps returns the writes and syncs of segments since disk operation from, as "sync out-0".
func (b *loneBroker) segmentOps(from int) (ops []string) {
	for _, op := range b.disk.History(from) {
		if strings.HasSuffix(op.Name, ".log") && (op.Kind == vfstest.OpWrite || op.Kind == vfstest.OpSync) {
			ops = append(ops, fmt.Sprint(op.Kind, " ", strings.Split(op.Name, "/")[2]))
		}
	}
	return ops
}

func TestALoneBrokerSyncsALoadedDecisionBeforeItsMarkers(t *testing.T) {
	b := startLoneBroker(t, vfstest.NewCrashFS(), 0)
	defer b.stop()
	by := b.initProducer()
	succeed(b, 3, addPartitionsOf("id", by, "out", 0), func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })

	// A decision whose sync has not begun when the coordinator loads its partition again.
	status := kmsg.TxnMetadataValue{ProducerID: by.ID, ProducerEpoch: by.Epoch, TimeoutMillis: 600_000, State: kmsg.TransactionStatePrepareCommit,
		Topics: []kmsg.TxnMetadataValueTopic{{Topic: "out", Partitions: []int32{0}}}, LastUpdateTimestamp: time.Now().UnixMilli()}
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(time.Now().UnixMilli(), (&kmsg.TxnMetadataKey{TransactionalID: "id"}).AppendTo(nil), status.AppendTo(nil))
	decision, err := builder.Build()
	require.NoError(t, err)
	b.replicas.Produce(&partition.ProduceRequest{Acks: 1, Origin: commitlog.Coordinator,
		Partitions: []partition.ProducePartition{{Topic: transactionsTopic, Records: decision}},
	}, func(r []partition.ProduceResult) { require.NoError(t, r[0].Err) })
	from := b.disk.Ops()
	b.d.deps.Transactions.(*txn.Coordinator).Lead(0, 1)
	b.initProducer()

	assert.Equal(t, []string{"sync __transaction_state-0", "write out-0", "sync out-0", "write __transaction_state-0"}, b.segmentOps(from)[:4])
}

func TestALoneBrokerDoesNotSyncAPlainOffsetCommit(t *testing.T) {
	b := startLoneBroker(t, vfstest.NewCrashFS(), 0)
	defer b.stop()
	commit := &kmsg.OffsetCommitRequest{Group: "group", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "out", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 5}}},
	}}
	from := b.disk.Ops()
	succeed(b, 8, commit, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	assert.Equal(t, []string{"write __consumer_offsets-0"}, b.segmentOps(from))
}
