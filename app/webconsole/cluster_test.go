package webconsole

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// serveWithoutWorkers serves a connection in order, as broker 1 with the partition t-0. It reports
// a DescribeLogDirs request on blocked, and then sends no further response.
func serveWithoutWorkers(conn net.Conn, blocked chan<- struct{}) {
	defer conn.Close()
	port := int32(conn.LocalAddr().(*net.TCPAddr).Port)
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		var resp kmsg.Response
		switch kmsg.Key(binary.BigEndian.Uint16(request)) {
		case kmsg.ApiVersions:
			resp = &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
				{ApiKey: int16(kmsg.Metadata), MaxVersion: 4},
				{ApiKey: int16(kmsg.ListOffsets), MaxVersion: 2},
				{ApiKey: int16(kmsg.DescribeLogDirs)},
			}}
		case kmsg.Metadata:
			resp = &kmsg.MetadataResponse{
				Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "127.0.0.1", Port: port}},
				Topics: []kmsg.MetadataResponseTopic{
					{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 1}}},
				},
			}
		case kmsg.ListOffsets:
			resp = &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
				{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: 7}}},
			}}
		default:
			select {
			case blocked <- struct{}{}:
			default:
			}
			_, _ = io.Copy(io.Discard, conn)
			return
		}
		resp.SetVersion(int16(binary.BigEndian.Uint16(request[2:])))
		body := resp.AppendTo(request[4:8:8]) // after the correlation id
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			return
		}
	}
}

func TestListOffsetsDoesNotWaitBehindABlockedRequest(t *testing.T) {
	var running sync.WaitGroup
	defer running.Wait()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	blocked := make(chan struct{}, 1)
	running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			running.Go(func() { serveWithoutWorkers(conn, blocked) })
		}
	})

	// The blocked request outlasts the test, so its timeout cannot free the connection.
	client, err := kgo.NewClient(kgo.SeedBrokers(listener.Addr().String()),
		kgo.MaxVersions(kversion.V1_1_0()), kgo.RequestTimeoutOverhead(10*time.Minute))
	require.NoError(t, err)
	s := &Server{clients: []*kgo.Client{client}}
	defer func() {
		for _, client := range s.clients {
			client.Close()
		}
	}()
	c, err := s.clusterOf(client)
	require.NoError(t, err)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, _, err = c.Brokers(ctx)
	require.NoError(t, err)
	running.Go(func() { _, _ = c.Dirs(t.Context(), 1, nil) })
	select {
	case <-blocked:
	case <-ctx.Done():
		t.Fatal("the broker received no DescribeLogDirs request")
	}

	p := plan.Partition{Topic: "t"}
	found, failed, err := c.Offsets(ctx, []plan.Partition{p}, cluster.Latest)
	require.NoError(t, err)
	require.Empty(t, failed)
	require.Equal(t, map[plan.Partition]int64{p: 7}, found)
}
