package mirror_test

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/sharestate"
	"barnabas/zkstate"
)

// withShareGroups returns a cluster that serves share groups, and has copied jobs and dlq.
// It refuses the value "invalid", and the config "max" without "min".
func withShareGroups(t *testing.T) *fakeCluster {
	c := following(t)
	c.shares = true
	c.reconfigure(func(cfg *mirror.CoordinatorConfig) {
		cfg.CheckGroupConfigs = func(configs map[string]string) error {
			if slices.Contains(slices.Collect(maps.Values(configs)), "invalid") || configs["max"] != "" && configs["min"] == "" {
				return errors.New("not valid")
			}
			return nil
		}
	})
	c.source.add("jobs")
	c.source.add("dlq")
	c.source.ends["jobs"] = 100
	require.Empty(t, c.sync().Errors)
	return c
}

func queueAt(group string, offset int64, configs map[string]string) mirror.SourceGroup {
	g := groupAt(group, "jobs", 0, offset)
	g.Share = &mirrorstate.Share{Configs: configs}
	return g
}

var workers = offsetKey{group: "workers", topic: "jobs", share: true}

func groupConfigsPath(group string) string {
	return zkstate.EntityPath(zkstate.GroupEntity, zkstate.GroupEntityName(group))
}

func TestShareGroupsAreSyncedOnlyIfNoBrokerLacksThem(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*mirrorstate.PeerResponse)
		want bool
	}{
		"all serve them":   {want: true},
		"one is silent":    {edit: withoutResponse, want: true},
		"one has them off": {edit: func(r *mirrorstate.PeerResponse) { r.Shares = false }},
	} {
		cluster := withShareGroups(t)
		cluster.editResponse = c.edit
		cluster.source.groups = []mirror.SourceGroup{queueAt("workers", 40, nil)}
		cluster.sync()
		assert.Equal(t, c.want, cluster.others[workers].Offset == 40, name)
	}
}

func TestAShareGroupGetsItsValidConfigsAndKeepsItsOwn(t *testing.T) {
	c := withShareGroups(t)
	c.put(groupConfigsPath("workers"), zkstate.EntityConfig{"own": "1"}.Encode())
	unmirrored := queueAt("elsewhere", 40, map[string]string{"min": "1"})
	unmirrored.Offsets[0].Topic = "not mirrored"
	c.source.groups = []mirror.SourceGroup{
		queueAt("workers", 40, map[string]string{"lock": "invalid", "min": "1"}),
		queueAt("together", -1, map[string]string{"max": "2", "min": "1"}),
		queueAt("plain", 40, map[string]string{}),
		unmirrored,
	}
	require.Empty(t, c.sync().Errors)
	assert.Equal(t, zkstate.EntityConfig{"own": "1", "min": "1"}.Encode(), c.znodes[groupConfigsPath("workers")].Data)
	assert.Equal(t, zkstate.EntityConfig{"max": "2", "min": "1"}.Encode(), c.znodes[groupConfigsPath("together")].Data)
	assert.Len(t, c.children(zkstate.GroupConfigsPath), 2)
	c.multis = 0
	c.sync()
	assert.Zero(t, c.multis)

	warnings := c.must(failOverAll).Warnings
	require.Len(t, warnings, 2)
	assert.Contains(t, warnings[0], `share group "together" has partitions without a stored start offset`)
	assert.Equal(t, `these configs of share group "workers" are not valid here, and are not copied: lock=invalid`, warnings[1])
}

func TestAShareGroupThatCannotRunHereHoldsNothingUp(t *testing.T) {
	c := following(t)
	g := queueAt("workers", 40, map[string]string{"min": "1"})
	g.Offsets[0].Topic = "orders"
	g.HasMembers = true
	c.source.groups = []mirror.SourceGroup{g}
	r := c.must(promoteAll)
	assert.True(t, r.Done)
	assert.Equal(t, []string{mirrorstate.WithoutShareGroups + ": workers"}, r.Warnings)
	assert.Empty(t, c.children(zkstate.GroupConfigsPath))
}

// withDeadLetters returns a cluster whose queue on jobs has the dead-letter topic dlq.
func withDeadLetters(t *testing.T) *fakeCluster {
	c := withShareGroups(t)
	configs := map[string]string{groupconfig.DeadLetterTopic: "dlq"}
	c.source.groups = []mirror.SourceGroup{queueAt("workers", 40, configs)}
	// Neither a consumer group nor a topic outside the mirror counts.
	c.source.offsets["billing"] = 40
	c.put(groupConfigsPath("billing"), zkstate.EntityConfig(configs).Encode())
	c.others[offsetKey{group: "local", topic: "jobs", share: true}] = mirrorstate.Offset{}
	c.put(groupConfigsPath("local"), zkstate.EntityConfig{groupconfig.DeadLetterTopic: "own"}.Encode())
	c.addTopic("own", 0)
	require.Empty(t, c.sync().Errors)
	return c
}

func TestADeadLetterTopicChangesItsStateWithItsQueue(t *testing.T) {
	c := withDeadLetters(t)
	assert.Contains(t, c.must(only(startDrill, "jobs")).Warnings, "topic dlq is included, since it has the dead letters of the named topics")
	assert.True(t, c.topic("dlq").InDrill())
	c.must(only(endDrill, "jobs"))
	assert.Equal(t, mirrorstate.Following, c.topic("dlq").State)
	c.must(only(failOverAll, "jobs"))
	assert.Equal(t, mirrorstate.Promoted, c.topic("dlq").State)
	assert.Equal(t, mirrorstate.Following, c.topic("orders").State)

	c = withDeadLetters(t)
	c.must(only(startDrill, "dlq"))
	assert.True(t, c.must(only(failOverAll, "jobs")).Done, "a dead-letter topic in a drill is not added")
}

func TestASharedDeadLetterTopicWaitsForItsLastQueue(t *testing.T) {
	c := withDeadLetters(t)
	c.others[offsetKey{group: "workers", topic: "orders", share: true}] = mirrorstate.Offset{}
	c.must(startDrill)
	c.must(only(endDrill, "jobs"))
	assert.True(t, c.topic("dlq").InDrill())
	c.must(only(endDrill, "orders"))
	c.must(only(failOverAll, "jobs"))
	assert.Equal(t, mirrorstate.Following, c.topic("dlq").State)
	c.must(only(failOverAll, "orders"))
	assert.Equal(t, mirrorstate.Promoted, c.topic("dlq").State)
}

func TestAStandbySaysWhenAQueueWouldDropItsDeadLetters(t *testing.T) {
	autoCreate := func(c *fakeCluster) {
		serveShares := c.configure
		c.reconfigure(func(cfg *mirror.CoordinatorConfig) {
			serveShares(cfg)
			cfg.CreatesDeadLetterTopics = true
		})
	}
	for name, c := range map[string]struct {
		topic   string
		prepare func(*fakeCluster)
		drops   bool
	}{
		"it has none":              {},
		"it is copied":             {topic: "dlq"},
		"it was promoted":          {topic: "dlq", prepare: func(c *fakeCluster) { c.must(only(failOverAll, "dlq")) }},
		"another mirror copies it": {topic: "dlq", prepare: func(c *fakeCluster) { c.editTopic("dlq", func(t *mirrorstate.Topic) { t.Mirror = "other" }) }, drops: true},
		"it exists here":           {topic: "own", prepare: func(c *fakeCluster) { c.addTopic("own", 0) }},
		"it does not exist":        {topic: "none", drops: true},
		"only the source has it": {topic: "excluded", drops: true, prepare: func(c *fakeCluster) {
			autoCreate(c)
			c.update(func(d *mirrorstate.Definition) { d.Topics.Exclude = []string{"excluded"} })
			c.source.add("excluded")
		}},
		"its first letter adds it": {topic: "none", prepare: autoCreate},
	} {
		cluster := withShareGroups(t)
		if c.prepare != nil {
			c.prepare(cluster)
		}
		configs := map[string]string{groupconfig.DeadLetterTopic: c.topic}
		cluster.source.groups = []mirror.SourceGroup{
			queueAt("workers", 40, configs),
			queueAt("workers"+sharestate.RedriveSuffix, 0, map[string]string{groupconfig.DeadLetterTopic: "ignored"}),
		}
		missing := cluster.sync().Missing
		assert.Equal(t, c.drops, len(missing.With(comparison.DropsLetters)) > 0, "%s: %v", name, missing)
		assert.Empty(t, missing.With(comparison.Unknown), name)
	}
}

func TestTheEndOfADrillDiscardsTheDeliveryStatesOfShareGroups(t *testing.T) {
	c := withShareGroups(t)
	c.others[workers] = mirrorstate.Offset{Offset: 40}
	require.True(t, c.must(startDrill).Done)
	c.others[workers] = mirrorstate.Offset{Offset: 40, Delivered: 110}
	c.members["workers"] = true
	assert.False(t, c.must(endDrill).Done)
	c.members["workers"] = false
	assert.True(t, c.must(endDrill).Done)
	assert.Equal(t, mirrorstate.Offset{Offset: 40}, c.others[workers])
}

func TestADrillOfAQueueSaysThatAnotherQueueKeepsItsDeadLetterTopicReadOnly(t *testing.T) {
	c := withDeadLetters(t)
	c.others[offsetKey{group: "workers", topic: "orders", share: true}] = mirrorstate.Offset{}
	assert.Len(t, c.must(only(startDrill, "jobs")).Missing.With(comparison.DropsLetters), 1)
	c.must(only(startDrill, "dlq"))
	assert.Empty(t, c.must(only(startDrill, "jobs")).Missing.With(comparison.DropsLetters))
}

func TestADeadLetterTopicIsAddedOnlyForItsOwnQueues(t *testing.T) {
	c := withDeadLetters(t)
	c.must(only(startDrill, "jobs"))
	c.must(only(endDrill, "dlq"))
	c.must(only(failOverAll, "orders"))
	assert.Equal(t, mirrorstate.Following, c.topic("dlq").State)
}

func TestTheMembersOfAShareGroupAtTheSourceHoldUpAPromotion(t *testing.T) {
	c := withShareGroups(t)
	g := queueAt("workers", 40, nil)
	g.HasMembers = true
	c.source.groups = []mirror.SourceGroup{g}
	c.waitsFor(only(promoteAll, "jobs"), `group "workers" has members at the source`)
}
