package chaos

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const (
	worker        = "worker"
	workersSecret = "worker-secret"

	reauthEvery = 4 * time.Second // connections.max.reauth.ms
)

// security secures a cluster: clients and brokers connect with SASL_SSL, and ACLs and quotas apply.
// The test's admin clients use a plaintext listener.
type security struct {
	tls *tls.Config
	// pem holds the contents of the PEM files, because the brokers run as users that cannot read
	// the files.
	pem         map[string]string
	clientAddrs map[int]string // the SASL_SSL address of each broker
	// rate is the clients' producer_byte_rate. Their consumer_byte_rate is twice as high.
	rate float64
}

// newSecurity returns the security setup of a cluster. rate is the produce quota, which should be
// above the steady load and below the burst that follows an outage.
func newSecurity(t testing.TB, rate float64) *security {
	g := &security{rate: rate, tls: &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}, pem: map[string]string{}, clientAddrs: map[int]string{}}
	for _, file := range []string{"ca.pem", "broker.pem", "broker-key.pem"} {
		text, err := os.ReadFile(filepath.Join("../../pki/testdata", file))
		require.NoError(t, err)
		g.pem[file] = strings.NewReplacer("\r", "", "\n", `\n`).Replace(string(text))
		if file == "ca.pem" {
			require.True(t, g.tls.RootCAs.AppendCertsFromPEM(text))
		}
	}
	return g
}

// settings returns the configs of all brokers, which authenticate to each other with SCRAM.
func (g *security) settings(t testing.TB, zookeeper string) map[string]string {
	cmd := exec.Command(cluster.Binary(t), "kafka-configs", "--zookeeper", zookeeper, "--alter", "--entity-type", "users",
		"--entity-name", "broker", "--add-config", "SCRAM-SHA-512=[password=broker-secret]")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	_, chain, _ := strings.Cut(g.pem["broker.pem"], "-----BEGIN CERTIFICATE-----")
	const module = "org.apache.kafka.common.security."
	return map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,WORK:SASL_SSL", "inter.broker.listener.name": "WORK",
		"ssl.keystore.type": "PEM", "ssl.keystore.key": g.pem["broker-key.pem"], "ssl.keystore.certificate.chain": "-----BEGIN CERTIFICATE-----" + chain,
		"ssl.truststore.type": "PEM", "ssl.truststore.certificates": g.pem["ca.pem"],
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
		"listener.name.work.scram-sha-512.sasl.jaas.config": module + `scram.ScramLoginModule required username="broker" password="broker-secret";`,
		"listener.name.work.plain.sasl.jaas.config":         fmt.Sprintf(module+`plain.PlainLoginModule required user_%s="%s";`, worker, workersSecret),
		"listener.name.work.connections.max.reauth.ms":      strconv.FormatInt(reauthEvery.Milliseconds(), 10),
		"authorizer.class.name":                             "kafka.security.authorizer.AclAuthorizer", "super.users": "User:broker;User:ANONYMOUS",
	}
}

// listeners returns the listener config of one broker.
func (g *security) listeners(t testing.TB, id int) map[string]string {
	g.clientAddrs[id] = net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t)))
	return map[string]string{"listeners": "PLAINTEXT://${addr},WORK://" + g.clientAddrs[id]}
}

// grantAccess creates the ACLs and quotas of the clients' user.
func (g *security) grantAccess(t testing.TB, seeds []string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...))
	require.NoError(t, err)
	defer client.Close()
	adm := kadm.NewClient(client)
	made, err := adm.CreateACLs(lane.Patience(t), kadm.NewACLs().Allow("User:"+worker).AllowHosts().Topics("*").Groups("*").TransactionalIDs("*").Clusters().
		Operations(kmsg.ACLOperationAll).ResourcePatternType(kadm.ACLPatternLiteral))
	require.NoError(t, err)
	for _, m := range made {
		require.NoError(t, m.Err)
	}
	name := worker
	limits, err := adm.AlterClientQuotas(lane.Patience(t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: g.rate}, {Key: "consumer_byte_rate", Value: 2 * g.rate}},
	}})
	require.NoError(t, err)
	for _, l := range limits {
		require.NoError(t, l.Err)
	}
}

// clientAddr is the address at which producers and consumers reach a broker.
func (w *testCluster) clientAddr(b *cluster.Broker) string {
	if w.security == nil {
		return b.Addr
	}
	return w.security.clientAddrs[b.ID]
}

func (w *testCluster) clientAddrs() (list []string) {
	for _, b := range w.Brokers {
		list = append(list, w.clientAddr(b))
	}
	return list
}

// addrs are all addresses of a broker.
func (w *testCluster) addrs(b *cluster.Broker) []string {
	if w.security == nil {
		return []string{b.Addr}
	}
	return []string{b.Addr, w.clientAddr(b)}
}

func (w *testCluster) sasl() kgo.Opt {
	return kgo.SASL(plain.Auth{User: worker, Pass: workersSecret}.AsMechanism())
}

// credentials returns the client options for the SASL_SSL listener, if there is one.
func (w *testCluster) credentials() []kgo.Opt {
	if w.security == nil {
		return nil
	}
	return []kgo.Opt{w.sasl(), kgo.DialTLSConfig(w.security.tls)}
}

// throughTap returns opts plus the options that route a client's connections through the recorder's
// wiretap, which observes its requests and responses.
func (w *testCluster) throughTap(l *recorder, opts ...kgo.Opt) []kgo.Opt {
	all := []kgo.Opt{kgo.SeedBrokers(w.clientAddrs()...), kgo.Dialer(l.tap.DialContext), kgo.AlwaysRetryEOF()}
	if w.security != nil {
		all = append(all, w.sasl())
	}
	return append(all, opts...)
}
