package native

import (
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// A consumer's ACLs give neither DescribeConfigs on its topic nor Describe on the cluster.
func TestCommandsWithOnlyAConsumersACLs(t *testing.T) {
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	sasl := net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t)))
	s := newFixture(t, cluster.Barnabas, append(slices.Clone(authorizerConfigs),
		"listeners=PLAINTEXT://${addr},SASL_PLAINTEXT://"+sasl, "sasl.enabled.mechanisms=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config="+module+`user_billing="secret" user_ops="secret";`)...)
	s.mustRun("topic create orders audit --partitions 2", "")
	s.produceAndCommit()
	s.mustRun("acl add User:billing topic:orders group:billing --consumer", "")
	config := inputFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		"sasl.jaas.config="+module+`username="billing" password="secret";`)
	asBilling := func(call string) toolResult {
		return run(t, sasl, append(strings.Fields(call), "--command-config", config)...)
	}
	require.Eventually(t, func() bool {
		return strings.Contains(asBilling("group describe billing").stdout, "orders")
	}, settle, 100*time.Millisecond, "both ACLs have reached the broker")

	for _, c := range []struct{ call, want string }{
		{"consume orders", `(?s)value 0.*value 8`},
		{"topic list", `\AT.*\norders +2 +1 +0 +0 +-\n\z`},
		{"group describe billing", `lag in time: \d`},
		{"top --by broker --over 100ms", `(?m)^1 .* sizes need Describe on the cluster$`},
		{"top --by topic --over 100ms", `(?m)^orders .* sizes need Describe on the cluster$`},
	} {
		got := asBilling(c.call)
		assert.Zero(t, got.code, "%s: %s", c.call, got.stderr)
		assert.Regexp(t, c.want, got.stdout, c.call)
	}
	assert.Equal(t, toolResult{3, "", "barnabas: topic audit does not exist\n"}, asBilling("consume audit"))

	// The topics that the user sees do not tell whether a broker can stop.
	for _, step := range []struct {
		grant, want string
		code        int
	}{
		{"topic:orders --op describe-configs", "ACLs may hide topics", 6},
		{"cluster --op describe", "ACLs may hide topics", 6},
		{"topic:* --op describe,describe-configs", "OK to stop", 0},
	} {
		granted := run(t, s.server, strings.Fields("acl add User:billing "+step.grant)...)
		require.Empty(t, granted.stderr)
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			if strings.HasPrefix(step.grant, "cluster") {
				assert.Contains(t, asBilling("plan spread").stdout, "Note: hidden topics")
			}
			got := asBilling("broker ok-to-stop 1 --allow-unavoidable")
			assert.Equal(t, step.code, got.code)
			assert.Contains(t, got.stdout, step.want)
		}, settle, 100*time.Millisecond, step.grant)
	}
	assert.Contains(t, asBilling("broker ok-to-stop 1").stdout, "--allow-unavoidable")

	// Nor is a broker empty because the user sees none of its topics.
	require.Empty(t, run(t, s.server, strings.Fields("acl add User:ops cluster --op describe,alter")...).stderr)
	ops := inputFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="+module+`username="ops" password="secret";`)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		got := run(s.t, sasl, "broker", "drain", "1", "--wait", "--command-config", ops)
		assert.Equal(t, 6, got.code)
		assert.Contains(t, got.stderr, "Broker 1 may still have replicas of topics that this user may not describe")
	}, settle, 100*time.Millisecond)
}
