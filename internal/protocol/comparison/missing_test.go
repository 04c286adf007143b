package comparison

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

// acls parses lines of the form "[!]USER[@HOST] OPERATION TYPE NAME[+]", where ! denies and + is a prefix.
func acls(lines ...string) (a Access) {
	for _, line := range lines {
		words := strings.Fields(line)
		b := acl.Binding{Pattern: acl.Pattern{Type: kmsg.ACLResourcePatternTypeLiteral}, Entry: acl.Entry{Host: "*", Permission: kmsg.ACLPermissionTypeAllow}}
		user, denied := strings.CutPrefix(words[0], "!")
		if denied {
			b.Permission = kmsg.ACLPermissionTypeDeny
		}
		user, host, hasHost := strings.Cut(user, "@")
		if hasHost {
			b.Host = host
		}
		b.Principal = "User:" + user
		b.Operation, _ = kmsg.ParseACLOperation(words[1])
		b.Resource, _ = kmsg.ParseACLResourceType(words[2])
		b.Name = strings.TrimSuffix(words[3], "+")
		if b.Name != words[3] {
			b.Type = kmsg.ACLResourcePatternTypePrefixed
		}
		a.ACLs = append(a.ACLs, b)
	}
	a.AllowUnlisted = new(false)
	return a
}

func users(names ...string) Users {
	u := Users{Mechanisms: map[string][]string{}}
	for _, name := range names {
		u.Mechanisms[name] = []string{"SCRAM-SHA-512"}
	}
	return u
}

// lines marks what blocks no application with "note: ", and appends the fixes.
func lines(all Differences) (texts []string) {
	for _, d := range all {
		text := d.Text
		if !d.Blocks() {
			text = "note: " + text
		}
		if f := d.Fix; f != nil {
			text += " => " + strings.Join(strings.Fields(f.Source+" "+f.Name+" "+strings.Join(append(f.Flags, f.Operands...), " ")), " ")
		}
		texts = append(texts, text)
	}
	return texts
}

var east = Options{Source: Source{Bootstrap: "east:9092", Account: "User:mirror"}}

func TestMissingACLs(t *testing.T) {
	const reads, joins, writes = "app read topic t", "app read group g", "app write topic t"
	superUser := acls()
	superUser.SuperUsers = map[acl.Principal]bool{{Type: "User", Name: "app"}: true}
	for name, c := range map[string]struct {
		was, is Access
		want    []string
	}{
		"equal":                       {acls(reads, joins, writes), acls(reads, joins, writes), nil},
		"allowed by other patterns":   {acls(reads, joins, writes), acls("app all topic *", "* read group g+"), nil},
		"no authorizer here":          {acls(writes), Access{NoAuthorizer: true}, nil},
		"a super user here":           {acls(writes), superUser, nil},
		"denied at the source too":    {acls(writes, "!app write topic *"), acls(), nil},
		"the mirror's own account":    {acls("mirror read topic *"), acls(), nil},
		"other topics and their ids":  {acls("other write topic u", "other write transactional-id x", "other read group *"), acls(), nil},
		"unknown, and all is allowed": {Access{Err: ErrNoDescribe}, Access{NoAuthorizer: true}, nil},
		"no ACL at all": {acls("app write topic t+"), acls(),
			[]string{"User:app lacks Write on topic t => acl add --op=write User:app topic:t"}},
		"the group": {acls(reads, joins), acls(reads),
			[]string{"User:app lacks Read on group g => acl add --op=read User:app group:g"}},
		"a prefix of transactional ids": {acls(writes, "app write transactional-id till+"), acls(writes, "app write transactional-id till"),
			[]string{"User:app lacks Write on transactional-id till* => acl add --op=write --prefixed User:app transactional-id:till"}},
		"one of two writers": {acls(reads, writes, "b write topic t"), acls(reads, writes),
			[]string{"User:b lacks Write on topic t => acl add --op=write User:b topic:t"}},
		"a read-only standby": {acls(reads, joins, writes), acls(reads, joins),
			[]string{"note: User:app lacks Write on topic t; no application may write here => acl add --op=write User:app topic:t"}},
		"a deny here": {acls(writes), acls(writes, "!* write topic *"),
			[]string{"note: User:app lacks Write on topic t, since an ACL denies it"}},
		"each site's hosts": {acls("app@10.0.0.1 write topic t"), acls("app@10.9.0.1 write topic t"),
			[]string{"note: User:app lacks Write on topic t from 10.0.0.1, but has it from other hosts => acl add --op=write --host=10.0.0.1 User:app topic:t"}},
		"a backup's account": {acls("b read topic *", "b describe-configs topic *", "b describe group *"), acls(), nil},
		"an application with a backup's rights": {acls("b write topic t", "b describe-configs topic *", "b describe group *"), acls(),
			[]string{"User:b lacks Write on topic t => acl add --op=write User:b topic:t"}},
		"a reader without a group": {acls("backup read topic *"), acls(),
			[]string{"note: User:backup lacks Read on topic t; it has no group, so it may be a backup or a mirror => acl add --op=read User:backup topic:t"}},
		"no authorizer at the source": {Access{NoAuthorizer: true}, acls(),
			[]string{"note: the source has no authorizer, so the ACLs that its applications need here are unknown"}},
		"denied to the account": {Access{Err: ErrNoDescribe}, acls(),
			[]string{"note: the ACLs could not be compared: the source's account lacks Describe on the cluster => east:9092 acl add --op=describe User:mirror cluster group:*"}},
	} {
		was, is := side("t", 0, 9, 5), side("t", 0, 9, 5)
		was.Access = c.was
		is.Access = c.is
		assert.Equal(t, c.want, lines(Missing(was, is, east)), name)
		assert.Subset(t, lines(Compare(was, is, east)), c.want, name)
	}
}

func TestMissingUsers(t *testing.T) {
	const lacks, fix = "user app has no password for SCRAM-SHA-512", " => user add --mechanism=SCRAM-SHA-512 app"
	writer, open := acls("app write topic t"), Access{NoAuthorizer: true}
	sha256 := Users{Mechanisms: map[string][]string{"app": {"SCRAM-SHA-256"}}}
	both := Users{Mechanisms: map[string][]string{"app": {"SCRAM-SHA-256", "SCRAM-SHA-512"}}}
	for name, c := range map[string]struct {
		access  Access
		was, is Users
		want    []string
	}{
		"equal":                      {writer, users("app"), users("app"), nil},
		"a user of other topics":     {writer, users("app", "other"), users("app"), nil},
		"the mirror's own account":   {open, users("mirror"), users(), nil},
		"unknown, and no SCRAM here": {writer, Users{Err: ErrNoDescribe}, Users{NoSCRAM: true}, nil},
		"absent":                     {writer, users("app"), users(), []string{lacks + fix}},
		"another mechanism":          {writer, users("app"), sha256, []string{lacks + fix}},
		"one of two mechanisms":      {writer, both, sha256, []string{"note: " + lacks + ", but has one for another mechanism" + fix}},
		"no SCRAM here":              {writer, users("app"), Users{NoSCRAM: true}, []string{"note: " + lacks + "; no listener accepts SCRAM here" + fix}},
		"no ACL names it":            {open, users("app"), users(), []string{"note: " + lacks + "; no ACL tells whether it uses these topics" + fix}},
		"it only copies":             {acls("app read topic t"), users("app"), users(), []string{"note: " + lacks + "; it has no group, so it may be a backup or a mirror" + fix}},
		"unknown": {writer, Users{Err: assert.AnError}, users(),
			[]string{"note: the SCRAM users could not be compared: " + assert.AnError.Error()}},
	} {
		was, is := side("t", 0, 9, 5), side("t", 0, 9, 5)
		was.Access = c.access
		is.Access = c.access
		was.Users = c.was
		is.Users = c.is
		assert.Equal(t, c.want, lines(Missing(was, is, east)), name)
	}
}

func TestADeadLetterTopicWithoutACLsMakesNoUserAnApplication(t *testing.T) {
	was, is := side("dlq.w", 0, 9, 5), side("dlq.w", 0, 9, 5)
	was.Users = users("other")
	assert.Len(t, Missing(was, is, east), 1)
	is.Queues = []Queue{{Group: "w", DeadLetterTopic: "dlq.w"}}
	assert.Empty(t, Missing(was, is, east))
}

func TestAReadOnlyStandbyNeedsNoProducersUser(t *testing.T) {
	was, is := side("t", 0, 9, 5), side("t", 0, 9, 5)
	was.Access = acls("app write topic t", "app write transactional-id x", "reader read topic t")
	is.Access = acls("reader read topic t")
	was.Users = users("app")
	found := Missing(was, is, east)
	assert.Len(t, found, 3)
	for _, d := range found {
		assert.False(t, d.Blocks(), d.Text)
	}
}

func TestMissingPartsOfAQueue(t *testing.T) {
	for name, c := range map[string]struct {
		queue Queue
		want  string
	}{
		"whole":          {Queue{}, "^$"},
		"unserved":       {Queue{Unserved: true, ConfigsDenied: true}, `^share group "w" is not copied[^\n]*$`},
		"configs":        {Queue{ConfigsDenied: true}, "^the configs .* => east:9092 acl add --op=describe-configs User:mirror group:w$"},
		"redrive":        {Queue{RedriveDenied: true}, "^the redrive position .* => east:9092 acl add --op=describe User:mirror group:w.barnabas-redrive$"},
		"absent topic":   {Queue{DeadLetters: LettersAbsent}, "^dlq.w, .* does not exist here"},
		"read-only copy": {Queue{DeadLetters: LettersReadOnly}, "^note: dlq.w, .* stays read-only"},
		"own topic":      {Queue{DeadLetters: LettersOwn}, "^note: dlq.w, .* letters are not copied"},
		"unknown topic":  {Queue{DeadLetters: LettersUnknown}, "^note: dlq.w, .* could not be looked up"},
	} {
		c.queue.Group = "w"
		c.queue.DeadLetterTopic = "dlq.w"
		assert.Regexp(t, c.want, strings.Join(lines(Missing(Side{}, Side{Queues: []Queue{c.queue}}, east)), "\n"), name)
	}
}
