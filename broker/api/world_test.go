package api

import (
	"context"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/admin/audit"
)

func discardLogger() *logrus.Entry {
	l := logrus.New()
	l.SetOutput(io.Discard)
	return logrus.NewEntry(l)
}

// world is one broker without a network: a Dispatcher over real partitions and logs in a temporary
// directory, with a fake admin and controller.
type world struct {
	t          *testing.T
	d          *Dispatcher
	cache      *metadata.Cache
	replicas   *partition.Manager
	admin      *fakeAdmin
	controller *fakeController
	epoch      brokerEpoch
	registered fakeRegistrations
	ids        *countingIDs
	conns      map[string]*wire.Conn
}

// brokerEpoch implements BrokerEpoch with a fixed value.
type brokerEpoch int64

func (e brokerEpoch) BrokerEpoch() int64 { return int64(e) }

// fakeRegistrations maps broker ids to the broker epochs that a test sets.
type fakeRegistrations map[int32]int64

func (p fakeRegistrations) EpochOf(id int32) int64 {
	if epoch, known := p[id]; known {
		return epoch
	}
	return -1
}

// countingIDs is a fake ProducerIDs that returns 1, 2, 3 and so on.
type countingIDs struct {
	mu   sync.Mutex
	last int64
	err  error
}

func (c *countingIDs) Next(context.Context) (int64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	return c.last, c.err
}

// fakeController returns the responses that a test sets.
type fakeController struct {
	active bool
	do     func(kmsg.Request) kmsg.Response
}

func (c *fakeController) IsActive() bool { return c.active }

func (c *fakeController) Do(req kmsg.Request, done func(kmsg.Response)) { done(c.do(req)) }

// fakeAdmin returns the results that a test sets.
type fakeAdmin struct {
	createTopics     func([]admin.TopicSpec, bool) []admin.TopicResult
	createPartitions func([]admin.PartitionsSpec, bool) []admin.PartitionsResult
	deleteTopics     func([]string) []admin.DeleteResult
	alter            func([]admin.AlterSpec) []admin.AlterResult
	incremental      func([]admin.IncrementalSpec) []admin.AlterResult
	describe         func([]admin.DescribeSpec, admin.DescribeOptions) []admin.DescribeResult
	describeQuotas   func() ([]admin.QuotaDescription, error)
	alterQuotas      func([]admin.QuotaSpec) []admin.QuotaResult
	describeScram    func() ([]admin.ScramDescription, error)
	alterScram       func() []admin.ScramResult
}

func (a *fakeAdmin) CreateTopics(_ context.Context, specs []admin.TopicSpec, validate bool) []admin.TopicResult {
	return a.createTopics(specs, validate)
}

func (a *fakeAdmin) CreatePartitions(_ context.Context, specs []admin.PartitionsSpec, validate bool) []admin.PartitionsResult {
	return a.createPartitions(specs, validate)
}

func (a *fakeAdmin) DeleteTopics(_ context.Context, names []string) []admin.DeleteResult {
	return a.deleteTopics(names)
}

func (a *fakeAdmin) AlterConfigs(_ context.Context, specs []admin.AlterSpec, _ bool) []admin.AlterResult {
	return a.alter(specs)
}

func (a *fakeAdmin) IncrementalAlterConfigs(_ context.Context, specs []admin.IncrementalSpec, _ bool) []admin.AlterResult {
	return a.incremental(specs)
}

func (a *fakeAdmin) DescribeConfigs(_ context.Context, specs []admin.DescribeSpec, o admin.DescribeOptions) []admin.DescribeResult {
	return a.describe(specs, o)
}

func (a *fakeAdmin) DescribeClientQuotas(context.Context, []admin.QuotaFilter, bool) ([]admin.QuotaDescription, error) {
	return a.describeQuotas()
}

func (a *fakeAdmin) AlterClientQuotas(_ context.Context, specs []admin.QuotaSpec, _ bool) []admin.QuotaResult {
	return a.alterQuotas(specs)
}

func (a *fakeAdmin) DescribeUserScramCredentials(context.Context, []string) ([]admin.ScramDescription, error) {
	return a.describeScram()
}

func (a *fakeAdmin) AlterUserScramCredentials(context.Context, []admin.ScramUpsertion, []admin.ScramDeletion) []admin.ScramResult {
	return a.alterScram()
}

// noFetchers are fetchers that fetch nothing.
type noFetchers struct{}

func (noFetchers) Add([]partition.FetchFrom)        {}
func (noFetchers) Remove([]topicref.TopicPartition) {}

// noISRChange never completes a change, so ISRs stay as they are.
type noISRChange struct{}

func (noISRChange) ChangeISR(partition.ISRChange, func(partition.ISRChanged, error)) {}

// newWorld returns broker 1 or 2 of the cluster that the golden files were recorded from. Broker 1
// is the controller.
func newWorld(t *testing.T, broker int32, cluster recordedCluster) *world {
	w := openWorld(t, broker, cluster.clusterID, func(topic string) commitlog.Config {
		c := commitlog.DefaultConfig()
		for _, known := range goldenTopics {
			if known.name == topic && known.compacted {
				c.CleanupDelete, c.CleanupCompact = false, true
			}
		}
		return c
	})
	w.populate(broker, cluster)
	return w
}

// openWorld returns a broker that has no metadata yet.
func openWorld(t *testing.T, broker int32, clusterID string, topicConfig func(topic string) commitlog.Config) *world {
	return openWorldIn(t, broker, clusterID, topicConfig, nil, t.TempDir())
}

// openWorldIn is like openWorld, but with the given log directories and replica movers.
func openWorldIn(t *testing.T, broker int32, clusterID string, topicConfig func(topic string) commitlog.Config, movers partition.Movers, dirs ...string) *world {
	return openWorldWith(t, broker, clusterID, topicConfig, partition.Config{Movers: movers}, dirs...)
}

// openWorldWith is like openWorldIn, but takes the movers and the remote storage from c.
func openWorldWith(
	t *testing.T, broker int32, clusterID string, topicConfig func(string) commitlog.Config, c partition.Config, dirs ...string,
) *world {
	w := &world{t: t, cache: metadata.NewCache(), admin: &fakeAdmin{}, ids: &countingIDs{}, epoch: 100, registered: fakeRegistrations{}}
	w.controller = &fakeController{active: broker == 1, do: func(req kmsg.Request) kmsg.Response { return req.ResponseKind() }}
	logs, err := commitlog.Open(commitlog.ManagerConfig{
		Dirs: dirs, FS: vfs.OS, Default: commitlog.DefaultConfig(), TopicConfig: topicConfig, Now: time.Now, Log: discardLogger(),
	})
	require.NoError(t, err)
	w.replicas = partition.NewManager(partition.Config{
		BrokerID: broker, ReplicaLagTimeMax: time.Hour, Movers: c.Movers, Remote: c.Remote, FS: vfs.OS, Log: discardLogger(), Now: time.Now,
	}, logs, noISRChange{}, noFetchers{})
	w.d = New(Config{
		BrokerID: broker, ClusterID: clusterID, InterBrokerListener: "PLAINTEXT",
		AutoCreateTopics: true, DeleteTopics: true, OffsetMetadataMaxBytes: 4096, FetchSessionSlots: 1000, FeaturesEpoch: func() int64 { return 0 }, Log: discardLogger(),
		VerifyTransactions: func() bool { return true }, MarkerTimeout: 10 * time.Second,
	}, Dependencies{
		Replicas: w.replicas, Metadata: w.cache, Admin: w.admin, Controller: w.controller, ProducerIDs: w.ids, BrokerEpoch: w.epoch, Registrations: w.registered,
		Groups: newGroups(t, w.cache), Transactions: newTransactions(t, w.cache, w.ids, func() *Dispatcher { return w.d }), LegacyOffsets: &fakeLegacy{},
		Audit: audit.NewLog(discardLogger()),
	})
	t.Cleanup(func() {
		w.d.Close()
		w.replicas.Close()
		require.NoError(t, logs.Close())
	})
	w.replicas.SetBrokerEpoch(w.epoch.BrokerEpoch())
	w.conns = map[string]*wire.Conn{}
	for _, listener := range []string{"PLAINTEXT", "OUT"} {
		w.conns[listener] = &wire.Conn{Listener: listener, Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 5}}
	}
	return w
}

// populate sends the broker the cluster's state, as the controller would.
func (w *world) populate(broker int32, cluster recordedCluster) {
	update := w.updateMetadataRequest(cluster)
	order := kmsg.NewPtrLeaderAndISRRequest()
	order.Version, order.ControllerID, order.ControllerEpoch, order.BrokerEpoch = 7, 1, 1, -1
	for _, topic := range goldenTopics {
		to := kmsg.NewLeaderAndISRRequestTopicState()
		to.Topic, to.TopicID = topic.name, cluster.topicIDs[topic.name]
		for i, replicas := range topic.replicas {
			if replicas[0] != broker && (len(replicas) == 1 || replicas[1] != broker) {
				continue
			}
			p := kmsg.NewLeaderAndISRRequestTopicPartition()
			p.Partition, p.ControllerEpoch, p.Leader, p.ISR, p.Replicas, p.IsNew = int32(i), 1, replicas[0], replicas, replicas, true
			to.PartitionStates = append(to.PartitionStates, p)
		}
		order.TopicStates = append(order.TopicStates, to)
		update.TopicStates = append(update.TopicStates, topicState(topic.name, cluster.topicIDs[topic.name], topic.replicas))
	}
	require.Zero(w.t, w.request(order).(*kmsg.LeaderAndISRResponse).ErrorCode)
	require.Zero(w.t, w.request(update).(*kmsg.UpdateMetadataResponse).ErrorCode)
}

// updateMetadataRequest is an UpdateMetadata with both brokers and no topics.
func (w *world) updateMetadataRequest(cluster recordedCluster) *kmsg.UpdateMetadataRequest {
	req := kmsg.NewPtrUpdateMetadataRequest()
	req.Version, req.ControllerID, req.ControllerEpoch, req.BrokerEpoch = 8, 1, 1, -1
	for id := int32(1); id <= 2; id++ {
		b := kmsg.NewUpdateMetadataRequestLiveBroker()
		b.ID, b.Rack = id, new("rack"+strconv.Itoa(int(id)))
		listener := map[int32]string{1: "PLAINTEXT", 2: "B2"}[id]
		b.Endpoints = append(b.Endpoints, endpoint(w.t, "PLAINTEXT", cluster.listeners[listener]))
		if id == 1 {
			b.Endpoints = append(b.Endpoints, endpoint(w.t, "OUT", "out.example:19201"))
		}
		req.LiveBrokers = append(req.LiveBrokers, b)
	}
	return req
}

func endpoint(t *testing.T, listener, addr string) kmsg.UpdateMetadataRequestLiveBrokerEndpoint {
	e := kmsg.NewUpdateMetadataRequestLiveBrokerEndpoint()
	host, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	n, err := strconv.Atoi(port)
	require.NoError(t, err)
	e.ListenerName, e.Host, e.Port = listener, host, int32(n)
	return e
}

// topicState returns the UpdateMetadata state of a topic whose partitions are led by their first
// replicas. A partition without replicas is marked as deleted.
func topicState(name string, id [16]byte, partitions [][]int32) kmsg.UpdateMetadataRequestTopicState {
	to := kmsg.NewUpdateMetadataRequestTopicState()
	to.Topic, to.TopicID = name, id
	for i, replicas := range partitions {
		p := kmsg.NewUpdateMetadataRequestTopicPartition()
		p.Partition, p.ControllerEpoch, p.ISR, p.Replicas = int32(i), 1, replicas, replicas
		p.Leader = metadata.LeaderDuringDelete
		if len(replicas) > 0 {
			p.Leader = replicas[0]
		}
		to.PartitionStates = append(to.PartitionStates, p)
	}
	return to
}

// applyUpdate applies an update of some topics.
func (w *world) applyUpdate(cluster recordedCluster, topics ...kmsg.UpdateMetadataRequestTopicState) {
	req := w.updateMetadataRequest(cluster)
	req.TopicStates = topics
	require.NoError(w.t, w.d.applyMetadata(req))
}

// outcome is how a request ended.
type outcome struct {
	response []byte // the response frame without its length prefix
	closed   error
	silent   bool
}

type outcomeSink struct {
	t    *testing.T
	done chan outcome
}

func (c *outcomeSink) Answered(_ *wire.Request, answer wire.Response, failure error) {
	var o outcome
	switch {
	case failure != nil:
		o.closed = failure
	case len(answer.Parts) == 0:
		o.silent = true
	default:
		for _, p := range answer.Parts {
			o.response = append(o.response, p.Bytes...)
			if p.Range.Length > 0 {
				records, err := p.Range.ReadAll()
				if err != nil {
					o.closed = err
				}
				o.response = append(o.response, records...)
			}
		}
		o.response = o.response[4:]
	}
	answer.Sent()
	c.done <- o
}

// handle passes a request frame to the Dispatcher, as if it had arrived on the given listener.
func (w *world) handle(listener string, request []byte) outcome {
	return await(w.t, w.start(listener, request))
}

func (w *world) start(listener string, request []byte) <-chan outcome {
	sink := &outcomeSink{t: w.t, done: make(chan outcome, 1)}
	w.d.Handle(wire.NewRequest(w.conns[listener], append([]byte(nil), request...), time.Now(), sink))
	return sink.done
}

func await(t *testing.T, done <-chan outcome) outcome {
	select {
	case o := <-done:
		return o
	case <-time.After(time.Minute):
		t.Fatal("no response")
		return outcome{}
	}
}

// request sends a request to the listener PLAINTEXT and requires a response.
func (w *world) request(req kmsg.Request) kmsg.Response {
	o := w.handle("PLAINTEXT", frame(req))
	require.NoError(w.t, o.closed)
	require.False(w.t, o.silent)
	return decodeResponse(w.t, req.Key(), req.GetVersion(), o.response)
}
