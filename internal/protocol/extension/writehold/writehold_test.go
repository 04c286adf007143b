package writehold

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

func TestTheFieldsAreAsDocumented(t *testing.T) {
	page, err := os.ReadFile("../FORMAT.md")
	require.NoError(t, err)
	req, resp := &kmsg.LeaderAndISRRequest{}, &kmsg.LeaderAndISRResponse{}
	request := Request{Hold: []Hold{{"orders", 1, 7, 2}}, Release: []Partition{{"orders", 3}}}
	response := Response{Behind: []Partition{{"orders", 1}}}
	request.Attach(req)
	response.Attach(resp)
	assert.Equal(t, &request, InRequest(req))
	assert.Equal(t, &response, InResponse(resp))
	assert.Contains(t, string(page), "```writehold\n> "+fieldOf(&req.UnknownTags)+"\n< "+fieldOf(&resp.UnknownTags)+"\n```")
}

func TestAMalformedFieldCountsAsAbsent(t *testing.T) {
	req := &kmsg.LeaderAndISRRequest{}
	req.UnknownTags.Set(tag, []byte(`{"hold":[{"topic":7}]}`))
	assert.Nil(t, InRequest(req))
}
