package consumergroups

import (
	"context"
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// clusterTools runs Barnabas's commands against one cluster.
type clusterTools string

func (at clusterTools) commandLine(command string) string {
	if strings.HasPrefix(command, "kafka-consumer-groups") {
		command += " --timeout 120000"
	}
	return command + " --bootstrap-server " + string(at)
}

func (at clusterTools) run(t *testing.T, command string) (output string, exitCode int) {
	return run(t, cluster.Binary(t), strings.Fields(at.commandLine(command))...)
}

func (at clusterTools) output(t *testing.T, command string) string {
	t.Helper()
	out, _ := at.run(t, command)
	return out
}

// awaitFinding runs `barnabas doctor` until it reports the given rule. One run is not enough,
// because doctor skips checks when a broker is slow.
func (at clusterTools) awaitFinding(t *testing.T, rule string) {
	t.Helper()
	cluster.Eventually(t, patience, func(c *assert.CollectT) { require.Contains(c, at.output(t, "doctor"), rule) })
}

func standardOutput(t *testing.T, program string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(testContext(t), program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &stderr)
	return string(out)
}

func sendHeartbeat(ctx context.Context, cl *kgo.Client, req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	resp, err := req.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	return resp, err
}

func firstHeartbeat(group, id string) *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis = group, id, int32(time.Hour.Milliseconds())
	req.SubscribedTopicNames, req.Topics = []string{"in"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return req
}

// joinByHeartbeat joins a member to a group on the topic "in", and returns its next heartbeat.
func joinByHeartbeat(t *testing.T, cl *kgo.Client, group, id string, instance *string) *kmsg.ConsumerGroupHeartbeatRequest {
	req, ctx := firstHeartbeat(group, id), testContext(t)
	req.InstanceID = instance
	next := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		resp, err := sendHeartbeat(ctx, cl, req)
		require.NoError(t, err)
		next.Group, next.MemberID, next.InstanceID, next.MemberEpoch = group, id, instance, resp.MemberEpoch
	})
	return next
}

// createReconcilingGroup creates two groups. Group "g" is stuck in reconciliation: its member "a"
// never revokes the partitions assigned to member "b". Group "left" is empty. Both have committed
// offset 0 of partition 1.
func createReconcilingGroup(t *testing.T, cl *kgo.Client) {
	ctx, cancel := context.WithCancel(t.Context())
	var offsets kadm.Offsets
	offsets.AddOffset("in", 1, 0, 0)
	for _, group := range []string{"g", "left"} {
		cluster.Eventually(t, patience, func(t *assert.CollectT) {
			require.NoError(t, kadm.NewClient(cl).CommitAllOffsets(ctx, group, offsets))
		})
	}
	leave := joinByHeartbeat(t, cl, "left", "gone", nil)
	leave.MemberEpoch = -1
	_, err := sendHeartbeat(ctx, cl, leave)
	require.NoError(t, err)

	members := []*kmsg.ConsumerGroupHeartbeatRequest{joinByHeartbeat(t, cl, "g", "a", nil), joinByHeartbeat(t, cl, "g", "b", new("static"))}
	_, err = sendHeartbeat(ctx, cl, members[0]) // the response tells member "a" to revoke partitions
	require.NoError(t, err)
	var beating sync.WaitGroup
	beating.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			for _, m := range members {
				// Ignore errors: if a member is removed, later assertions fail.
				_, _ = sendHeartbeat(ctx, cl, m)
			}
		}
	})
	t.Cleanup(func() { cancel(); beating.Wait() })
}

func TestToolsShowConsumerGroups(t *testing.T) {
	lane.KafkaJars(t, "4.4.0")
	t.Run("Barnabas", func(t *testing.T) {
		c := start(t, 1)
		createReconcilingGroup(t, connect(t, c))
		checkTools(t, clusterTools(c.Bootstrap()), true)
	})
	t.Run("Kafka 4.4.0", func(t *testing.T) {
		addr := startKRaft(t)
		cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MetadataMinAge(100*time.Millisecond))
		require.NoError(t, err)
		t.Cleanup(cl.Close)
		adm, ctx := kadm.NewClient(cl), testContext(t)
		cluster.Eventually(t, patience, func(t *assert.CollectT) {
			// Ignore the error: CreateTopic fails until the broker is up, and again once the topic
			// exists.
			_, _ = adm.CreateTopic(ctx, partitions, 1, nil, "in")
			ends, err := adm.ListEndOffsets(ctx, "in")
			require.NoError(t, err)
			require.NoError(t, ends.Error())
			require.Len(t, ends["in"], partitions)
		})
		createReconcilingGroup(t, cl)
		checkTools(t, clusterTools(addr), false)
	})
}

func checkTools(t *testing.T, at clusterTools, onZooKeeper bool) {
	compareWithKafkasTools(t, at)

	var described struct {
		Groups []struct {
			State, Type string
			Epoch       int `json:"group_epoch"`
			Members     []struct {
				Partitions int
				Epoch      int `json:"member_epoch"`
				Assignment map[string][]int
				Target     map[string][]int `json:"target_assignment"`
			}
			Partitions []struct {
				Partition int
				Member    string `json:"member_id"`
			}
			Status string
		}
	}
	require.NoError(t, json.Unmarshal([]byte(at.output(t, "group describe g --output json")), &described))
	g := described.Groups[0]
	assert.Equal(t, []any{"Reconciling", "consumer", 3, "rebalancing"}, []any{g.State, g.Type, g.Epoch, g.Status})
	require.Len(t, g.Members, 2)
	a, b := g.Members[0], g.Members[1]
	assert.Equal(t, []int{2, 4, 3, 0}, []int{a.Epoch, a.Partitions, b.Epoch, b.Partitions})
	assert.Len(t, a.Target["in"], 2)
	assert.ElementsMatch(t, []int{0, 1, 2, 3}, slices.Concat(a.Target["in"], b.Target["in"]))
	var owned []int
	for _, p := range g.Partitions {
		if p.Member == "a" {
			owned = append(owned, p.Partition)
		}
	}
	assert.Equal(t, a.Assignment["in"], owned, "also those without a committed offset")
	assert.Regexp(t, `Type consumer  group epoch 3  target assignment epoch 3\n(?s:.*)\nb +static .* consumer +3 +- +in:\d,\d\n`, at.output(t, "group describe g"))
	assert.Regexp(t, `\ng +Reconciling +consumer +2 .*\nleft +Empty +consumer +0 `, at.output(t, "group list"))
	assert.Contains(t, at.output(t, "kafka-consumer-groups --describe --group g --output json"), `"assignment":[],"type":"consumer","memberEpoch":3,"targetAssignment":[{"topic":"in"`)
	if onZooKeeper {
		at.awaitFinding(t, "consumer_protocol_groups")
	} else {
		assert.NotContains(t, at.output(t, "doctor"), "consumer_protocol_", "a KRaft cluster needs no handback")
	}

	const reset = "kafka-consumer-groups --reset-offsets --to-latest --topic in --execute --group "
	assert.Contains(t, at.output(t, reset+"g"), "is inactive, but the current state is Reconciling")
	assert.Contains(t, at.output(t, "group delete g --yes"), "stop its members first: a (")
	assert.Regexp(t, `left +in +3 +\d`, at.output(t, reset+"left"))
	assert.Regexp(t, `left +in +3 +\d+ +\d+ +0 `, at.output(t, "kafka-consumer-groups --describe --group left"))
	assert.Contains(t, at.output(t, "kafka-consumer-groups --delete-offsets --topic in:3 --group left"), "Successful")
	assert.Contains(t, at.output(t, "kafka-consumer-groups --delete --group left"), "was successful")
	assert.Contains(t, at.output(t, "kafka-consumer-groups --describe --group left"), "does not exist")

	for config, want := range map[string]string{
		"consumer.session.timeout.ms=1000": "consumer.session.timeout.ms must be in the range 45000 to ",
		"consumer.session.timeout.ms=long": "Invalid value long for configuration consumer.session.timeout.ms: Not a number of type INT",
		"retention.ms=1":                   "Unknown group config name: retention.ms",
	} {
		out, code := at.run(t, "kafka-configs --alter --group g --add-config "+config)
		assert.Equal(t, 1, code)
		assert.Contains(t, out, "InvalidConfigurationException: "+want)
	}
}

func compareWithKafkasTools(t *testing.T, at clusterTools) {
	const groups, describe = "kafka-consumer-groups ", "kafka-consumer-groups --describe --group "
	commands := []string{
		"kafka-configs --alter --entity-type groups --entity-name g --add-config consumer.session.timeout.ms=60000",
		groups + "--list --type", groups + "--list --state reconciling", groups + "--list --type consumer --state", describe + "left --members",
		describe + "left --state --verbose", describe + "left",
	}
	for _, view := range []string{"--offsets", "--members", "--state"} {
		commands = append(commands, describe+"g "+view, describe+"g "+view+" --verbose")
	}
	commands = append(commands, "kafka-configs --describe --group g", "kafka-configs --describe --entity-type groups")
	args := append(jvmArgs(t, "4.4.0"), "testdata/Tools.java")
	for _, command := range commands {
		args = append(args, at.commandLine(command))
	}
	kafkas := strings.Split(standardOutput(t, lane.Java(t), args...), "====\n")
	require.Len(t, kafkas, len(commands)+1)
	// Sort the lines, because Kafka prints groups and members in hash table order.
	lines := func(text string) []string { return slices.Sorted(strings.Lines(text)) }
	for i, command := range commands {
		require.NotEmpty(t, kafkas[i], command)
		assert.Equal(t, lines(kafkas[i]), lines(standardOutput(t, cluster.Binary(t), strings.Fields(at.commandLine(command))...)), command)
	}
	assert.Regexp(t, `synonyms={DYNAMIC_GROUP_CONFIG:consumer.session.timeout.ms=60000, .*DEFAULT_CONFIG:group.consumer.session.timeout.ms=45000}`, kafkas[len(commands)-2])
}
