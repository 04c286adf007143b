package mirror

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/mirrorstate"
)

const (
	onTopic = kmsg.ACLResourceTypeTopic
	onGroup = kmsg.ACLResourceTypeGroup
	opRead  = kmsg.ACLOperationRead
	opWrite = kmsg.ACLOperationWrite
)

// allowing returns a literal ACL, or a prefixed one for a name that ends in "...".
func allowing(operation kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) acl.Binding {
	pattern := acl.Pattern{Resource: resource, Name: name, Type: kmsg.ACLResourcePatternTypeLiteral}
	if prefix, prefixed := strings.CutSuffix(name, "..."); prefixed {
		pattern = acl.Pattern{Resource: resource, Name: prefix, Type: kmsg.ACLResourcePatternTypePrefixed}
	}
	return acl.Binding{Pattern: pattern, Entry: acl.Entry{Principal: "User:app", Host: "*", Operation: operation, Permission: kmsg.ACLPermissionTypeAllow}}
}

func denying(operation kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) acl.Binding {
	b := allowing(operation, resource, name)
	b.Permission = kmsg.ACLPermissionTypeDeny
	return b
}

func TestWhichACLsAreCopied(t *testing.T) {
	for b, want := range map[acl.Binding]bool{
		allowing(opRead, onTopic, "orders"):    true,
		allowing(opRead, onTopic, "*"):         true,
		allowing(opRead, onTopic, "ord..."):    true,
		allowing(opRead, onTopic, "orders..."): true,
		allowing(opRead, onTopic, "ord"):       false,
		allowing(opRead, onTopic, "pay..."):    false,
		allowing(opRead, onTopic, "zones..."):  false,
		allowing(opRead, onGroup, "billing"):   true,
		allowing(opRead, onGroup, "*"):         true,
		allowing(opRead, onGroup, "any..."):    true,
		allowing(opRead, onGroup, "excluded"):  false,

		allowing(opWrite, kmsg.ACLResourceTypeTransactionalId, "any"):                            true,
		allowing(kmsg.ACLOperationIdempotentWrite, kmsg.ACLResourceTypeCluster, acl.ClusterName): true,
		allowing(kmsg.ACLOperationAlter, kmsg.ACLResourceTypeCluster, acl.ClusterName):           false,
		allowing(kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeDelegationToken, "any"):          false,
		allowing(kmsg.ACLOperationCreateTokens, onTopic, "orders"):                               false,
	} {
		assert.Equal(t, want, aclConcerns(b, []string{"orders", "users"}, func(group string) bool { return group == "billing" }), "%+v", b)
	}
}

func TestWhichACLsASyncCreatesAndDeletes(t *testing.T) {
	type acls = []acl.Binding
	allow, deny, promoted := allowing(opRead, onTopic, "orders"), denying(opRead, onTopic, "orders"), allowing(opRead, onTopic, "promoted")
	digests := func(all ...acl.Binding) (list []string) {
		for _, b := range all {
			list = append(list, aclDigest(b))
		}
		slices.Sort(list)
		return list
	}
	for name, c := range map[string]struct {
		source, here, owned acls
		want                aclPlan
	}{
		"new":                     {source: acls{allow, deny}, want: aclPlan{createAllows: acls{allow}, createDenials: acls{deny}, owned: digests(allow, deny)}},
		"new, in the other order": {source: acls{deny, allow}, want: aclPlan{createAllows: acls{allow}, createDenials: acls{deny}, owned: digests(allow, deny)}},
		"copied before":           {source: acls{allow}, here: acls{allow}, owned: acls{allow}, want: aclPlan{owned: digests(allow)}},
		"revoked": {here: acls{allow, deny}, owned: acls{allow, deny},
			want: aclPlan{deleteAllows: acls{allow}, deleteDenials: acls{deny}, owned: digests(allow, deny)}},
		"revoked and deleted":        {owned: acls{allow}},
		"an operator's":              {here: acls{allow}},
		"an operator's and a source": {source: acls{allow}, here: acls{allow}},
		"new after a promotion":      {source: acls{promoted}},
		"revoked after a promotion":  {here: acls{promoted}, owned: acls{promoted}, want: aclPlan{owned: digests(promoted)}},
	} {
		assert.Equal(t, c.want, planACLs(c.source, c.here, digests(c.owned...), func(b acl.Binding) bool { return b.Name == "orders" }), name)
	}
}

func TestWhichACLChangesAPromotionNames(t *testing.T) {
	type acls = []acl.Binding
	now := time.UnixMilli(1_796_000_000_000)
	allow, deny := allowing(opWrite, onTopic, "orders"), denying(opWrite, onTopic, "orders")
	revoked := func(b acl.Binding, age time.Duration) []mirrorstate.WriteRevocation {
		return []mirrorstate.WriteRevocation{{ACL: aclDigest(b), Text: "earlier", Time: now.Add(-age).UnixMilli()}}
	}
	const removed, denied = "removed the ACL that allows User:app Write on literal topic orders", "added an ACL that denies User:app Write on literal topic orders"
	for name, c := range map[string]struct {
		plan      aclPlan
		before    []mirrorstate.WriteRevocation
		firstCopy bool
		want      []string
	}{
		"Write is revoked":       {plan: aclPlan{deleteAllows: acls{allow}}, want: []string{removed}},
		"Write is denied":        {plan: aclPlan{createDenials: acls{deny}}, want: []string{denied}},
		"All is revoked":         {plan: aclPlan{deleteAllows: acls{allowing(kmsg.ACLOperationAll, onTopic, "orders")}}, want: []string{removed}},
		"All on a group":         {plan: aclPlan{deleteAllows: acls{allowing(kmsg.ACLOperationAll, onGroup, "billing")}}},
		"Read is revoked":        {plan: aclPlan{deleteAllows: acls{allowing(opRead, onTopic, "orders")}}},
		"an old denial":          {plan: aclPlan{createDenials: acls{deny}}, firstCopy: true},
		"a repeated attempt":     {plan: aclPlan{createDenials: acls{deny}}, before: revoked(deny, 0), want: []string{"earlier"}},
		"the denial is lifted":   {plan: aclPlan{deleteDenials: acls{deny}}, before: revoked(deny, 0)},
		"Write is allowed again": {plan: aclPlan{createAllows: acls{allow}}, before: revoked(allow, 0)},
		"another is allowed":     {plan: aclPlan{createAllows: acls{allow}}, before: revoked(deny, 0), want: []string{"earlier"}},
		"a day ago":              {before: revoked(allow, 24*time.Hour), want: []string{"earlier"}},
		"more than a day ago":    {before: revoked(allow, 24*time.Hour+time.Millisecond)},
	} {
		m := &mirrorstate.Mirror{WriteRevocations: c.before, CreatedACLs: []string{"some"}}
		if c.firstCopy {
			m.CreatedACLs = nil
		}
		var texts []string
		for _, f := range revocationsAfter(m, c.plan, now) {
			texts = append(texts, f.Text)
		}
		assert.Equal(t, c.want, texts, name)
	}
}
