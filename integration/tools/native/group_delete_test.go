package native

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func TestLeakedGroupsAreDeletedByPrefixAndGroupsWithMembersAreKept(t *testing.T) {
	const leaked = 1100 // more than one request deletes or describes
	q := queue{fixture: newFixture(t, cluster.Barnabas)}
	q.must(0, "topic create orders --partitions 2")
	q.produceAndCommit()
	ctx, admin := lane.Patience(t), kadm.NewClient(q.connect())
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	for i := range leaked {
		require.NoError(t, admin.CommitAllOffsets(ctx, fmt.Sprint("job-", i), offsets))
	}
	require.NoError(t, admin.CommitAllOffsets(ctx, "my-job-1", offsets))
	q.connect(kgo.ConsumerGroup("job-running"), kgo.ConsumeTopics("orders"))
	q.await("group list --state stable", "job-running")
	names := func() (list []string) {
		var d struct {
			Groups []struct{ Group, State string }
		}
		require.NoError(t, json.Unmarshal([]byte(run(t, q.server, "group", "list", "-o", "json").stdout), &d))
		for _, g := range d.Groups {
			require.NotEmpty(t, g.State, g.Group)
			list = append(list, g.Group)
		}
		return list
	}

	preview := q.must(0, "group delete --prefix job- --dry-run")
	assert.Contains(t, preview, "Would delete 1100 groups without members. Not selected: 1 group with members.")
	assert.Equal(t, 10, strings.Count(preview, "would be done"))
	assert.Len(t, names(), leaked+3)

	assert.Contains(t, q.must(0, "group delete --match job-1.? --yes"), "Deleted 11 of 11 groups")
	assert.Contains(t, q.must(0, "group delete --prefix job- --yes"), "Deleted 1089 of 1089 groups")
	assert.Equal(t, []string{"billing", "job-running", "my-job-1"}, names())
	assert.Contains(t, q.must(3, "group delete --prefix jbo- --yes"), "group beginning with jbo- does not exist")
}

func TestDoctorNamesTheConfigThatAGroupsRecordExceeds(t *testing.T) {
	q := queue{fixture: newFixture(t, cluster.Barnabas, "message.max.bytes=200")}
	topic := strings.Repeat("t", 200)
	q.must(0, "topic create "+topic)
	q.connect(kgo.ConsumerGroup("big"), kgo.ConsumeTopics(topic))
	q.await("doctor", `(?s)group_rebalancing.*group big cannot complete a rebalance, because .* a batch of \d+ bytes is too large for max.message.bytes of topic __consumer_offsets`)

	q.must(0, "topic alter __consumer_offsets --config max.message.bytes=100000 --yes")
	q.await("group list --state stable", "big")
	assert.NotContains(t, run(t, q.server, "doctor").stdout, "cannot complete a rebalance")
}
