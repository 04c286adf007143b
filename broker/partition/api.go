package partition

import (
	"errors"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/diskspace"
	"barnabas/broker/partition/logends"
	"barnabas/broker/senders"
	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
)

// None stands for "no broker", "no epoch" and "no offset" wherever Kafka's
// protocol writes -1.
const None = -1

// Replica ids of clients that are not followers (FetchRequest.ReplicaID).
const (
	ConsumerReplica = int32(-1) // an ordinary consumer
	// DebuggingConsumer may send ListOffsets to followers too, and sees offsets up to the log end.
	// Fetch treats it as an ordinary consumer.
	DebuggingConsumer = int32(-2)
)

// FlushPolicy is barnabas.flush.policy.
type FlushPolicy int8

const (
	// FlushAsKafka relies on replication alone and leaves flushing to the operating system.
	FlushAsKafka FlushPolicy = iota
	// FlushThinISR flushes records before they are committed if the partition has followers but the
	// leader may be the only ISR member (flush_policy.go). A lone broker flushes before it responds
	// to acks=all (lone_broker.go).
	FlushThinISR
	// FlushAlways flushes before every commit. The leader counts only its flushed records, and a
	// follower flushes before its next fetch.
	FlushAlways
)

// Config holds a Manager's settings and its callbacks into the broker.
type Config struct {
	BrokerID int32

	// ReplicaLagTimeMax is replica.lag.time.max.ms: a follower that has not
	// reached the leader's log end for that long leaves the ISR.
	ReplicaLagTimeMax time.Duration

	// Flush says when a log has to be on the disk before its records count as
	// committed: see flush_policy.go.
	Flush FlushPolicy

	// Lone, if set, tells whether this is the cluster's only broker. It must not block.
	Lone func() bool

	// NoEligibleReplicas is set by an explicit eligible.leader.replicas.enable=false. The broker then
	// stores no commit limit, and reports none of its replicas as eligible.
	NoEligibleReplicas bool

	// TombstoneHold is barnabas.tombstone.hold.ms.
	TombstoneHold time.Duration

	// Selector chooses the replica a consumer should read from (KIP-392);
	// nil means the leader always.
	Selector Selector

	// MaxWaiting bounds the number of waiting requests in each purgatory; further requests complete
	// at once. Zero means 1,000,000.
	MaxWaiting int

	// InMetadata reports whether a partition exists in the cluster although this broker has no
	// replica of it. Clients then get NOT_LEADER_OR_FOLLOWER instead of UNKNOWN_TOPIC_OR_PARTITION.
	// It may be nil.
	InMetadata func(topicref.TopicPartition) bool

	// ISRInMetadata returns a partition's ISR, or nil if the metadata lacks the partition. It may be nil.
	ISRInMetadata func(topicref.TopicPartition) []int32

	// OnRoles, if set, is called after each controller request with the partitions that this broker
	// now leads or follows. Coordinators use it to load and unload. It must not block or apply a
	// controller request itself: the next request waits for it.
	OnRoles func([]Role)

	// MayBeMirrored, if set, tells which topics stay read-only under a controller that does not know
	// mirrors. It must not block.
	MayBeMirrored func(topic string) bool

	// BeforeLog, if set, is called before a replica's log is opened or created. It must not block.
	BeforeLog func(topic string, id topicref.TopicID)

	// Tiered, if set, tells whether a topic has remote.storage.enable=true. It is called after
	// BeforeLog, for a replica that has no log yet.
	Tiered func(topic string) bool

	// Remote reads remote storage. If it is nil, the replicas of tiered topics stay offline.
	Remote Remote

	// OnReturn, if set, is called when offline replicas can come back online, or damage was found or
	// repaired. The broker must then ask the controller for a LeaderAndIsr request. It must not block.
	OnReturn func()

	// OnAlone, if set, is called when a leader becomes or ceases to be the only member of its ISR.
	// It must not block. The broker must then call NextGeneration.
	OnAlone func()

	// Space, if set, refuses appends before a disk is full: see full_disk.go.
	Space *diskspace.Guard

	// LogEnds, if set, tells the next process where each log ended.
	LogEnds *logends.Table

	// OnState, if set, is told of each new leader epoch and smaller ISR, with the first offset that
	// depends on it and the log end offset. It must not block.
	OnState func(tp topicref.TopicPartition, from, end int64)

	// Movers copy replicas between log directories. If it is nil, nothing is copied.
	Movers Movers

	// Detach, if set, runs a function on another goroutine. It keeps a stalled log directory from
	// blocking the goroutines that complete fetches of the other directories.
	Detach func(func())

	// Coalesce is barnabas.replica.fetch.coalesce.ms. Zero turns coalescing off.
	Coalesce time.Duration

	// AppendBytes bounds the produce requests that wait for a disk; each of several log directories
	// gets an equal share. Zero means no bound.
	AppendBytes int64

	FS  vfs.FS // the file system of the logs
	Log *logrus.Entry
	Now func() time.Time
}

// Role is a change of this broker's role for a partition.
type Role struct {
	TP          topicref.TopicPartition
	Leader      bool // false if the replica is a follower or was stopped
	LeaderEpoch int32
	Stopped     bool
	Deleted     bool
}

// ISRChange requests a new ISR for a partition that this broker leads.
type ISRChange struct {
	TP              topicref.TopicPartition
	TopicID         topicref.TopicID
	LeaderID        int32
	LeaderEpoch     int32
	ControllerEpoch int32
	PartitionEpoch  int32 // the current partition epoch (or state znode version) that the leader expects
	ISR             []ISRMember
	Recovering      bool       // leader recovery state (KIP-704)
	Limit           *elr.Limit // the commit limit that the new state has, if any

	keepsISR           bool  // see pendingISR
	serial             int64 // identifies the change among those of its partition
	flushBeforeSending bool  // the new ISR has no follower to rely on: flush the log before sending the change
}

// ISRMember is a replica with the broker epoch under which it fetched; -1 if
// the leader does not know it (KIP-903).
type ISRMember struct {
	ID          int32
	BrokerEpoch int64
}

// ISRChanged is the partition state now stored in ZooKeeper (or at the controller). After a lost
// response the ISRChanger reads the state back, and reports success if it equals the requested
// state. The zero value, with an empty ISR, means no state.
type ISRChanged struct {
	LeaderID       int32
	LeaderEpoch    int32
	ISR            []int32
	PartitionEpoch int32
	Recovering     bool
}

// ISRChanger carries an ISR change out, through AlterPartition or by writing the state znode. done
// is called exactly once, from any goroutine, maybe before ChangeISR returns. An error that wraps a
// kerr error is the controller's decision (INVALID_UPDATE_VERSION: the expected partition epoch is
// not the current one; FENCED_LEADER_EPOCH; INELIGIBLE_REPLICA; ...). When the error comes with the
// current state (INVALID_UPDATE_VERSION after a read back), ISRChanged holds it; else it is the
// zero value. If the ISRChanger itself has sent the change again after an attempt without a
// decision, the error also wraps REQUEST_TIMED_OUT.
type ISRChanger interface {
	ChangeISR(req ISRChange, done func(ISRChanged, error))
}

// ErrSuperseded is the result of a queued ISR change that was superseded by another change of the
// same partition. The outcome is unknown: the change may have been sent and may still be written.
// It may even be the valid one, since a change of an earlier leader epoch can be submitted late.
var ErrSuperseded = errors.New("superseded by another ISR change of the partition")

// Endpoint is where a broker is reached on the inter-broker listener.
type Endpoint struct {
	ID   int32
	Host string
	Port int32
}

// BrokerInfo is a live broker as the cluster's metadata shows it.
type BrokerInfo struct {
	Endpoint Endpoint // inter-broker listener
	Epoch    int64    // -1 if not known
	Rack     string   // empty if none
}

// FetchFrom tells the fetchers to follow a leader with one partition.
type FetchFrom struct {
	Partition   *Partition
	TopicID     topicref.TopicID
	Leader      Endpoint
	LeaderEpoch int32
}

// Fetchers pulls records of followed partitions from their leaders.
type Fetchers interface {
	// Add starts fetching, or switches to another leader or leader epoch.
	Add(from []FetchFrom)
	// Remove stops fetching. It does not wait for an append or truncation that has begun: a role
	// change waits for that, or makes it fail with ErrStale.
	Remove(tps []topicref.TopicPartition)
}

// ProduceRequest is one client's records for some partitions.
type ProduceRequest struct {
	Acks            int16 // 0, 1, -1
	Timeout         time.Duration
	TransactionalID *string
	Version         int16
	Origin          commitlog.Origin
	// RequireVerification makes a transaction's first write to a partition fail unless it carries
	// the guard that VerifyTransaction returned (KIP-890).
	RequireVerification bool
	Partitions          []ProducePartition
	// From identifies the client that sent the request. If the client may have given up on the
	// request, each append fails with NOT_LEADER_OR_FOLLOWER. From may be nil.
	From *senders.Request
	// Pipelined is set if the client sends requests without waiting for earlier responses.
	Pipelined bool
	// SkipLoneSync lets a lone broker respond to acks=all without a sync.
	SkipLoneSync bool
	// Refusals, if not nil, is told of each partition whose records are refused.
	Refusals RefusalObserver
}

// RefusalObserver learns of refused records at once. The response comes too late for some purposes,
// since it also waits for the replication of the request's other partitions.
type RefusalObserver interface {
	// Refused gets an index in ProduceRequest.Partitions. It must not block.
	Refused(index int, err error)
}

// ProducePartition holds the records for one partition. Offsets and leader
// epochs are stamped into Records in place.
type ProducePartition struct {
	Topic     string
	Partition int32
	Records   []byte
	Err       error // set by the caller (authorisation, unknown topic); returned unchanged in the result

	// Verification is the guard that Manager.VerifyTransaction returned, if this is a transaction's
	// first write to the partition; nil otherwise (KIP-890).
	Verification *commitlog.VerificationGuard

	Overtakes bool // see commitlog.AppendOptions
}

// ProduceResult is the result for one ProducePartition; results are in request order.
type ProduceResult struct {
	Topic          string
	Partition      int32
	Err            error
	ErrorMessage   string
	BaseOffset     int64
	LogAppendTime  int64 // -1 unless the topic stamps append time
	LogStartOffset int64
	RecordErrors   []commitlog.RecordError
	LeaderID       int32 // -1 unless Err is NOT_LEADER_OR_FOLLOWER (KIP-951)
	LeaderEpoch    int32
}

// FetchRequest is one read over some partitions, by a consumer or a follower.
type FetchRequest struct {
	ReplicaID     int32
	ReplicaEpoch  int64 // -1 below Fetch v15
	Version       int16
	MaxWait       time.Duration
	MinBytes      int32
	MaxBytes      int32
	ReadCommitted bool
	WantsArrivals bool // a mirror gets FetchResult.ArrivedMs, as followers do
	RackID        string
	ClientID      string
	ClientAddr    string
	Connection    uint64 // rises in the order in which connections were accepted; 0 if unknown
	Partitions    []FetchPartition
	// Waiting, if not nil, holds the fetch while it waits, so that the caller can end the wait with
	// List.Trim.
	Waiting *purgatory.List
	// Session, if set, is the result of Session.Begin. Partitions then holds some or all of the
	// partitions that Begin returned.
	Session SessionRequest
}

// FetchPartition is where to read one partition.
type FetchPartition struct {
	Topic              string
	TopicID            topicref.TopicID
	Partition          int32
	FetchOffset        int64
	LogStartOffset     int64 // the follower's log start offset; -1 for a consumer
	MaxBytes           int32
	CurrentLeaderEpoch int32 // -1: the leader epoch is not checked
	LastFetchedEpoch   int32 // -1: no divergence check
	// Err is set by the caller (unknown topic id, authorisation) and returned unchanged in the
	// result.
	Err error

	member *SessionPartition // nil without a session
}

// FetchResult is the result for one FetchPartition; results are in request order. The caller
// releases Records.
type FetchResult struct {
	Topic                string
	TopicID              topicref.TopicID
	Partition            int32
	Err                  error
	HighWatermark        int64
	LastStableOffset     int64
	LogStartOffset       int64
	Aborted              []commitlog.AbortedTxn // nil is encoded as null
	PreferredReadReplica int32
	DivergingEpoch       int32
	DivergingEndOffset   int64
	LeaderID             int32 // -1 unless the error names the current leader (KIP-951)
	LeaderEpoch          int32
	Records              vfs.FileRange // has Length 0 if there are no records
	wire.FollowerExtras

	replica   *Partition // the replica that was read; nil if not hosted here
	readEpoch int32      // leader epoch at the time of the read
	remote    remoteState
	// committedMore is set while waiting requests are yet to be woken for a follower's fetch.
	committedMore bool
}

// DeleteRecordsResult is the low watermark that all live replicas reached, or an error.
type DeleteRecordsResult struct {
	LowWatermark int64
	Err          error
}

// LogDirDescription is one log directory with its partitions.
type LogDirDescription struct {
	Path       string
	Err        error
	Total      int64 // bytes of the volume; -1 if not known
	Usable     int64
	Full       bool // the directory refuses produce requests, or is offline, for lack of disk space
	Partitions []LogDirPartition
}

// LogDirPartition is one log of a directory.
type LogDirPartition struct {
	TP        topicref.TopicPartition
	Size      int64
	OffsetLag int64
	IsFuture  bool
	Recopy    *extension.Recopy // nil without one
}

// Types of LeaderAndIsr request (KIP-516; field of version 5).
const (
	RequestUnknown     = int8(0)
	RequestIncremental = int8(1)
	RequestFull        = int8(2)
)

// LeaderAndISR is the controller's LeaderAndIsr request.
type LeaderAndISR struct {
	ControllerID    int32
	ControllerEpoch int32
	BrokerEpoch     int64 // -1: not checked
	Type            int8
	Version         int16
	Partitions      []LeaderAndISRPartition
	LiveLeaders     map[int32]Endpoint
	// ComparesLogs is set if the controller elects leaders by comparing the replicas' logs. The
	// response must then describe the logs of leaderless partitions.
	ComparesLogs bool
	// ReplacesDamagedLeaders is set if the controller moves leadership from damaged replicas to whole
	// ones, so that they need not hand over.
	ReplacesDamagedLeaders bool
	// TakesLimits is set if the controller stores commit limits, and elects eligible leader replicas.
	TakesLimits bool
	// TopicsWithLosses are those in which an election may have lost committed records.
	TopicsWithLosses map[string]bool
	// Mirrored has the mirrored topics. It is nil if the controller does not know mirrors.
	Mirrored map[string]*mirrorstate.Topic
}

// LeaderAndISRPartition is the state of one partition in a LeaderAndIsr request.
type LeaderAndISRPartition struct {
	Topic           string
	TopicID         topicref.TopicID
	Partition       int32
	ControllerEpoch int32
	Leader          int32
	LeaderEpoch     int32
	ISR             []int32
	PartitionEpoch  int32
	Replicas        []int32
	Adding          []int32
	Removing        []int32
	IsNew           bool
	LeaderRecovery  int8
	Compared        bool // leader and ISR result from a comparison of the replicas' logs
	ComparedAll     bool // that comparison had the log of every replica

	Limit *elr.Limit // the commit limit in the partition's state, if any

	// Mirror is nil unless the topic is mirrored. ApplyLeaderAndISR sets it from the request.
	Mirror *mirrorstate.Topic

	controllerComparesLogs bool            // a copy of the request's ComparesLogs
	doubt                  logreport.Doubt // whether this broker's replica may lack committed records
	awaited                bool            // see Manager.mustAwaitResult
	mayResume              bool            // see lossDoubts.reviewResumption
	flushRecorded          bool            // see core.flushRecorded
	topicHasLosses         bool            // from the request's TopicsWithLosses
	emptied                bool            // see lossDoubts.isEmptied
	fromZooKeeper          bool            // see Manager.TakeRoles
	logBefore              *logreport.Log  // the log of a new leader that ends below its checkpoints, or of a returning replica
}

// PartitionError is the outcome for one partition of a controller request; Err nil is success.
type PartitionError struct {
	TP      topicref.TopicPartition
	TopicID topicref.TopicID
	Err     error
	Log     *logreport.Log // describes the log of a leaderless replica or a short leader, if the request has ComparesLogs
	Damaged bool           // the log waits for a repair; set only if the request has ComparesLogs
}

// StopReplicas is the controller's StopReplica request: stop following, or delete.
type StopReplicas struct {
	ControllerID    int32
	ControllerEpoch int32
	BrokerEpoch     int64
	Version         int16
	Partitions      []StopReplica
	Keep            map[string]undelete.Keep // the deleted topics whose logs are kept
}

// Sentinel leader epochs in StopReplica (KIP-570).
const (
	EpochDuringDelete = int32(-2) // the topic is being deleted: any epoch matches
	EpochNotGiven     = int32(-1) // request versions 0 to 2 have no epoch, so none is checked
)

// StopReplica names one replica to stop.
type StopReplica struct {
	Topic       string
	Partition   int32
	LeaderEpoch int32
	Delete      bool
}
