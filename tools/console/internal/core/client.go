package core

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/plan"
	"barnabas/zkstate/admin"
)

// Client has all operations that the console needs from a cluster. Cluster is public and cannot
// grow, so a new method goes here and into Basic.
type Client interface {
	Cluster

	Clients(ctx context.Context, s *cluster.Snapshot, q clients.Query) *clients.View
	TopicUsage(ctx context.Context, s *cluster.Snapshot, t cluster.Topic) *cluster.TopicUsage
	OldestData(ctx context.Context, topics []cluster.Topic) map[string][]cleanup.Wait
	DeletedTopics(ctx context.Context) ([]cluster.KeptTopic, error)
	PendingDeletions(ctx context.Context) (*extension.Deletions, error)
	StartDeletion(ctx context.Context, topic string) (awaitsReassignment bool, err error)
	WithCause(err error) error
	ACLPolicy(ctx context.Context) (cluster.ACLPolicy, error)
	AddACLs(ctx context.Context, bindings []acl.Binding) ([]error, error)
	RemoveACLs(ctx context.Context, filters []acl.Filter) error
	DefaultBrokerConfig(ctx context.Context) ([]cluster.DescribedSetting, error)
	AlterEntity(ctx context.Context, topic bool, name string, set []cluster.Setting, remove []string, validateOnly bool) error
	Produce(ctx context.Context, r *kgo.Record) error
	BytesOut(ctx context.Context, brokers []int32) map[int32]cluster.BytesOut
	AuditEntries(ctx context.Context, from map[int32]extension.AuditQuery) map[int32]*extension.AuditEntries
	PlanRecordDeletion(ctx context.Context, scope string, before cluster.Reset) ([]cluster.RecordDeletion, error)
	DeletionWarnings(ctx context.Context, deletions []cluster.RecordDeletion) []string
	DeleteRecords(ctx context.Context, before map[plan.Partition]int64) (map[plan.Partition]int64, map[plan.Partition]error, error)
	OffsetsToDelete(ctx context.Context, group, scope string) (map[plan.Partition]int64, error)
	ForgetOffsets(ctx context.Context, group string, partitions []plan.Partition) (map[plan.Partition]error, error)
	AwaitGroups(ctx context.Context, names []string) (kadm.DescribedGroups, error)
	CheckGiven(ctx context.Context, given cluster.GivenOffsets) error
	TypeOfNewGroup(ctx context.Context, name string) string
	QuotasOf(ctx context.Context, entity admin.QuotaEntity) (map[string]float64, error)
	AlterQuotas(ctx context.Context, entity admin.QuotaEntity, ops []admin.QuotaOp, validateOnly bool) error
	AlterUser(ctx context.Context, name string, set []cluster.NewPassword, remove []admin.ScramMechanism) error
	World(ctx context.Context) (*cluster.World, error)
	SetDrained(ctx context.Context, brokers []int32, drained bool) error
	Moves(ctx context.Context) (cluster.Moves, error)
	Brokers(ctx context.Context) ([]cluster.Broker, int32, error)
	Replicas(ctx context.Context, topics []string) (plan.Assignment, map[string]error, error)
	AwaitReplicas(ctx context.Context, targets plan.Assignment) (plan.Assignment, error)
	ISRs(ctx context.Context, topics []string) (plan.Assignment, error)
	ThrottledReplicasOf(ctx context.Context, topics []string) (map[string]cluster.ThrottledReplicas, error)
	AlterConfigs(ctx context.Context, validateOnly bool, resources ...kmsg.IncrementalAlterConfigsRequestResource) error
	Reassign(ctx context.Context, partitions []plan.Partition, targets plan.Assignment) (map[plan.Partition]error, error)
	Aborted(ctx context.Context, leader int32, p plan.Partition, offsets []int64) (map[int64]bool, error)
	LogEndOffsets(ctx context.Context, s *cluster.Snapshot) map[plan.Partition]int64
	LogStartOffsets(ctx context.Context, s *cluster.Snapshot) map[plan.Partition]int64
	ReachableGroups(ctx context.Context, s *cluster.Snapshot) (list []cluster.ListedGroup, missing, err error)
	Describe(ctx context.Context, groups []cluster.ListedGroup) (cluster.Descriptions, error)
	PartitionsOfGroups(ctx context.Context, all cluster.Descriptions) (map[string][]cluster.GroupPartition, map[string]error, error)
	MeasureLag(ctx context.Context, groups map[string][]cluster.GroupPartition) error
}

var _ Client = (*cluster.Cluster)(nil)

// ErrUnsupported is the error of a method that a Basic client lacks.
var ErrUnsupported = errors.New("this console's cluster client does not support the operation")

func clientOf(c Cluster) Client {
	if own, ok := c.(*cluster.Cluster); ok {
		return own.WithShareGroups()
	}
	if full, ok := c.(Client); ok {
		return full
	}
	return Basic{c}
}

// Basic makes a Client of another program's Cluster.
type Basic struct{ Cluster }

// TypeOfNewGroup has no choice to report: such a Cluster does not cover share groups.
func (Basic) TypeOfNewGroup(context.Context, string) string { return "" }

// AwaitGroups does not wait for a coordinator.
func (b Basic) AwaitGroups(ctx context.Context, names []string) (kadm.DescribedGroups, error) {
	return b.DescribeGroups(ctx, names)
}

// CheckGiven leaves an unknown partition to NewOffsets, which fails without naming the line.
func (Basic) CheckGiven(context.Context, cluster.GivenOffsets) error { return nil }

// LogEndOffsets leaves out the offsets that are unknown.
func (b Basic) LogEndOffsets(ctx context.Context, s *cluster.Snapshot) map[plan.Partition]int64 {
	return b.onlineOffsets(ctx, s, cluster.Latest)
}

func (b Basic) LogStartOffsets(ctx context.Context, s *cluster.Snapshot) map[plan.Partition]int64 {
	return b.onlineOffsets(ctx, s, cluster.Earliest)
}

// ReachableGroups lists all groups or none.
func (b Basic) ReachableGroups(ctx context.Context, _ *cluster.Snapshot) (list []cluster.ListedGroup, missing, err error) {
	list, err = b.Groups(ctx)
	return list, nil, err
}

func (b Basic) onlineOffsets(ctx context.Context, s *cluster.Snapshot, at int64) map[plan.Partition]int64 {
	var online []plan.Partition
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if !p.Unavailable() && s.Silent[p.Leader] == nil {
				online = append(online, plan.Partition{Topic: t.Name, ID: p.ID})
			}
		}
	}
	found, _, _ := b.Offsets(ctx, online, at) // a missing offset is unknown
	return found
}

// Describe knows only the groups of the classic protocol.
func (b Basic) Describe(ctx context.Context, groups []cluster.ListedGroup) (cluster.Descriptions, error) {
	var names []string
	for _, g := range groups {
		names = append(names, g.Name)
	}
	described, err := b.DescribeGroups(ctx, names)
	return cluster.Descriptions{Groups: described}, err
}

func (b Basic) PartitionsOfGroups(ctx context.Context, all cluster.Descriptions) (map[string][]cluster.GroupPartition, map[string]error, error) {
	return b.GroupsPartitions(ctx, all.Groups)
}

func (Basic) ACLPolicy(context.Context) (cluster.ACLPolicy, error) { return cluster.ACLPolicy{}, nil }

func (Basic) AddACLs(context.Context, []acl.Binding) ([]error, error) {
	return nil, ErrUnsupported
}

func (Basic) RemoveACLs(context.Context, []acl.Filter) error {
	return ErrUnsupported
}

func (Basic) DefaultBrokerConfig(context.Context) ([]cluster.DescribedSetting, error) {
	return nil, ErrUnsupported
}

func (Basic) AlterEntity(context.Context, bool, string, []cluster.Setting, []string, bool) error {
	return ErrUnsupported
}

func (Basic) Produce(context.Context, *kgo.Record) error {
	return ErrUnsupported
}

func (Basic) PlanRecordDeletion(context.Context, string, cluster.Reset) ([]cluster.RecordDeletion, error) {
	return nil, ErrUnsupported
}

func (Basic) DeletionWarnings(context.Context, []cluster.RecordDeletion) []string {
	return []string{ErrUnsupported.Error()}
}

func (Basic) DeleteRecords(context.Context, map[plan.Partition]int64) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	return nil, nil, ErrUnsupported
}

func (Basic) OffsetsToDelete(context.Context, string, string) (map[plan.Partition]int64, error) {
	return nil, ErrUnsupported
}

func (Basic) ForgetOffsets(context.Context, string, []plan.Partition) (map[plan.Partition]error, error) {
	return nil, ErrUnsupported
}

func (Basic) QuotasOf(context.Context, admin.QuotaEntity) (map[string]float64, error) {
	return nil, ErrUnsupported
}

func (Basic) AlterQuotas(context.Context, admin.QuotaEntity, []admin.QuotaOp, bool) error {
	return ErrUnsupported
}

func (Basic) AlterUser(context.Context, string, []cluster.NewPassword, []admin.ScramMechanism) error {
	return ErrUnsupported
}

func (Basic) SetDrained(context.Context, []int32, bool) error { return ErrUnsupported }

func (Basic) World(context.Context) (*cluster.World, error) {
	return nil, ErrUnsupported
}

func (Basic) Moves(context.Context) (cluster.Moves, error) {
	return nil, ErrUnsupported
}

func (Basic) Brokers(context.Context) ([]cluster.Broker, int32, error) {
	return nil, 0, ErrUnsupported
}

func (Basic) Replicas(context.Context, []string) (plan.Assignment, map[string]error, error) {
	return nil, nil, ErrUnsupported
}

func (Basic) AwaitReplicas(context.Context, plan.Assignment) (plan.Assignment, error) {
	return nil, ErrUnsupported
}

func (Basic) ISRs(context.Context, []string) (plan.Assignment, error) {
	return nil, ErrUnsupported
}

func (Basic) ThrottledReplicasOf(context.Context, []string) (map[string]cluster.ThrottledReplicas, error) {
	return nil, ErrUnsupported
}

func (Basic) AlterConfigs(context.Context, bool, ...kmsg.IncrementalAlterConfigsRequestResource) error {
	return ErrUnsupported
}

func (Basic) Reassign(context.Context, []plan.Partition, plan.Assignment) (map[plan.Partition]error, error) {
	return nil, ErrUnsupported
}

func (Basic) Aborted(context.Context, int32, plan.Partition, []int64) (map[int64]bool, error) {
	return nil, ErrUnsupported
}

func (Basic) MeasureLag(context.Context, map[string][]cluster.GroupPartition) error {
	return ErrUnsupported
}

// StartDeletion waits for a reassignment as long as DeleteTopics does.
func (b Basic) StartDeletion(ctx context.Context, topic string) (awaitsReassignment bool, err error) {
	err = b.DeleteTopics(ctx, []string{topic})
	if errors.Is(err, cluster.ErrDeletionAwaitsReassignment) {
		return true, nil
	}
	return false, err
}

// WithCause finds no cause.
func (Basic) WithCause(err error) error { return err }

// PendingDeletions implements Client.
func (Basic) PendingDeletions(context.Context) (*extension.Deletions, error) {
	return nil, ErrUnsupported
}

// DeletedTopics implements Client.
func (Basic) DeletedTopics(context.Context) ([]cluster.KeptTopic, error) {
	return nil, ErrUnsupported
}

// OldestData knows no reason.
func (Basic) OldestData(_ context.Context, topics []cluster.Topic) map[string][]cleanup.Wait {
	all := map[string][]cleanup.Wait{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			all[t.Name] = append(all[t.Name], cleanup.Wait{Topic: t.Name, Partition: p.ID, Reason: cleanup.Unknown, Error: ErrUnsupported.Error()})
		}
	}
	return all
}
