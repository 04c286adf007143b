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
)

func topicACL(permission kmsg.ACLPermissionType, principal, topic string) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: topic, Type: kmsg.ACLResourcePatternTypeLiteral},
		Entry:   acl.Entry{Principal: principal, Host: "*", Operation: kmsg.ACLOperationRead, Permission: permission},
	}
}

var (
	allowAll   = topicACL(kmsg.ACLPermissionTypeAllow, "User:app", "*")
	allowOther = topicACL(kmsg.ACLPermissionTypeAllow, "User:other", "orders")
	denyOrders = topicACL(kmsg.ACLPermissionTypeDeny, "User:app", "orders")
)

// copyingACLs returns a cluster that has copied the topic orders, and some ACLs.
func copyingACLs(t *testing.T, acls ...acl.Binding) *fakeCluster {
	c := following(t)
	c.source.acls = acls
	c.update(func(d *mirrorstate.Definition) { d.ACLs = true })
	require.Empty(t, c.sync().Errors)
	require.ElementsMatch(t, acls, c.acls.all)
	return c
}

func TestNothingIsAllowedAfterAFailureToRestrict(t *testing.T) {
	for want, prepare := range map[string]func(*fakeCluster){
		"cannot copy the source's ACLs": func(c *fakeCluster) { c.acls.deleteErr = errLost },
		"cannot record the copied ACLs": func(c *fakeCluster) { c.writeErr = map[string]error{mirrorstate.Path("dr"): errLost} },
		"cannot read the source's ACLs": func(c *fakeCluster) { c.source.aclsErr = errLost },
		"authorizer.class.name":         func(c *fakeCluster) { c.noACLs = true },
	} {
		c := copyingACLs(t, allowAll, denyOrders)
		c.source.acls = []acl.Binding{allowOther}
		prepare(c)
		assert.Contains(t, fmt.Sprint(c.sync().Errors), want)
		assert.ElementsMatch(t, []acl.Binding{allowAll, denyOrders}, c.acls.all, want)
	}
}

func TestUnchangedACLsAndADryRunWriteNothing(t *testing.T) {
	c := copyingACLs(t, allowAll)
	c.multis = 0
	c.logged = nil
	c.sync()
	c.source.acls = nil
	c.must(dryRun(promoteAll))
	assert.Equal(t, []acl.Binding{allowAll}, c.acls.all)
	assert.Zero(t, c.multis)
	assert.Empty(t, c.logged)
}

func TestATopicIsCreatedInTheSyncThatRecordsACLs(t *testing.T) {
	c := copyingACLs(t)
	c.source.acls = []acl.Binding{allowAll}
	c.source.add("users")
	assert.Empty(t, c.sync().Errors)
	assert.NotNil(t, c.topic("users"))
}

// The mirror has copied an ALLOW for all topics, which would let the application read the new one.
func TestTheDenialsOfANewTopicAreCopiedBeforeTheTopic(t *testing.T) {
	denyUsers := topicACL(kmsg.ACLPermissionTypeDeny, "User:app", "users")
	allowUsers := topicACL(kmsg.ACLPermissionTypeAllow, "User:other", "users")
	for _, ordersFollows := range []bool{true, false} {
		c := copyingACLs(t, allowAll)
		if !ordersFollows {
			require.True(t, c.must(only(failOverAll, "orders")).Done)
		}
		c.source.add("users")
		c.source.acls = []acl.Binding{allowAll, denyUsers, allowUsers}
		c.sync()
		require.NotNil(t, c.topic("users"))
		assert.Equal(t, []acl.Binding{allowAll, denyUsers}, c.acls.all, "an ALLOW waits until the topic is a copy")
		c.sync()
		assert.Equal(t, []acl.Binding{allowAll, denyUsers, allowUsers}, c.acls.all)
	}
}

func TestANewTopicWaitsAfterAFailureToCopyItsDenials(t *testing.T) {
	denyUsers := topicACL(kmsg.ACLPermissionTypeDeny, "User:app", "users")
	for name, test := range map[string]struct {
		prepare     func(*fakeCluster)
		othersAdded bool
	}{
		"reading":   {func(c *fakeCluster) { c.source.aclsErr = errLost }, false},
		"recording": {func(c *fakeCluster) { c.writeErr = map[string]error{mirrorstate.Path("dr"): errLost} }, false},
		"creating":  {func(c *fakeCluster) { c.acls.refused = denyUsers.Host }, true},
	} {
		c := copyingACLs(t, allowAll)
		c.source.add("users")
		c.source.add("audit")
		c.source.acls = []acl.Binding{allowAll, denyUsers}
		test.prepare(c)
		assert.Contains(t, c.sync().Errors, "topic users: it is copied once the source's DENY ACLs for it are in place", name)
		assert.Nil(t, c.topic("users"), name)
		if test.othersAdded {
			assert.NotNil(t, c.topic("audit"), name)
		}

		c.source.aclsErr = nil
		c.writeErr = nil
		c.acls.refused = ""
		assert.Empty(t, c.sync().Errors, name)
		assert.NotNil(t, c.topic("users"), name)
		assert.Contains(t, c.acls.all, denyUsers, name)
	}
}

func TestWhileTheSourceRefusesToListACLsOnlyAnAccessibleTopicWaits(t *testing.T) {
	denyAll := topicACL(kmsg.ACLPermissionTypeDeny, "User:app", "*")
	for name, test := range map[string]struct {
		acls          []acl.Binding
		allowUnlisted bool
		refusal       error
		copied        bool
	}{
		"a wildcard would allow it":    {acls: []acl.Binding{allowAll}, refusal: kerr.ClusterAuthorizationFailed},
		"unlisted topics are allowed":  {allowUnlisted: true, refusal: kerr.ClusterAuthorizationFailed},
		"nothing allows it":            {acls: []acl.Binding{allowOther, denyAll}, refusal: kerr.ClusterAuthorizationFailed, copied: true},
		"the source has no authorizer": {acls: []acl.Binding{allowAll}, refusal: kerr.SecurityDisabled, copied: true},
	} {
		c := copyingACLs(t, test.acls...)
		c.reconfigure(func(cfg *mirror.CoordinatorConfig) { cfg.AllowUnlisted = test.allowUnlisted })
		c.source.add("users")
		c.source.aclsErr = test.refusal
		assert.Contains(t, fmt.Sprint(c.sync().Errors), "cannot read the source's ACLs", name)
		assert.Equal(t, test.copied, c.topic("users") != nil, name)
	}
}

func TestTheACLsOfATopicFollowTheSourceDuringADrill(t *testing.T) {
	c := copyingACLs(t, allowAll, allowOther)
	c.must(startDrill)
	require.True(t, c.topic("orders").InDrill())
	c.source.acls = []acl.Binding{allowAll, denyOrders}
	assert.Empty(t, c.sync().Errors)
	assert.Equal(t, []acl.Binding{allowAll, denyOrders}, c.acls.all)
}

func TestTheDenialsOfSeveralNewTopicsAreCopied(t *testing.T) {
	c := copyingACLs(t)
	c.source.add("audit")
	c.source.add("billing")
	c.source.acls = []acl.Binding{denyOrders, topicACL(kmsg.ACLPermissionTypeDeny, "User:app", "billing")}
	c.sync()
	assert.Equal(t, c.source.acls, c.acls.all)
}

func TestAMirrorThatCannotCopyItsACLsIsNotCreated(t *testing.T) {
	c, d := newFakeCluster(t), definitionOfAll()
	d.ACLs = true
	c.source.aclsErr = kerr.ClusterAuthorizationFailed
	assert.Contains(t, c.do(mirrorstate.Command{Verb: mirrorstate.Create, Definition: d}).Message, "which needs Describe on Cluster")
}
