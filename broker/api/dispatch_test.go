package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
	"barnabas/zkstate/admin"
)

// A frame is freed, and may be reused by another connection, before the handler runs; only Produce
// keeps its frame. SaslAuthenticate's bytes are read by package auth.
func TestRequestsThatCarryBytesAreDecodedFromACopy(t *testing.T) {
	var carries func(reflect.Type) bool
	carries = func(of reflect.Type) bool {
		switch of.Kind() {
		case reflect.Pointer:
			return carries(of.Elem())
		case reflect.Slice:
			return of.Elem().Kind() == reflect.Uint8 || carries(of.Elem())
		case reflect.Struct:
			for field := range of.Fields() {
				if field.IsExported() && carries(field.Type) {
					return true
				}
			}
		}
		return false
	}
	for _, api := range apis.Table {
		if api.Key != produceKey && api.Key != wire.KeySaslAuthenticate {
			require.Equal(t, carries(reflect.TypeOf(kmsg.RequestForKey(api.Key))), decodedFromCopy[api.Key], api.Name)
		}
	}
}

func TestUnsupportedRequestsCloseTheConnection(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	for _, request := range [][]byte{
		nil,
		{0, 3},
		{0, 99, 0, 0, 0, 0, 0, 7, 0xff, 0xff}, // no such API
		{0, 3, 0, 77, 0, 0, 0, 7, 0xff, 0xff, 0, 0, 0, 0},   // no such version
		{0, 3, 0, 1, 0, 0, 0, 7, 0xff, 0xff, 0x7f, 0, 0, 0}, // more topics than bytes
	} {
		require.Error(t, w.handle("PLAINTEXT", request).closed, "% x", request)
	}
}

func TestTrailingBytesOfARequestAreIgnored(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	require.NoError(t, w.handle("PLAINTEXT", []byte{0, 3, 0, 1, 0, 0, 0, 7, 0xff, 0xff, 0, 0, 0, 0, 1, 2}).closed)
}

func TestAFullQueueOfWorkersClosesTheConnection(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	w.d.workers.close()
	o := w.handle("PLAINTEXT", frame(kmsg.NewPtrInitProducerIDRequest()))
	require.ErrorIs(t, o.closed, errBusy)
}

func TestWorkersRejectJobsOverTheQueueLimitAndFinishQueuedOnes(t *testing.T) {
	w := newWorkers(1, 2)
	started, release := make(chan struct{}), make(chan struct{})
	var ran atomic.Int32
	require.True(t, w.submit(func(context.Context) {
		close(started)
		<-release
		ran.Add(1)
	}))
	<-started
	for range 2 {
		require.True(t, w.submit(func(ctx context.Context) {
			<-ctx.Done() // close cancels the running jobs
			ran.Add(1)
		}))
	}
	require.False(t, w.submit(func(context.Context) { ran.Add(100) }))
	closed := make(chan struct{})
	go func() {
		w.close()
		w.close()
		close(closed)
	}()
	close(release)
	<-closed
	require.Equal(t, int32(3), ran.Load())
	require.False(t, w.submit(func(context.Context) {}))
}

func TestCloseCompletesRequestsThatWaitForATopic(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	ready := make(chan struct{})
	w.d.waits.await(time.Hour, func(s *metadata.Snapshot) bool { return false }, func(*metadata.Snapshot) { close(ready) })
	w.d.Close()
	<-ready
	again := make(chan struct{})
	w.d.waits.await(time.Hour, func(s *metadata.Snapshot) bool { return false }, func(*metadata.Snapshot) { close(again) })
	<-again
}

func TestProducerIDAllocationErrorsAreReturnedToTheClient(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	w.ids.err = kerr.CoordinatorLoadInProgress
	resp := w.request(kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse)
	require.Equal(t, kerr.CoordinatorLoadInProgress.Code, resp.ErrorCode)
	require.Equal(t, int64(-1), resp.ProducerID)
}

func TestUnexpectedErrorsAreLoggedAndTimeoutsReturned(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	var logged bytes.Buffer
	w.d.log.Logger.SetOutput(&logged)
	w.ids.err = fmt.Errorf("reading a znode: %w", context.DeadlineExceeded)
	require.Equal(t, kerr.RequestTimedOut.Code, w.request(kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ErrorCode)
	w.d.logUnexpected("a test", nil, kerr.NotController, context.Canceled)
	require.NotContains(t, logged.String(), "a test")
	w.admin.deleteTopics = func(names []string) []admin.DeleteResult {
		return []admin.DeleteResult{{Name: names[0], Err: errors.New("the dog ate it")}}
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis, req.TopicNames = 1000, []string{"one"}
	require.Equal(t, kerr.UnknownServerError.Code, w.request(req).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode)
	require.Contains(t, logged.String(), "the dog ate it")
}

func TestTheControllersAPIsGoToTheController(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	for _, key := range []int16{7, 43, 45, 46, 56, 67} {
		var requested kmsg.Request
		w.controller.do = func(req kmsg.Request) kmsg.Response {
			requested = req
			return req.ResponseKind()
		}
		req := kmsg.RequestForKey(key)
		req.SetVersion(apis.Lookup(key).MaxWith(apis.Default))
		w.request(req)
		require.NotNil(t, requested, kmsg.NameForKey(key))
	}
}

func TestAKRaftControllerIsRefused(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	order := kmsg.NewPtrLeaderAndISRRequest()
	order.Version, order.IsKRaftController, order.ControllerEpoch = 7, true, 50
	require.Equal(t, kerr.UnknownServerError.Code, w.request(order).(*kmsg.LeaderAndISRResponse).ErrorCode)
	stop := kmsg.NewPtrStopReplicaRequest()
	// kmsg encodes the KRaft flag after the controller epoch, but Kafka and wire.DecodeRequest
	// expect it before the epoch. So the test sets the flag through the epoch's first byte.
	stop.Version, stop.ControllerEpoch = 4, 1<<24
	require.Equal(t, kerr.UnknownServerError.Code, w.request(stop).(*kmsg.StopReplicaResponse).ErrorCode)
	update := kmsg.NewPtrUpdateMetadataRequest()
	update.Version, update.IsKRaftController, update.ControllerEpoch = 8, true, 50
	require.Equal(t, kerr.UnknownServerError.Code, w.request(update).(*kmsg.UpdateMetadataResponse).ErrorCode)
	require.Equal(t, int32(1), w.cache.Load().ControllerEpoch)
}

func TestANewerBrokerEpochIsAccepted(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	update := w.updateMetadataRequest(readCluster(t))
	update.BrokerEpoch = int64(w.epoch) + 5
	require.Zero(t, w.request(update).(*kmsg.UpdateMetadataResponse).ErrorCode)
}

// A controller with stale DNS sends one broker the updates for another.
func TestAnUpdateForAnotherBrokerKeepsTheOtherTopics(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	update := func(topic string, brokerEpoch int64) {
		req := w.updateMetadataRequest(readCluster(t))
		req.BrokerEpoch = brokerEpoch
		req.TopicStates = []kmsg.UpdateMetadataRequestTopicState{{Topic: topic, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{
			{Leader: 1, ISR: []int32{1}, Replicas: []int32{1}},
		}}}
		require.Zero(t, w.request(req).(*kmsg.UpdateMetadataResponse).ErrorCode)
	}
	update("first", int64(w.epoch))
	update("second", int64(w.epoch)+5)
	require.NotNil(t, w.cache.Load().Partition("first", 0))

	w.d.deps.BrokerEpoch = w.epoch + 10
	update("second", int64(w.epoch)+10)
	require.Nil(t, w.cache.Load().Partition("first", 0), "a new registration gets the full state")
}

func TestOnlyOtherBrokersAreToldTheBrokerID(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	for version, want := range map[string]bool{"peer": true, "1.1.0": false} {
		req := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "barnabas", ClientSoftwareVersion: version}
		id, known := extension.Identity(w.request(req).(*kmsg.ApiVersionsResponse))
		require.Equal(t, want, known && id == 1, version)
	}
}

// frameWatch detects when a request frame is released.
type frameWatch struct {
	freed, responded chan struct{}
}

func (f *frameWatch) Freed(*wire.Request) {
	select {
	case <-f.freed:
	default:
		close(f.freed)
	}
}

func (f *frameWatch) Answered(_ *wire.Request, answer wire.Response, _ error) {
	answer.Sent()
	close(f.responded)
}

func TestWaitingRequestsReleaseTheirRequestBuffer(t *testing.T) {
	cluster := readCluster(t)
	w := newWorld(t, 1, cluster)
	fetch := fetchSpec{epoch: -1, replica: -1, minBytes: 1, topics: []fetchSpecTopic{part0(cluster, "fresh", 0)}}.request(12)
	fetch.MaxWaitMillis = 60_000
	produce := produceOne(-1, "two", 0, oneBatch(t, "v")) // broker 2 never fetches
	produce.TimeoutMillis = 60_000
	for _, req := range []kmsg.Request{fetch, produce} {
		watch := &frameWatch{freed: make(chan struct{}), responded: make(chan struct{})}
		w.d.Handle(wire.NewRequest(w.conns["PLAINTEXT"], frame(req), time.Now(), watch))
		<-watch.freed
		select {
		case <-watch.responded:
			t.Fatal("did not wait")
		default:
		}
	}
}

func TestTheCauseOfAGeneralErrorCodeIsLoggedOnce(t *testing.T) {
	w := newWorld(t, 1, readCluster(t))
	var logged bytes.Buffer
	w.d.log.Logger.SetOutput(&logged)
	w.d.log.Logger.SetLevel(logrus.InfoLevel)
	election := kmsg.NewPtrElectLeadersRequest()
	election.Version, election.ElectionType = 1, 7
	for retry := range 3 {
		w.d.logUnexpected("a test", fmt.Errorf("no code at offset %d", retry))
		w.d.logUnexpected("a test", fmt.Errorf("%w: no disk %d", kerr.KafkaStorageError, retry), kerr.KafkaStorageError)
		w.d.logUnexpected("a test", fmt.Errorf("%w: no racks", kerr.UnknownServerError))
		require.Equal(t, kerr.UnknownServerError.Code, w.request(election).(*kmsg.ElectLeadersResponse).ErrorCode)
	}
	for _, cause := range []string{"no code", "no disk", "no racks", "its election type is unknown"} {
		require.Equal(t, 1, bytes.Count(logged.Bytes(), []byte(cause)), "%s in %s", cause, &logged)
	}
}
