package cluster

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/plan"
)

// producersBroker leads partition 0 of topic t, and responds to DescribeProducers with no producers.
type producersBroker struct {
	addr *net.TCPAddr

	mu      sync.Mutex
	code    int16  // the error code of the next response
	limited []bool // for each request, whether it asked only for open transactions
}

func (b *producersBroker) respond(req kmsg.Request) kmsg.Response {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch req := req.(type) {
	case *kmsg.MetadataRequest:
		return &kmsg.MetadataResponse{
			Brokers: []kmsg.MetadataResponseBroker{{Host: b.addr.IP.String(), Port: int32(b.addr.Port)}},
			Topics:  []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: make([]kmsg.MetadataResponseTopicPartition, 1)}},
		}
	case *kmsg.DescribeProducersRequest:
		b.limited = append(b.limited, extension.IsLimitedToOpenTxns(req))
		rows := []kmsg.DescribeProducersResponseTopicPartition{{ErrorCode: b.code}}
		b.code = 0
		return &kmsg.DescribeProducersResponse{Topics: []kmsg.DescribeProducersResponseTopic{{Topic: "t", Partitions: rows}}}
	}
	return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
		{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: 3}, {ApiKey: kmsg.Metadata.Int16(), MaxVersion: 9}, {ApiKey: kmsg.DescribeProducers.Int16()},
	}}
}

func (b *producersBroker) serve(conn net.Conn) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		in := kbin.Reader{Src: make([]byte, size)}
		if _, err := io.ReadFull(conn, in.Src); err != nil {
			return
		}
		req := kmsg.RequestForKey(in.Int16())
		req.SetVersion(in.Int16())
		out := kbin.AppendInt32(nil, in.Int32())
		in.NullableString()
		kmsg.SkipTags(&in) // all three requests are flexible
		if req.ReadFrom(in.Src) != nil {
			return
		}
		if req.Key() != kmsg.ApiVersions.Int16() {
			out = append(out, 0)
		}
		resp := b.respond(req)
		resp.SetVersion(req.GetVersion())
		_, _ = conn.Write(kbin.AppendBytes(nil, resp.AppendTo(out)))
	}
}

func TestTheSearchForHangingTransactionsAsksOnlyForOpenOnes(t *testing.T) {
	for code, want := range map[int16][]bool{0: {true}, kerr.NotLeaderForPartition.Code: {true, false}} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		b := &producersBroker{addr: listener.Addr().(*net.TCPAddr), code: code}
		var serving sync.WaitGroup
		serving.Go(func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				serving.Go(func() { b.serve(conn) })
			}
		})
		client, err := kgo.NewClient(kgo.SeedBrokers(b.addr.String()))
		require.NoError(t, err)

		_, err = New(client).Hanging(t.Context(), []plan.Partition{{Topic: "t"}}, nil, time.Now(), time.Minute)
		client.Close()
		require.NoError(t, listener.Close())
		serving.Wait()
		require.NoError(t, err)
		require.Equal(t, want, b.limited)
	}
}
