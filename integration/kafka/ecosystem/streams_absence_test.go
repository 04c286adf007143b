package ecosystem

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// A broker is away while the others remove the transaction markers of the changelogs. It returns and
// leads them, and an instance without local state restores its counts from that broker. The counts must be
// right whether the kill has left a transaction open, so that the broker copies a log again, or not.
func TestAStreamsApplicationHasTheRightCountsAfterABrokerMissedCompactions(t *testing.T) {
	const deleteRetention, changelog = time.Second, "sales-counts-changelog"
	classpath := compileJava(t, "Sales.java")
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 3, brokerConfigs(map[string]string{
		"log.cleaner.delete.retention.ms": fmt.Sprint(deleteRetention.Milliseconds()), "barnabas.tombstone.hold.ms": "0",
		"log.roll.ms": "5000", "log.cleaner.min.cleanable.ratio": "0.01", "replica.lag.time.max.ms": "10000",
	}))
	s, away := startStreamsWorkload(t, c), c.Brokers[2]
	admin := kadm.NewClient(s.client)
	first := launch(t, "first", classpath, "Sales", writeProperties(t, s.appConfigs("only")))
	s.programs = []*program{first}
	s.awaitProgress("the application has started")

	away.Kill(t)
	killed := time.Now()
	s.awaitProgress("a broker was killed")
	ends, err := admin.ListEndOffsets(lane.Patience(t), changelog)
	require.NoError(t, err)
	require.NoError(t, ends.Error())
	s.await("the others have removed markers that it lacks", func() bool {
		for _, b := range c.Brokers[:2] {
			for p, end := range ends[changelog] {
				if purgedBelow(t, b, changelog, p) <= end.Offset {
					return false
				}
			}
		}
		return time.Since(killed) > 5*deleteRetention
	})
	away.Start(t)
	away.WaitReady(t)
	s.leadChangelogs(admin, int32(away.ID))

	first.stop(t)
	s.programs = []*program{launch(t, "second", classpath, "Sales", writeProperties(t, s.appConfigs("only")))}
	s.awaitProgress("the state was restored from that broker")
	s.close()
	s.awaitAllResults()
	s.programs[0].stop(t)
	s.requireResults()
}

// purgedBelow returns the offset below which a replica may lack tombstones and markers.
func purgedBelow(t *testing.T, b *cluster.Broker, topic string, partition int32) int64 {
	data, err := os.ReadFile(filepath.Join(b.Dir, fmt.Sprint(topic, "-", partition), "purges"))
	if os.IsNotExist(err) {
		return 0
	}
	require.NoError(t, err)
	var state struct{ Below int64 }
	require.NoError(t, json.NewDecoder(bytes.NewReader(data)).Decode(&state))
	return state.Below
}

// leadChangelogs makes a broker the preferred leader of all changelogs, and waits until it leads them.
func (s *streamsWorkload) leadChangelogs(admin *kadm.Client, broker int32) {
	replicas := append([]int32{broker}, slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return id == broker })...)
	var plan kadm.AlterPartitionAssignmentsReq
	var partitions kadm.TopicsSet
	for name := range salesTopics {
		if !strings.HasSuffix(name, "-changelog") {
			continue
		}
		s.cluster.WaitWhole(s.t, "sales-"+name, 3, 3)
		for p := range int32(3) {
			plan.Assign("sales-"+name, p, replicas)
			partitions.Add("sales-"+name, p)
		}
	}
	assigned, err := admin.AlterPartitionAssignments(lane.Patience(s.t), plan)
	require.NoError(s.t, err)
	require.NoError(s.t, assigned.Error())
	s.await("it leads the changelogs", func() bool {
		_, _ = admin.ElectLeaders(lane.Patience(s.t), kadm.ElectPreferredReplica, partitions) // the leaders show the result
		listed, err := admin.ListTopics(lane.Patience(s.t), partitions.Topics()...)
		leads := err == nil && listed.Error() == nil
		listed.EachPartition(func(p kadm.PartitionDetail) { leads = leads && p.Leader == broker })
		return leads
	})
}
