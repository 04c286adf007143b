package mirror_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

func TestNoCopyIsCreatedThatHasNewReaders(t *testing.T) {
	const refused = "may read it here"
	login := map[string]string{"security.protocol": "SSL", "ssl.keystore.location": "/keys"}
	for name, test := range map[string]struct {
		source, here                []acl.Binding
		sourceErr                   error
		definition                  mirrorstate.Definition
		noAuthorizer, allowUnlisted bool
		want                        string
	}{
		"no authorizer here":              {source: []acl.Binding{allowOther}, noAuthorizer: true, want: "set authorizer.class.name"},
		"a DENY at the source":            {source: []acl.Binding{allowAll, denyOrders}, here: []acl.Binding{allowAll}, want: "'acls: true'"},
		"the DENY is copied":              {source: []acl.Binding{allowAll, denyOrders}, here: []acl.Binding{allowAll}, definition: mirrorstate.Definition{ACLs: true}},
		"no ALLOW at the source":          {here: []acl.Binding{allowAll}, definition: mirrorstate.Definition{ACLs: true}, want: "User:app " + refused},
		"it is accepted":                  {here: []acl.Binding{allowAll}, definition: mirrorstate.Definition{AllowWiderAccess: true}},
		"equal ACLs":                      {source: []acl.Binding{allowAll}, here: []acl.Binding{allowAll}},
		"two open clusters":               {sourceErr: kerr.SecurityDisabled, noAuthorizer: true},
		"open without ACLs here":          {source: []acl.Binding{allowOther}, allowUnlisted: true, want: "every user"},
		"its ALLOW closes it":             {source: []acl.Binding{allowOther}, allowUnlisted: true, definition: mirrorstate.Definition{ACLs: true}},
		"the mirror's account":            {here: []acl.Binding{topicACL(kmsg.ACLPermissionTypeAllow, "User:mirror", "*")}},
		"unreadable, without a login":     {sourceErr: kerr.ClusterAuthorizationFailed, noAuthorizer: true},
		"unreadable, and restricted here": {sourceErr: kerr.ClusterAuthorizationFailed, here: []acl.Binding{allowAll}, definition: mirrorstate.Definition{Source: mirrorstate.Source{Properties: login}}},
		"unreadable, and open here":       {sourceErr: kerr.ClusterAuthorizationFailed, noAuthorizer: true, definition: mirrorstate.Definition{Source: mirrorstate.Source{Properties: login}}, want: "needs a login"},
		"the source does not respond":     {sourceErr: errLost, noAuthorizer: true, want: "once the source has told"},
	} {
		c, d := newFakeCluster(t), definitionOfAll()
		d.ACLs, d.AllowWiderAccess, d.Source.Properties = test.definition.ACLs, test.definition.AllowWiderAccess, test.definition.Source.Properties
		c.source.closed, c.source.acls, c.source.aclsErr, c.acls.all, c.noACLs = true, test.source, test.sourceErr, test.here, test.noAuthorizer
		c.reconfigure(func(cfg *mirror.CoordinatorConfig) { cfg.AllowUnlisted = test.allowUnlisted })
		r := c.do(mirrorstate.Command{Verb: mirrorstate.Create, Definition: d})
		c.sync()
		assert.Contains(t, r.Message, test.want, name)
		assert.Equal(t, test.want == "", c.topic("orders") != nil, "%s: %s", name, r.Message)
		if test.want != "" {
			assert.Equal(t, test.here, c.acls.all, name)
		}
	}
}

func TestALaterTopicWithNewReadersIsCopiedOnlyByAMirrorOfAnEarlierRelease(t *testing.T) {
	for _, earlier := range []bool{false, true} {
		c := following(t)
		m := c.mirror()
		m.ChecksAccess = !earlier
		c.put(mirrorstate.Path("dr"), m.Encode())
		c.source.acls, c.acls.all = []acl.Binding{allowAll, denyOrders, topicACL(kmsg.ACLPermissionTypeDeny, "User:app", "users")}, []acl.Binding{allowAll}
		c.source.add("users")
		c.update(func(d *mirrorstate.Definition) { d.Rate = 1000 })
		s := c.sync()
		assert.Equal(t, earlier, c.topic("users") != nil)
		assert.Equal(t, earlier, len(s.Conflicts) == 0)
		require.NotEmpty(t, s.Opened)
		assert.Equal(t, mirrorstate.Skipped{Name: "orders", Reason: "User:app may read it here, and not at the source"}, s.Opened[0])

		c.update(func(d *mirrorstate.Definition) { d.AllowWiderAccess = true })
		assert.Empty(t, c.sync().Opened)
		assert.NotNil(t, c.topic("users"))
	}
}

func TestAFailbackIsRefusedForAReaderThatTheSourceHasRevoked(t *testing.T) {
	for _, copiesACLs := range []bool{false, true} {
		c, d := readyToFailBack(t, 9, func(*mirrorstate.Origin) {})
		c.source.closed, c.source.acls, c.acls.all = true, []acl.Binding{allowAll}, []acl.Binding{allowAll, allowOther}
		d.ACLs = copiesACLs
		create := mirrorstate.Command{Verb: mirrorstate.Create, Definition: d}
		assert.Contains(t, c.do(create).Message, "User:other may read it here, and not at the source; restrict it with ACLs here")

		c.acls.all = []acl.Binding{allowAll}
		c.must(create)
		assert.Empty(t, c.sync().Opened)
		assert.NotNil(t, c.topic("orders"))
	}
}

func TestAfterAFailbackARevokedReaderIsRevokedHereOrReported(t *testing.T) {
	write := allowOther
	write.Operation = kmsg.ACLOperationWrite
	unrelated := topicACL(kmsg.ACLPermissionTypeAllow, "User:other", "local")
	for _, copiesACLs := range []bool{false, true} {
		c, d := readyToFailBack(t, 9, func(*mirrorstate.Origin) {})
		c.source.closed = true
		c.source.acls = []acl.Binding{allowAll, allowOther, write, unrelated}
		c.acls.all = []acl.Binding{allowAll, allowOther, write, unrelated}
		d.ACLs = copiesACLs
		c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: d})
		c.sync()
		c.sync()

		c.source.acls = []acl.Binding{allowAll}
		c.elect(1)
		s := c.sync()
		if copiesACLs {
			assert.Equal(t, []acl.Binding{allowAll, unrelated}, c.acls.all)
			assert.Empty(t, s.Opened)
		} else {
			assert.Len(t, c.acls.all, 4)
			assert.Equal(t, []mirrorstate.Skipped{{Name: "orders", Reason: "User:other may read it here, and not at the source"}}, s.Opened)
		}
	}
}

func TestAFailbackAdoptsNoACLThatAppliesToATopicOfItsOwnCluster(t *testing.T) {
	prefixed := topicACL(kmsg.ACLPermissionTypeAllow, "User:team", "ord")
	prefixed.Type = kmsg.ACLResourcePatternTypePrefixed
	for topic, stay := range map[string][]acl.Binding{"__consumer_offsets": nil, "local": {allowAll}, "ordinals": {allowAll, prefixed}} {
		c, d := readyToFailBack(t, 9, func(*mirrorstate.Origin) {})
		c.addTopic(topic, 0)
		shared := []acl.Binding{allowAll, prefixed, allowOther}
		c.source.closed, c.source.acls, c.acls.all = true, shared, append([]acl.Binding{}, shared...)
		d.ACLs = true
		c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: d})
		c.sync()
		c.sync()

		c.source.acls = nil
		for _, err := range []error{errLost, kerr.ClusterAuthorizationFailed, kerr.SecurityDisabled} {
			c.source.aclsErr = err
			c.sync()
			assert.Equal(t, shared, c.acls.all, "%v", err)
		}
		c.source.aclsErr = nil
		c.elect(1)
		s := c.sync()
		assert.ElementsMatch(t, stay, c.acls.all, topic)
		assert.Equal(t, len(stay) > 0, len(s.Opened) > 0, topic)
	}
}

func TestAPromotionRaisesMinISRTowardsTheSources(t *testing.T) {
	for name, test := range map[string]struct {
		source, here, want string
		sourceReplicas     int
	}{
		"equal replicas":         {source: "2", sourceReplicas: 2, want: "2"},
		"one must be spare":      {source: "2", sourceReplicas: 3},
		"fewer replicas here":    {source: "3", sourceReplicas: 3, want: "2"},
		"it is never lowered":    {source: "2", sourceReplicas: 3, here: "2", want: "2"},
		"the source has no need": {source: "1", sourceReplicas: 1},
	} {
		for _, command := range []mirrorstate.Command{promoteAll, failOverAll} {
			c := following(t) // with two replicas
			if test.here != "" {
				c.put(zkstate.EntityPath(zkstate.TopicEntity, "orders"), zkstate.EntityConfig{"min.insync.replicas": test.here}.Encode())
			}
			c.source.configs.Values["min.insync.replicas"] = test.source
			c.source.change("orders", func(t *mirror.SourceTopic) { t.Replicas = test.sourceReplicas })
			c.sync()
			c.source.down = command.Verb == mirrorstate.Failover
			c.elect(1)
			c.edit = func(s *mirrorstate.PartitionStatus) {
				if s.Promotion != nil {
					s.Promotion.Replicated = false
				}
			}
			c.must(command)
			c.must(command)
			assert.Equal(t, test.here, c.configs("orders")["min.insync.replicas"], "%s: the ISR is awaited with the old value", name)
			c.edit = nil
			require.True(t, c.must(command).Done, name)
			assert.Equal(t, test.want, c.configs("orders")["min.insync.replicas"], name)
		}
	}
}

func TestRaisingOneTopicsMinISRHidesNoDifferenceOfAnother(t *testing.T) {
	c := followingBoth(t) // with two replicas
	c.configure = func(cfg *mirror.CoordinatorConfig) {
		cfg.TopicDefaults = func() map[string]string { return map[string]string{"min.insync.replicas": "1"} }
	}
	c.elect(1)
	c.source.configs.Values["min.insync.replicas"] = "2"
	c.source.change("orders", func(t *mirror.SourceTopic) { t.Replicas = 2 })
	c.source.change("users", func(t *mirror.SourceTopic) { t.Replicas = 3 })
	c.sync()
	r := c.must(failOverAll)
	require.True(t, r.Done)
	assert.NotContains(t, fmt.Sprint(r.Topics[0].Report.Differences), "min.insync.replicas")
	assert.Contains(t, fmt.Sprint(r.Topics[1].Report.Differences), "min.insync.replicas")
}

func TestAReassignmentAtTheEndOfAPromotionCountsForMinISR(t *testing.T) {
	c := following(t) // with two replicas, of which one must be spare
	c.source.configs.Values["min.insync.replicas"] = "2"
	c.sync()
	c.edit = func(s *mirrorstate.PartitionStatus) {
		if s.Promotion != nil {
			s.Promotion.Replicated = false
		}
	}
	c.must(failOverAll)
	c.edit = nil
	c.beforeMulti = func() {
		a, err := zkstate.DecodeTopicAssignment(c.znodes[zkstate.TopicPath("orders")].Data)
		require.NoError(t, err)
		for i := range a.Partitions {
			a.Partitions[i] = zkstate.ReplicaAssignment{Replicas: []int32{1, 2, 3}}
		}
		c.put(zkstate.TopicPath("orders"), a.Encode())
	}
	c.sync()
	require.True(t, c.must(failOverAll).Done)
	assert.Equal(t, "2", c.configs("orders")["min.insync.replicas"])
}

func TestACopyThatMayHaveDeletedKeysIsPromotedOnlyOnRequest(t *testing.T) {
	accepting := promoteAll
	accepting.AcceptMissedTombstones = true
	for _, command := range []mirrorstate.Command{accepting, failOverAll} {
		c := following(t)
		c.edit = func(s *mirrorstate.PartitionStatus) { s.MissedTombstones = true }
		c.sync()
		c.edit = nil
		assert.Regexp(t, "topic delete orders.*--accept-missed-tombstones", c.must(promoteAll).Stuck)
		assert.Equal(t, mirrorstate.Following, c.topic("orders").State)
		assert.True(t, c.must(command).Done)
	}
}

func TestAnOffsetThatAClientHasCommittedHereStaysUntilItsGroupIsDeleted(t *testing.T) {
	c := following(t)
	c.offsets["indexer"] = 2
	c.source.offsets = map[string]int64{"indexer": 10, "billing": 10}
	s := c.sync()
	assert.Equal(t, map[string]int64{"indexer": 2, "billing": 10}, c.offsets)
	require.Len(t, s.OwnGroups, 1)
	assert.Equal(t, "indexer", s.OwnGroups[0].Name)
	assert.Empty(t, c.must(dryRun(promoteAll)).Differences.Harmful())

	c.elect(1)
	c.source.offsets = map[string]int64{"indexer": 20, "billing": 20}
	c.sync()
	c.must(startDrill)
	c.offsets = map[string]int64{"indexer": 50, "billing": 50}
	require.True(t, c.must(mirrorstate.Command{Verb: mirrorstate.EndDrill}).Done)
	c.source.offsets["billing"] = 30
	c.sync()
	assert.Equal(t, map[string]int64{"indexer": 2, "billing": 30}, c.offsets, "neither another controller nor a drill changes that")

	delete(c.offsets, "indexer")
	assert.Empty(t, c.sync().OwnGroups)
	assert.EqualValues(t, 20, c.offsets["indexer"])
}

func TestANewControllerKnowsAClientsOffsetByItsLeaderEpoch(t *testing.T) {
	c := following(t)
	own, copied := offsetKey{group: "own", topic: "orders", partition: 1}, offsetKey{group: "copied", topic: "orders", partition: 1}
	c.others[own], c.others[copied] = mirrorstate.Offset{Offset: 2, HasEpoch: true}, mirrorstate.Offset{Offset: 2}
	c.source.groups = []mirror.SourceGroup{groupAt("own", "orders", 1, 10), groupAt("copied", "orders", 1, 10)}
	c.elect(1)
	c.sync()
	assert.Equal(t, []int64{2, 10}, []int64{c.others[own].Offset, c.others[copied].Offset})
}

func TestANewControllerTellsALateCommitOfTheLastOneFromAClients(t *testing.T) {
	c := following(t)
	c.source.offsets = map[string]int64{"current": 10, "behind": 10}
	c.sync()
	c.elect(1)
	c.source.offsets["behind"], c.members["behind"] = 30, true
	c.sync()
	c.offsets, c.members["behind"] = map[string]int64{"current": 2, "behind": 20}, false
	c.sync()
	assert.Equal(t, map[string]int64{"current": 2, "behind": 30}, c.offsets)
}
