package mirror

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// The two moves share a source, since Kafka is slow to start.
func TestAShareGroupAndAnApplicationWithACLsMoveToPromotedCopies(t *testing.T) {
	for _, source := range lane.Sample(t, []string{"4.4.0", "barnabas"}, 1) {
		t.Run(source, func(t *testing.T) {
			east, file := startSource(t, source)
			west := startSite(t, cluster.Barnabas, 2, map[string]string{
				"password.encoder.secret": "west-secret", "group.coordinator.rebalance.protocols": "classic,consumer,share"})
			client := east.connect()
			defer client.Close()
			configure := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
				Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}}}}}
			configured, err := configure.RequestWith(lane.Patience(t), client)
			require.NoError(t, err)
			require.Zero(t, configured.Resources[0].ErrorCode)
			cluster.CreateTopic(t, client, "jobs", 1, 1)
			take := func(member *kgo.Client, last int64) (offsets []int64) {
				for ctx := lane.Patience(t); len(offsets) == 0 || offsets[len(offsets)-1] < last; {
					for r := range member.PollFetches(ctx).RecordsAll() {
						r.Ack(kgo.AckAccept)
						offsets = append(offsets, r.Offset)
					}
					require.NoError(t, ctx.Err())
					require.NoError(t, member.FlushAcks(ctx))
				}
				return offsets
			}
			member := east.connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
			for offset := range int64(3) {
				east.produce(&kgo.Record{Topic: "jobs"})
				take(member, offset)
			}
			member.Close()
			east.produce(&kgo.Record{Topic: "jobs"}, &kgo.Record{Topic: "jobs"})

			assert.Contains(t, run(t, west.barnabas("mirror", "create", file)...), "lacks DescribeConfigs on the group")
			_, err = east.admin().CreateACLs(lane.Patience(t),
				kadm.NewACLs().Groups("*").Operations(kadm.OpDescribeConfigs).ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:mirror"))
			require.NoError(t, err)
			run(t, west.barnabas("mirror", "promote", "east", "--yes", "--quiet-time", "2s")...)
			assert.Contains(t, run(t, cluster.Binary(t), "zk", "get", "/config/groups/workers", "--zookeeper", west.ZooKeeper), "earliest")
			member = west.connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
			defer member.Close()
			assert.Contains(t, [][]int64{{3, 4}, {2, 3, 4}}, take(member, 4), "Kafka's start offset may trail by one write")

			moveWithACLs(t, east, west)
		})
	}
}
