package elr

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/zkstate"
)

func TestTheExampleOfTheFormatPage(t *testing.T) {
	page, err := os.ReadFile("../extension/FORMAT.md")
	require.NoError(t, err)
	example := regexp.MustCompile("```limit\n(.*)\n").FindSubmatch(page)[1]
	want := &Limit{Offset: 10, LastEpoch: 2, LogStart: 3, HighWatermark: 8, Replicas: []int32{2}, BrokerEpoch: 77, Controller: 5}
	assert.Equal(t, want, InState(example))
	assert.Equal(t, want, InTags(new(want.Tags())))

	state, err := zkstate.DecodePartitionState(example)
	require.NoError(t, err)
	assert.Nil(t, InState(state.Encode()), "other writers drop the limit")
	assert.Equal(t, string(example), string(want.AddToState(state.Encode())))
}

func TestAnInvalidLimitCountsAsAbsent(t *testing.T) {
	for _, text := range []string{"", "null", "{}", `{"offset":5`, `{"offset":"5"}`, `{"offset":5,"log_start":6}`, `{"offset":5,"high_watermark":6}`,
		`{"offset":-1,"log_start":-1}`} {
		assert.Nil(t, decode([]byte(text)), text)
	}
}
