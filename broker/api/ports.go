package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/partition"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension/removal"
	"barnabas/internal/protocol/extension/writehold"
	"barnabas/internal/protocol/token"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate/admin"
)

// Replicas is the replica manager as the handlers use it; *partition.Manager implements it.
type Replicas interface {
	// Produce does not access the records after it returns, even if done is called later.
	Produce(req *partition.ProduceRequest, done func([]partition.ProduceResult))
	Fetch(req *partition.FetchRequest, done func([]partition.FetchResult))
	ListOffset(topic string, partition int32, timestamp int64, readCommitted bool, replicaID, currentLeaderEpoch int32,
		version int16) (ts, offset int64, leaderEpoch int32, err error)
	OffsetsBefore(topic string, partition int32, timestamp int64, limit int, replicaID int32) ([]int64, error)
	OffsetForLeaderEpoch(topic string, partition, currentLeaderEpoch, leaderEpoch int32) (epoch int32, endOffset int64, err error)
	DeleteRecords(offsets map[topicref.TopicPartition]int64, timeout time.Duration, done func(map[topicref.TopicPartition]partition.DeleteRecordsResult))
	LogDirs() []partition.LogDirDescription
	AlterLogDirs(changes []partition.LogDirChange) []partition.PartitionError
	ApplyLeaderAndISR(req partition.LeaderAndISR) (all error, each []partition.PartitionError)
	HoldWrites(req partition.HoldWrites) (writehold.Response, error)
	StopReplicas(req partition.StopReplicas) (all error, each []partition.PartitionError)
	ControllerSeen(controllerEpoch int32) error
	StopUnassigned(returned []partition.Assigned)
	StopFormerTopics(removed []removal.Topic, introduced []partition.Assigned)
	Partition(topic string, partition int32) *partition.Partition // nil if this broker has no online replica
	VerifyTransaction(topic string, partition int32, producerID int64, sequence int32, epoch int16) (*commitlog.VerificationGuard, error)
	SetAliveBrokers(alive map[int32]partition.BrokerInfo)
}

// Admin reads and changes the cluster's configuration in ZooKeeper; *admin.Admin implements it. Its
// methods block until ZooKeeper has responded.
type Admin interface {
	CreateTopics(ctx context.Context, specs []admin.TopicSpec, validateOnly bool) []admin.TopicResult
	CreatePartitions(ctx context.Context, specs []admin.PartitionsSpec, validateOnly bool) []admin.PartitionsResult
	DeleteTopics(ctx context.Context, names []string) []admin.DeleteResult
	AlterConfigs(ctx context.Context, specs []admin.AlterSpec, validateOnly bool) []admin.AlterResult
	IncrementalAlterConfigs(ctx context.Context, specs []admin.IncrementalSpec, validateOnly bool) []admin.AlterResult
	DescribeConfigs(ctx context.Context, specs []admin.DescribeSpec, o admin.DescribeOptions) []admin.DescribeResult
	DescribeClientQuotas(ctx context.Context, filters []admin.QuotaFilter, strict bool) ([]admin.QuotaDescription, error)
	AlterClientQuotas(ctx context.Context, specs []admin.QuotaSpec, validateOnly bool) []admin.QuotaResult
	DescribeUserScramCredentials(ctx context.Context, users []string) ([]admin.ScramDescription, error)
	AlterUserScramCredentials(ctx context.Context, upsertions []admin.ScramUpsertion, deletions []admin.ScramDeletion) []admin.ScramResult
}

// Controller is the controller component of this process, whether it is active or not.
type Controller interface {
	// IsActive reports whether this broker is the controller now.
	IsActive() bool
	// Do responds to ControlledShutdown, AlterPartition, ElectLeaders,
	// AlterPartitionReassignments and ListPartitionReassignments, with
	// NOT_CONTROLLER where this broker is not the controller. done is called
	// exactly once, from any goroutine. A DeleteTopics request deletes only
	// topics whose znodes were removed by hand.
	Do(req kmsg.Request, done func(kmsg.Response))
}

// ProducerIDs allocates ids for idempotent producers, and never reuses one in the cluster. Next may
// need a new block of ids from ZooKeeper or the controller, and returns a retriable error while it
// cannot get one.
type ProducerIDs interface {
	Next(ctx context.Context) (int64, error)
}

// BrokerEpoch returns the czxid of this broker's registration, or -1 while it is not registered. It
// identifies controller requests meant for a previous process (KIP-380).
type BrokerEpoch interface {
	BrokerEpoch() int64
}

// Registrations returns a broker's current epoch, or -1 if it is unknown. It distinguishes a
// restarted follower from its previous process (KIP-903).
type Registrations interface {
	EpochOf(broker int32) int64
}

// Groups is the group coordinator; *group.Coordinator implements it.
type Groups interface {
	PartitionFor(name string) int32
	Join(req *group.JoinRequest, reply func(group.JoinResult))
	Sync(req *group.SyncRequest, reply func(group.SyncResult))
	Heartbeat(req *group.HeartbeatRequest, reply func(error))
	Leave(req *group.LeaveRequest, reply func(group.LeaveResult))
	Commit(req *group.CommitRequest, reply func(group.CommitResult))
	FetchOffsets(req *group.FetchOffsetsRequest, reply func(group.FetchOffsetsResult))
	Describe(name string, reply func(group.Description))
	List(reply func([]group.Listed, error))
	DeleteGroup(name string, reply func(error))
	DeleteOffsets(name string, partitions []topicref.TopicPartition, reply func(group.DeleteOffsetsResult))
	TopicsDeleted(partitions []topicref.TopicPartition)
	EndTransaction(partition int32, producerID int64, commit bool)
}

// Authorizer authorizes operations and stores the ACLs. Every request needs its decisions, so they
// never block; Create and Delete block on ZooKeeper. A nil Authorizer, the default, allows
// everything.
type Authorizer interface {
	Allows(who acl.Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool
	// AllowsAny reports whether the operation is allowed on at least one possible resource of the
	// type (KIP-679).
	AllowsAny(who acl.Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType) bool
	// Generation changes whenever the ACLs change, so decisions can be reused until then.
	Generation() uint64
	Policy() acl.Policy
	Find(acl.Filter) []acl.Binding
	Create(context.Context, []acl.Binding) []error
	Delete(context.Context, []acl.Filter) [][]admin.DeletedACL
}

// Tokens keeps the delegation tokens of the cluster (KIP-48).
type Tokens interface {
	// Issue creates a token with the requester, owner and renewers of requested. lifetime is the
	// requested maximum lifetime.
	Issue(ctx context.Context, requested token.Token, lifetime int64) (token.Token, error)
	// Renew and Expire return the new expiry time of the token with that HMAC. Errors:
	// DELEGATION_TOKEN_NOT_FOUND, and those of token.Rules.
	Renew(ctx context.Context, who acl.Principal, hmac []byte, period int64) (expires int64, err error)
	Expire(ctx context.Context, who acl.Principal, hmac []byte, period int64) (expires int64, err error)
	// All lists every token, by id.
	All() []token.Token
	HMAC(id string) []byte
}

// Transactions is the transaction coordinator; *txn.Coordinator implements it.
type Transactions interface {
	PartitionFor(id string) int32
	Init(req *txn.InitRequest, reply func(txn.InitResult))
	AddPartitions(req *txn.PartitionsRequest, reply func(error))
	End(req *txn.EndRequest, reply func(error))
	Describe(id string, reply func(txn.Description))
	List(req *txn.ListRequest, reply func([]txn.Listed, error))
	// Verify checks that partitions belong to a transaction that this broker coordinates. Confirm
	// does the same for any transaction, by asking the broker that coordinates it.
	Verify(req *txn.PartitionsRequest, reply func([]error))
	Confirm(req *txn.PartitionsRequest, reply func([]error))
}

// LegacyOffsets keeps the offsets of clients from before Kafka 0.9 in ZooKeeper.
type LegacyOffsets interface {
	Commit(ctx context.Context, name, topic string, partition int32, offset int64) error
	Fetch(ctx context.Context, name, topic string, partition int32) (offset int64, found bool, err error)
}

var (
	_ Replicas     = (*partition.Manager)(nil)
	_ Groups       = (*group.Coordinator)(nil)
	_ Transactions = (*txn.Coordinator)(nil)
	_ Admin        = (*admin.Admin)(nil)
)
