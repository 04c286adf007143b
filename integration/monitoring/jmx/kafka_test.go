package jmx

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metrics/mbean"
	"barnabas/integration/lane"
	"barnabas/integration/pki"
)

// startBrokerWithTraffic starts a broker and sends it a fixed sequence of requests and logins.
func startBrokerWithTraffic(t *testing.T, kafka bool) jmxBroker {
	ca, sasl := pki.Root(t, "ca"), fmt.Sprintf("127.0.0.1:%d", lane.Port(t))
	w := start(t, kafka, noLogin, "", map[string]string{
		"listeners": "PLAINTEXT://${addr},SASL://" + sasl, "advertised.listeners": "PLAINTEXT://${addr},SASL://" + sasl,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL:SASL_SSL", "sasl.enabled.mechanisms": "PLAIN", "num.network.threads": "1",
		"listener.name.sasl.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_u="p";`,
		"ssl.keystore.type":                         "PKCS12", "ssl.keystore.location": ca.Issue(t, "broker", pki.Loopback).Bundle(t), "ssl.keystore.password": pki.Password,
		"zookeeper.session.timeout.ms": "120000",
	})
	client := producer(t, w, "a.b")
	for range 20 {
		require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Value: make([]byte, 100)}).FirstErr())
	}
	topics, err := kadm.NewClient(client).ListTopics(t.Context(), "a.b")
	require.NoError(t, err)
	for offset := range int64(3) {
		req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
		req.Topics = []kmsg.FetchRequestTopic{{Topic: "a.b", TopicID: topics["a.b"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		_, err := client.SeedBrokers()[0].Request(t.Context(), req)
		require.NoError(t, err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(ca.Chain[0])
	for _, password := range []string{"p", "wrong", "p", "wrong", "wrong"} {
		conn, err := tls.Dial("tcp", sasl, &tls.Config{RootCAs: roots})
		require.NoError(t, err)
		logIn(t, conn, password)
	}
	plain, err := net.Dial("tcp", sasl) // a failed handshake is a failed authentication too
	require.NoError(t, err)
	defer plain.Close()
	_, err = io.WriteString(plain, "this is not TLS")
	require.NoError(t, err)
	_, _ = io.Copy(io.Discard, plain) // read until the connection is closed or reset
	return w
}

func producer(t *testing.T, w jmxBroker, topic string) *kgo.Client {
	client := dial(t, w, kgo.DefaultProduceTopic(topic), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RequestTimeoutOverhead(patience))
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, map[string]*string{"flush.messages": new("20")}, topic)
	require.NoError(t, err)
	w.WaitWhole(t, topic, 1, 1)
	return client
}

// logIn authenticates once, and waits until the broker has closed the connection.
func logIn(t *testing.T, conn *tls.Conn, password string) {
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	for _, req := range []kmsg.Request{
		&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"},
		&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte("\x00u\x00" + password)},
	} {
		_, err := conn.Write(new(kmsg.RequestFormatter).AppendRequest(nil, req, 1))
		require.NoError(t, err)
		var size [4]byte
		_, err = io.ReadFull(conn, size[:])
		require.NoError(t, err)
		_, err = io.CopyN(io.Discard, conn, int64(size[2])<<8|int64(size[3]))
		require.NoError(t, err)
	}
	if password == "p" {
		require.NoError(t, conn.CloseWrite())
	}
	_, err := io.Copy(io.Discard, conn)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

// These patterns classify readings by name, in each client's spelling. Only readings whose values
// the test load determines are compared exactly.
var (
	ofLoad = regexp.MustCompile(`(?i)BrokerTopicMetrics|ReplicaManager|KafkaController|type=Log\b|kafka_log_log_|type=Partition|cluster_partition|` +
		`request="?(Produce|Fetch\w*)\b|SASL.*authentication.total|authentication.total.*SASL`)
	ofCounter = regexp.MustCompile(`(?i)[:_.](Count|Value)\b|.total\b|^(?-i:[a-z_]+)(\{.*)?$`)
	ofTime    = regexp.MustCompile(`(?i)quantile|rate\b`)
	ofRate    = regexp.MustCompile(`MinuteRate`)
)

func readBoth(t *testing.T, client func(*testing.T, jmxBroker) readings, kafka, ours jmxBroker) (want, got readings) {
	var reading sync.WaitGroup
	reading.Go(func() { want = client(t, kafka) })
	got = client(t, ours)
	reading.Wait()
	return want, got
}

func TestJMXClientsReadTheSameBeansAsFromKafka(t *testing.T) {
	kafka, ours := startBrokerWithTraffic(t, true), startBrokerWithTraffic(t, false)
	t.Run("connector", func(t *testing.T) { compareBeans(t, kafka, ours) })
	t.Run("protocol of Jolokia", func(t *testing.T) { compareJolokia(t, kafka, ours) })
	for name, client := range clients {
		t.Run(name, func(t *testing.T) {
			want, got := readBoth(t, client, kafka, ours)
			var missing []string
			equal := 0
			for series, value := range want {
				if our, found := got[series]; !found {
					missing = append(missing, series)
				} else if ofLoad.MatchString(series) && ofCounter.MatchString(series) && !ofTime.MatchString(series) && assert.Equal(t, value, our, series) {
					equal++
				}
			}
			t.Logf("%d of Kafka's %d values are there; %d counters and gauges of the load are equal", len(want)-len(missing), len(want), equal)
			assert.Greater(t, equal, 12)
			if name == "Jolokia" {
				assert.Equal(t, 4.0, got["kafka.server:listener=SASL,networkProcessor=0,type=socket-server-metrics:failed-authentication-total"])
			}
			if name == "jmxfetch" {
				missing = slices.DeleteFunc(missing, func(series string) bool { return strings.HasPrefix(series, "jvm.") })
				require.Len(t, missing, 1)
				assert.Contains(t, missing[0], "ZooKeeperReadOnlyConnectsPerSec")
			}
		})
	}
	if duration, err := time.ParseDuration(os.Getenv("BARNABAS_JMX_RATES")); err == nil {
		t.Run("rates", func(t *testing.T) { compareRates(t, duration) })
	}
}

// compareBeans checks the names, attributes and types of all beans, and that the manual names each
// kind of bean that is missing.
func compareBeans(t *testing.T, kafka, ours jmxBroker) {
	lines := queryWithJDKConnector(t, nil, "*:*", kafka.jmx, ours.jmx)
	directory := regexp.MustCompile(`logDirectory=.*`)
	kindOf := func(name string) string {
		return mbean.Domain(name) + " " + mbean.Property(name, "type") + " " + mbean.Property(name, "name")
	}
	types, beans, kinds := map[[2]string][]string{}, map[string]bool{}, map[string]bool{}
	for _, c := range lines[ours.jmx] {
		name := directory.ReplaceAllString(c[0], "")
		types[[2]string{name, c[1]}], beans[name], kinds[kindOf(name)] = c[2:4], true, true
	}
	manual, err := os.ReadFile("../../../docs/reference/mbeans.md")
	require.NoError(t, err)
	unlisted, compared := map[string]bool{}, 0
	for _, c := range lines[kafka.jmx] {
		name := directory.ReplaceAllString(c[0], "")
		kind, short := mbean.Property(name, "type"), mbean.Property(name, "name")
		if got, found := types[[2]string{name, c[1]}]; found {
			compared++
			assert.Equal(t, c[2:4], got, "%s %s", name, c[1])
		} else if beans[name] && short != "" {
			t.Errorf("%s lacks %s", name, c[1])
		} else if strings.HasPrefix(name, "kafka") && !kinds[kindOf(name)] && !manualListsBean(string(manual), kind, short) {
			unlisted[kindOf(name)] = true
		}
	}
	for reader, attribute := range map[string][2]string{
		"OpenTelemetry's scraper": {"java.lang:type=Runtime", "Name"},
		"Telegraf":                {"java.lang:type=Memory", "ObjectPendingFinalizationCount"},
		"Zabbix, for the uptime":  {"kafka.server:type=app-info", "start-time-ms"},
		"JConsole":                {mbean.Delegate, "MBeanServerId"},
	} {
		assert.NotEmpty(t, types[attribute], "%s reads %s", reader, attribute)
	}
	assert.Contains(t, lines[ours.jmx],
		[]string{"kafka.server:type=SessionExpireListener,name=SessionState", "Value", "java.lang.Object", "java.lang.String", "CONNECTED"})
	t.Logf("%d attributes have Kafka's object names and types", compared)
	assert.Greater(t, compared, 4000)
	assert.Empty(t, slices.Sorted(maps.Keys(unlisted)), "missing, and not in reference/mbeans.md")
}

// manualListsBean reports whether the manual has a table row for this bean type, with this name or
// with "all".
func manualListsBean(manual, kind, name string) bool {
	for row := range strings.Lines(manual) {
		if strings.Contains(row, "`"+kind+"`") && (strings.Contains(row, "`"+name+"`") || strings.Contains(row, "| all")) {
			return true
		}
	}
	return false
}

func compareJolokia(t *testing.T, kafka, ours jmxBroker) {
	const leaders = "kafka.server:type=ReplicaManager,name=LeaderCount"
	for _, path := range []string{
		"read/" + leaders, "read/" + leaders + "/Value", "read/" + leaders + "/Nope", "read/" + leaders + "/Value,Nope",
		"read/" + leaders + "/Value,Nope?ignoreErrors=true", "read/" + leaders + "x", "read/" + leaders + ",*/Value,Nope",
		"read/" + leaders + ",*/Nope", "read/nothing:*", "read/invalid", "read/java.lang:type=Memory/HeapMemoryUsage/nope",
		"read/kafka.log:name=LogEndOffset,*/Value?canonicalNaming=false", "search/kafka.log:name=Size,*", "search/nothing:*",
		"list/kafka.server/name=LeaderCount,type=ReplicaManager/class", "list/nothing", "unknown",
	} {
		var responses [2]struct {
			Status    int
			Value     any
			ErrorType string `json:"error_type"`
		}
		for i, w := range []jmxBroker{kafka, ours} {
			body, err := bodyOf(web.Get("http://" + w.jolokia + "/jolokia/" + path))
			require.NoError(t, err)
			require.NoError(t, json.Unmarshal(body, &responses[i]), "%s", body)
		}
		assert.Equal(t, responses[0], responses[1], path)
	}
}

// compareRates keeps both brokers under the same steady load. Its result depends on timing, so it
// runs only on request.
func compareRates(t *testing.T, duration time.Duration) {
	kafka, ours := start(t, true, noLogin, "", nil), start(t, false, noLogin, "", nil)
	producers := []*kgo.Client{producer(t, kafka, "steady"), producer(t, ours, "steady")}
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	load.Go(func() { // load both brokers in lockstep, so that a slow broker delays both
		for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-ticks {
			for _, client := range producers {
				client.ProduceSync(ctx, &kgo.Record{Value: make([]byte, 1000)})
			}
		}
	})
	time.Sleep(duration)
	steady := regexp.MustCompile(`name=((BytesIn|MessagesIn|TotalProduceRequests)PerSec|RequestsPerSec,request=Produce)`)
	// The usual configs of the other clients select only counts, not rates.
	for _, name := range []string{"JmxTool", "Jolokia"} {
		want, got := readBoth(t, clients[name], kafka, ours)
		compared, worst := 0, 0.0
		for series, value := range want {
			if ofRate.MatchString(series) && steady.MatchString(series) {
				assert.InEpsilon(t, value, got[series], 0.1, series)
				compared, worst = compared+1, max(worst, math.Abs(got[series]/value-1))
			}
		}
		t.Logf("%s: %d moving rates differ by at most %.1f %%", name, compared, 100*worst)
		assert.Greater(t, compared, 15)
	}
}
