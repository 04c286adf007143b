package quotas

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
)

// setOrRemoveQuota sets or removes a quota of the client id "limited".
func setOrRemoveQuota(ctx context.Context, t *testing.T, admin *kadm.Client, key string, value float64, remove bool) {
	t.Helper()
	altered, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("limited")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: key, Value: value, Remove: remove}},
	}})
	require.NoError(t, err)
	for _, a := range altered {
		require.NoError(t, a.Err)
	}
}

// rawConn is a connection that does not back off when it is throttled.
type rawConn struct {
	net.Conn
	t *testing.T
}

func open(t *testing.T, c *cluster.Cluster) rawConn {
	t.Helper()
	conn, err := net.DialTimeout("tcp", c.Seeds()[0], 10*time.Second)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	require.NoError(t, conn.SetDeadline(time.Now().Add(2*maxDuration)))
	return rawConn{conn, t}
}

// throttleTime sends ApiVersions and returns the response's throttle time.
func (l rawConn) throttleTime() time.Duration {
	l.t.Helper()
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version, req.ClientSoftwareName, req.ClientSoftwareVersion = 3, "test", "1"
	_, err := l.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("limited")).AppendRequest(nil, req, 7))
	require.NoError(l.t, err)
	size := make([]byte, 4)
	_, err = io.ReadFull(l, size)
	require.NoError(l.t, err)
	response := make([]byte, binary.BigEndian.Uint32(size))
	_, err = io.ReadFull(l, response)
	require.NoError(l.t, err)
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = 3
	require.NoError(l.t, resp.ReadFrom(response[4:]))
	return time.Duration(resp.ThrottleMillis) * time.Millisecond
}

// checkRequestQuota checks that a client with a tiny request quota gets its response with a
// throttle time of one window, and that its connection is muted meanwhile, for any API.
func checkRequestQuota(ctx context.Context, t *testing.T, c *cluster.Cluster) {
	free, throttled := dial(t, c, "free")
	admin := kadm.NewClient(free)
	_, err := admin.CreateTopic(ctx, 1, 1, nil, "timed")
	require.NoError(t, err)
	require.NoError(t, free.ProduceSync(ctx, &kgo.Record{Topic: "timed", Value: []byte("x")}).FirstErr())
	// This quota allows 10 ns of request time per second, which is less than any request takes.
	setOrRemoveQuota(ctx, t, admin, "request_percentage", 0.000001, false)

	l := open(t, c)
	began, pause := time.Now(), l.throttleTime()
	// Repeat the request until the broker has learned of the quota from ZooKeeper.
	for deadline := began.Add(maxDuration); pause == 0; {
		require.True(t, time.Now().Before(deadline), "the limit holds")
		began, pause = time.Now(), l.throttleTime()
	}
	assert.Equal(t, time.Second, pause, "a window at most")
	pause = l.throttleTime()
	// Measure from before the first of the two requests, since the test itself may stall between
	// them.
	assert.GreaterOrEqual(t, time.Since(began), 990*time.Millisecond, "nothing was read while the client was to pause")
	assert.Equal(t, time.Second, pause)

	limited, limitedThrottles := dial(t, c, "limited", kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"timed": {0: kgo.NewOffset().AtStart()}}))
	before := limitedThrottles.throttled.Load()
	require.NoError(t, limited.ProduceSync(ctx, &kgo.Record{Topic: "timed", Value: []byte("y")}).FirstErr())
	assert.Greater(t, limitedThrottles.throttled.Load(), before, "the producer was told")
	assert.Zero(t, throttled.throttled.Load(), "a client without a quota is not throttled")

	setOrRemoveQuota(ctx, t, admin, "request_percentage", 0, true)
	for deadline := time.Now().Add(maxDuration); pause > 0; pause = l.throttleTime() {
		require.True(t, time.Now().Before(deadline), "the limit was lifted")
	}
	fetches := limited.PollFetches(ctx)
	require.NoError(t, fetches.Err())
	assert.Positive(t, fetches.NumRecords(), "what was withheld is given")
}

// checkMutationQuota checks a controller mutation quota with a burst of half a partition and one
// partition per ten seconds. A client that is nine partitions over its quota is refused for 90 s,
// and an older request version gets a throttle time instead. Each request uses a new connection,
// since a throttled one is muted that long.
func checkMutationQuota(ctx context.Context, t *testing.T, c *cluster.Cluster) {
	free, _ := dial(t, c, "free")
	setOrRemoveQuota(ctx, t, kadm.NewClient(free), "controller_mutation_rate", 0.1, false)
	create := func(id, name string, partitions int32, validate bool, more ...kgo.Opt) (int16, time.Duration) {
		client, _ := dial(t, c, id, more...)
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 1
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics, req.ValidateOnly, req.TimeoutMillis = append(req.Topics, topic), validate, 10_000
		resp, err := req.RequestWith(ctx, client)
		require.NoError(t, err)
		return resp.Topics[0].ErrorCode, time.Duration(resp.ThrottleMillis) * time.Millisecond
	}
	remove := func(name string) (int16, time.Duration) {
		client, _ := dial(t, c, "limited")
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = &name
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Topics, req.TopicNames, req.TimeoutMillis = append(req.Topics, topic), []string{name}, 10_000
		resp, err := req.RequestWith(ctx, client)
		require.NoError(t, err)
		return resp.Topics[0].ErrorCode, time.Duration(resp.ThrottleMillis) * time.Millisecond
	}
	enlarge := func(name string, partitions int32) (int16, time.Duration) {
		client, _ := dial(t, c, "limited")
		topic := kmsg.NewCreatePartitionsRequestTopic()
		topic.Topic, topic.Count = name, partitions
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.Topics, req.TimeoutMillis = append(req.Topics, topic), 10_000
		resp, err := req.RequestWith(ctx, client)
		require.NoError(t, err)
		return resp.Topics[0].ErrorCode, time.Duration(resp.ThrottleMillis) * time.Millisecond
	}
	exceeded := kerr.ThrottlingQuotaExceeded.Code
	began := time.Now()
	// Create topics until the broker has learned of the quota from ZooKeeper and refuses one.
	for i, code := 0, int16(0); code != exceeded; i++ {
		require.True(t, time.Since(began) < maxDuration, "the limit holds")
		code, _ = create("limited", fmt.Sprint("probe-", i), 1, false)
	}
	began = time.Now()
	owed := func(throttled time.Duration, what string) {
		t.Helper()
		assert.Greater(t, throttled, 80*time.Second-time.Since(began), what)
		// The limit is 10 s above the expected 90 s, because the probe requests above may have used
		// tokens too.
		assert.LessOrEqual(t, throttled, 100*time.Second, what)
	}
	code, throttled := create("limited", "old", 9, false, kgo.MaxVersions(kversion.V2_4_0()))
	assert.Zero(t, code, "a version that does not know of the limit is not refused")
	owed(throttled, "but paused")
	code, throttled = create("limited", "new", 1, false)
	assert.Equal(t, exceeded, code)
	owed(throttled, "create")
	code, throttled = enlarge("old", 10)
	assert.Equal(t, exceeded, code)
	owed(throttled, "enlarge")
	code, throttled = remove("old")
	assert.Equal(t, exceeded, code)
	owed(throttled, "delete")
	code, throttled = create("limited", "old", 1, false)
	assert.Equal(t, kerr.TopicAlreadyExists.Code, code, "what fails anyway is not counted")
	assert.Zero(t, throttled)
	code, throttled = create("limited", "checked", 1, true)
	assert.Zero(t, code, "nor is what is only checked")
	assert.Zero(t, throttled)
	code, throttled = create("free", "free", 2, false)
	assert.Zero(t, code)
	assert.Zero(t, throttled)
}
