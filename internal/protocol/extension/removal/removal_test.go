package removal

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func fieldOf(tags *kmsg.Tags) (data string) {
	tags.Each(func(_ uint32, value []byte) { data = string(value) })
	return data
}

func TestTheExampleOnThePageIsWhatIsSent(t *testing.T) {
	page, err := os.ReadFile("../FORMAT.md")
	require.NoError(t, err)
	req := &kmsg.UpdateMetadataRequest{TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: "payments"}}}
	sent := Request{Removed: []Topic{TopicOf("orders", [16]byte{15: 7})}, Whole: true}
	sent.Attach(req)
	assert.Equal(t, sent, InRequest(req))

	resp := &kmsg.UpdateMetadataResponse{}
	ResponseTo(req, []Cached{{TopicOf("payments", [16]byte{1}), 6}, {TopicOf("staging", [16]byte{}), 3}}).Attach(resp)
	assert.Equal(t, []Cached{{Topic{Name: "staging"}, 3}}, InResponse(resp).Others)
	assert.Contains(t, string(page), "```removal\n> "+fieldOf(&req.UnknownTags)+"\n< "+fieldOf(&resp.UnknownTags)+"\n```")
}

func TestAMalformedFieldRemovesNothing(t *testing.T) {
	req := &kmsg.UpdateMetadataRequest{}
	req.UnknownTags.Set(tag, []byte(`{"removed":[{"topic":"orders","topic_id":7}]}`))
	assert.Zero(t, InRequest(req))
}

func TestALaterTopicOfTheSameNameDoesNotMatch(t *testing.T) {
	removed := TopicOf("orders", [16]byte{1})
	assert.True(t, removed.Matches([16]byte{1}))
	assert.True(t, removed.Matches([16]byte{}))
	assert.False(t, removed.Matches([16]byte{2}))
	assert.False(t, TopicOf("orders", [16]byte{}).Matches([16]byte{2}))
}
