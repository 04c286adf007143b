package jmx

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/lane"
	"barnabas/integration/pki"
)

func TestTheReporterSendsEveryTypeOfTheJavaReporterOverSASLAndTLS(t *testing.T) {
	const topic, reporter = "samples", "cruise.control.metrics.reporter."
	ca, secure := pki.Root(t, "ca"), fmt.Sprintf("127.0.0.1:%d", lane.Port(t))
	const login = `org.apache.kafka.common.security.plain.PlainLoginModule required username="u" password="p" user_u="p";`
	listeners := "PLAINTEXT://${addr},SASL_SSL://" + secure
	w := start(t, false, noLogin, "", map[string]string{
		"listeners": listeners, "advertised.listeners": listeners, "sasl.enabled.mechanisms": "PLAIN", "listener.name.sasl_ssl.plain.sasl.jaas.config": login,
		"ssl.keystore.type": "PEM", "ssl.keystore.location": ca.Issue(t, "broker", pki.Loopback).KeyStore(t),

		"metric.reporters":             "com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter",
		"cruise.control.metrics.topic": topic, "cruise.control.metrics.topic.auto.create": "true", "auto.create.topics.enable": "false",
		"cruise.control.metrics.topic.num.partitions": "2", "cruise.control.metrics.topic.replication.factor": "1",
		reporter + "metrics.reporting.interval.ms": "200", reporter + "bootstrap.servers": secure, reporter + "security.protocol": "SASL_SSL",
		reporter + "sasl.mechanism": "PLAIN", reporter + "sasl.jaas.config": login,
		reporter + "ssl.truststore.type": "PKCS12", reporter + "ssl.truststore.location": pki.TrustStore(t, ca), reporter + "ssl.truststore.password": pki.Password,
	})
	require.NoError(t, producer(t, w, "a.b").ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr())
	w.WaitWhole(t, topic, 2, 1)
	client := dial(t, w, kgo.ConsumeTopics(topic))
	sizes, err := kadm.NewClient(client).DescribeBrokerLogDirs(t.Context(), 1, nil)
	require.NoError(t, err)
	size, _ := sizes.LookupPartition("a.b", 0)

	recorded, err := os.ReadFile("../../../app/cruisecontrol/testdata/report.txt")
	require.NoError(t, err)
	awaited := map[string]bool{"size of a.b": true}
	for line := range strings.Lines(string(recorded)) {
		if line[0] != '#' {
			// The first three bytes of a recorded sample, in hex, are its scope, version and type.
			awaited[strings.Fields(line)[2][:6]] = true
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for len(awaited) > 0 {
		require.NoError(t, ctx.Err(), "no sample of %v", awaited)
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			delete(awaited, hex.EncodeToString(r.Value[:3]))
			value := math.Float64frombits(binary.BigEndian.Uint64(r.Value[len(r.Value)-8:]))
			if r.Value[2] == 4 && strings.Contains(string(r.Value), "a_b") && value == float64(size.Size) && value > 0 {
				delete(awaited, "size of a.b")
			}
		})
	}
	assert.NotRegexp(t, `Unknown config cruise|metric.reporters`, w.Brokers[0].LogTail(100_000))
	w.Brokers[0].Stop(t)
}
