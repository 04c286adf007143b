package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/quota"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/apis"
	"barnabas/zkstate/admin"
)

// newWorldWithQuota returns a test broker with a default quota of the given kind.
func newWorldWithQuota(t *testing.T, kind quota.Kind, limit float64) (*world, *quota.Quotas) {
	w := newFakeWorld(t)
	w.t = t
	windows := quota.Windows{Samples: 11, Size: time.Second}
	q := quota.New(windows, windows)
	q.Set(kind, quota.Limits{{User: quota.Default}: limit})
	w.d.deps.Quotas = q
	return w, q
}

// mutedUntil returns when the connection's throttling ends, or zero if it was never throttled.
func (w *world) mutedUntil() time.Time { return w.conns["PLAINTEXT"].MutedUntil() }

func createTopicOf(version int16, partitions int32) kmsg.Request {
	req := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "new", partitions, 1
	req.Topics, req.TimeoutMillis, req.Version = append(req.Topics, topic), 0, version
	return req
}

func enlargeTopicOf(version int16, partitions int32) kmsg.Request {
	req := kmsg.NewPtrCreatePartitionsRequest()
	topic := kmsg.NewCreatePartitionsRequestTopic()
	topic.Topic, topic.Count = "one", partitions
	req.Topics, req.TimeoutMillis, req.Version = append(req.Topics, topic), 0, version
	return req
}

func deleteTopicOf(version int16, _ int32) kmsg.Request {
	req := kmsg.NewPtrDeleteTopicsRequest()
	topic := kmsg.NewDeleteTopicsRequestTopic()
	topic.Topic = new("one")
	req.Topics, req.TopicNames, req.TimeoutMillis, req.Version = append(req.Topics, topic), []string{"one"}, 0, version
	return req
}

// codeAndThrottle returns the error code of a response's only topic, and the throttle time.
func codeAndThrottle(t *testing.T, resp kmsg.Response) (int16, time.Duration) {
	t.Helper()
	switch resp := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return resp.Topics[0].ErrorCode, millis(resp.ThrottleMillis)
	case *kmsg.CreatePartitionsResponse:
		return resp.Topics[0].ErrorCode, millis(resp.ThrottleMillis)
	case *kmsg.DeleteTopicsResponse:
		return resp.Topics[0].ErrorCode, millis(resp.ThrottleMillis)
	}
	require.Fail(t, "unexpected response type", "%T", resp)
	return 0, 0
}

// With twenty partitions at 0.01 a second and a window of eleven seconds, the client is throttled
// for over half an hour. Versions without THROTTLING_QUOTA_EXCEEDED get that throttle time.
func TestCreatedAndDeletedPartitionsCountTowardsTheMutationQuota(t *testing.T) {
	for _, c := range []struct {
		name    string
		request func(version int16, partitions int32) kmsg.Request
		version int16
		refused bool
	}{
		{"create", createTopicOf, 5, false}, {"create, strict", createTopicOf, 6, true},
		{"enlarge", enlargeTopicOf, 2, false}, {"enlarge, strict", enlargeTopicOf, 3, true},
		{"delete", deleteTopicOf, 4, false}, {"delete, strict", deleteTopicOf, 5, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, q := newWorldWithQuota(t, quota.Mutation, 0.01)
			w.admin.createTopics = func(specs []admin.TopicSpec, _ bool) []admin.TopicResult {
				return []admin.TopicResult{{Name: specs[0].Name, NumPartitions: specs[0].Partitions, Err: specs[0].Permit(int(specs[0].Partitions))}}
			}
			w.admin.createPartitions = func(specs []admin.PartitionsSpec, _ bool) []admin.PartitionsResult {
				return []admin.PartitionsResult{{Name: specs[0].Name, Count: specs[0].Count, Err: specs[0].Permit(int(specs[0].Count))}}
			}
			deleted := 0
			w.admin.deleteTopics = func(names []string) []admin.DeleteResult {
				deleted += len(names)
				return []admin.DeleteResult{{Name: names[0]}}
			}
			errorCode, throttle := codeAndThrottle(t, w.request(createTopicOf(7, 20)))
			require.Equal(t, kerr.RequestTimedOut.Code, errorCode, "it is created, and not waited for")
			require.Zero(t, throttle, "the last that is allowed may be too many")

			errorCode, throttle = codeAndThrottle(t, w.request(c.request(c.version, 1)))
			assert.InDelta(t, 2040, throttle.Seconds(), 110, "one more counts where it is not refused")
			assert.InDelta(t, throttle.Seconds(), time.Until(w.mutedUntil()).Seconds(), 60, "and nothing is read for so long")
			if c.refused {
				assert.Equal(t, kerr.ThrottlingQuotaExceeded.Code, errorCode)
				assert.Zero(t, deleted)
			} else {
				assert.Equal(t, kerr.RequestTimedOut.Code, errorCode)
			}
			rates := q.Rates(quota.Mutation, time.Now())
			require.Len(t, rates, 1)
			assert.Equal(t, "ANONYMOUS", rates[0].Client.User)
			assert.InDelta(t, float64(throttle.Milliseconds()), rates[0].PauseMs, 1)
		})
	}
}

func TestAutoCreatedTopicsCountTowardsTheMutationQuotaButAreNotRejected(t *testing.T) {
	w, q := newWorldWithQuota(t, quota.Mutation, 1)
	w.admin.createTopics = func(specs []admin.TopicSpec, _ bool) []admin.TopicResult {
		return []admin.TopicResult{{Name: specs[0].Name, Err: specs[0].Permit(100)}}
	}
	for range 2 {
		req := kmsg.NewPtrMetadataRequest()
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new("new")
		req.Topics, req.AllowAutoTopicCreation, req.Version = append(req.Topics, topic), true, 9
		resp := w.request(req).(*kmsg.MetadataResponse)
		assert.Equal(t, kerr.LeaderNotAvailable.Code, resp.Topics[0].ErrorCode)
		assert.Zero(t, resp.ThrottleMillis)
	}
	assert.Less(t, q.Rates(quota.Mutation, time.Now())[0].Tokens, -180.0)
}

// Every response except those between brokers has a throttle time once the client exceeds its
// request quota.
func TestEveryResponseHasTheRequestQuotasThrottleTime(t *testing.T) {
	for _, api := range apis.Served(apis.All) {
		// Produce is tested below; package auth handles the SASL APIs
		if api.Key == 0 || api.Key == 17 || api.Key == 36 {
			continue
		}
		t.Run(api.Name, func(t *testing.T) {
			w, q := newWorldWithQuota(t, quota.Request, 1)
			if !apis.Lookup(api.Key).Serves(apis.Default, api.Max) {
				w.enableGroupProtocols(t)
			}
			q.Record(quota.Request, quota.Client{User: "ANONYMOUS"}, int64(time.Minute), time.Now())
			req := kmsg.RequestForKey(api.Key)
			if api.Key == 29 { // DescribeAcls needs a valid filter
				req = describeACLsOf(anyACL)
			}
			req.SetVersion(api.Max)
			began := time.Now()
			select {
			case o := <-w.start("PLAINTEXT", frame(req)):
				require.NoError(t, o.closed)
				resp := decodeResponse(t, api.Key, api.Max, o.response)
				if api.Unthrottled {
					assert.Zero(t, w.mutedUntil())
					assert.Positive(t, q.ExemptRate(time.Now()))
					return
				}
				assert.WithinRange(t, w.mutedUntil(), began.Add(time.Second), time.Now().Add(time.Second), "a window at most")
				if returned, ok := resp.(kmsg.ThrottleResponse); assert.True(t, ok) {
					throttleMs, _ := returned.Throttle()
					assert.EqualValues(t, 1000, throttleMs)
				}
			case <-time.After(time.Minute):
				require.Fail(t, "no response")
			}
		})
	}
}

func TestUnauthorizedInterBrokerRequestsAreThrottled(t *testing.T) {
	w, q := newWorldWithQuota(t, quota.Request, 1)
	w.d.deps.Authorizer = denyAll{}
	q.Record(quota.Request, quota.Client{User: "ANONYMOUS"}, int64(time.Minute), time.Now())
	req := kmsg.NewPtrStopReplicaRequest()
	req.Version = 3
	w.request(req)
	assert.NotZero(t, w.mutedUntil())
}

func TestOnlyTheProbesOfBrokersAreExemptFromTheRequestQuota(t *testing.T) {
	probe := &kmsg.MetadataRequest{Version: 8, Topics: []kmsg.MetadataRequestTopic{}}
	for name, c := range map[string]struct {
		req            kmsg.Request
		clientID       string
		denied, public bool
		exempt         bool
	}{
		"a probe":               {req: probe, clientID: "1", exempt: true},
		"its ApiVersions":       {req: &kmsg.ApiVersionsRequest{}, clientID: "1", exempt: true},
		"all topics":            {req: &kmsg.MetadataRequest{Version: 8}, clientID: "1"},
		"a client":              {req: probe, clientID: "app"},
		"no such broker":        {req: probe, clientID: "77"},
		"without ClusterAction": {req: probe, clientID: "1", denied: true},
		"on another listener":   {req: probe, clientID: "1", public: true},
	} {
		t.Run(name, func(t *testing.T) {
			w, q := newWorldWithQuota(t, quota.Request, 1)
			if c.denied {
				w.d.deps.Authorizer = denyAll{}
			}
			if c.public {
				w.d.cfg.InterBrokerListener = "INTERNAL"
			}
			q.Record(quota.Request, quota.Client{User: "ANONYMOUS"}, int64(time.Minute), time.Now())
			w.handle("PLAINTEXT", kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID)).AppendRequest(nil, c.req, goldenCorrelation)[4:])
			assert.Equal(t, c.exempt, w.mutedUntil().IsZero())
		})
	}
}

// denyAll is an authorizer that denies everything.
type denyAll struct{ arbitraryAuthorizer }

func (denyAll) Generation() uint64 { return 0 }

func (denyAll) Policy() acl.Policy { return acl.Policy{} }

func (denyAll) Allows(acl.Subject, kmsg.ACLOperation, kmsg.ACLResourceType, string) bool {
	return false
}

func TestFollowersAndAcksZeroProducersAreNotThrottled(t *testing.T) {
	w, q := newWorldWithQuota(t, quota.Request, 1)
	q.Record(quota.Request, quota.Client{User: "ANONYMOUS"}, int64(time.Minute), time.Now())
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.ReplicaID = 12, 2
	w.request(fetch)
	assert.Zero(t, w.mutedUntil())
	produce := kmsg.NewPtrProduceRequest()
	produce.Version = 9
	require.True(t, w.handle("PLAINTEXT", frame(produce)).silent)
	assert.Zero(t, w.mutedUntil())

	produce.Acks = 1
	resp := w.request(produce).(*kmsg.ProduceResponse)
	assert.EqualValues(t, 1000, resp.ThrottleMillis)
	assert.NotZero(t, w.mutedUntil())
}

// Time on a worker counts like time on the connection's goroutine. Other waiting does not count.
func TestWorkerTimeCountsTowardsTheRequestQuota(t *testing.T) {
	t.Parallel()
	w, q := newWorldWithQuota(t, quota.Request, 1e9)
	const long = 50 * time.Millisecond
	w.admin.alter = func(specs []admin.AlterSpec) []admin.AlterResult {
		time.Sleep(long) // simulates slow work on the worker
		return make([]admin.AlterResult, len(specs))
	}
	req := kmsg.NewPtrAlterConfigsRequest()
	resource := kmsg.NewAlterConfigsRequestResource()
	resource.ResourceType, resource.ResourceName = kmsg.ConfigResourceTypeTopic, "one"
	req.Resources, req.Version = append(req.Resources, resource), 2
	w.request(req)
	used := q.Rates(quota.Request, time.Now())[0].PerSecond // percent, over ten seconds
	assert.Greater(t, used, 0.3)

	create := createTopicOf(7, 1)
	create.(*kmsg.CreateTopicsRequest).TimeoutMillis = 4000
	w.request(create)
	assert.Less(t, q.Rates(quota.Request, time.Now())[0].PerSecond-used, 30.0, "it waited for leaders that do not come, which were another forty")
}
