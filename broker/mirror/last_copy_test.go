package mirror_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

func TestAStopOfAnEarlierReleaseKeepsItsRecordsEvenIfTheDeletionWasRoutine(t *testing.T) {
	c, r := following(t), mirrorstate.Realignment{End: 100, To: 200}
	old := c.topic("orders")
	old.ResolvesStops = false
	c.put(mirrorstate.TopicPath("orders"), old.Encode())
	c.source.offsets["app"] = 200
	c.stopPartition0(mirrorstate.SourceDeletedRecords, r)
	c.sync()
	require.Equal(t, []mirrorstate.Realignment{r}, c.topic("orders").Realignments)
	require.False(t, c.topic("orders").ResolvesStops)
	c.edit = nil
	c.sync()
	assert.True(t, c.topic("orders").ResolvesStops)
}

func TestACopyThatCannotBeKeptWaitsForAnOperator(t *testing.T) {
	c, r := following(t), mirrorstate.Realignment{End: 100, To: 200}
	c.stopPartition0(mirrorstate.SourceDeletedRecords, r)
	stop := c.edit
	c.edit = func(s *mirrorstate.PartitionStatus) {
		stop(s)
		s.KeepsCopy = false
	}
	c.sync()
	require.Empty(t, c.topic("orders").Realignments)
	require.Empty(t, c.topic("orders").Gaps)
	c.must(mirrorstate.Command{Verb: mirrorstate.Resume, AcceptLoss: true, Topics: []string{"orders"}})
	assert.Equal(t, []mirrorstate.Realignment{r}, c.topic("orders").Realignments)
}

func TestSkippedRecordsStayInTheQuarantine(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("precious")
	b.source.write("b", "c")
	b.source.deleteBelow(2)
	b.run()
	require.True(t, b.status().KeepsCopy)
	b.realign()
	b.requireEqualLogs()
	for range 3 {
		b.now = b.now.Add(24 * time.Hour)
		b.copy.logs.Work(b.now)
	}
	assert.Contains(t, b.copy.quarantined(), "precious")
}

func TestTheEndOfADrillPutsTheRetentionBackWithoutTheSource(t *testing.T) {
	c := following(t)
	require.True(t, c.must(startDrill).Done)
	changed := zkstate.EntityConfig{"retention.ms": "1000", "retention.bytes": "1", "min.insync.replicas": "2"}
	c.put(zkstate.EntityPath(zkstate.TopicEntity, "orders"), changed.Encode())
	c.source.down = true
	require.True(t, c.must(endDrill).Done)
	assert.Equal(t, zkstate.EntityConfig{"cleanup.policy": "delete", "retention.ms": "-1", "min.insync.replicas": "2"}, c.configs("orders"))
	assert.NotEmpty(t, c.children(zkstate.ConfigChangesPath))
}

func TestPromoteReportsRecordsThatTheCopyHasDeletedTooEarly(t *testing.T) {
	const retention = 30 * 24 * time.Hour
	for age, lost := range map[time.Duration]bool{retention / 3: true, 2 * retention: false} {
		c := following(t)
		c.source.configs.Values["retention.ms"] = "2592000000"
		c.source.firstTimestamp = c.now.Add(-age).UnixMilli()
		c.edit = func(s *mirrorstate.PartitionStatus) { s.Start = 50 }
		c.sync()
		r := c.must(mirrorstate.Command{Verb: mirrorstate.Promote})
		require.True(t, r.Done)
		assert.Equal(t, lost, len(r.Topics[0].Report.Differences.Harmful()) > 0, "%v", r.Topics[0].Report.Differences)
	}
}
