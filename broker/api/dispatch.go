package api

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/accounting"
	"barnabas/broker/api/refusedbatch"
	"barnabas/broker/api/restarts"
	"barnabas/broker/metadata"
	"barnabas/broker/metrics"
	"barnabas/broker/quota"
	"barnabas/broker/senders"
	"barnabas/broker/sharing"
	"barnabas/broker/unreferenced"
	"barnabas/internal/base/clusterclock"
	"barnabas/internal/base/logging"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/undelete"
	"barnabas/internal/protocol/wire"
	"barnabas/zkstate/admin/audit"
)

// Config is what the handlers need to know of their broker.
type Config struct {
	// Clock gives transaction markers the time from which their producers expire. It may be nil.
	Clock *clusterclock.Clock

	BrokerID  int32
	ClusterID string

	// InterBrokerListener names the listener whose endpoints other brokers are
	// reached by.
	InterBrokerListener string

	AutoCreateTopics  bool  // auto.create.topics.enable
	DeleteTopics      bool  // delete.topic.enable
	FetchMaxBytes     int32 // fetch.max.bytes; 0 means Kafka's default of 55 MiB
	FetchSessionSlots int   // max.incremental.fetch.session.cache.slots; 0 switches sessions off

	// AutoTopic returns the layout of an auto-created topic: num.partitions and
	// default.replication.factor, or the configs of an internal topic.
	AutoTopic func(name string) AutoTopic

	OffsetMetadataMaxBytes int // offset.metadata.max.bytes

	// VerifyTransactions returns transaction.partition.verification.enable. If the function is nil,
	// verification is off.
	VerifyTransactions func() bool

	// MarkerTimeout is how long the replication of a transaction marker may take.
	MarkerTimeout time.Duration

	// FeaturesEpoch returns the version of the /feature znode, for ApiVersions (KIP-584). It is
	// nil, or returns -1, if there is no such znode.
	FeaturesEpoch func() int64

	// MetadataOutdated reports whether this broker's metadata may be outdated, so that responses
	// must not name a partition's current leader. If the function is nil, the metadata is never
	// outdated.
	MetadataOutdated func() bool
	// RefusesMetadata reports whether requests for leaders and coordinators are refused now, to make
	// clients ask another broker. If the function is nil, they are while the metadata is outdated.
	RefusesMetadata func() bool
	// StartupWait is how long Metadata and DescribeCluster requests may wait for the controller's
	// first update, counted from the first that waits. HasLogs is set if the broker started with
	// logs: an update without topics is then not the whole state.
	StartupWait time.Duration
	HasLogs     bool
	// OnMetadata, if set, is called after each applied UpdateMetadata request. It must not block.
	OnMetadata func()
	// OnMetadataDenied, if set, is called for each UpdateMetadata request that the ACLs deny, with the
	// sender's principal and the request's broker epoch. It must not block.
	OnMetadataDenied func(principal string, brokerEpoch int64)

	// Liveness returns the state of failure detection, and must not block. If it is nil, failures
	// are not reported to tools.
	Liveness func() *extension.Liveness

	// Tiering returns the state of tiered storage without waiting for the store. If the function or
	// its result is nil, tiered storage is off.
	Tiering func(extension.Scope) *extension.Tiering

	// Cleanup says why the replicas' oldest data is still there. Placements describes the coordinators'
	// topics. Both may block, and a nil function is not reported.
	Cleanup    func(extension.Scope, extension.CleanupQuery) []cleanup.Wait
	Placements func(context.Context) ([]extension.Placement, error)

	// TopicDefaults says what a new topic would get, for the tools that predict a policy's refusal.
	TopicDefaults func(context.Context) (*extension.TopicDefaults, error)
	// ReporterTopic is the topic of Cruise Control's reporter, if the broker runs that. The reporter is a
	// client, but no policy limits what a broker creates for itself.
	ReporterTopic string

	// Workers is the number of goroutines for requests that use ZooKeeper; 0 means 8. WorkerQueue
	// is how many such requests may wait for one; 0 means 1,000.
	Workers, WorkerQueue int

	Log *logrus.Entry
}

// AutoTopic describes the topic that auto-creation makes.
type AutoTopic struct {
	Partitions        int32
	ReplicationFactor int16 // -1: the cluster's default
	Configs           map[string]string
	UpToThree         bool // see admin.TopicSpec
}

// Dependencies are the parts of the broker that do the work.
type Dependencies struct {
	Replicas      Replicas
	Metadata      *metadata.Cache
	Admin         Admin
	Controller    Controller
	ProducerIDs   ProducerIDs
	BrokerEpoch   BrokerEpoch
	Registrations Registrations

	Groups        Groups
	Transactions  Transactions
	LegacyOffsets LegacyOffsets

	ConsumerGroups ConsumerGroups   // nil: the consumer protocol is disabled
	Sharing        *sharing.Service // nil: share groups are disabled
	ShareGroups    shareGroups      // needed with Sharing
	GroupHistories GroupHistories   // nil: group histories are not reported
	Backlogs       Backlogs         // nil: consumer backlogs are not reported
	Cuts           cutService       // nil: backups get no exact cut

	Authorizer Authorizer    // nil: everything is allowed
	Tokens     Tokens        // nil: delegation tokens are disabled
	Scrubber   Scrubber      // nil: damage is not reported
	Losses     Losses        // nil: data losses are not reported
	Meter      Meter         // nil: metrics are disabled
	Quotas     *quota.Quotas // nil: no quotas

	Unreferenced *unreferenced.Service // nil: unreferenced data is not reported
	Mirrors      mirrorService         // nil: the broker responds like one that does not know mirrors
	Undelete     undeleteService       // nil: it keeps no deleted topics
	BrokerStates brokerStates          // nil: it knows no drained brokers
	Policies     policyStore           // nil: it knows no topic policies
	Audit        *audit.Log            // nil: changes are not logged
	Znodes       znodeWriter           // nil: its writes to ZooKeeper are not reported

	Clients *accounting.Table // nil: clients are not counted
	Use     UseRecord         // nil: the use of topics is not reported
	Traffic Traffic           // nil: bytes out are not reported
}

const (
	defaultFetchMaxBytes = 55 << 20
	defaultWorkers       = 8
	defaultWorkerQueue   = 1000
)

// Dispatcher implements wire.Handler: it decodes a request, and calls the
// handler of its API.
type Dispatcher struct {
	cfg              Config
	deps             Dependencies
	log              *logrus.Entry
	decisions        *logrus.Entry // the authorizer log
	requests         *logrus.Entry // the request log
	sessions         *fetchSessions
	lateRequests     undelete.LateRequestFilter
	waits            *topicWaits
	startupDeadline  func() time.Time
	topicsDeadline   func() time.Time // see expectsTopics
	creating         *autoCreations
	pendingTopics    *pendingTopics
	workers          *workers
	produceQueues    *produceQueues
	refusedBatches   *refusedbatch.Table
	senders          *senders.Table
	resumed          *reusedGoroutines // produce requests resumed after transaction verification
	createFailureLog createFailureLog
	records          recordCounts
	restarts         restarts.Notices
	refusalLogged    atomic.Int64 // the second of the last line about refused records
	wrongIDs         sync.Map     // by partition: see noteTopicID
	committedGroups  sync.Map     // by connection: see isOffsetReset
	alive            sync.Mutex   // orders the updates of live brokers, so that the newest is applied last

	observed struct {
		sync.Mutex
		snapshot *metadata.Snapshot // the last metadata applied to the per-client statistics
	}

	responseSizes responseSizes
	loggedCauses  logging.Causes // see errors.go
}

var _ wire.Handler = (*Dispatcher)(nil)

// New makes a Dispatcher and starts its workers; Close stops them.
func New(cfg Config, deps Dependencies) *Dispatcher {
	if cfg.FetchMaxBytes == 0 {
		cfg.FetchMaxBytes = defaultFetchMaxBytes
	}
	if cfg.Workers == 0 {
		cfg.Workers = defaultWorkers
	}
	if cfg.WorkerQueue == 0 {
		cfg.WorkerQueue = defaultWorkerQueue
	}
	if cfg.VerifyTransactions == nil {
		cfg.VerifyTransactions = func() bool { return false }
	}
	if cfg.MetadataOutdated == nil {
		cfg.MetadataOutdated = func() bool { return false }
	}
	if cfg.RefusesMetadata == nil {
		cfg.RefusesMetadata = cfg.MetadataOutdated
	}
	return &Dispatcher{
		cfg:             cfg,
		deps:            deps,
		log:             cfg.Log.WithField("broker", cfg.BrokerID),
		decisions:       logging.Part(cfg.Log, "authorizer"),
		requests:        logging.Named(cfg.Log, logging.Requests),
		sessions:        newFetchSessions(cfg.FetchSessionSlots, func() int32 { return 1 + rand.Int32N(1<<31-1) }),
		waits:           newTopicWaits(deps.Metadata),
		startupDeadline: sync.OnceValue(func() time.Time { return time.Now().Add(cfg.StartupWait) }),
		topicsDeadline:  sync.OnceValue(func() time.Time { return time.Now().Add(cfg.StartupWait / 5) }),
		creating:        newAutoCreations(),
		pendingTopics:   newPendingTopics(),
		workers:         newWorkers(cfg.Workers, cfg.WorkerQueue),
		produceQueues:   newProduceQueues(),
		resumed:         newReusedGoroutines(),
		refusedBatches:  refusedbatch.NewTable(maxRefusedBatches),
		senders:         senders.NewTable(lateRequestTableSize),
	}
}

// Close stops the workers and waits for them, and completes the requests that wait for the creation
// or deletion of topics.
func (d *Dispatcher) Close() {
	d.workers.close()
	d.waits.close()
	d.resumed.close()
}

// FetchSessions is how many fetch sessions there are, and how many partitions
// they hold together.
func (d *Dispatcher) FetchSessions() (sessions, partitions int) { return d.sessions.counts() }

// FetchSessionEvictions counts the fetch sessions that were evicted to make room for others.
func (d *Dispatcher) FetchSessionEvictions() int64 { return d.sessions.evictions.Load() }

// call is one request on its way through a handler.
type call struct {
	*wire.Request
	header   wire.Header
	subject  *acl.Subject // principal and host; nil without an authorizer
	meter    Meter        // nil: metrics are disabled
	sizes    *responseSizes
	follower bool // the request is a follower's fetch
	probe    bool // the request is another broker's probe; set only while a request quota exists
	// refusedAsLate is set if the request was refused because it arrived late on a client's older
	// connection. The connection is closed after the response.
	refusedAsLate atomic.Bool

	requests  *metrics.Requests // same as meter if that also counts errors and times stages; else nil
	stages    *metrics.Stages   // nil unless this request is sampled
	throttled time.Duration
	logged    *loggedRequest // nil unless the request log is on
	audited   *auditedCall   // nil unless the request is an administrative change

	quotas *quota.Quotas // nil: no quotas
	// handling and working are the request's time on the connection's goroutine and on a worker.
	// They are measured only while a request quota exists.
	handling, working busyTimeSpan
	deniedInterBroker bool // a client was denied an inter-broker API

	errorCode int16 // the first error in the response
	bytesIn   int32
	decoded   kmsg.Request // for countRefusal; nil for Produce and Fetch, which may wait for long
	denied    atomic.Bool
	client    *accounting.Client // nil: the request is not counted for any client
}

// clientID is the client id, empty for null.
func (c *call) clientID() string {
	if c.header.ClientID == nil {
		return ""
	}
	return *c.header.ClientID
}

type handler func(*Dispatcher, *call, kmsg.Request)

// produceKey is the key of Produce, the only API whose payload (the records) is used directly in
// the request's frame. Its handler frees the frame after the append.
const produceKey = 0

// decodedFromCopy lists the APIs whose requests have byte fields that are used after the frame is
// freed. Decoded bytes alias their source, so these are decoded from a copy. A test checks that the
// list is complete.
var decodedFromCopy = map[int16]bool{
	11: true, 14: true, // JoinGroup, SyncGroup: member metadata and assignments
	39: true, 40: true, // RenewDelegationToken, ExpireDelegationToken: HMACs
	51: true, // AlterUserScramCredentials: salts and salted passwords
}

// handlers maps API keys to handlers. apis.Table has the supported versions; a test compares the two
// tables.
var handlers = map[int16]handler{
	0:  handle((*Dispatcher).produce),
	1:  handle((*Dispatcher).fetch),
	2:  handle((*Dispatcher).listOffsets),
	3:  handle((*Dispatcher).metadata),
	4:  handle((*Dispatcher).leaderAndISR),
	5:  handle((*Dispatcher).stopReplica),
	6:  handle((*Dispatcher).updateMetadata),
	7:  handle((*Dispatcher).controlledShutdown),
	8:  handle((*Dispatcher).offsetCommit),
	9:  handle((*Dispatcher).offsetFetch),
	10: handle((*Dispatcher).findCoordinator),
	11: handle((*Dispatcher).joinGroup),
	12: handle((*Dispatcher).heartbeat),
	13: handle((*Dispatcher).leaveGroup),
	14: handle((*Dispatcher).syncGroup),
	15: handle((*Dispatcher).describeGroups),
	16: handle((*Dispatcher).listGroups),
	17: handle((*Dispatcher).saslHandshake),
	18: handle((*Dispatcher).apiVersions),
	19: handle((*Dispatcher).createTopics),
	20: handle((*Dispatcher).deleteTopics),
	21: handle((*Dispatcher).deleteRecords),
	22: handle((*Dispatcher).initProducerID),
	23: handle((*Dispatcher).offsetForLeaderEpoch),
	24: handle((*Dispatcher).addPartitionsToTxn),
	25: handle((*Dispatcher).addOffsetsToTxn),
	26: handle((*Dispatcher).endTxn),
	27: handle((*Dispatcher).writeTxnMarkers),
	28: handle((*Dispatcher).txnOffsetCommit),
	29: handle((*Dispatcher).describeACLs),
	30: handle((*Dispatcher).createACLs),
	31: handle((*Dispatcher).deleteACLs),
	32: handle((*Dispatcher).describeConfigs),
	33: handle((*Dispatcher).alterConfigs),
	34: handle((*Dispatcher).alterReplicaLogDirs),
	35: handle((*Dispatcher).describeLogDirs),
	36: handle((*Dispatcher).saslAuthenticate),
	37: handle((*Dispatcher).createPartitions),
	38: handle((*Dispatcher).createDelegationToken),
	39: handle((*Dispatcher).renewDelegationToken),
	40: handle((*Dispatcher).expireDelegationToken),
	41: handle((*Dispatcher).describeDelegationToken),
	42: handle((*Dispatcher).deleteGroups),
	43: handle((*Dispatcher).electLeaders),
	44: handle((*Dispatcher).incrementalAlterConfigs),
	45: handle((*Dispatcher).alterPartitionReassignments),
	46: handle((*Dispatcher).listPartitionReassignments),
	47: handle((*Dispatcher).offsetDelete),
	48: handle((*Dispatcher).describeClientQuotas),
	49: handle((*Dispatcher).alterClientQuotas),
	50: handle((*Dispatcher).describeUserScramCredentials),
	51: handle((*Dispatcher).alterUserScramCredentials),
	56: handle((*Dispatcher).alterPartition),
	57: handle((*Dispatcher).updateFeatures),
	60: handle((*Dispatcher).describeCluster),
	61: handle((*Dispatcher).describeProducers),
	65: handle((*Dispatcher).describeTransactions),
	66: handle((*Dispatcher).listTransactions),
	67: handle((*Dispatcher).allocateProducerIDs),
	68: handle((*Dispatcher).consumerGroupHeartbeat),
	69: handle((*Dispatcher).consumerGroupDescribe),
	76: handle((*Dispatcher).shareGroupHeartbeat),
	77: handle((*Dispatcher).shareGroupDescribe),
	78: handle((*Dispatcher).shareFetch),
	79: handle((*Dispatcher).shareAcknowledge),
	85: handle((*Dispatcher).writeShareGroupState),
	90: handle((*Dispatcher).describeShareGroupOffsets),
	91: handle((*Dispatcher).alterShareGroupOffsets),
	92: handle((*Dispatcher).deleteShareGroupOffsets),
}

// handle adapts a handler of one request type. DecodeRequest gives the type
// that belongs to the key.
func handle[R kmsg.Request](h func(*Dispatcher, *call, R)) handler {
	return func(d *Dispatcher, c *call, req kmsg.Request) { h(d, c, req.(R)) }
}

// Connected publishes the principal, so that a connection that never sends a request can be traced to
// its client. On a SASL listener, the SASL exchange does that.
func (d *Dispatcher) Connected(c *wire.Conn) {
	if !c.Authenticating {
		c.PublishPrincipal()
	}
}

// Disconnected completes the connection's waiting fetches, whose deadline may be weeks away. Fetch
// sessions outlive the connection (KIP-227).
func (d *Dispatcher) Disconnected(c *wire.Conn) {
	if d.deps.Sharing != nil {
		d.deps.Sharing.Disconnected(c.ID) // first, so that its waiting fetch acquires nothing
	}
	c.Fetches.Trim(0)
	d.countClosed(c)
	d.committedGroups.Delete(c)
}

// features selects the APIs and versions that this broker serves.
func (d *Dispatcher) features() apis.Features {
	return apis.Enabled(d.deps.ConsumerGroups != nil, d.deps.Sharing != nil)
}

// Handle handles one request. A malformed request closes the connection, as does an unsupported API
// or version, except for ApiVersions.
func (d *Dispatcher) Handle(r *wire.Request) {
	decoder := wire.Decoder{Features: d.features()}
	h, body, err := decoder.ParseHeader(r.Conn, r.Frame)
	r.Conn.SetBrief((h.Key == fetchKey || h.Key == produceKey) && len(r.Frame) <= briefFrameBytes)
	c := &call{Request: r, header: h, meter: d.deps.Meter, quotas: d.deps.Quotas, sizes: &d.responseSizes}
	if !c.awaitMemory(d.responseSizes.expectedMemory(h.Key, len(r.Frame))) {
		return
	}
	if c.beginStages() {
		defer c.stages.Handled()
	}
	if c.hasRequestQuota() {
		c.handling.begin(time.Now())
		defer func() { c.handling.end(time.Now()) }()
	}
	if _, unsupported := errors.AsType[*wire.UnsupportedError](err); unsupported && h.Key == wire.KeyApiVersions {
		c.apiVersionsUnsupported()
		return
	}
	if err != nil {
		r.Close(err)
		return
	}
	if decodedFromCopy[h.Key] {
		body = bytes.Clone(body)
	}
	req, err := decoder.DecodeRequest(h, body)
	if err != nil {
		r.Close(err)
		return
	}
	d.attachClientStats(c)
	if h.Key > fetchKey {
		c.decoded = req
	}
	if repeatsTooOften(req) {
		c.Close(errRepeats)
		return
	}
	if err := d.checkUnknownTopics(req, len(body)); err != nil {
		c.Close(err)
		return
	}
	if d.requests.Logger.IsLevelEnabled(logrus.DebugLevel) {
		c.beginRequestLog(d.requests, req)
	}
	if h.Key != produceKey {
		r.FreeFrame() // everything except records was copied
	}
	if d.deps.Authorizer != nil {
		c.subject = subjectOf(r.Conn)
	}
	c.probe = c.hasRequestQuota() && d.isProbe(c, req)
	if begin := auditors[h.Key]; begin != nil {
		c.audited = begin(d, c, req)
	}
	handlers[h.Key](d, c, req)
}

// workerTimeout bounds a worker's time for one request. By then the client has given up, and other
// requests need the worker.
const workerTimeout = time.Minute

// runOnWorker runs f on a worker. f gets a context that ends when the Dispatcher
// closes, or after workerTimeout.
func (d *Dispatcher) runOnWorker(c *call, f func(context.Context)) {
	limited := func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, workerTimeout)
		defer cancel()
		if c.hasRequestQuota() {
			c.working.begin(time.Now())
			defer func() { c.working.end(time.Now()) }()
		}
		if c.audited != nil {
			ctx = c.audited.notes.Into(ctx)
		}
		f(ctx)
	}
	if !d.workers.submit(limited) {
		c.Close(errBusy)
	}
}

var errBusy = errors.New("too many administrative requests are waiting")

func millis(ms int32) time.Duration { return time.Duration(ms) * time.Millisecond }
