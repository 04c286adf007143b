package failures

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/pki"
	"barnabas/tools/kafka/connect"
	"barnabas/zkstate/zktest"
)

const exitUnreachable = 4

// failsWith repeats a command until it fails with all the texts, since the check of the cause has
// only 2 s. The command must not blame all brokers while some respond.
func (w *testCluster) failsWith(call string, texts ...string) {
	w.Helper()
	cluster.Eventually(w.T, waitTimeout, func() string {
		_, output, code := w.runAs("admin", call)
		if code != 0 && contains(texts...)(output) && !strings.Contains(output, "no response from the brokers") {
			return ""
		}
		return fmt.Sprintf("%s: exit code %d: %s", call, code, output)
	})
}

func TestAFailedCommandNamesZooKeeper(t *testing.T) {
	t.Parallel()
	w := layout{brokers: 1}.start(t)
	w.create("orders", "1")
	w.zk[0].kill()
	for _, call := range []string{"topic create new", "topic delete orders --yes", "config set topic orders retention.ms=7200000", "quota list"} {
		w.failsWith(call+" --timeout 2s", "Broker 1", "from ZooKeeper")
	}
}

// Each failed command blocks one of Kafka's request handler threads. The check must block no other.
func TestTheCheckOfAFailureLeavesKafkasThreadsFree(t *testing.T) {
	t.Parallel()
	w := layout{brokers: 1, kafka: true, configs: func(*testing.T, int) map[string]string {
		return map[string]string{"num.io.threads": "2"}
	}}.start(t)
	w.create("orders", "1")
	w.produce("orders", 0, 1, 10)
	w.zk[0].kill()
	_, output, code := w.runAs("admin", "quota list --timeout 3s")
	require.Equal(t, exitUnreachable, code, output)
	w.produce("orders", 0, 1, 10)
}

func TestAFailedCommandNamesTheFrozenController(t *testing.T) {
	t.Parallel()
	w := layout{brokers: 2, configs: withoutFailureDetection}.start(t)
	w.broker(1).Pause(t)
	defer w.broker(1).Resume(t)
	w.sasl[1] = w.sasl[2] // the commands' bootstrap address
	w.failsWith("topic create new --timeout 2s", "The controller, broker 1 at", "does not respond")
}

func TestARequestToAFrozenControllerIsRepeatedToItsSuccessor(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 3, nil)
	client, err := connect.FromFile(c.Bootstrap(), "", "test", kgo.RequestTimeoutOverhead(2*time.Second))
	require.NoError(t, err)
	defer client.Close()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), client)
	require.NoError(t, err)
	frozen := c.Brokers[metadata.ControllerID-1]
	frozen.Pause(t)
	defer frozen.Resume(t)

	list := kmsg.NewPtrListPartitionReassignmentsRequest()
	list.TimeoutMillis = 1000
	listed, err := list.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.Zero(t, listed.ErrorCode)
}

func TestAFailedCommandNamesTheListenersProtocol(t *testing.T) {
	t.Parallel()
	secure, root := address(t), pki.Root(t, "root")
	w := layout{brokers: 1, configs: func(t *testing.T, _ int) map[string]string {
		return map[string]string{"ssl.keystore.type": "PEM", "ssl.keystore.location": root.Issue(t, "broker", pki.Loopback).KeyStore(t)}
	}}.start(t)
	w.broker(1).Stop(t)
	w.broker(1).Set("listeners", fmt.Sprintf("PLAINTEXT://%s,SASL_PLAINTEXT://%s,SSL://%s", w.broker(1).Addr, w.sasl[1], secure))
	w.restart(1)

	for want, flags := range map[string]string{
		"requires SASL with PLAIN": "--bootstrap-server " + w.sasl[1],
		"uses TLS":                 "--bootstrap-server " + secure,
	} {
		for command, exit := range map[string]int{"topic list ": exitUnreachable, "kafka-topics --list ": 1} {
			cluster.Eventually(t, waitTimeout, func() string {
				_, output, code := w.exec(cluster.Binary(t), strings.Fields(command+flags)...)
				if code == exit && strings.Contains(output, want) && !strings.Contains(output, "missing?") {
					return ""
				}
				return fmt.Sprintf("%s: exit code %d, and no %q in: %s", command+flags, code, want, output)
			})
		}
	}
}
