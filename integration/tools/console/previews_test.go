package console

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	admin "barnabas/tools/cluster"
	"barnabas/zkstate/zktest"
)

// previews has each action's address, and the pairs of field and value that its form needs.
var previews = [][]string{
	{"/do/elect"},
	{"/do/create-topic", "topic", "refunds", "partitions", "6", "factor", "1", "settings", "retention.ms=3600000"},
	{"/do/topic-config?topic=orders&setting=retention.ms", "value", "60000"},
	{"/do/add-partitions?topic=orders", "count", "12"},
	{"/do/delete-topic?topic=orders"},
	{"/do/produce?topic=orders", "key", "order-7", "value", `{"total":12.5}`, "headers", "trace=4bf92f35"},
	{"/do/reset-offsets?group=invoicing", "way", "to-latest"},
	{"/do/delete-group?group=invoicing"},
	{"/do/add-acl", "principal", "User:bob", "name", "orders", "operations", "consumer"},
	{"/do/remove-acl?principal=User:alice&resource=Topic&name=orders&operations=Read"},
	{"/do/quota", "user", "<default>", "producer_byte_rate", "1000"},
	{"/do/set-user?user=alice"},
	{"/do/delete-user?user=alice&mechanism=SCRAM-SHA-512"},
	{"/do/broker-config?broker=2&setting=log.retention.ms", "value", "3600000"},
}

// The crawl of a healthy cluster's links does not reach preview and outage pages, so they are
// checked here.
func TestPreviewsAndOutagesFitAPhone(t *testing.T) {
	c := cluster.StartEach(t, zktest.Embedded(t).Addr(), 3, map[string]string{
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
		"auto.leader.rebalance.enable": "false", "offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
	}, func(id int) map[string]string { return map[string]string{"broker.rack": string(rune('a' + id - 1))} })
	b, base := newPhone(t), startConsole(t, c).URL
	shoot := func(prefix string, addresses ...string) {
		for _, address := range addresses {
			b.open(base + address)
			b.waitFor(`document.body.dataset.live !== "waiting"`)
			b.screenshot(prefix + strings.Split(address, "?")[0])
		}
	}
	shoot("empty", "/topics", "/groups", "/access")
	fillForPreviews(t, c)

	for _, preview := range previews {
		name, _, _ := strings.Cut(preview[0], "?")
		cluster.Eventually(t, patience, func(t *assert.CollectT) { // the console may not have seen the cluster's contents yet
			b.open(base + preview[0])
			require.NotContains(t, b.text("main"), "✕")
			for pair := range slices.Chunk(preview[1:], 2) {
				b.fill(byTestID("field-"+pair[0]), pair[1])
			}
			b.screenshot("form" + name)
			b.clickAndAwaitPage(byTestID("preview-button"))
			assert.Contains(t, b.text("main"), "Equivalent commands")
		})
		b.screenshot("preview" + name)
	}
	b.open(base + "/do/add-partitions?topic=orders")
	b.clickAndAwaitPage(byTestID("preview-button"))
	b.waitText(byTestID("fault"), "✕")
	b.screenshot("form-invalid")

	b.open(base + "/moves/new")
	for _, address := range eval[[]string](b, `[...document.querySelectorAll(".goals a")].map(a => a.href)`) {
		goal, err := url.Parse(address)
		require.NoError(t, err)
		b.open(address)
		b.screenshot("goal-" + goal.Query().Get("goal"))
	}
	previewPlan(b, base, "edit", "topics", "orders")
	b.screenshot("preview-edit-replicas")
	shoot("members", "/group?name=shipping")
	shoot("missing", "/topic?name=missing")

	c.Brokers[2].Stop(t)
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		assert.Contains(t, responseBody(base+"/topic?name=orders"), "under-replicated")
	})
	shoot("degraded", "/", "/brokers", "/broker?id=3", "/topics", "/topic?name=orders", "/doctor")
	c.Brokers[0].Kill(t)
	c.Brokers[1].Kill(t)
	b.open(base + "/")
	b.screenshot("unreachable")
}

// fillForPreviews gives every action something to change, and the group "shipping" a member.
func fillForPreviews(t *testing.T, c *cluster.Cluster) {
	ctx := t.Context()
	client, kafka := connect(t, c, kgo.UnknownTopicRetries(-1), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for topic, factor := range map[string]int{"orders": 3, "clicks": 1} {
		_, err := kafka.CreateTopic(ctx, 3, int16(factor), nil, topic)
		require.NoError(t, err)
		c.WaitWhole(t, topic, 3, factor)
	}
	require.NoError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("1")}).FirstErr())
	commitOffset(t, kafka, "invoicing", "orders", 0)
	member, _ := connect(t, c, kgo.ConsumerGroup("shipping"), kgo.ClientID("shipping-1"), kgo.ConsumeTopics("orders"))
	require.NoError(t, member.PollFetches(ctx).Err())
	require.NoError(t, member.CommitUncommittedOffsets(ctx))
	_, err := kafka.CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").Topics("orders").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral))
	require.NoError(t, err)
	_, err = kafka.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: testPassword}})
	require.NoError(t, err)
	a := admin.New(client)
	// Swap the replicas, so that no partition is led by its preferred replica.
	swapped := replicasOf(t, a, "orders")
	for _, replicas := range swapped {
		slices.Reverse(replicas)
	}
	refusals, err := a.Reassign(ctx, swapped.Partitions(), swapped)
	require.NoError(t, err)
	require.Empty(t, refusals)
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		now, err := a.AwaitReplicas(context.Background(), swapped)
		require.NoError(t, err)
		assert.Equal(t, swapped, now)
	})
}
