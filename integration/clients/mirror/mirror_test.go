package mirror

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
)

var producers, consumers = []string{"java", "librdkafka", "sarama"}, []string{"java", "librdkafka", "sarama", "kafka-python"}

// refusals has what each producer reports for a write to a copy. It must not take that to be retriable.
var refusals = map[string]string{
	"java":       "InvalidTopicException: the topic is a mirror of another cluster's, and read-only until it is promoted",
	"librdkafka": "Invalid topic",
	"sarama":     "invalid topic",
}

// move is the move of some applications from east to west.
type move struct {
	t          *testing.T
	east, west site
	libraries  map[string]library
	consumed   int // how many orders each library's group has read
}

func TestApplicationsMoveToAPromotedCopy(t *testing.T) {
	for _, source := range lane.Sample(t, []string{"2.4.1", "2.8.2", "3.9.1", "4.4.0", "barnabas"}, 1) {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			began := time.Now()
			done := func(step string) { t.Logf("%3.0f s: %s", time.Since(began).Seconds(), step) }
			m := &move{t: t, libraries: map[string]library{
				"java": startJava(t), "librdkafka": python(t, "librdkafka"), "kafka-python": python(t, "kafka_python"), "sarama": ibmSarama(t),
			}}
			var file string
			m.east, file = startSource(t, source)
			// Without a cleaner the copy keeps the source's bytes, and Kafka's cleaner later has work.
			m.west = startSite(t, cluster.Barnabas, 2, map[string]string{"password.encoder.secret": "west-secret", "log.cleaner.enable": "false"})
			m.createMirror(file)
			done("the compacted topic is copied")
			m.copyThroughKills()
			done("the copy has survived the kills")
			for _, name := range producers {
				require.Contains(t, m.libraries[name]("produce", m.west.Bootstrap(), "orders", "refused"), refusals[name], name)
			}

			// Kafka 2.4 lacks exactly_once_v2. Its case is about a source without topic ids.
			small := source == "2.4.1"
			if !small {
				m.runStreams(m.east)
			}
			if source == "4.4.0" {
				m.runGroups(m.east, "consumer")
			} else {
				m.runGroups(m.east, "classic")
			}
			m.east.produce(to("orders", kgo.StringRecord("unread-in-east")))
			used := m.useWestsNextProducerIDs()
			m.requireEqualCopy(!small)
			done("the applications have run in east")

			run(t, m.west.barnabas("mirror", "promote", "east", "--yes", "--quiet-time", "1s")...)
			run(t, m.west.barnabas("mirror", "delete", "east", "--yes")...)
			m.east.Brokers[0].Kill(t)
			m.requireCollidingProducersLoseNothing(used)
			m.continueIn("west", !small)
			m.requireToolsReadTheReset()
			done("the applications have run in west")
			if small {
				return
			}

			m.west.produce(to("prices", kgo.KeyStringRecord("filler", "comes with the producer reset")))
			prices := m.west.latest("prices")
			m.handOverToKafka()
			m.continueIn("kafka", true)
			m.requireKafkaCompactsTheReset(prices)
			done("the applications have run on Kafka")
		})
	}
}

// createMirror mirrors new topics, of which the source has already compacted one.
func (m *move) createMirror(file string) {
	for _, topic := range []string{"orders", "numbered", "ids"} {
		cluster.CreateTopic(m.t, m.east, topic, 1, 1)
	}
	cluster.CreateTopic(m.t, m.east, "events", 2, 1)
	cluster.CreateTopic(m.t, m.east, "prices", 1, 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0")
	var old []*kgo.Record
	for n := range 4 * keys {
		old = append(old, to("prices", price(n)))
		old[n].Timestamp = time.Now().Add(-time.Hour)
	}
	m.east.produce(old...)
	m.east.produce(to("prices", price(0))) // starts a segment
	cluster.Eventually(m.t, patience, func() bool { return len(m.east.values("prices")) == keys+1 }, "the source's cleaner")

	// The source applies its ACLs asynchronously, and a new JVM may be too slow for the command's checks.
	cluster.Eventually(m.t, patience, func() error {
		_, err := try(m.t, m.west.barnabas("mirror", "create", file)...)
		return err
	})
	m.awaitEqualFiles("prices-0")
}

// awaitEqualFiles waits until both replicas in west have the bytes of the source's segments.
func (m *move) awaitEqualFiles(partitions ...string) {
	dirs := []string{m.east.Brokers[0].Dir, m.west.Brokers[0].Dir, m.west.Brokers[1].Dir}
	for _, partition := range partitions {
		cluster.Eventually(m.t, patience, func() string { return strings.Join(history.CompareReplicas(dirs, partition), "\n") })
	}
}

// copyThroughKills kills the copy's leader while it is idle, and then both sides under load. A Java
// consumer reads the copy all the time.
func (m *move) copyThroughKills() {
	java := m.libraries["java"]
	for _, name := range producers {
		require.Equal(m.t, "ok", m.libraries[name]("produce", m.east.Bootstrap(), "orders", name+"-in-east"))
	}
	m.awaitEqualFiles("orders-0")
	require.Equal(m.t, "ok", java("start-tail", m.west.Bootstrap(), "sarama-in-east", "after-kills"))
	m.killLeaderInWest(func() {})

	load := m.east.startLoad()
	load.awaitProgress()
	m.east.crash(m.east.Brokers[0])
	m.east.restart(m.east.Brokers[0])
	load.awaitProgress()
	m.awaitCopied("orders")
	m.killLeaderInWest(load.awaitProgress)
	load.stop()

	m.east.produce(to("orders", kgo.StringRecord("after-kills")))
	require.Equal(m.t, m.east.values("orders", committed), strings.Fields(java("await-tail", m.west.Bootstrap())))
}

// killLeaderInWest kills the leader of orders, and restarts it once the other broker serves the copy.
func (m *move) killLeaderInWest(meanwhile func()) {
	m.west.WaitWhole(m.t, "orders", 1, 2)
	m.west.WaitWhole(m.t, "events", 2, 2)
	topics, err := m.west.admin().ListTopics(lane.Patience(m.t), "orders")
	require.NoError(m.t, err)
	leader := m.west.Brokers[topics["orders"].Partitions[0].Leader-1]
	m.west.crash(leader)
	meanwhile()
	m.awaitCopied("orders")
	m.west.restart(leader)
	m.west.WaitWhole(m.t, "orders", 1, 2)
}

// awaitCopied waits until consumers in west can read what the source has now.
func (m *move) awaitCopied(topic string) {
	for partition, end := range m.east.ends(topic) {
		cluster.Eventually(m.t, patience, func() bool { return m.west.ends(topic)[partition] >= end }, "the copy of %s", topic)
	}
}

func (m *move) requireEqualCopy(withStreams bool) {
	m.awaitEqualFiles("events-0", "events-1", "orders-0", "numbered-0", "ids-0")
	if withStreams {
		m.awaitEqualFiles("till-numbers-changelog-0")
		m.awaitCopied("till-numbers-repartition") // the source's files also have records that were purged first
	}
	for _, topic := range []string{"orders", "numbered", "prices", "events"} {
		m.awaitCopied(topic)
	}
	orders := m.east.values("orders", committed)
	require.Equal(m.t, orders, m.west.values("orders", committed))
	require.Less(m.t, len(orders), len(m.west.values("orders")), "some orders are aborted")
	require.Equal(m.t, m.east.values("numbered", committed), m.west.values("numbered", committed))
	require.Equal(m.t, m.east.latest("prices"), m.west.latest("prices"))
	seen := map[uint8]bool{}
	for _, r := range m.west.read("events")[0] {
		seen[r.Attrs.CompressionType()] = true
	}
	require.Len(m.t, seen, len(codecs))
}

// runGroups lets each library's group read the orders that it has not read anywhere. Only librdkafka
// heeds the group protocol.
func (m *move) runGroups(s site, protocol string) {
	orders := s.values("orders", committed)
	for _, name := range consumers {
		require.Equal(m.t, orders[m.consumed:], strings.Fields(m.libraries[name]("consume", s.Bootstrap(), name, orders[len(orders)-1], protocol)), name)
	}
	m.consumed = len(orders)
}

// runStreams runs the application until it has numbered every order once.
func (m *move) runStreams(s site) {
	var want []string
	for i, order := range s.values("orders", committed) {
		want = append(want, fmt.Sprint(i+1, ":", order))
	}
	require.Equal(m.t, "ok", m.libraries["java"]("start-streams", s.Bootstrap()))
	client := s.connect(kgo.ConsumeTopics("numbered"), committed)
	defer client.Close()
	for ctx, n := lane.Patience(m.t), 0; n < len(want); {
		fetches := client.PollFetches(ctx)
		require.NoError(m.t, ctx.Err(), "%d of %d orders are numbered", n, len(want))
		n += fetches.NumRecords()
	}
	require.Equal(m.t, "ok", m.libraries["java"]("stop-streams", s.Bootstrap()))
	require.Equal(m.t, want, s.values("numbered", committed))
}

// useWestsNextProducerIDs writes to east with the ids that west gives out next, and returns them.
func (m *move) useWestsNextProducerIDs() (used []int64) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Produce.Int16(), 12) // names topics
	east, west := m.east.connect(kgo.MaxVersions(versions)), m.west.connect()
	defer east.Close()
	defer west.Close()
	for _, b := range m.west.Brokers {
		last := newProducerID(m.t, west.Broker(b.ID))
		for id := last + 1; id <= last+10; id++ {
			writeAs(m.east, east.Broker(1), id)
			used = append(used, id)
		}
	}
	return used
}

func newProducerID(t *testing.T, broker *kgo.Broker) (id int64) {
	cluster.Eventually(t, patience, func() error {
		resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(lane.Patience(t), broker)
		if err != nil {
			return err
		}
		id = resp.ProducerID
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return id
}

// Without the producer reset, each of these records would be taken for a duplicate of the source's.
func (m *move) requireCollidingProducersLoseNothing(used []int64) {
	for _, name := range producers {
		require.Equal(m.t, "ok", m.libraries[name]("produce", m.west.Bootstrap(), "ids", name))
		records := m.west.read("ids")[0]
		last := records[len(records)-1]
		require.Equal(m.t, name, string(last.Value))
		require.Contains(m.t, used, last.ProducerID)
	}
}

// continueIn runs all applications on the promoted topics.
func (m *move) continueIn(place string, withStreams bool) {
	want := m.west.values("orders", committed)
	for _, name := range producers {
		want = append(want, name+"-in-"+place)
		require.Equal(m.t, "ok", m.libraries[name]("produce", m.west.Bootstrap(), "orders", want[len(want)-1]))
	}
	require.Equal(m.t, want, m.west.values("orders", committed))
	require.Equal(m.t, m.west.values("orders"), m.west.values("orders", kgo.MaxVersions(kversion.V0_10_2())), "with down-conversion")
	m.runGroups(m.west, "classic")
	if withStreams {
		m.runStreams(m.west)
	}
}

func (m *move) requireToolsReadTheReset() {
	dir := filepath.Join(m.west.Brokers[0].Dir, "orders-0")
	run(m.t, m.west.barnabas("log", "scrub")...)
	require.Contains(m.t, run(m.t, cluster.Binary(m.t), "log", "dump", "--records", dir), "java-in-west")
	args := []string{"--print-data-log", "--files", filepath.Join(dir, "00000000000000000000.log")}
	dump := run(m.t, jvm(m.t, "3.9.1", append([]string{"kafka.tools.DumpLogSegments"}, args...)...)...)
	require.Regexp(m.t, `producerId: -2 .* isControl: true .* isvalid: true\n.* endTxnMarker: ABORT`, dump)
	require.Equal(m.t, dump, run(m.t, append([]string{"env", "BARNABAS_COMPAT=3.9.1", cluster.Binary(m.t), "kafka-dump-log"}, args...)...))
}

// handOverToKafka leaves one broker in west, and replaces it after a kill, so that Kafka recovers the logs.
func (m *move) handOverToKafka() {
	run(m.t, m.west.barnabas("topic", "alter", "prices", "--config", "delete.retention.ms=0", "--yes")...)
	topics := []string{"orders", "numbered", "prices", "till-numbers-repartition", "till-numbers-changelog", "__consumer_offsets", "__transaction_state"}
	for _, topic := range topics {
		m.west.WaitWhole(m.t, topic, 1, 2)
	}
	b := m.west.Brokers[0]
	m.west.Brokers[1].Stop(m.t)
	m.west.Cluster = &cluster.Cluster{ZooKeeper: m.west.ZooKeeper, Brokers: []*cluster.Broker{b}}
	for _, topic := range topics {
		m.west.WaitWhole(m.t, topic, 1, 1)
	}
	orders := m.west.values("orders", committed)
	m.west.crash(b)
	b.Become(cluster.Kafka("3.9.1"))
	b.Set("log.cleaner.enable", "true")
	m.west.restart(b)
	// Kafka's replay ignores the producer reset, so its ids must be above those that the source has allocated.
	client := m.west.connect()
	defer client.Close()
	require.Greater(m.t, newProducerID(m.t, client.Broker(b.ID)), int64(1e15))
	for _, name := range consumers {
		require.Equal(m.t, orders, strings.Fields(m.libraries[name]("consume", m.west.Bootstrap(), "new-"+name, orders[len(orders)-1])), name)
	}
}

// Kafka's cleaner first rewrites a marker with a delete horizon, and removes it in a later pass.
func (m *move) requireKafkaCompactsTheReset(want map[string]string) {
	hasReset := func() bool {
		return slices.ContainsFunc(m.west.read("prices")[0], func(r *kgo.Record) bool { return r.ProducerID == -2 })
	}
	require.True(m.t, hasReset())
	want["filler"] = "starts segments"
	cluster.Eventually(m.t, patience, func() bool {
		m.west.produce(to("prices", kgo.KeyStringRecord("filler", want["filler"])))
		return !hasReset()
	}, "Kafka's cleaner")
	require.Equal(m.t, want, m.west.latest("prices"))
}
