package console

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	admin "barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/zkstate/zktest"
)

// slowRate is a throttle, in MB/s, at which a filled topic's reassignment does not end during a
// test.
const slowRate = "0.001"

// filledTopic creates a topic with three partitions of 12 MB. A throttled replica still gets a
// fetch of 1 MB per quota window, so it needs minutes to catch up.
func filledTopic(t *testing.T, c *cluster.Cluster, topic string, factor int16) (*kgo.Client, *admin.Cluster) {
	t.Helper()
	client, _ := connect(t, c, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.UnknownTopicRetries(-1))
	a := admin.New(client)
	require.NoError(t, a.CreateTopic(t.Context(), admin.TopicSpec{Name: topic, Partitions: 3, ReplicationFactor: factor}, false))
	c.WaitWhole(t, topic, 3, int(factor))
	var records []*kgo.Record
	for i := range 360 {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % 3), Value: make([]byte, 100_000)})
	}
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	return client, a
}

func replicasOf(t require.TestingT, a *admin.Cluster, topic string) plan.Assignment {
	found, failed, err := a.Replicas(context.Background(), []string{topic})
	require.NoError(t, err)
	require.Empty(t, failed)
	return found
}

// throttlesOf lists the throttle configs of all brokers and of a topic.
func throttlesOf(t require.TestingT, a *admin.Cluster, topic string) (list []string) {
	rates, err := a.Throttles(context.Background())
	require.NoError(t, err)
	for id, settings := range rates {
		for _, s := range settings {
			list = append(list, strconv.Itoa(int(id))+" "+s.String())
		}
	}
	settings, err := a.TopicConfig(context.Background(), topic)
	require.NoError(t, err)
	for _, s := range settings {
		if s.Own() && (s.Name == admin.LeaderThrottleReplicas || s.Name == admin.FollowerThrottleReplicas) {
			list = append(list, s.Name+"="+*s.Value)
		}
	}
	return list
}

// previewPlan fills the planner's form with pairs of field and value, and opens the preview.
func previewPlan(b *tab, url, goal string, fields ...string) {
	b.t.Helper()
	b.open(url + "/moves/new?goal=" + goal)
	for pair := range slices.Chunk(fields, 2) {
		b.fill(byTestID("field-"+pair[0]), pair[1])
	}
	b.clickAndAwaitPage(byTestID("preview-button"))
}

func TestDrainABrokerUnderLoadAndRollItBack(t *testing.T) {
	c := sharedCluster(t)
	client, a := filledTopic(t, c, "drained", 2)
	before := replicasOf(t, a, "drained")
	stop, acked := make(chan struct{}), make(chan int64, 1)
	go func() {
		for n := int64(0); ; n++ {
			select {
			case <-stop:
				acked <- n
				return
			case <-t.Context().Done():
				return
			case <-time.After(20 * time.Millisecond):
			}
			if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "drained", Partition: int32(n % 3), Value: []byte("load")}).FirstErr(); t.Context().Err() == nil {
				assert.NoError(t, err)
			}
		}
	}()
	b, url := newTab(t), startConsole(t, c).URL
	b.open(url + "/moves")
	b.clickAndAwaitPage(byTestID("new-plan"))
	b.screenshot("planner")
	previewPlan(b, url, "drain", "brokers", "3", "topics", "drained")
	b.fill(byTestID("field-throttle"), slowRate)
	b.fill(byTestID("field-batch"), "1")
	b.clickAndAwaitPage(byTestID("update"))
	assert.Equal(t, "2", b.text(byTestID("copies")))
	assert.Contains(t, b.text(byTestID("time")), "about 6 h 4", "24 MB at 1 kB/s")
	b.screenshot("plan-preview")
	assert.True(t, eval[bool](b, `[...document.querySelectorAll(".impact p > span")].every(e => e.offsetHeight < 30)`), "each figure has one line")
	b.clickAndAwaitPage(byTestID("do"))
	b.waitText("main table", "copying")
	assert.Contains(t, throttlesOf(t, a, "drained"), "3 "+admin.LeaderThrottleRate+"=1000")
	b.screenshot("plan-running")
	b.clickAndAwaitPage(byTestID("nav-Reassignments"))
	b.waitText("main", "being reassigned")
	b.screenshot("plans-running")
	b.clickAndAwaitPage(byTestID("plan-1"))
	b.fill(byTestID("field-throttle"), "500")
	b.clickAndAwaitPage(byTestID("set-throttle"))
	b.waitText(byTestID("verdict"), "Done: 2 of 2 partitions reassigned. No throttle of this plan remains.")
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		for at, replicas := range replicasOf(t, a, "drained") {
			assert.ElementsMatch(t, []int32{1, 2}, replicas, at)
		}
	})
	assert.Empty(t, throttlesOf(t, a, "drained"))

	b.screenshot("plan-done")
	b.clickAndAwaitPage(byTestID("rollback"))
	b.clickAndAwaitPage(byTestID("do"))
	b.waitText(byTestID("verdict"), "Done: 2 of 2")
	cluster.Eventually(t, patience, func(t *assert.CollectT) { assert.Equal(t, before, replicasOf(t, a, "drained")) })
	assert.Empty(t, throttlesOf(t, a, "drained"))
	close(stop)
	want := 360 + <-acked
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		ends, _, err := a.Offsets(context.Background(), before.Partitions(), -1)
		require.NoError(t, err)
		var total int64
		for _, end := range ends {
			total += end
		}
		assert.Equal(t, want, total)
	})
	b.open(url + "/moves")
	assert.Contains(t, b.text(byTestID("plans")), "Roll back plan 1")
	b.screenshot("plans")
}

func TestRaiseAReplicationFactorFromOneToThree(t *testing.T) {
	c := sharedCluster(t)
	_, a := filledTopic(t, c, "raised", 1)
	b, url := newTab(t), startConsole(t, c).URL
	previewPlan(b, url, "rf", "factor", "4", "topics", "raised")
	assert.Contains(t, b.text(byTestID("fault")), "larger than available brokers")

	previewPlan(b, url, "rf", "factor", "3", "topics", "raised")
	first := plan.Partition{Topic: "raised"}
	moved := plan.Assignment{first: {replicasOf(t, a, "raised")[first][0]%3 + 1}}
	refusals, err := a.Reassign(t.Context(), moved.Partitions(), moved)
	require.NoError(t, err)
	require.Empty(t, refusals)
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		now, err := a.AwaitReplicas(context.Background(), moved)
		require.NoError(t, err)
		assert.Equal(t, moved[first], now[first])
	})
	b.clickAndAwaitPage(byTestID("do"))
	assert.Contains(t, b.text("main"), "raised-0 changed after the preview")

	previewPlan(b, url, "rf", "factor", "3", "topics", "raised")
	assert.Equal(t, "6", b.text(byTestID("copies")))
	b.clickAndAwaitPage(byTestID("do"))
	b.waitText(byTestID("verdict"), "Done: 3 of 3")
	c.WaitWhole(t, "raised", 3, 3)
	assert.Empty(t, throttlesOf(t, a, "raised"))
}

func TestAPlanSurvivesAKilledConsole(t *testing.T) {
	c := sharedCluster(t)
	_, a := filledTopic(t, c, "survivor", 1)
	setRate := func(value string) {
		_, err := a.SetRates(context.Background(), []int32{2}, map[string]string{admin.LeaderThrottleRate: value})
		require.NoError(t, err)
	}
	setRate("987654321")
	t.Cleanup(func() { setRate("") })
	earlier := []string{"2 " + admin.LeaderThrottleRate + "=987654321"}
	cluster.Eventually(t, patience, func(t *assert.CollectT) { assert.Equal(t, earlier, throttlesOf(t, a, "survivor")) })
	b, p := newTab(t), startConsole(t, c)
	start := func() {
		previewPlan(b, p.URL, "rf", "factor", "3", "topics", "survivor")
		b.fill(byTestID("field-throttle"), slowRate)
		b.fill(byTestID("field-batch"), "2")
		b.clickAndAwaitPage(byTestID("do"))
		b.waitText("main table", "copying")
	}
	before := replicasOf(t, a, "survivor")
	start()
	b.clickAndAwaitPage(byTestID("cancel-plan"))
	p.kill()
	p.start(t)
	b.open(p.URL + "/moves/plan?id=1")
	b.waitText(byTestID("verdict"), "Cancelled: 0 of 3")
	assert.Equal(t, earlier, throttlesOf(t, a, "survivor"))
	cluster.Eventually(t, patience, func(t *assert.CollectT) { assert.Equal(t, before, replicasOf(t, a, "survivor")) })

	start()
	p.kill()
	assert.Contains(t, throttlesOf(t, a, "survivor"), "2 "+admin.LeaderThrottleRate+"=1000")
	p.start(t)
	b.open(p.URL + "/moves/plan?id=2")
	b.fill(byTestID("field-throttle"), "500")
	b.clickAndAwaitPage(byTestID("set-throttle"))
	b.open("about:blank")
	p.kill()
	p.start(t)
	c.WaitWhole(t, "survivor", 3, 3)
	cluster.Eventually(t, patience, func(t *assert.CollectT) { assert.Equal(t, earlier, throttlesOf(t, a, "survivor")) })
}

func TestAPlanRunsOnApacheKafka(t *testing.T) {
	settings := map[string]string{sessionTimeout: longSession}
	c := cluster.StartProgram(t, cluster.Kafka("3.9.1"), zktest.Embedded(t).Addr(), 1, settings, func(int) map[string]string { return nil })
	// The second broker starts later, so the Kafka broker stays the controller.
	second := cluster.Prepare(t, c.ZooKeeper, 2, settings, func(int) map[string]string { return nil }).Brokers[1]
	_, a := filledTopic(t, c, "on-kafka", 1)
	second.Start(t)
	second.WaitReady(t)
	c.Brokers = append(c.Brokers, second)
	c.WaitTogether(t)
	b := newTab(t)
	previewPlan(b, startConsole(t, c).URL, "drain", "brokers", "1")
	assert.Regexp(t, `(?i)Data to copy\s+36(\.\d+)? MB`, b.text(byTestID("preview")))
	b.fill(byTestID("field-throttle"), slowRate)
	b.clickAndAwaitPage(byTestID("do"))
	b.waitText("main table", "copying")
	assert.Contains(t, throttlesOf(t, a, "on-kafka"), "1 "+admin.LeaderThrottleRate+"=1000")
	b.clickAndAwaitPage(byTestID("cancel-plan"))
	b.waitText(byTestID("verdict"), "Cancelled: 0 of 3")
	assert.Empty(t, throttlesOf(t, a, "on-kafka"))
	previewPlan(b, eval[string](b, "location.origin + document.body.dataset.prefix"), "drain", "brokers", "1")
	b.clickAndAwaitPage(byTestID("do"))
	b.waitText(byTestID("verdict"), "Done: 3 of 3")
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		for at, replicas := range replicasOf(t, a, "on-kafka") {
			assert.Equal(t, []int32{2}, replicas, at)
		}
	})
	assert.Empty(t, throttlesOf(t, a, "on-kafka"))
}

func TestAPlanEndsThoughKafkaCannotCancelItsDeletedTopic(t *testing.T) {
	programs := []cluster.Program{cluster.Kafka("3.9.1"), cluster.Barnabas, cluster.Barnabas}
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), programs, map[string]string{sessionTimeout: longSession})
	filledTopic(t, c, "doomed", 1)
	_, a := filledTopic(t, c, "spared", 1)
	b, url := newTab(t), startConsole(t, c).URL
	previewPlan(b, url, "rf", "factor", "2", "topics", "doomed,spared")
	b.fill(byTestID("field-throttle"), slowRate)
	b.clickAndAwaitPage(byTestID("do"))
	awaitListed := func(n int) {
		cluster.Eventually(t, patience, func(t *assert.CollectT) {
			moves, err := a.Moves(context.Background())
			require.NoError(t, err)
			assert.Len(t, moves, n)
		})
	}
	awaitListed(6)
	stopped := c.Brokers[2] // without it, Kafka cannot complete the deletion
	stopped.Stop(t)
	runTool(t, c, 0, "topic", "delete", "doomed", "--yes")
	b.clickAndAwaitPage(byTestID("cancel-plan"))
	b.waitText(byTestID("verdict"), "Cancelled: 0 of 6")
	b.waitText("main", "Topic doomed is being deleted. "+reassignment.AbandonedNote)
	awaitListed(3)
	cluster.Eventually(t, patience, func(t *assert.CollectT) { assert.Empty(t, throttlesOf(t, a, "spared")) })

	var movable plan.Partition
	for at, replicas := range replicasOf(t, a, "spared") {
		if replicas[0] == 1 {
			movable = at
		}
	}
	file := filepath.Join(t.TempDir(), "plan.json")
	text, err := json.Marshal(plan.Assignment{movable: {2}}.File())
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, text, 0o600))
	runTool(t, c, 0, "reassign", "run", file, "--additional", "--throttle", "500MB/s", "--yes")
	assert.Contains(t, runTool(t, c, 1, "reassign", "throttle", "2kB/s"), "nothing to throttle")
	output := runTool(t, c, 3, "reassign", "cancel", "--all", "--yes")
	assert.Regexp(t, "doomed-0 .*failed: the topic is being deleted", output)
	assert.Contains(t, output, reassignment.AbandonedNote)
	cluster.Eventually(t, patience, func(t *assert.CollectT) { assert.Empty(t, throttlesOf(t, a, "spared")) })

	stopped.Start(t)
	awaitListed(0)
	b.waitText(byTestID("verdict"), "No throttle of this plan remains.")
}

// runTool runs a native command on the first broker, requires its exit code, and returns its output.
func runTool(t *testing.T, c *cluster.Cluster, exit int, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), cluster.Binary(t), append(args, "--bootstrap-server", c.Seeds()[0], "--timeout", patience.String())...)
	cmd.Env = []string{"HOME=" + filepath.Dir(t.TempDir())} // the same for all commands of a test, which share the record of throttles
	output, err := cmd.CombinedOutput()
	require.Equal(t, exit, cmd.ProcessState.ExitCode(), "%v: %v\n%s", args, err, output)
	return string(output)
}

func TestEditAccessControlInTheBrowser(t *testing.T) {
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS", sessionTimeout: longSession})
	b, url := newTab(t), startConsole(t, c).URL
	const name = "<img src=x>"
	for _, form := range []struct {
		link   string
		fields []string
	}{
		{"add-acl", []string{"principal", "User:" + name, "name", "orders", "operations", "producer"}},
		{"set-quotas", []string{"user", name, "producer_byte_rate", "1000000"}},
		{"add-user", []string{"user", name}},
	} {
		b.open(url + "/access")
		b.clickAndAwaitPage(byTestID(form.link))
		for pair := range slices.Chunk(form.fields, 2) {
			b.fill(byTestID("field-"+pair[0]), pair[1])
		}
		b.clickAndAwaitPage(byTestID("preview-button"))
		b.screenshot(form.link)
		if form.link == "add-user" {
			b.fill(byTestID("secret"), testPassword)
			b.fill(byTestID("repeated"), testPassword)
		}
		b.clickAndAwaitPage(byTestID("do"))
	}
	require.Eventually(t, func() bool {
		b.open(url + "/access")
		return strings.Count(b.text("main"), name) == 5 // three ACLs, a quota and a user
	}, patience, pollInterval)
	b.screenshot("access")
	for link, want := range map[string]string{"remove-acl": "1 ACL would be removed", "delete-user": "credential of " + name} {
		b.open(url + "/access")
		b.clickAndAwaitPage(byTestID(link))
		b.clickAndAwaitPage(byTestID("preview-button"))
		assert.Contains(t, b.text(byTestID("preview")), want)
	}
}
