package limits

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const (
	fetchers   = 2000
	taskLimit  = 300
	ioThreads  = 8        // the default number of I/O threads
	valueBytes = 80 << 10 // large enough for sendfile
)

// stalledBroker has topic "stalled" in one log directory and "healthy" in another.
type stalledBroker struct {
	*cluster.Broker
	client  *kgo.Client
	segment string // the path of the segment file of topic "stalled"
	batch   []byte // the first batch of both topics
}

func TestAStalledDiskUnderATaskLimit(t *testing.T) {
	t.Parallel()
	b := startUnderTaskLimit(t)

	t.Run("reads", func(t *testing.T) {
		resume := b.StallFile(t, b.segment, "pread64")
		waiting := b.sendAll(t, fetchers, b.fetch("stalled"))
		b.awaitBlockedThreads(t, unix.SYS_PREAD64, ioThreads)
		awaitLogged(t, b.Broker, "is stalled or overloaded", 1)
		b.requireHealthyIsServed(t)
		resume()
		b.requireFetched(t, waiting)
		awaitLogged(t, b.Broker, "responds again", 1)
	})

	t.Run("sendfile, and a change of num.io.threads", func(t *testing.T) {
		resume := b.StallFile(t, b.segment, "sendfile")
		waiting := b.sendAll(t, fetchers, b.fetch("stalled"))
		b.awaitBlockedThreads(t, unix.SYS_SENDFILE, ioThreads)
		b.requireHealthyIsServed(t)
		altered, err := kadm.NewClient(b.client).AlterBrokerConfigs(lane.Patience(t),
			[]kadm.AlterConfig{{Name: "num.io.threads", Value: new(strconv.Itoa(2 * ioThreads))}})
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
		b.awaitBlockedThreads(t, unix.SYS_SENDFILE, 2*ioThreads)
		resume()
		b.requireFetched(t, waiting)
	})

	t.Run("appends of more than queued.max.request.bytes", func(t *testing.T) {
		resume := b.StallFile(t, b.segment, "pwrite64,pwritev")
		const producers = 100
		codes := make(chan int16, producers)
		for _, conn := range b.sendAll(t, producers, b.produceRequest("stalled")) {
			go func() {
				code := kerr.UnknownServerError.Code
				if resp := (&kmsg.ProduceResponse{Version: 7}); receive(conn, resp) == nil {
					code = resp.Topics[0].Partitions[0].ErrorCode
				}
				codes <- code
			}()
		}
		require.Equal(t, kerr.KafkaStorageError.Code, <-codes)
		b.requireHealthyIsServed(t)
		resume()
		written := int64(1)
		for range producers - 1 {
			if code := <-codes; code == 0 {
				written++
			} else {
				require.Equal(t, kerr.KafkaStorageError.Code, code)
			}
		}
		ends, err := kadm.NewClient(b.client).ListEndOffsets(lane.Patience(t), "stalled")
		require.NoError(t, err)
		require.Equal(t, written, ends["stalled"][0].Offset, "what was acknowledged is written, and nothing else")
	})
}

func startUnderTaskLimit(t *testing.T) *stalledBroker {
	prlimit := lane.Program(t, "prlimit")
	lane.Program(t, "strace")
	lane.Need(t, os.Geteuid() == 0, "root, to run a broker as another user")
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), 1, map[string]string{
		"zookeeper.session.timeout.ms": "40000", "socket.request.max.bytes": "1048576", "queued.max.request.bytes": "4194304",
	}, func(int) map[string]string { return nil })
	b := &stalledBroker{Broker: c.Brokers[0]}
	b.Set("log.dirs", b.Dir+"/a,"+b.Dir+"/b")
	// Use a uid that no other process has, because the task limit counts all tasks of a user.
	b.RunAs(1_000_000 + os.Getpid())
	b.Become(func(t testing.TB, properties string) *exec.Cmd {
		cmd := exec.Command(prlimit, fmt.Sprintf("--nproc=%d", taskLimit), cluster.Binary(t), "broker", "--config", properties)
		cmd.Env = append(os.Environ(), "GOMAXPROCS=4")
		return cmd
	})
	b.Start(t)
	b.WaitReady(t)
	b.client = newClient(t, b.Broker, kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for _, topic := range []string{"stalled", "healthy"} {
		_, err := kadm.NewClient(b.client).CreateTopic(lane.Patience(t), 1, 1, nil, topic)
		require.NoError(t, err)
		cluster.Produce(t, b.client, &kgo.Record{Topic: topic, Value: make([]byte, valueBytes)})
	}
	require.DirExists(t, b.Dir+"/b/healthy-0")
	b.segment = b.Dir + "/a/stalled-0/00000000000000000000.log"
	var err error
	b.batch, err = os.ReadFile(b.segment)
	require.NoError(t, err)
	return b
}

func (b *stalledBroker) awaitBlockedThreads(t *testing.T, syscall, want int) {
	t.Helper()
	blocked := func() (n int) {
		for _, call := range b.ThreadFiles("syscall") {
			if strings.HasPrefix(call, strconv.Itoa(syscall)+" ") {
				n++
			}
		}
		return n
	}
	require.Eventually(t, func() bool { return blocked() == want || !b.Running() }, waitTimeout, poll, "%d blocked threads", want)
	require.True(t, b.Running(), "the broker has ended")
}

func (b *stalledBroker) requireHealthyIsServed(t *testing.T) {
	t.Helper()
	produced := &kmsg.ProduceResponse{Version: 7}
	require.NoError(t, receive(b.sendAll(t, 1, b.produceRequest("healthy"))[0], produced))
	require.Zero(t, produced.Topics[0].Partitions[0].ErrorCode)
	b.requireFetched(t, b.sendAll(t, 1, b.fetch("healthy")))
	threads := len(b.ThreadFiles("status"))
	t.Logf("the broker has %d threads", threads)
	require.Less(t, threads, taskLimit/3)
}

func (b *stalledBroker) requireFetched(t *testing.T, conns []net.Conn) {
	t.Helper()
	for _, conn := range conns {
		resp := &kmsg.FetchResponse{Version: 4}
		require.NoError(t, receive(conn, resp))
		require.Zero(t, resp.Topics[0].Partitions[0].ErrorCode)
		require.Equal(t, len(b.batch), len(resp.Topics[0].Partitions[0].RecordBatches))
		require.NoError(t, conn.Close())
	}
}

func (b *stalledBroker) fetch(topic string) kmsg.Request {
	return &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
		{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{{PartitionMaxBytes: int32(len(b.batch))}}},
	}}
}

func (b *stalledBroker) produceRequest(topic string) kmsg.Request {
	return &kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: int32(waitTimeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.batch}}},
	}}
}

// sendAll sends the request on each of n new connections.
func (b *stalledBroker) sendAll(t *testing.T, n int, req kmsg.Request) (conns []net.Conn) {
	t.Helper()
	frame := kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)
	for range n {
		conn, err := net.Dial("tcp", b.Addr)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		require.NoError(t, conn.SetDeadline(time.Now().Add(waitTimeout)))
		_, err = conn.Write(frame)
		require.NoError(t, err)
		conns = append(conns, conn)
	}
	return conns
}

func receive(conn net.Conn, resp kmsg.Response) error {
	var header struct{ Size, CorrelationID int32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return err
	}
	body := make([]byte, header.Size-4)
	if _, err := io.ReadFull(conn, body); err != nil {
		return err
	}
	return resp.ReadFrom(body)
}
