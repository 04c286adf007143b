package manual

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"testing"

	"github.com/Shopify/sarama"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// Every second start is on the data of the one before it, and every third cluster has three brokers.
func TestClientsWorkRightAfterTheQuickstartsBanner(t *testing.T) {
	lane.Need(t, exec.Command(lane.Program(t, "python3"), "-c", "import confluent_kafka").Run() == nil, "the Python module confluent_kafka")
	// Python starts once and beforehand, or its start would be a pause.
	python := exec.CommandContext(t.Context(), "python3", "testdata/quickstart_client.py")
	python.Stderr = os.Stderr
	lane.Bind(python)
	requests, err := python.StdinPipe()
	require.NoError(t, err)
	out, err := python.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, python.Start())
	t.Cleanup(func() { _ = python.Wait() })
	librdkafka := bufio.NewScanner(out)
	require.True(t, librdkafka.Scan())

	port, zookeeper, dir := lane.Ports(t, 3), lane.Port(t), ""
	address := fmt.Sprint("127.0.0.1:", port)
	for start := range 100 {
		if !lane.Include(t, start < 4) || t.Failed() {
			continue
		}
		if start%2 == 0 {
			dir = t.TempDir()
		}
		brokers := []int{1, 3, 1}[start/2%3]
		t.Run(fmt.Sprintf("start %d of %d brokers", start, brokers), func(t *testing.T) {
			quickstart(t, dir, "--brokers", strconv.Itoa(brokers), "--port", strconv.Itoa(port), "--zookeeper-port", strconv.Itoa(zookeeper))
			fmt.Fprintf(requests, "%s librdkafka-%d %d\n", address, start, brokers)
			saramaRoundTrip(t, address, brokers, int64(start%2))
			require.True(t, librdkafka.Scan(), "librdkafka failed")
			require.Equal(t, "world", librdkafka.Text())
		})
	}
}

// saramaRoundTrip writes a record at an offset and reads it. For offset 0 it creates the topic.
func saramaRoundTrip(t *testing.T, address string, factor int, offset int64) {
	cfg := sarama.NewConfig()
	cfg.Producer.Return.Successes = true
	client, err := sarama.NewClient([]string{address}, cfg)
	require.NoError(t, err)
	defer client.Close()
	require.Len(t, client.Brokers(), factor)
	if offset == 0 {
		admin, err := sarama.NewClusterAdminFromClient(client)
		require.NoError(t, err)
		require.NoError(t, admin.CreateTopic("hello", &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: int16(factor)}, false))
	}
	producer, err := sarama.NewSyncProducerFromClient(client)
	require.NoError(t, err)
	defer producer.Close()
	_, written, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "hello", Value: sarama.StringEncoder("world")})
	require.NoError(t, err)
	require.Equal(t, offset, written)

	consumer, err := sarama.NewConsumerFromClient(client)
	require.NoError(t, err)
	partition, err := consumer.ConsumePartition("hello", 0, sarama.OffsetOldest)
	require.NoError(t, err)
	defer partition.Close()
	for range offset + 1 {
		select {
		case record := <-partition.Messages():
			require.Equal(t, "world", string(record.Value))
		case <-lane.Patience(t).Done():
			t.Fatal("sarama read no record")
		}
	}
}
