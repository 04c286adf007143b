package migration

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

const plainLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="secret" user_broker="secret";`

// saslBetweenBrokers adds a listener with SASL for the brokers.
func saslBetweenBrokers(t *testing.T) map[string]string {
	return map[string]string{
		"listeners":                      fmt.Sprintf("PLAINTEXT://${addr},INNER://127.0.0.1:%d", lane.Port(t)),
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INNER:SASL_PLAINTEXT", "inter.broker.listener.name": "INNER",
		"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.inner.plain.sasl.jaas.config": plainLogin,
	}
}

func TestAnUnsetInterBrokerProtocolVersionIsReportedAndDoesNoHarm(t *testing.T) {
	eachVersion(t, "2.4", "2.8.2", func(t *testing.T, version string) {
		c := cluster.Prepare(t, zooKeeper(t), 2, map[string]string{"zookeeper.session.timeout.ms": "40000"},
			func(int) map[string]string { return saslBetweenBrokers(t) })
		ours, kafka, remedy := c.Brokers[0], c.Brokers[1], ibpKey+"="+version[:3]
		doctor := func() string { out, _ := run(t, "doctor", "--bootstrap-server", kafka.Addr); return out }

		// Barnabas starts first and becomes the controller. No other broker is running, so it
		// cannot yet see that its protocol version is too high.
		ours.Start(t)
		ours.WaitReady(t)
		kafka.Become(cluster.Kafka(version))
		kafka.Start(t)
		c.WaitTogether(t) // the Kafka broker has received metadata from the Barnabas controller
		assert.Regexp(t, "The controller's "+ibpKey+" is too high.*set "+remedy, ours.LogTail(1<<20))

		client := newClient(t, c, kgo.DisableIdempotentWrite())
		cluster.CreateTopic(t, client, "deleted", 2, 1)
		cluster.CreateTopic(t, client, "shared", 2, 2)
		require.Eventually(t, func() bool {
			return strings.Contains(ours.LogTail(1<<20), "this broker's "+ibpKey+" is too high")
		}, patience, pace, "the fetcher names the config")
		assert.Regexp(t, "(?s)protocol_version_mismatch: broker 1 has "+ibpKey+" 3.9.*set "+remedy, doctor())
		c.WaitWhole(t, "deleted", 2, 1)
		load := history.Start(t, history.Config{Seeds: c.Seeds(), Topic: "deleted", Producers: 1, PerSecond: 500, MaxValue: 400,
			Options: []kgo.Opt{kgo.DisableIdempotentWrite()}})
		load.Progress(t, 200, "by both brokers")
		assert.Empty(t, load.Finish(t, history.Promise{}))
		_, err := kadm.NewClient(client).DeleteTopic(lane.Patience(t), "deleted")
		require.NoError(t, err)
		zk := cluster.ConnectZooKeeper(t, c.ZooKeeper)
		require.Eventually(t, func() bool {
			_, err := zk.One(lane.Patience(t), zkstate.Exists(zkstate.TopicPath("deleted")))
			return errors.Is(err, zkstate.ErrNoNode)
		}, patience, pace, "Kafka has deleted its replica")

		// While the Kafka broker is running, Barnabas refuses to start.
		ours.Stop(t)
		before := fileSizesAndTimes(t, ours.Dir, "")
		ours.Start(t)
		assert.Equal(t, 1, ours.ExitCode(t, patience))
		assert.Regexp(t, ibpKey+" is not set and defaults to 3.9, but broker 2 .*set "+remedy, ours.LogTail(1000))
		assert.Equal(t, before, fileSizesAndTimes(t, ours.Dir, ""))
		require.Eventually(t, func() bool {
			out := doctor()
			return strings.Contains(out, "broker_missing") && strings.Contains(out, remedy)
		}, patience, pace)

		ours.Set(ibpKey, version[:3])
		ours.Start(t)
		ours.WaitReady(t)
		c.WaitWhole(t, "shared", 2, 2)
		assert.NotContains(t, doctor(), ibpKey)
	})
}
