package partition_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// trio is three brokers with two log directories each and one compacted partition, on one goroutine.
// The test is their controller, their fetchers and their clock.
type trio struct {
	t        testing.TB
	tp       topicref.TopicPartition
	now      time.Time
	hold     time.Duration
	brokers  [3]*member
	leader   *member
	epoch    int32
	version  int32
	isr      []int32
	sequence map[int64]int32
	recopies int  // how often a fetch has made a follower start again
	untagged bool // the leader responds as Kafka does
	shortTag bool // the leader responds as 1.6.0 does
	// steps, if set, returns how many steps a recopier does before a fetch. Otherwise it does all.
	steps func() int
}

type member struct {
	id   int32
	disk *vfstest.CrashFS
	logs *commitlog.Driven
	m    partition.Driven
	up   bool
}

var memberDirs = []string{"/a", "/b"}

const maxLag = 10 * time.Second

func newTrio(t testing.TB, topic string, hold time.Duration) *trio {
	c := &trio{t: t, tp: topicref.TopicPartition{Topic: topic}, now: time.Unix(1_700_000_000, 0), hold: hold, isr: []int32{0, 1, 2}, sequence: map[int64]int32{}}
	for i := range c.brokers {
		c.brokers[i] = &member{id: int32(i), disk: vfstest.NewCrashFS()}
		c.open(c.brokers[i])
	}
	t.Cleanup(func() {
		for _, b := range c.brokers {
			b.m.Close()
		}
	})
	c.elect(c.brokers[0])
	return c
}

func (c *trio) open(b *member) {
	config := commitlog.DefaultConfig()
	config.CleanupCompact, config.CleanupDelete, config.DeleteRetentionMs, config.MinCleanableDirtyRatio = true, false, 0, 0
	config.SegmentBytes = 300
	logger := logrus.New()
	logger.SetOutput(c.t.Output())
	now, log := func() time.Time { return c.now }, logger.WithField("broker", b.id)
	var err error
	b.logs, err = commitlog.OpenDriven(commitlog.ManagerConfig{Dirs: memberDirs, FS: b.disk, Default: config, Now: now, Log: log}, c.now)
	require.NoError(c.t, err)
	b.m = partition.NewDriven(partition.Config{BrokerID: b.id, ReplicaLagTimeMax: maxLag, TombstoneHold: c.hold, FS: b.disk, Log: log, Now: now},
		b.logs.Manager, c, c)
	b.up = true
}

func (c *trio) Add([]partition.FetchFrom)        {}
func (c *trio) Remove([]topicref.TopicPartition) {}

func (c *trio) ChangeISR(req partition.ISRChange, done func(partition.ISRChanged, error)) {
	c.isr = nil
	for _, m := range req.ISR {
		c.isr = append(c.isr, m.ID)
	}
	c.version++
	done(partition.ISRChanged{LeaderID: req.LeaderID, LeaderEpoch: c.epoch, ISR: slices.Clone(c.isr), PartitionEpoch: c.version}, nil)
}

func (c *trio) inISR(b *member) bool           { return slices.Contains(c.isr, b.id) }
func (c *trio) logOf(b *member) *commitlog.Log { return b.logs.Get(c.tp) }

// elect begins a leader epoch. The election of a broker outside the ISR is unclean.
func (c *trio) elect(leader *member) {
	if !c.inISR(leader) {
		c.isr = []int32{leader.id}
	}
	c.leader, c.epoch, c.version = leader, c.epoch+1, c.version+1
	alive := map[int32]partition.BrokerInfo{}
	for _, b := range c.brokers {
		if b.up {
			alive[b.id] = partition.BrokerInfo{Epoch: partition.None}
		}
	}
	for _, b := range c.brokers {
		if !b.up {
			continue
		}
		b.m.SetAliveBrokers(alive)
		all, each := b.m.ApplyLeaderAndISR(partition.LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: partition.None, Partitions: []partition.LeaderAndISRPartition{{
			Topic: c.tp.Topic, TopicID: topicref.TopicID{1}, Leader: leader.id, LeaderEpoch: c.epoch, ISR: slices.Clone(c.isr),
			PartitionEpoch: c.version, ControllerEpoch: 1, Replicas: []int32{0, 1, 2},
		}}})
		require.NoError(c.t, all)
		require.NoError(c.t, each[0].Err)
	}
}

// kill ends a follower's process, before its last undone disk operations.
func (c *trio) kill(b *member, how vfstest.Adversary, undone int) {
	if undone > 0 {
		c.t.Logf("broker %d dies (%v) before %v", b.id, how, b.disk.History(b.disk.Ops() - undone)[0])
	}
	b.disk, b.up = b.disk.Image(b.disk.Ops()-undone, how, uint64(b.disk.Ops())), false
	b.m.Close()
	c.isr = slices.DeleteFunc(c.isr, func(id int32) bool { return id == b.id })
	c.elect(c.leader)
}

func (c *trio) stop(b *member) { c.kill(b, vfstest.Everything, 0) }

func (c *trio) start(b *member) {
	c.open(b)
	c.elect(c.leader)
}

// replaceDisk restarts a follower without any data.
func (c *trio) replaceDisk(b *member) {
	c.stop(b)
	b.disk = vfstest.NewCrashFS()
	c.start(b)
}

// fetch lets a follower's recopier work, and then does one round of its fetcher, for at least one batch.
func (c *trio) fetch(b *member, maxBytes int32) error {
	steps := 10
	if c.steps != nil {
		steps = c.steps()
	}
	for steps > 0 && b.m.AdvanceRecopies() {
		steps--
	}
	p := b.m.Partition(c.tp.Topic, 0)
	s, err := p.FollowerState(c.epoch)
	if errors.Is(err, partition.ErrPaused) {
		return nil
	}
	require.NoError(c.t, err)
	if err = c.fetchFrom(b, s, maxBytes); !errors.Is(err, partition.ErrPaused) {
		return err
	}
	if p.Recopy().State == extension.RecopyWaiting {
		c.recopies++
	}
	return nil
}

func (c *trio) fetchFrom(b *member, s partition.FollowerState, maxBytes int32) error {
	p := b.m.Partition(c.tp.Topic, 0)
	var got partition.FetchResult
	c.leader.m.Fetch(&partition.FetchRequest{ReplicaID: b.id, ReplicaEpoch: partition.None, Version: 12, MaxBytes: maxBytes, Partitions: []partition.FetchPartition{{
		Topic: c.tp.Topic, FetchOffset: s.End, MaxBytes: maxBytes, CurrentLeaderEpoch: c.epoch, LastFetchedEpoch: s.LatestEpoch,
	}}}, func(r []partition.FetchResult) { got = r[0] })
	if got.Err == kerr.OffsetOutOfRange { // the leader has no epoch that old
		_, err := p.TruncateTo(c.epoch, 0)
		return err
	}
	if got.Err != nil {
		return got.Err
	}
	if got.DivergingEpoch >= 0 {
		found, end, err := p.EndOffsetForEpoch(c.epoch, got.DivergingEpoch)
		require.NoError(c.t, err)
		if found < 0 {
			end = s.End
		}
		_, err = p.TruncateTo(c.epoch, min(end, got.DivergingEndOffset))
		return err
	}
	records, err := got.Records.ReadAll()
	require.NoError(c.t, err)
	got.Records.Release()
	f := partition.Fetched{LeaderEpoch: c.epoch, Offset: s.End, Records: records, HighWatermark: got.HighWatermark, LogStartOffset: got.LogStartOffset, ArrivedMs: got.ArrivedMs}
	if got.Purges != nil && !c.untagged {
		tag := got.Purges.Encode()
		if c.shortTag {
			tag = tag[:41]
		}
		f.Purges = cleanup.DecodePurges(tag)
	}
	_, err = p.AppendFetched(f)
	return err
}

// catchUp fetches until a follower is in the ISR, and knows that all records are committed.
func (c *trio) catchUp(b *member) {
	for range 1000 {
		if end := c.logOf(c.leader).EndOffset(); c.inISR(b) && c.logOf(b).HighWatermark() == end {
			return
		}
		require.NoError(c.t, c.fetch(b, 1<<20))
		c.replicate()
	}
	require.FailNow(c.t, "the follower does not catch up")
}

// replicate commits the leader's records.
func (c *trio) replicate() {
	for range 3 {
		for _, b := range c.brokers {
			if b != c.leader && c.inISR(b) {
				require.NoError(c.t, c.fetch(b, 1<<20))
			}
		}
	}
}

// append writes to the leader alone.
func (c *trio) append(batch record.Batch) {
	c.now = c.now.Add(time.Millisecond)
	c.leader.m.Produce(&partition.ProduceRequest{Acks: 1, Version: 9, Origin: commitlog.Coordinator, Timeout: time.Hour,
		Partitions: []partition.ProducePartition{{Topic: c.tp.Topic, Records: batch}},
	}, func(r []partition.ProduceResult) { require.NoError(c.t, r[0].Err) })
}

// batch has one record. An empty value makes a tombstone, and a producer above 0 a transaction.
func (c *trio) batch(producer int64, key, value string) record.Batch {
	var o record.BuilderOptions
	if producer > 0 {
		o.Producer = &record.Producer{ID: producer, BaseSequence: c.sequence[producer], Transactional: true}
		c.sequence[producer]++
	}
	b := record.NewBuilder(o)
	if value == "" {
		b.Append(c.now.UnixMilli(), []byte(key), nil)
	} else {
		b.Append(c.now.UnixMilli(), []byte(key), []byte(value))
	}
	batch, err := b.Build()
	require.NoError(c.t, err)
	return batch
}

func (c *trio) write(producer int64, key, value string) {
	c.append(c.batch(producer, key, value))
	c.replicate()
}

func (c *trio) endTxn(producer int64, outcome record.ControlType) {
	c.append(record.NewEndTxnBatch(record.EndTxnMarker{Type: outcome}, producer, 0, c.now.UnixMilli()))
	c.replicate()
}

func (c *trio) clean(b *member, dedupeBytes int64) {
	c.now = c.now.Add(time.Millisecond)
	b.logs.Clean(commitlog.CleanerConfig{DedupeBytes: dedupeBytes, Backoff: time.Nanosecond})
	require.NoError(c.t, c.logOf(b).CleanerError())
}

// purge lets the ISR's cleaners run often enough to remove all that they may.
func (c *trio) purge() {
	for range 4 {
		for range 5 {
			c.write(0, "filler", "x")
		}
		for _, id := range c.isr {
			c.clean(c.brokers[id], 1<<12)
		}
	}
}

func (c *trio) purgedBelow(b *member) int64 { return c.logOf(b).PurgesDuring(func() {}).Below }

// served returns the table that a read_committed consumer builds from a replica.
func (c *trio) served(b *member) map[string]string {
	log, table := c.logOf(b), map[string]string{}
	for at, end := log.StartOffset(), log.LastStableOffset(); at < end; {
		r, err := log.Read(at, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: end})
		require.NoError(c.t, err)
		if r.Bytes == 0 {
			break
		}
		aborted, err := r.AbortedTransactions(at, end)
		require.NoError(c.t, err)
		data, err := r.Range.ReadAll()
		require.NoError(c.t, err)
		r.Range.Release()
		batch, _, err := record.Next(data)
		require.NoError(c.t, err)
		at = batch.NextOffset()
		if batch.IsControl() || slices.ContainsFunc(aborted, func(a commitlog.AbortedTxn) bool {
			return a.ProducerID == batch.ProducerID() && a.FirstOffset <= batch.BaseOffset()
		}) {
			continue
		}
		for r, err := range batch.Records(record.Limits{}) {
			require.NoError(c.t, err)
			if table[string(r.Key)] = string(r.Value); r.Value == nil {
				delete(table, string(r.Key))
			}
		}
	}
	delete(table, "filler")
	return table
}

// batchesFrom returns the bytes of each batch of a replica that ends at or after an offset.
func (c *trio) batchesFrom(b *member, offset int64) (batches []string) {
	for log := c.logOf(b); ; {
		r, err := log.Read(offset, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: log.EndOffset()})
		require.NoError(c.t, err)
		if r.Bytes == 0 {
			return batches
		}
		data, err := r.Range.ReadAll()
		require.NoError(c.t, err)
		r.Range.Release()
		batches, offset = append(batches, string(data)), record.Batch(data).NextOffset()
	}
}

// requireServes checks a replica that has caught up.
func (c *trio) requireServes(b *member, table map[string]string) {
	require.Equal(c.t, table, c.served(b), "broker %d", b.id)
	require.Equal(c.t, c.logOf(c.leader).LastStableOffset(), c.logOf(b).LastStableOffset(), "broker %d", b.id)
}

// move does one step of a move to the replica's other log directory.
func (c *trio) move(b *member) (done bool) {
	if b.logs.GetFuture(c.tp) == nil {
		to := memberDirs[1-slices.Index(memberDirs, c.logOf(b).ParentDir())]
		require.NoError(c.t, b.m.AlterLogDirs([]partition.LogDirChange{{TP: c.tp, Dir: to}})[0].Err)
	}
	_, done, err := b.m.Partition(c.tp.Topic, 0).Move(100)
	require.NoError(c.t, err)
	return done
}
