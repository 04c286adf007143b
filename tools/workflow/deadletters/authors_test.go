package deadletters

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// site has one record in "jobs", and one letter in "dlq.jobs".
type site struct {
	Source
	letter        *kgo.Record
	acls          []acl.Binding
	aclErr        error
	allowEveryone bool
}

func (s site) Read(_ context.Context, _ int32, p plan.Partition, from int64, _ int32) (cluster.Piece, error) {
	switch {
	case p.Topic == "dlq.jobs":
		return cluster.Piece{Records: []*kgo.Record{s.letter}, Next: 1}, nil
	case from != 0:
		return cluster.Piece{}, kerr.OffsetOutOfRange
	}
	return cluster.Piece{Records: []*kgo.Record{{Value: []byte("real")}}, Next: 1}, nil
}

func (site) Offsets(context.Context, []plan.Partition, int64) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	return map[plan.Partition]int64{{Topic: "jobs"}: 0}, nil, nil
}

func (site) Aborted(context.Context, int32, plan.Partition, []int64) (map[int64]bool, error) {
	return nil, nil
}

func (site) TopicConfig(context.Context, string) ([]cluster.DescribedSetting, error) {
	return []cluster.DescribedSetting{{Name: "cleanup.policy", Value: new("delete")}}, nil
}

func (s site) ACLs(context.Context, acl.Filter) ([]acl.Binding, error) { return s.acls, s.aclErr }

func (s site) ACLPolicy(context.Context) (cluster.ACLPolicy, error) {
	return cluster.ACLPolicy{UnlistedKnown: !s.allowEveryone}, nil
}

func (s site) open() *Topic {
	jobs, letters := plan.Partition{Topic: "jobs"}, plan.Partition{Topic: "dlq.jobs"}
	return &Topic{Name: letters.Topic, Group: "workers", src: s, leaders: map[plan.Partition]int32{jobs: 1, letters: 1},
		consumed: map[string]bool{jobs.Topic: true}, ends: map[plan.Partition]int64{letters: 1},
		fetched: map[plan.Partition]fetched{}, authors: map[string]authors{}, policies: map[string]policy{}, keys: map[plan.Partition]*keyIndex{}}
}

func letterFor(offset string, value []byte) *kgo.Record {
	r := &kgo.Record{Value: value}
	for key, value := range map[string]string{sharestate.HeaderGroup: "workers", sharestate.HeaderTopic: "jobs",
		sharestate.HeaderPartition: "0", sharestate.HeaderOffset: offset} {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return r
}

// allow reads ACLs such as "app dlq.jobs": Write on a topic, or ClusterAction on the cluster.
func allow(lines ...string) (all []acl.Binding) {
	for _, line := range lines {
		user, name, _ := strings.Cut(line, " ")
		b := acl.Binding{
			Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: name, Type: kmsg.ACLResourcePatternTypeLiteral},
			Entry:   acl.Entry{Principal: "User:" + user, Host: "*", Operation: kmsg.ACLOperationWrite, Permission: kmsg.ACLPermissionTypeAllow},
		}
		if name == acl.ClusterName {
			b.Resource = kmsg.ACLResourceTypeCluster
			b.Operation = kmsg.ACLOperationClusterAction
		}
		all = append(all, b)
	}
	return all
}

func TestALetterGivesItsAuthorNoAccess(t *testing.T) {
	const always, byChoice, never = "always", "by choice", "never"
	outcome := func(s site, letter *kgo.Record) string {
		s.letter = letter
		for _, try := range []struct {
			choice  Choice
			outcome string
		}{{"", always}, {Send, byChoice}} {
			tally, err := s.open().Preview(t.Context(), try.choice)
			require.NoError(t, err)
			if tally.Sent["jobs"] > 0 {
				return try.outcome
			}
		}
		return never
	}
	for name, c := range map[string]struct {
		site              site
		original, content string // whether a letter sends the topic's record, and its own content
	}{
		"no authorizer":             {site{aclErr: kerr.SecurityDisabled}, always, always},
		"the ACLs cannot be read":   {site{aclErr: kerr.ClusterAuthorizationFailed}, always, byChoice},
		"only brokers write":        {site{acls: allow("broker dlq.jobs", "broker kafka-cluster", "shop jobs")}, always, byChoice},
		"a writer of both":          {site{acls: allow("app dlq.jobs", "app jobs")}, always, byChoice},
		"a writer of letters alone": {site{acls: allow("app dlq.jobs", "shop jobs")}, byChoice, never},
		"everyone writes letters":   {site{acls: allow("shop jobs"), allowEveryone: true}, byChoice, never},
	} {
		assert.Equal(t, c.original, outcome(c.site, letterFor("0", []byte("real"))), "%s: a true copy", name)
		assert.Equal(t, c.original, outcome(c.site, letterFor("0", nil)), "%s: no copy", name)
		assert.Equal(t, c.content, outcome(c.site, letterFor("0", []byte("made up"))), "%s: another record at the offset", name)
		assert.Equal(t, c.content, outcome(c.site, letterFor("7", []byte("made up"))), "%s: no record at the offset", name)
	}
}

func TestAFailedReadOfTheACLsStopsARedrive(t *testing.T) {
	_, err := site{letter: letterFor("0", nil), aclErr: kerr.RequestTimedOut}.open().Preview(t.Context(), Send)
	assert.ErrorIs(t, err, kerr.RequestTimedOut)
}
