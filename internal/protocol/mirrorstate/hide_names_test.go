package mirrorstate

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/comparison"
)

func TestHiddenTopicsKeepTheirStatus(t *testing.T) {
	shared := &Sync{Errors: []string{"topic secret: denied", `group "secret team": denied`}, Conflicts: []Skipped{{"secret_a", "it collides with topic secret.a"}}}
	o := Overview{Origins: map[string]Origin{"secret": {}, "open": {}}, Mirrors: []Status{{
		Definition: Definition{Topics: Selection{Include: []string{"secret", ".*"}}}, Sync: shared,
		Copies: []TopicStatus{{Topic: "open"}, {Topic: "secret", Partitions: []PartitionStatus{{Topic: "secret", Error: "secret-0 is full", Stop: &Stop{}}}}},
	}}}
	o.Mirrors[0].Copies[0].Report = &Report{Differences: comparison.Differences{{Topic: "open", Group: "secret", Text: "group secret is behind"}}}
	o.HideNames(func(_ kmsg.ACLResourceType, name string) bool { return name == "open" })
	text, err := json.Marshal(o)
	require.NoError(t, err)
	assert.NotContains(t, string(text), "secret")
	assert.Equal(t, "open", o.Mirrors[0].Copies[0].Topic)
	assert.Equal(t, Stopped, o.Mirrors[0].Copies[1].Partitions[0].Condition())
	assert.Equal(t, "topic secret: denied", shared.Errors[0])
}

func TestNamesInMessagesKeepTheirFormAndAreHidden(t *testing.T) {
	text := NamedTopic("a.b-c") + ": " + NamedGroup(`my "team"`) + " reads " + NamedTopic("d")
	assert.Equal(t, `topic a.b-c: group "my \"team\"" reads topic d`, text)
	h := nameHider{func(kmsg.ACLResourceType, string) bool { return false }, map[string]string{}}
	assert.Equal(t, `topic (hidden 1): group "(hidden 2)" reads topic (hidden 3)`, h.text(text))
}
