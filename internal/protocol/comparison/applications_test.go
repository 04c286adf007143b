package comparison

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhichPrincipalsCountAsMirrorsOrBackups(t *testing.T) {
	const configs, groups = "b describe-configs topic *", "b describe group *"
	for name, c := range map[string]struct {
		access Access
		want   bool
	}{
		"a backup's rights":        {acls("b read topic *", configs, groups), true},
		"it is denied Write":       {acls(configs, groups, "!b write topic *"), true},
		"it describes no group":    {acls(configs, "b describe topic *", "b delete group *"), false},
		"it reads no topic config": {acls(groups, "b describe-configs group *", "b read topic *"), false},
		"it writes":                {acls(configs, groups, "b write topic t"), false},
		"it has All on a resource": {acls(configs, groups, "b all topic t"), false},
		"it joins a group":         {acls(configs, groups, "b read group g"), false},
		"all principals may write": {acls(configs, groups, "* write topic t"), false},
	} {
		assert.Equal(t, c.want, copiersOf(c.access.ACLs, "")["User:b"], name)
	}
}

// applicationsOf returns what the ACLs of both sides tell of the clients of topic t, which group g reads.
func applicationsOf(originalACLs, copiedACLs Access) applications {
	original := side("t", 0, 9, 5)
	original.Access = originalACLs
	return newComparer(original, Side{Access: copiedACLs}, Options{}).findApplications()
}

func TestWhichGrantsApplicationsNeed(t *testing.T) {
	const writes, id = "User:a lacks Write on topic t", "User:a lacks Write on transactional-id x"
	for name, c := range map[string]struct {
		access Access
		want   []string
	}{
		"All is Read and Write":  {acls("a all topic t"), []string{"User:a lacks Read on topic t", writes}},
		"two ACLs for one grant": {acls("a write topic t", "a write topic *"), []string{writes}},
		"a writer's id":          {acls("a write topic t", "a write transactional-id x"), []string{writes, id}},
		"an id that is denied":   {acls("a write topic t", "!a write transactional-id x"), []string{writes}},
		"an id without a writer": {acls("* write transactional-id x", "a write transactional-id x"), nil},
		"an id for all principals": {acls("a write topic t", "* write transactional-id x"),
			[]string{writes, "User:* lacks Write on transactional-id x"}},
		"all principals write": {acls("* write topic t", "a write transactional-id x"),
			[]string{"User:* lacks Write on topic t", id}},
		"an ACL for another operation": {acls("* write topic t", "a describe topic t"),
			[]string{"User:* lacks Write on topic t"}},
	} {
		var got []string
		for _, g := range applicationsOf(c.access, acls()).grants {
			got = append(got, g.describeLack())
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestAnyUserMayBeAClientUnlessACLsNameAllClients(t *testing.T) {
	partlyRead := acls("a read topic t")
	partlyRead.Err = assert.AnError
	assert.False(t, applicationsOf(acls("a read topic t"), acls()).unnamed)
	assert.True(t, applicationsOf(acls(), acls()).unnamed)
	assert.True(t, applicationsOf(acls("* read topic t"), acls()).unnamed)
	assert.True(t, applicationsOf(acls("* write topic t"), acls()).unnamed)
	assert.True(t, applicationsOf(partlyRead, acls()).unnamed)
}

func TestAReaderMayBeACopierOnlyIfItCanJoinNoGroup(t *testing.T) {
	for groupACL, want := range map[string]bool{
		"a read group other":     false,
		"* read group other":     false,
		"a describe group other": true,
		"b read group other":     true,
	} {
		access := acls("a read topic t", groupACL)
		reader := subjectOf(access.ACLs[0]).Principal
		assert.Equal(t, want, applicationsOf(access, acls()).mayBeCopier(reader), groupACL)
	}
}

func TestACopyIsReadOnlyIfACLsLetSomeReadItAndNoneWrite(t *testing.T) {
	original := acls("a read topic t", "a read group g", "b write topic t")
	open := acls()
	open.AllowUnlisted = new(true)
	for name, c := range map[string]struct {
		copied Access
		want   bool
	}{
		"only the reader's ACL":    {acls("a read topic t"), true},
		"the writer is denied":     {acls("a read topic t", "!b write topic t"), true},
		"the reader may write too": {acls("a all topic t"), true},
		"the writer's ACL":         {acls("a read topic t", "b write topic t"), false},
		"only the group's ACL":     {acls("a read group g"), false},
		"no ACL":                   {open, false},
	} {
		assert.Equal(t, c.want, applicationsOf(original, c.copied).readOnly, name)
	}
}
