package interop

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// One broker's id, address, directories and znodes go from Barnabas to Apache Kafka and back,
// through clean stops and kills. Each reads what the other wrote, byte for byte.
func TestKafkaAndBarnabasAlternateOnOneDataDirectory(t *testing.T) {
	t.Parallel()
	for _, version := range lane.Sample(t, []string{"3.9.1", "2.8.2"}, 1) {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			lane.KafkaJars(t, version)
			zk := zktest.Real(t)
			settings := map[string]string{"log.segment.bytes": "1048576", "zookeeper.session.timeout.ms": "4000", "auto.create.topics.enable": "true", "log.message.timestamp.type": "CreateTime"}
			if version == "2.8.2" {
				settings["inter.broker.protocol.version"] = "2.8"
			}
			c := cluster.Start(t, zk.Addr(), 1, settings)
			b := c.Brokers[0]
			const n = 30_000
			written := map[string]bool{}
			write := func(prefix string) {
				for _, codec := range codecs {
					topic := prefix + "-" + codec
					franzProduce(t, c.Bootstrap(), topic, codec, n)
					written[topic] = true
				}
			}
			read := func() {
				for topic := range written {
					franzConsume(t, c.Bootstrap(), topic, n)
				}
			}
			kafka := cluster.Kafka(version)
			for step, next := range []struct {
				program cluster.Program
				kill    bool
			}{{kafka, false}, {cluster.Barnabas, false}, {kafka, true}, {cluster.Barnabas, true}, {cluster.Barnabas, true}} {
				write("step" + string(rune('0'+step)))
				read()
				unused := "unused" + string(rune('0'+step)) // Barnabas creates no segment for an unused topic
				createEmptyTopic(t, c.Bootstrap(), unused)
				if next.kill {
					b.Kill(t)
					// Apache Kafka does not wait for its old registration to expire.
					waitUnregistered(t, zk.Addr(), b.ID)
				} else {
					b.Stop(t)
				}
				b.Become(next.program)
				b.Start(t)
				b.WaitReady(t)
				read()
				franzProduce(t, c.Bootstrap(), unused, "none", 10)
				franzConsume(t, c.Bootstrap(), unused, 10)
			}
			require.Len(t, written, 5*len(codecs))
		})
	}
}

// createEmptyTopic creates a topic and waits until its leader has a log for it.
func createEmptyTopic(t *testing.T, bootstrap, topic string) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.MetadataMinAge(20*time.Millisecond))
	require.NoError(t, err)
	defer cl.Close()
	admin := kadm.NewClient(cl)
	require.Eventually(t, func() bool {
		_, _ = admin.CreateTopic(lane.Patience(t), 1, 1, nil, topic)
		ends, err := admin.ListEndOffsets(lane.Patience(t), topic)
		end, listed := ends.Lookup(topic, 0)
		return err == nil && listed && end.Err == nil
	}, patience, 50*time.Millisecond)
}

func waitUnregistered(t *testing.T, zookeeper string, id int) {
	t.Helper()
	zk := connect(t, zookeeper)
	defer zk.Close()
	require.Eventually(t, func() bool {
		_, err := zk.One(lane.Patience(t), zkstate.Exists(zkstate.BrokerIDPath(int32(id))))
		return errors.Is(err, zkstate.ErrNoNode)
	}, patience, 50*time.Millisecond)
}

func connect(t *testing.T, zookeeper string) *zkstate.Client {
	t.Helper()
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	zk, err := zkstate.Connect(zkstate.Config{Servers: zookeeper, SessionTimeout: 10 * time.Second, Log: logrus.NewEntry(quiet)})
	require.NoError(t, err)
	return zk
}

// A directory that predates record batches, with znodes that predate topic ids. Its records are
// read, and new ones are appended to the same segments.
func TestADirectoryOfKafka010IsTakenOver(t *testing.T) {
	t.Parallel()
	lane.KafkaJars(t, "0.10.2.2")
	zk := zktest.Real(t)
	// Create the cluster id here, because current Java lacks the class with which Kafka 0.10 makes
	// one.
	nodes := connect(t, zk.Addr())
	require.NoError(t, nodes.CreateRecursive(lane.Patience(t), zkstate.ClusterIDPath, zkstate.EncodeClusterID("aaaaaaaaaaaaaaaaaaaaaa")))
	nodes.Close()
	c := cluster.StartProgram(t, cluster.Kafka("0.10.2.2"), zk.Addr(), 1, map[string]string{"zookeeper.session.timeout.ms": "6000", "auto.create.topics.enable": "true"}, func(int) map[string]string { return nil })
	b := c.Brokers[0]
	const topic = "aged"
	want, n := "", 0
	write := func(name string, version sarama.KafkaVersion, codecs []string) {
		saramaWrite(version)(t, c.Bootstrap(), topic, codecs)
		for _, codec := range codecs {
			for i := range recordsPerCodec {
				want += fmt.Sprintf("%s-%s-%d\tvalue %d\n", name, codec, i, i)
				n++
			}
		}
	}
	write("sarama 0.9", sarama.V0_9_0_1, []string{"none", "gzip", "snappy"})
	write("sarama 0.10", sarama.V0_10_2_0, oldCodecs)
	b.Stop(t)
	b.Become(cluster.Barnabas)
	for range 2 {
		b.Start(t)
		b.WaitReady(t)
		requireRead(t, want, saramaRead(sarama.V0_10_2_0)(t, c.Bootstrap(), topic, n))
		requireRead(t, want, saramaRead(sarama.V2_1_0_0)(t, c.Bootstrap(), topic, n))
		write("sarama 0.10", sarama.V0_10_2_0, oldCodecs)
		write("sarama", sarama.V2_1_0_0, oldCodecs)
		requireRead(t, want, saramaRead(sarama.V0_10_2_0)(t, c.Bootstrap(), topic, n))
		requireRead(t, want, saramaRead(sarama.V2_1_0_0)(t, c.Bootstrap(), topic, n))
		b.Kill(t)
	}
}
