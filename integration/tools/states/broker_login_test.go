package states

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// The brokers log in to each other by SCRAM. The commands use a listener without authentication.
func TestTheAdviceRestoresTheDeletedCredentialOfTheBrokers(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	const rule = "broker_credential_deleted"
	c := cluster.Prepare(t, zktest.Embedded(t).Addr(), 2, map[string]string{
		"security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": `org.apache.kafka.common.security.scram.ScramLoginModule required username="kafka" password="secret";`,
		"min.insync.replicas": "2", "zookeeper.session.timeout.ms": "18000",
	}, func(int) map[string]string {
		return map[string]string{"listeners": "PLAINTEXT://${addr},SASL_PLAINTEXT://" + cluster.FreeAddr(t)}
	})
	s := &scene{T: t, name: "orders", work: t.TempDir()}
	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(s.work, "barnabas")))
	s.env = []string{"PATH=" + s.work + ":" + os.Getenv("PATH"), "HOME=" + s.work, "BARNABAS_BOOTSTRAP=" + c.Bootstrap(), "BARNABAS_ZOOKEEPER=" + c.ZooKeeper}
	s.must("barnabas kafka-configs --zookeeper $BARNABAS_ZOOKEEPER --alter --entity-type users --entity-name kafka --add-config 'SCRAM-SHA-512=[password=secret]'")
	cluster.StartAll(t, c.Brokers...)
	c.WaitTogether(t)
	cluster.CreateTopicOn(t, c, s.name, parseReplicas("1:2,2:1"))
	c.WaitWhole(t, s.name, 2, 2)
	// A write is acknowledged only after the other broker has fetched it.
	write := func(value string) {
		s.must("echo " + value + " | barnabas produce orders:0 && echo " + value + " | barnabas produce orders:1")
	}
	requireNoFinding := func() {
		doctor := s.begin("barnabas doctor -o json")
		s.exitCode(doctor)
		require.Contains(t, doctor.stdout.String(), `"findings"`, doctor.output())
		require.NotContains(t, doctor.stdout.String(), rule)
	}
	write("before")
	requireNoFinding()

	s.must("barnabas user remove kafka --yes")
	s.eventually(func() error { return prints("barnabas doctor -o json", "(?s)"+rule+".*User:kafka")(s, "") })
	write("during")

	s.must("echo secret | barnabas user add kafka --mechanism SCRAM-SHA-512")
	requireNoFinding()
	write("after")

	// A restarted broker has to log in again, and so has its follower.
	c.Brokers[1].Stop(t)
	cluster.StartAll(t, c.Brokers[1])
	c.WaitWhole(t, s.name, 2, 2)
	write("restarted")
	for _, partition := range []string{"orders:0", "orders:1"} {
		require.Equal(t, []string{"before", "during", "after", "restarted"}, strings.Fields(s.must("barnabas consume "+partition+" | grep -oE 'before|during|after|restarted'")))
	}
}
