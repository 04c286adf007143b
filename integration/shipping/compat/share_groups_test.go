package compat

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

// 1.1.0 is the last release without share groups.
func TestShareGroupsWaitForTheUpgradeAndSurviveARollback(t *testing.T) {
	at := indexOf("1.1.0")
	runReleases(t, releases[at:at+1], nil, func(t *testing.T, old *release, current tree) {
		const protocols = "group.coordinator.rebalance.protocols"
		c := cluster.StartProgram(t, old.brokerCommand, startZooKeeper(t, old.tree, 1).connectString(), 2, map[string]string{
			protocols: "classic,consumer", "offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "2",
			"share.coordinator.state.topic.num.partitions": "1", "zookeeper.session.timeout.ms": "30000",
		}, func(int) map[string]string { return nil })
		run := func(with tree, call string) result {
			return with.run(t, []string{"BARNABAS_BOOTSTRAP=" + c.Bootstrap()}, "a\nb\n", strings.Fields(call)...)
		}
		must := func(with tree, call string) string {
			got := run(with, call)
			require.Zero(t, got.code, "%s: %v", call, got)
			return got.stdout
		}
		roll := func(to tree, brokers ...*cluster.Broker) {
			for _, b := range brokers {
				b.Stop(t)
				b.Set(protocols, map[tree]string{old.tree: "classic,consumer", current: "classic,consumer,share"}[to])
				b.Become(to.brokerCommand)
				b.Start(t)
				b.WaitReady(t)
				c.WaitTogether(t)
				cluster.Eventually(t, patience, func(t *assert.CollectT) {
					got := run(to, "health")
					require.Zero(t, got.code, "%v", got)
				})
			}
		}
		must(old.tree, "topic create jobs dlq.jobs --partitions 1 --replication-factor 2")
		must(old.tree, "produce jobs")
		must(old.tree, "group reset billing --topic jobs --to-offset 1")

		roll(current, c.Brokers[0])
		roll(old.tree, c.Brokers[1]) // makes the first broker the coordinator
		coordinator := newClient(t, c.Seeds()[:1]).Broker(c.Brokers[0].ID)
		cluster.Eventually(t, patience, func(c *assert.CollectT) {
			req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "m", SubscribedTopicNames: []string{"jobs"}}
			resp, err := req.RequestWith(t.Context(), coordinator)
			require.NoError(c, err)
			require.NotNil(c, resp.ErrorMessage)
			require.Contains(c, *resp.ErrorMessage, "classic,consumer,share on every broker, and brokers [2] do not have it")
		})
		require.Contains(t, run(current, "group reset workers --share --topic jobs --to-earliest").stderr, "brokers [2] do not have it")
		require.NotContains(t, must(current, "topic list"), "__share_group_state")

		roll(current, c.Brokers[1])
		must(current, "config set topic dlq.jobs errors.deadletterqueue.group.enable=true")
		must(current, "config set group workers share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.jobs")
		c.FinishShared(t, "workers", "jobs", 2, kgo.AckAccept)

		roll(old.tree, c.Brokers...)
		must(old.tree, "produce jobs")
		must(old.tree, "produce dlq.jobs")
		require.Regexp(t, `jobs +0 +1 +4 +3`, must(old.tree, "group describe billing"))
		require.NotZero(t, run(old.tree, "config set topic dlq.jobs retention.ms=-1").code)
		must(old.tree, "config unset topic dlq.jobs errors.deadletterqueue.group.enable")

		roll(current, c.Brokers...)
		require.EqualValues(t, 2, c.FinishShared(t, "workers", "jobs", 2, kgo.AckAccept)[0].Offset)
	})
}
