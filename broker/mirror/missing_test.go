package mirror_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
)

const lacksWrite, lacksUser = "User:app lacks Write on topic orders", "user app has no password for SCRAM-SHA-512"

// withApplication returns a cluster whose source has a user that may write.
func withApplication(t *testing.T) *fakeCluster {
	c := newFakeCluster(t)
	c.source.users = map[string][]string{"app": {"SCRAM-SHA-512"}}
	c.source.acls = []acl.Binding{{Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: "orders", Type: kmsg.ACLResourcePatternTypeLiteral},
		Entry: acl.Entry{Principal: "User:app", Host: "*", Operation: kmsg.ACLOperationWrite, Permission: kmsg.ACLPermissionTypeAllow}}}
	return c
}

func textsOf(all comparison.Differences) (texts []string) {
	for _, d := range all {
		texts = append(texts, d.Text)
	}
	return texts
}

func TestAStandbySaysWhatIsMissingUntilItIsAdded(t *testing.T) {
	c := withApplication(t)
	assert.Equal(t, []string{lacksWrite, lacksUser}, textsOf(c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()}).Missing))
	assert.Nil(t, c.sync().Missing, "the groups are not read yet")
	assert.Equal(t, []string{lacksWrite, lacksUser}, textsOf(c.sync().Missing))
	c.acls.all = c.source.acls
	c.users = c.source.users
	assert.Equal(t, comparison.Differences{}, c.sync().Missing)
}

func TestACLsThatTheMirrorWillCopyAreNotMissing(t *testing.T) {
	definition := definitionOfAll()
	definition.ACLs = true
	r := withApplication(t).must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definition, DryRun: true})
	assert.Equal(t, []string{lacksUser}, textsOf(r.Missing))
}

func TestAPromotionListsWhatIsMissingAndGoesOn(t *testing.T) {
	for _, verb := range []mirrorstate.Verb{mirrorstate.Promote, mirrorstate.Failover} {
		c := withApplication(t)
		c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()})
		c.sync()
		c.sync()
		c.source.down = verb == mirrorstate.Failover
		r := c.must(mirrorstate.Command{Verb: verb})
		require.True(t, r.Done, verb)
		assert.Subset(t, textsOf(r.Topics[0].Report.Differences), []string{lacksWrite, lacksUser}, verb)
	}
}

func TestADeniedAccountIsUnknownAndDoesNotAskAtEverySync(t *testing.T) {
	c := withApplication(t)
	c.source.aclsErr = kerr.ClusterAuthorizationFailed
	c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()})
	c.sync()
	assert.Len(t, c.sync().Missing.With(comparison.Unknown), 2)
	assert.Equal(t, 1, c.source.aclRequests)
	c.source.aclsErr = nil
	c.must(mirrorstate.Command{Verb: mirrorstate.Update, Definition: definitionOfAll()})
	assert.Equal(t, []string{lacksWrite, lacksUser}, textsOf(c.sync().Missing))
	c.source.aclsErr = assert.AnError
	assert.Equal(t, []string{lacksWrite, lacksUser}, textsOf(c.sync().Missing), "a failed request changes nothing")
}

// standby returns a cluster that has found what the source's application lacks.
func standby(t *testing.T) *fakeCluster {
	c := withApplication(t)
	c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()})
	c.sync()
	require.Equal(t, []string{lacksWrite, lacksUser}, textsOf(c.sync().Missing))
	return c
}

func TestWhatIsMissingAfterAChangeAtTheSource(t *testing.T) {
	for name, c := range map[string]struct {
		change      func(*fakeSource)
		want        []string
		wantUnknown int
	}{
		"the ACL was deleted":       {change: func(s *fakeSource) { s.acls = nil; s.users = nil }},
		"the users cannot be read":  {change: func(s *fakeSource) { s.users = nil; s.usersErr = errLost }, want: []string{lacksWrite, lacksUser}},
		"the source is down":        {change: func(s *fakeSource) { s.acls = nil; s.down = true }, want: []string{lacksWrite, lacksUser}},
		"the account lost Describe": {change: func(s *fakeSource) { s.aclsErr = kerr.ClusterAuthorizationFailed }, wantUnknown: 2},
	} {
		cluster := standby(t)
		c.change(cluster.source)
		missing := cluster.sync().Missing
		assert.Len(t, missing.With(comparison.Unknown), c.wantUnknown, name)
		assert.Equal(t, c.want, textsOf(missing.With(comparison.Closes)), name)
	}
}

func TestASourceWithoutAnAuthorizerHasNoACLsToMiss(t *testing.T) {
	c := standby(t)
	c.source.aclsErr = kerr.SecurityDisabled
	missing := c.sync().Missing
	assert.NotContains(t, textsOf(missing), lacksWrite)
	assert.Contains(t, fmt.Sprint(textsOf(missing)), "the source has no authorizer")
}

func TestHowOftenTheSourceIsAskedWhatIsMissing(t *testing.T) {
	c := standby(t)
	askedAfter := func(wait time.Duration) bool {
		before := c.source.aclRequests
		c.now = c.now.Add(wait)
		c.coordinator.Sync()
		return c.source.aclRequests > before
	}
	assert.False(t, askedAfter(4029*time.Millisecond), "4 s, and 10 ms each for the topic, the ACL and the user")
	c.source.aclsErr = kerr.ClusterAuthorizationFailed
	assert.True(t, askedAfter(time.Millisecond))
	assert.False(t, askedAfter(time.Hour-time.Minute))
	assert.True(t, askedAfter(time.Minute))
}

func TestADryRunLeavesWhatIsKnownOfTheSource(t *testing.T) {
	c := standby(t)
	c.source.acls = nil
	c.source.users = nil
	assert.Empty(t, c.must(mirrorstate.Command{Verb: mirrorstate.Update, Definition: definitionOfAll(), DryRun: true}).Missing)
	assert.Equal(t, []string{lacksWrite, lacksUser}, textsOf(c.must(dryRun(failOverAll)).Differences))
	assert.Equal(t, []string{lacksWrite, lacksUser}, textsOf(c.must(startDrill).Missing))
	assert.Nil(t, following(t).must(dryRun(failOverAll)).Differences, "nothing was compared")
}

func TestAnACLThatWasNotCopiedIsMissingOnceTheSourceIsLost(t *testing.T) {
	c := standby(t)
	c.update(func(d *mirrorstate.Definition) { d.ACLs = true })
	c.source.down = true
	assert.Equal(t, []string{lacksWrite, lacksUser}, textsOf(c.sync().Missing))
}

func TestAFixForADeniedAccountNamesItAndTheSource(t *testing.T) {
	c := standby(t)
	c.source.aclsErr = kerr.ClusterAuthorizationFailed
	fix := c.sync().Missing[0].Fix
	require.NotNil(t, fix)
	assert.Contains(t, fix.Operands, "User:mirror")
	assert.Equal(t, "east:9092", fix.Source)
}

func TestAnErrorOfTheSourceIsReplacedByItsNextOne(t *testing.T) {
	c := withApplication(t)
	c.must(mirrorstate.Command{Verb: mirrorstate.Create, Definition: definitionOfAll()})
	c.sync()
	c.reconfigure(func(cfg *mirror.CoordinatorConfig) { cfg.Account = nil; cfg.Users = nil })
	for _, text := range []string{"first error", "second error"} {
		c.source.aclsErr = errors.New(text)
		c.source.usersErr = errors.New(text)
		missing := textsOf(c.sync().Missing)
		require.Len(t, missing, 2)
		assert.Contains(t, missing[0], text)
		assert.Contains(t, missing[1], text)
	}
}

func TestTheACLsOfASyncedGroupAreMissingUnlessThisClusterHasNoAuthorizer(t *testing.T) {
	c := standby(t)
	readTopic := topicACL(kmsg.ACLPermissionTypeAllow, "User:app", "orders")
	readGroup := readTopic
	readGroup.Resource = kmsg.ACLResourceTypeGroup
	readGroup.Name = "billing"
	c.source.acls = []acl.Binding{readTopic, readGroup}
	c.source.offsets["billing"] = 40
	assert.Contains(t, fmt.Sprint(textsOf(c.sync().Missing)), "on group billing")
	c.noACLs = true
	assert.Equal(t, []string{lacksUser}, textsOf(c.sync().Missing))
}

func TestNothingIsMissingOnceAllTopicsArePromoted(t *testing.T) {
	c := standby(t)
	c.must(only(failOverAll, "orders"))
	assert.Nil(t, c.sync().Missing)
}

func TestAMirrorThatCopiesACLsNoticesAtOnceThatItMayReadThemAgain(t *testing.T) {
	c := standby(t)
	c.update(func(d *mirrorstate.Definition) { d.ACLs = true })
	c.source.aclsErr = kerr.ClusterAuthorizationFailed
	require.NotEmpty(t, c.sync().Missing.With(comparison.Unknown))
	c.source.aclsErr = nil
	assert.Equal(t, []string{lacksUser}, textsOf(c.sync().Missing))
}
