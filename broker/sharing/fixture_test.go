package sharing

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator"
	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

var jobsID = [16]byte{1}

// leader is a Service that leads all partitions of the topic jobs, and is the share coordinator of the
// group workers. It runs in a synctest bubble.
type leader struct {
	*Service
	t          *testing.T
	partitions int32
	configs    atomic.Pointer[groupconfig.Values]
}

// promptTopic is a state topic whose appends succeed at once.
type promptTopic struct {
	stalledTopic
	next atomic.Int64
}

func (p *promptTopic) Append(_ int32, batch []byte, _ coordinator.Terms, done func(int64, error)) {
	n := int64(record.Batch(batch).Count())
	done(p.next.Add(n)-n, nil)
}

type noReplication struct{}

func (noReplication) Add([]partition.FetchFrom)                                        {}
func (noReplication) Remove([]topicref.TopicPartition)                                 {}
func (noReplication) ChangeISR(partition.ISRChange, func(partition.ISRChanged, error)) {}

func newLeader(t *testing.T, partitions int32) *leader {
	logger, _ := test.NewNullLogger()
	log, disk := logrus.NewEntry(logger), vfstest.NewCrashFS()
	logs, err := commitlog.OpenDriven(commitlog.ManagerConfig{
		Dirs: []string{"/data"}, FS: disk, Default: commitlog.DefaultConfig(), Now: time.Now, Log: log,
	}, time.Now())
	require.NoError(t, err)
	replicas := partition.NewDriven(partition.Config{BrokerID: 1, ReplicaLagTimeMax: time.Hour, FS: disk, Log: log, Now: time.Now},
		logs.Manager, noReplication{}, noReplication{})

	one := []int32{1}
	roles := partition.LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: -1, Version: 7}
	topics := []kmsg.UpdateMetadataRequestTopicState{
		{Topic: "jobs", TopicID: jobsID},
		{Topic: sharestate.Topic, TopicID: [16]byte{2}, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1, ISR: one, Replicas: one}}},
	}
	var creations []sharestate.Operation
	for p := range partitions {
		roles.Partitions = append(roles.Partitions, partition.LeaderAndISRPartition{
			Topic: "jobs", TopicID: jobsID, Partition: p, Leader: 1, ISR: one, Replicas: one, IsNew: true,
		})
		topics[0].PartitionStates = append(topics[0].PartitionStates, kmsg.UpdateMetadataRequestTopicPartition{Partition: p, Leader: 1, ISR: one, Replicas: one})
		creations = append(creations, sharestate.Operation{Action: sharestate.Create, Key: sharestate.Key{Group: "workers", TopicID: jobsID, Partition: p}})
	}
	replicas.ApplyLeaderAndISR(roles)
	cluster := metadata.NewCache()
	_, err = cluster.Apply(&kmsg.UpdateMetadataRequest{Version: 8, ControllerID: 1, ControllerEpoch: 1, TopicStates: topics})
	require.NoError(t, err)

	l := &leader{t: t, partitions: partitions}
	l.configs.Store(&groupconfig.Values{LockMs: 30_000, DeliveryLimit: 10, MaxLocks: 100, OffsetReset: "earliest"})
	store := NewStore(StoreConfig{
		BrokerID: 1, Replicas: replicas.Manager, Cluster: cluster, Topic: &promptTopic{}, UpdatesPerSnapshot: 500, PruneInterval: time.Hour, Log: log,
		Partitions: func() (int32, bool) { return 1, true },
	})
	l.Service = New(Config{
		Replicas: replicas.Manager, Cluster: cluster, Store: store, MaxSessions: 100, Log: log,
		Groups:     func(string) *groupconfig.Values { return l.configs.Load() },
		SyncGroups: func(context.Context) error { return nil },
	})
	t.Cleanup(func() {
		l.Close()
		store.Close()
		replicas.Close()
	})
	store.shell.Lead(0, 1)
	for _, r := range store.Do(t.Context(), creations, time.Minute) {
		require.NoError(t, r.Err)
	}
	return l
}

// configure replaces the group's configs by a changed copy.
func (l *leader) configure(change func(*groupconfig.Values)) {
	changed := *l.configs.Load()
	change(&changed)
	l.configs.Store(&changed)
}

// produce appends a batch with one record.
func (l *leader) produce(p int32) {
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(time.Now().UnixMilli(), nil, []byte("v"))
	batch, err := builder.Build()
	require.NoError(l.t, err)
	req := &partition.ProduceRequest{Acks: 1, Version: 9, Partitions: []partition.ProducePartition{{Topic: "jobs", Partition: p, Records: batch}}}
	l.cfg.Replicas.Produce(req, func(r []partition.ProduceResult) { require.NoError(l.t, r[0].Err) })
}

// member is a session with all partitions.
type member struct {
	FetchOptions
	leader *leader
	conn   wire.Conn
	epoch  int32
	access Access
	denied bool
	visits atomic.Int64 // how often a request has looked at a partition, which begins with Check
}

// member opens a session, and returns when its queues are loaded and it has found them empty.
func (l *leader) member(id string) *member {
	m := &member{leader: l, FetchOptions: FetchOptions{Request: delivery.Request{Member: id, MaxRecords: 1}, MaxWait: time.Second, MaxBytes: 1 << 20}}
	var all []RequestPartition
	for p := range l.partitions {
		all = append(all, RequestPartition{PartitionID: PartitionID{jobsID, p}})
	}
	require.Empty(l.t, outcome(<-m.start(all...)))
	return m
}

// start sends a ShareFetch request.
func (m *member) start(partitions ...RequestPartition) <-chan Response {
	denied, done := m.denied, make(chan Response, 1)
	check := func(PartitionID) error {
		m.visits.Add(1)
		if denied {
			return kerr.TopicAuthorizationFailed
		}
		return nil
	}
	req := &Request{
		Group: "workers", Member: m.Member, Epoch: m.epoch, Connection: &m.conn, Partitions: partitions, Fetch: new(m.FetchOptions),
		Check: check, Access: m.access,
	}
	m.epoch++
	m.leader.Handle(req, func(r Response) {
		for _, p := range r.Partitions {
			p.Records.Release()
		}
		done <- r
	})
	return done
}

// wait returns when a new fetch is waiting or complete.
func (m *member) wait(partitions ...RequestPartition) <-chan Response {
	done := m.start(partitions...)
	synctest.Wait()
	return done
}

func (m *member) fetch(partitions ...RequestPartition) []string {
	return outcome(<-m.start(partitions...))
}

func acknowledging(p int32, offset int64, kind int8) RequestPartition {
	return RequestPartition{PartitionID{jobsID, p}, []delivery.Acknowledgement{{First: offset, Last: offset, Types: []int8{kind}}}}
}

// outcome returns the errors of a response, and its records as "partition:offset".
func outcome(r Response) (all []string) {
	note := func(err error) {
		if err != nil {
			all = append(all, err.Error())
		}
	}
	note(r.Err)
	for _, p := range r.Partitions {
		note(p.Err)
		note(p.AcknowledgeErr)
		for _, a := range p.Acquired {
			for offset := a.First; offset <= a.Last; offset++ {
				all = append(all, fmt.Sprintf("%d:%d", p.Index, offset))
			}
		}
	}
	return all
}
