package api

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

func TestOnlySmallFetchesAndProducesMarkTheConnectionAsFastToServe(t *testing.T) {
	w := newFakeWorld(t)
	briefAfter := func(req kmsg.Request) bool {
		conn := w.conns["PLAINTEXT"]
		w.d.Handle(wire.NewRequest(conn, frame(req), time.Time{}, discard{}))
		return conn.Brief()
	}
	fetchOf := func(partitions int32, topic string, version int16) kmsg.Request {
		request := fetchSpec{epoch: -1, replica: -1}
		for p := range partitions {
			request.topics = append(request.topics, fetchSpecTopic{name: topic, part: p, knownLeaderEpoch: -1, lastFetchedEpoch: -1})
		}
		return request.request(version)
	}
	for _, long := range []kmsg.Request{
		kmsg.NewPtrApiVersionsRequest(),
		fetchOf(briefFetchPartitions+1, "x", 11),
		fetchOf(1, strings.Repeat("x", briefFrameBytes), 11),
		fetchOf(1, "x", 3), // version 3 needs down-conversion
	} {
		require.True(t, briefAfter(fetchOf(1, "x", 11)))
		require.False(t, briefAfter(long))
	}
	produce := &kmsg.ProduceRequest{Version: 8, Acks: 1}
	require.True(t, briefAfter(produce))
	produce.Topics = []kmsg.ProduceRequestTopic{{Topic: strings.Repeat("x", briefFrameBytes)}}
	require.False(t, briefAfter(produce))
}
