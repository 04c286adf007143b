package native

import (
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/integration/cluster"
)

func TestAChangedPasswordEndsTheOldOneForBothMechanisms(t *testing.T) {
	const module = ".sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;"
	listener := net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t)))
	s := newFixture(t, cluster.Barnabas, "listeners=PLAINTEXT://${addr},SASL_PLAINTEXT://"+listener, "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512",
		"listener.name.sasl_plaintext.scram-sha-256"+module, "listener.name.sasl_plaintext.scram-sha-512"+module)
	logins := func(password string) (accepted int) {
		auth := scram.Auth{User: "app", Pass: password}
		for _, mechanism := range []sasl.Mechanism{auth.AsSha256Mechanism(), auth.AsSha512Mechanism()} {
			client, err := kgo.NewClient(kgo.SeedBrokers(listener), kgo.SASL(mechanism))
			if err == nil && client.Ping(t.Context()) == nil {
				accepted++
			}
			client.Close()
		}
		return accepted
	}
	s.mustRun("user add app --mechanism SCRAM-SHA-256", "first")
	for _, change := range []struct{ flags, from, to string }{{"", "first", "second"}, {" --mechanism SCRAM-SHA-256", "second", "third"}} {
		s.mustRun("user add app"+change.flags, change.to)
		require.Eventually(t, func() bool { return logins(change.to) == 2 }, settle, pace)
		require.Zero(t, logins(change.from))
	}
}
