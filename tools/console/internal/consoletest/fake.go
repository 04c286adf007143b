package consoletest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/admin/audit"
)

// Fake is a cluster whose state the test sets. It records the changes that it receives.
type Fake struct {
	Kept  []cluster.KeptTopic
	Audit *audit.Log     // of broker 1
	Waits []cleanup.Wait // of one topic

	Mu            sync.Mutex
	State         *cluster.Snapshot
	err           error
	SnapshotCount int
	GroupsByName  map[string]kadm.DescribedGroup
	GroupOffsets  map[string][]cluster.GroupPartition
	Commits       map[plan.Partition]int64
	Configs       []cluster.DescribedSetting
	Records       map[plan.Partition][]*kgo.Record
	Acls          []acl.Binding
	AclFault      error
	QuotaList     []admin.QuotaDescription
	UserList      []admin.ScramDescription
	calls         []string
	RefuseWith    error
	Cause         string // what WithCause adds to an error
	created       string // a topic that the brokers know from snapshot number KnownFrom on
	KnownFrom     int
}

func (f *Fake) AuditEntries(_ context.Context, from map[int32]extension.AuditQuery) map[int32]*extension.AuditEntries {
	if f.Audit == nil {
		return nil
	}
	return map[int32]*extension.AuditEntries{1: f.Audit.Read(from[1])}
}

func (f *Fake) OldestData(_ context.Context, topics []cluster.Topic) map[string][]cleanup.Wait {
	if f.Waits == nil {
		return unknownWaits(topics)
	}
	return map[string][]cleanup.Wait{f.Waits[0].Topic: f.Waits}
}

func (f *Fake) RecordCall(format string, args ...any) error {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	if f.RefuseWith != nil {
		return f.RefuseWith
	}
	f.calls = append(f.calls, fmt.Sprintf(format, args...))
	return nil
}

func (f *Fake) Calls() []string {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	return append([]string(nil), f.calls...)
}

func (f *Fake) Set(s *cluster.Snapshot, err error) {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	f.State, f.err = s, err
}

func (f *Fake) Snapshot(context.Context, time.Time, bool) (*cluster.Snapshot, error) {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	f.SnapshotCount++
	if f.created != "" && f.SnapshotCount >= f.KnownFrom {
		s := *f.State
		s.Views = map[int32]cluster.View{}
		for id, view := range f.State.Views {
			view.Leaders = map[plan.Partition]cluster.Leadership{{Topic: f.created}: {}}
			s.Views[id] = view
		}
		f.State, f.created = &s, ""
	}
	return f.State, f.err
}

func (f *Fake) TopicIDs(_ context.Context, topics []string) (map[string]string, error) {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	ids := map[string]string{}
	for _, t := range f.State.Topics {
		if slices.Contains(topics, t.Name) {
			ids[t.Name] = t.ID
		}
	}
	return ids, nil
}

func (f *Fake) TopicConfig(context.Context, string) ([]cluster.DescribedSetting, error) {
	return f.Configs, nil
}

func (f *Fake) BrokerConfig(context.Context, int32) ([]cluster.DescribedSetting, error) {
	return f.Configs, nil
}

func (f *Fake) Groups(context.Context) ([]cluster.ListedGroup, error) {
	var list []cluster.ListedGroup
	for name, g := range f.GroupsByName {
		list = append(list, cluster.ListedGroup{Name: name, State: g.State, Type: "classic"})
	}
	return list, nil
}

func (f *Fake) DescribeGroups(context.Context, []string) (kadm.DescribedGroups, error) {
	return f.GroupsByName, nil
}

func (f *Fake) GroupsPartitions(context.Context, kadm.DescribedGroups) (map[string][]cluster.GroupPartition, map[string]error, error) {
	return f.GroupOffsets, map[string]error{}, nil
}

func (f *Fake) Offsets(_ context.Context, partitions []plan.Partition, at int64) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	found := map[plan.Partition]int64{}
	for _, p := range partitions {
		list := f.Records[p]
		switch {
		case at == cluster.Earliest:
			found[p] = 0
		case at == cluster.Latest:
			if n := len(list); n > 0 {
				found[p] = list[n-1].Offset + 1
			} else {
				found[p] = 0
			}
		default:
			for _, r := range list {
				if r.Timestamp.UnixMilli() >= at {
					found[p] = r.Offset
					break
				}
			}
		}
	}
	return found, nil, nil
}

func (f *Fake) StableOffsets(ctx context.Context, partitions []plan.Partition) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	return f.Offsets(ctx, partitions, cluster.Latest)
}

func (f *Fake) ACLs(context.Context, acl.Filter) ([]acl.Binding, error) { return f.Acls, f.AclFault }

func (f *Fake) Quotas(context.Context, bool, ...admin.QuotaFilter) ([]admin.QuotaDescription, error) {
	return f.QuotaList, nil
}

func (f *Fake) Users(context.Context, ...string) ([]admin.ScramDescription, error) {
	return f.UserList, nil
}

func (f *Fake) AlterUser(_ context.Context, name string, set []cluster.NewPassword, remove []admin.ScramMechanism) error {
	var changes []string
	for _, one := range set {
		changes = append(changes, fmt.Sprintf("%v/%d=%s", one.Mechanism, one.Iterations, one.Password))
	}
	return f.RecordCall("alter user %s set %v remove %v", name, changes, remove)
}

func (f *Fake) Read(_ context.Context, _ int32, p plan.Partition, from int64, _ int32) (cluster.Piece, error) {
	const piece = 7
	got := cluster.Piece{Next: from}
	for _, r := range f.Records[p] {
		if r.Offset >= from && len(got.Records) < piece {
			got.Records, got.Next = append(got.Records, r), r.Offset+1
		}
	}
	return got, nil
}

func (f *Fake) Elect(_ context.Context, _ cluster.ElectionType, partitions []plan.Partition) (map[plan.Partition]error, error) {
	return nil, f.RecordCall("elect %v", partitions)
}

func (f *Fake) CreateTopic(_ context.Context, spec cluster.TopicSpec, validateOnly bool) error {
	if validateOnly {
		return f.RefuseWith
	}
	f.Mu.Lock()
	f.created, f.KnownFrom = spec.Name, f.SnapshotCount+3
	f.Mu.Unlock()
	return f.RecordCall("create %s %d %d %v", spec.Name, spec.Partitions, spec.ReplicationFactor, spec.Settings)
}

func (f *Fake) AlterTopicConfig(_ context.Context, topic string, set []cluster.Setting, remove []string, validateOnly bool) error {
	if validateOnly {
		return f.RefuseWith
	}
	return f.RecordCall("alter %s %v %v", topic, set, remove)
}

func (f *Fake) Enlarge(_ context.Context, list []cluster.Enlargement, validateOnly bool) error {
	if validateOnly {
		return f.RefuseWith
	}
	return f.RecordCall("enlarge %v", list)
}

func (f *Fake) DeleteTopics(_ context.Context, names []string) error {
	return f.RecordCall("delete %v", names)
}

func (f *Fake) WithCause(err error) error {
	if f.Cause == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, f.Cause)
}

func (f *Fake) PendingDeletions(context.Context) (*extension.Deletions, error) {
	if f.State.Deletions == nil {
		return nil, errors.New("the controller does not list them")
	}
	return f.State.Deletions, nil
}

func (f *Fake) DeletedTopics(context.Context) ([]cluster.KeptTopic, error) {
	return slices.Clone(f.Kept), nil
}

func (f *Fake) Committed(context.Context, string) (map[plan.Partition]int64, error) {
	return f.Commits, nil
}

func (f *Fake) Scope(context.Context, []string) ([]plan.Partition, error) {
	return nil, errors.New("not asked for here")
}

func (f *Fake) NewOffsets(_ context.Context, r cluster.Reset, partitions []plan.Partition, committed map[plan.Partition]int64) (map[plan.Partition]int64, []cluster.Clamped, error) {
	to := map[plan.Partition]int64{}
	for _, p := range partitions {
		to[p] = committed[p] + r.Number
	}
	return to, nil, nil
}

func (f *Fake) Commit(_ context.Context, group string, offsets map[plan.Partition]int64) error {
	return f.RecordCall("commit %s %v", group, offsets)
}

func (f *Fake) DeleteGroup(_ context.Context, name string) error {
	return f.RecordCall("delete group %s", name)
}

func Replicas(ids ...int32) []int32 { return ids }

// ThreeBrokers is a healthy cluster with one topic of three partitions, which a group has partly
// consumed.
func ThreeBrokers() *cluster.Snapshot {
	s := &cluster.Snapshot{Taken: time.Unix(1_800_000_000, 0), Controller: 2, Views: map[int32]cluster.View{}, Silent: map[int32]error{}, Moves: cluster.Moves{}, Dirs: map[int32][]cluster.Dir{}}
	orders := cluster.Topic{Name: "orders", ID: "AAAAAAAAQAGAAAAAAAAAAA", ReplicationFactor: 3, MinISR: 2, Settings: map[string]string{"cleanup.policy": "delete", "retention.ms": "604800000"}}
	for id := int32(1); id <= 3; id++ {
		s.Brokers = append(s.Brokers, cluster.Broker{ID: id, Host: "kafka", Port: 9090 + id})
		s.Views[id] = cluster.View{Controller: 2}
		lead := []int32{id, id%3 + 1, (id+1)%3 + 1}
		orders.Partitions = append(orders.Partitions, cluster.Partition{ID: id - 1, Leader: id, LeaderAlive: true, Replicas: lead, ISR: lead})
		var stored []cluster.DirReplica
		for p := range int32(3) {
			stored = append(stored, cluster.DirReplica{Partition: plan.Partition{Topic: "orders", ID: p}, Size: 1000})
		}
		s.Dirs[id] = []cluster.Dir{{Path: "/data", Total: 100_000, Usable: 40_000, Replicas: stored}}
	}
	s.Topics = []cluster.Topic{orders}
	return s
}

// WithoutBroker is the cluster after a broker was killed and its session has expired.
func WithoutBroker(id int32) *cluster.Snapshot {
	s := ThreeBrokers()
	s.Brokers = s.Brokers[:0:0]
	for other := int32(1); other <= 3; other++ {
		if other != id {
			s.Brokers = append(s.Brokers, cluster.Broker{ID: other, Host: "kafka", Port: 9090 + other})
		}
	}
	delete(s.Views, id)
	delete(s.Dirs, id)
	for i := range s.Topics[0].Partitions {
		p := &s.Topics[0].Partitions[i]
		isr := []int32{}
		for _, other := range p.Replicas {
			if other != id {
				isr = append(isr, other)
			}
		}
		p.ISR, p.Offline = isr, Replicas(id)
		if p.Leader == id {
			p.Leader = isr[0]
		}
	}
	return s
}

func Group3() kadm.DescribedGroup {
	return kadm.DescribedGroup{Group: "billing", State: "Empty", ProtocolType: "consumer", Coordinator: kadm.BrokerDetail{NodeID: 1, Host: "kafka", Port: 9091}}
}

func NewFake() *Fake {
	f := &Fake{State: ThreeBrokers(), GroupsByName: map[string]kadm.DescribedGroup{"billing": Group3()}, Records: map[plan.Partition][]*kgo.Record{}}
	var read []cluster.GroupPartition
	f.Commits = map[plan.Partition]int64{}
	for p := range int32(3) {
		key := plan.Partition{Topic: "orders", ID: p}
		read = append(read, cluster.GroupPartition{Partition: key, Current: 10, End: 15})
		f.Commits[key] = 10
	}
	f.GroupOffsets = map[string][]cluster.GroupPartition{"billing": read}
	value := "604800000"
	f.Configs = []cluster.DescribedSetting{{Name: "retention.ms", Value: &value, Source: kmsg.ConfigSourceDynamicTopicConfig, Type: "LONG", Doc: "for how long"}}
	return f
}

func (f *Fake) Put(partition int32, offset int64, key, value string) *kgo.Record {
	at := plan.Partition{Topic: "orders", ID: partition}
	r := &kgo.Record{Topic: at.Topic, Partition: partition, Offset: offset, Timestamp: time.UnixMilli(1000 + offset), Key: []byte(key), Value: []byte(value), ProducerID: -1}
	f.Records[at] = append(f.Records[at], r)
	return r
}

func (f *Fake) PutMarker(partition int32, offset int64) *kgo.Record {
	r := f.Put(partition, offset, "\x00\x00\x00\x01", "\x00\x00\x00\x00\x00\x00")
	r.Attrs = kgo.NewRecordAttrs(kgo.RecordAttrsOpts{Transactional: true, Control: true})
	return r
}

func (f *Fake) Produce(_ context.Context, r *kgo.Record) error {
	return f.RecordCall("produce %s-%d %q %q %q", r.Topic, r.Partition, r.Key, r.Value, r.Headers)
}
