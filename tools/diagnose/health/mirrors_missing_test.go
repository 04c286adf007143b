package health

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/comparison"
)

func TestWhatAStandbyLacksIsAWarningOnlyIfItBlocksApplications(t *testing.T) {
	s := mirroredCluster()
	s.Mirrors[0].Sync.Missing = comparison.Differences{
		{Kind: comparison.Login, Effect: comparison.Closes, Text: "no user", Fix: comparison.AddUser("a b", nil)},
		{Kind: comparison.ReadAccess, Effect: comparison.Closes, Text: "read-only", MayBeIntended: true, Fix: &comparison.Fix{Name: "acl add"}},
		{Kind: comparison.ReadAccess, Effect: comparison.Unknown, Text: "denied", Fix: &comparison.Fix{Name: "acl add", Source: "east:9092"}},
	}
	d := doctor{s: s, Connection: Connection{Bootstrap: "west:9092"}}
	got := map[string][]string{}
	for _, f := range mirrorFindings(s) {
		d.mirrorRemedy(&f)
		got[f.Rule] = append(f.Subjects, f.Commands...)
	}
	assert.Equal(t, map[string][]string{
		"mirror_not_ready":      {"no user", "barnabas user add --bootstrap-server west:9092 'a b'"},
		"mirror_access_differs": {"read-only"},
		"mirror_access_unknown": {"denied", "barnabas acl add --bootstrap-server east:9092"},
	}, got)
}

func TestMissingUsersComeFirst(t *testing.T) {
	s := mirroredCluster()
	s.Mirrors[0].Sync.Missing = comparison.Differences{
		{Kind: comparison.ReadAccess, Effect: comparison.Closes, Text: "no ACL", Fix: &comparison.Fix{Name: "acl add"}},
		{Kind: comparison.Login, Effect: comparison.Closes, Text: "no user", Fix: comparison.AddUser("a", nil)},
	}
	f := doctor{s: s, Connection: Connection{Bootstrap: "west:9092"}}.remedy(mirrorFindings(s)[0])[0]
	assert.Equal(t, []string{"no user", "no ACL"}, f.Subjects)
	assert.Contains(t, f.Commands[0], "user add")
	assert.Regexp(t, "mirror status.*-o json", f.Advice)
}

func TestOnlyADeniedSyncIsBlamedOnAnACL(t *testing.T) {
	advice := func(failure string) string {
		s := mirroredCluster()
		s.Mirrors[0].Sync.Errors = []string{failure}
		s.Mirrors[0].Sync.Succeeded = 0
		return doctor{s: s}.remedy(mirrorFindings(s)[0])[0].Advice
	}
	tooFew := advice("creating __consumer_offsets: Replication factor: 3 larger than available brokers: 2")
	assert.NotContains(t, tooFew, "ACL")
	assert.Contains(t, tooFew, "Start enough brokers")
	assert.NotContains(t, advice("connection refused"), "ACL")
	assert.Contains(t, advice("GROUP_AUTHORIZATION_FAILED"), "ACL")
}
