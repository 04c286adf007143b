package comparison

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheEffectOfAChangeOfReadAccess(t *testing.T) {
	byDefault := permission{allowed: true}
	byACL := permission{allowed: true, byACL: true}
	denied := permission{}
	unknown := permission{unknown: true}
	for name, c := range map[string]struct {
		change readChange
		want   Effect
	}{
		"allowed on both sides":     {readChange{original: byACL, copied: byDefault}, Harmless},
		"denied on both sides":      {readChange{original: denied, copied: denied}, Harmless},
		"no ACL on either side":     {readChange{original: unknown, copied: unknown}, Harmless},
		"unknown in the original":   {readChange{original: unknown, copied: denied}, Unknown},
		"unknown in the copy":       {readChange{original: byACL, copied: unknown}, Unknown},
		"gained":                    {readChange{original: denied, copied: byACL}, Opens},
		"gained as a super user":    {readChange{original: denied, copied: byDefault, superUserOfCopy: true}, Harmless},
		"a default is lost":         {readChange{original: byDefault, copied: denied}, Closes},
		"an ACL is left to Missing": {readChange{original: byACL, copied: denied}, Harmless},
	} {
		assert.Equal(t, c.want, c.change.effect(), name)
	}
}

func TestAHostIsNamedOnlyIfItsAccessDiffersFromThatOfAnyHost(t *testing.T) {
	original := side("t", 0, 9, -1)
	original.Access = acls()
	copied := side("t", 0, 9, -1)
	copied.Access = acls("a read topic t", "b@10.0.0.1 read topic t")
	assert.Equal(t, []string{
		"User:a may read topic t, and could not before",
		"User:b from 10.0.0.1 may read topic t, and could not before",
	}, lines(Compare(original, copied, Options{})))
}

func TestReadAccessWithoutACLsDependsOnEachSidesDefault(t *testing.T) {
	const gains, loses = "User:* may read topic t, and could not before", "User:* may not read topic t, and could before"
	const unknown = "note: topic t has no ACL on one side, where allow.everyone.if.no.acl.found decides who may read it"
	open := Access{AllowUnlisted: new(true)}
	for name, c := range map[string]struct {
		original, copied Access
		want             []string
	}{
		"the copy allows everyone":      {acls(), open, []string{gains}},
		"the copy has no authorizer":    {acls(), Access{NoAuthorizer: true}, []string{gains}},
		"the original allows everyone":  {open, acls(), []string{loses}},
		"the copy's default is unknown": {acls("a read topic t"), Access{}, []string{unknown}},
		"the copy's ACLs are unknown": {open, Access{Err: assert.AnError},
			[]string{"note: the ACLs could not be compared: " + assert.AnError.Error()}},
	} {
		original := side("t", 0, 9, -1)
		original.Access = c.original
		copied := side("t", 0, 9, -1)
		copied.Access = c.copied
		assert.Equal(t, c.want, lines(Compare(original, copied, Options{})), name)
	}
}

func TestChangedAccessToAGroupNamesTheGroup(t *testing.T) {
	original := side("t", 0, 9, 5)
	original.Access = acls("a read topic t", "a read group g")
	copied := side("t", 0, 9, 5)
	copied.Access = acls("a read topic t", "b read group g")
	found := Compare(original, copied, Options{})
	assert.Equal(t, []Effect{Opens, Closes}, effects(found))
	for _, d := range found {
		assert.Equal(t, "g", d.Group, d.Text)
	}
}
