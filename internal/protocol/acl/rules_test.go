package acl

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const read = kmsg.ACLOperationRead

var aliceReads = Entry{Principal: "User:alice", Host: "*", Operation: read, Permission: allow}

func TestAnEmptyPrefixMatchesNothing(t *testing.T) {
	table, err := (*Table)(nil).With(map[Pattern][]Entry{{Resource: topic, Type: prefixed}: {aliceReads}})
	require.NoError(t, err)
	assert.False(t, Policy{}.Allows(table, alice(), read, topic, "orders"))
}

func TestAChangeKeepsTheACLsOfOtherPatterns(t *testing.T) {
	before := tableOf(t, "Allow User:alice * READ literal *", "Deny User:alice * READ literal secret", "Deny User:alice * READ prefixed hr-")
	after, err := before.With(map[Pattern][]Entry{{Resource: topic, Name: "hr-public", Type: literal}: {aliceReads}})
	require.NoError(t, err)
	for name, want := range map[string]bool{"orders": true, "secret": false, "hr-public": false} {
		assert.Equal(t, want, Policy{}.Allows(after, alice(), read, topic, name), name)
	}
}

func TestAnUnknownResourceTypeHasNoACLs(t *testing.T) {
	for _, resource := range []kmsg.ACLResourceType{-1, kmsg.ACLResourceTypeUnknown, kmsg.ACLResourceTypeAny, kmsg.ACLResourceTypeUser + 1} {
		table, err := (*Table)(nil).With(map[Pattern][]Entry{{Resource: resource, Name: "*", Type: literal}: {aliceReads}})
		require.NoError(t, err)
		assert.False(t, Policy{}.Allows(table, alice(), read, resource, "orders"), "type %d", resource)
	}
}

func TestTheFirstDenyIsNamed(t *testing.T) {
	table := tableOf(t, "Deny User:alice * READ prefixed o", "Deny User:alice * READ literal orders")
	assert.Equal(t, "orders", Policy{}.Decide(table, alice(), read, topic, "orders").By.Name)
}

func TestAnyResourceIsAllowedUnlessADenyCoversEachAllow(t *testing.T) {
	superUser := Policy{SuperUsers: map[Principal]bool{alice().Principal: true}}
	for name, c := range map[string]struct {
		policy  Policy
		acls    []string
		allowed bool
	}{
		"without ACLs":                   {},
		"a super user":                   {policy: superUser, acls: []string{"Deny User:* * ALL literal *"}, allowed: true},
		"unlisted resources are open":    {policy: Policy{AllowUnlisted: true}, acls: []string{"Deny User:* * ALL literal a"}, allowed: true},
		"but not under a wildcard":       {policy: Policy{AllowUnlisted: true}, acls: []string{"Deny User:* * ALL literal *"}},
		"one name":                       {acls: []string{"Allow User:alice * READ literal ab"}, allowed: true},
		"for another user":               {acls: []string{"Allow User:bob * READ literal ab"}},
		"for another host":               {acls: []string{"Allow User:alice 10.0.0.2 READ literal ab"}},
		"for another operation":          {acls: []string{"Allow User:alice * WRITE literal ab"}},
		"a denied name":                  {acls: []string{"Allow User:alice * READ literal ab", "Deny User:alice * READ literal ab"}},
		"a name that is a denied prefix": {acls: []string{"Allow User:alice * READ literal ab", "Deny User:alice * READ prefixed ab"}},
		"a prefix below a denied one":    {acls: []string{"Allow User:alice * READ prefixed ab", "Deny User:alice * READ prefixed a"}},
		"a prefix above a denied one":    {acls: []string{"Allow User:alice * READ prefixed a", "Deny User:alice * READ prefixed ab"}, allowed: true},
		"a prefix with a denied name":    {acls: []string{"Allow User:alice * READ prefixed a", "Deny User:alice * READ literal a"}, allowed: true},
		"the wildcard is not a name":     {acls: []string{"Allow User:alice * READ literal *", "Deny User:alice * READ prefixed *"}, allowed: true},
	} {
		assert.Equal(t, c.allowed, c.policy.AllowsAny(tableOf(t, c.acls...), alice(), read, topic), name)
	}
}

// DeleteAcls removes what a filter matches, so each field must narrow it.
func TestEachFieldOfAFilterMustMatch(t *testing.T) {
	binding := Binding{Pattern{Resource: topic, Name: "orders", Type: literal}, aliceReads}
	exact := Filter{Resource: topic, Name: new("orders"), Type: literal, Principal: new("User:alice"), Host: new("*"), Operation: read, Permission: allow}
	assert.True(t, exact.Matches(binding))
	for field, change := range map[string]func(*Filter){
		"resource":        func(f *Filter) { f.Resource = kmsg.ACLResourceTypeGroup },
		"name":            func(f *Filter) { f.Name = new("order") },
		"pattern type":    func(f *Filter) { f.Type = prefixed },
		"name with MATCH": func(f *Filter) { f.Name, f.Type = new("orders2"), kmsg.ACLResourcePatternTypeMatch },
		"principal":       func(f *Filter) { f.Principal = new("User:*") },
		"host":            func(f *Filter) { f.Host = new("10.0.0.1") },
		"operation":       func(f *Filter) { f.Operation = kmsg.ACLOperationAll },
		"permission":      func(f *Filter) { f.Permission = deny },
	} {
		other := exact
		change(&other)
		assert.False(t, other.Matches(binding), field)
	}
}

func TestAFilterNamesPatternsOnlyWithANameAndAResourceType(t *testing.T) {
	assert.Nil(t, Filter{Resource: topic, Type: literal}.Patterns())
	assert.Nil(t, Filter{Resource: kmsg.ACLResourceTypeAny, Name: new("orders"), Type: literal}.Patterns())
	assert.Nil(t, Filter{Resource: kmsg.ACLResourceTypeUnknown, Name: new("orders"), Type: literal}.Patterns())
}

func TestToolsGrantOnlyTheOperationsOfAResourceType(t *testing.T) {
	const group, transaction = kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId
	assert.True(t, Grantable(transaction, kmsg.ACLOperationWrite))
	assert.True(t, Grantable(transaction, kmsg.ACLOperationAll))
	assert.False(t, Grantable(transaction, kmsg.ACLOperationAlterConfigs))
	assert.True(t, Grantable(group, kmsg.ACLOperationAlterConfigs))
	assert.True(t, Grantable(group, kmsg.ACLOperationDescribeConfigs))
	assert.False(t, Grantable(group, kmsg.ACLOperationWrite))
}

func TestProtocolNamesAreSpeltAsInZnodes(t *testing.T) {
	assert.Equal(t, "AlterConfigs", Word("ALTER_CONFIGS"))
	assert.Empty(t, Word(""))
}
