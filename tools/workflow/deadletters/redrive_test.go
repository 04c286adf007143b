package deadletters

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
)

func TestADeniedRedriveNamesTheMissingACL(t *testing.T) {
	err := explainDenial(kerr.ClusterAuthorizationFailed, "jobs")
	assert.ErrorContains(t, err, "needs Write on topic jobs")
	assert.ErrorIs(t, err, kerr.ClusterAuthorizationFailed)
	assert.Equal(t, kerr.MessageTooLarge, explainDenial(kerr.MessageTooLarge, "jobs"))
}

// limited is a table whose topic has max.message.bytes.
type limited struct {
	table
	maxBytes *string
}

func (s limited) TopicConfig(context.Context, string) ([]cluster.DescribedSetting, error) {
	return []cluster.DescribedSetting{{Name: "cleanup.policy", Value: new("delete")}, {Name: "max.message.bytes", Value: s.maxBytes}}, nil
}

func TestAPreviewCountsTheRecordsAboveMaxMessageBytes(t *testing.T) {
	dead := &kgo.Record{Value: make([]byte, 2000)}
	for maxBytes, want := range map[*string]int{new("1000"): 1, new("3000"): 0, nil: 0} {
		src := limited{table{site: site{letter: letterFor("0", dead.Value), aclErr: kerr.SecurityDisabled}, log: []*kgo.Record{dead}}, maxBytes}
		dead.Key = src.letter.Key
		topic := src.open()
		topic.src = src
		tally, err := topic.Preview(t.Context(), "")
		require.NoError(t, err)
		assert.Equal(t, 1, tally.Sent["jobs"])
		assert.Equal(t, want, tally.Oversized["jobs"])
	}
}
