package logreport

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

func TestDamagedPartitionsAreEncodedAsTheFormatPageSays(t *testing.T) {
	text, err := os.ReadFile("../FORMAT.md")
	require.NoError(t, err)
	_, example, _ := strings.Cut(strings.ReplaceAll(string(text), " ", ""), "```damaged\n<")
	example, _, _ = strings.Cut(example, "\n")
	field, err := hex.DecodeString(example)
	require.NoError(t, err)

	p := topicref.TopicPartition{Topic: "orders", Partition: 3}
	var want, got kmsg.LeaderAndISRResponse
	want.UnknownTags.Set(damageTag, field)
	NameDamaged(&got, []topicref.TopicPartition{p})
	require.Equal(t, want, got)
	require.Equal(t, map[topicref.TopicPartition]bool{p: true}, NamedDamaged(&got))
	for n := range field {
		got.UnknownTags.Set(damageTag, field[:n])
		require.Nil(t, NamedDamaged(&got), "%d bytes", n)
	}
}

func TestOnlyAControllerThatSaysSoReplacesDamagedLeaders(t *testing.T) {
	var req, want kmsg.LeaderAndISRRequest
	require.False(t, AskedForDamage(&req))
	AskForDamage(&req)
	want.UnknownTags.Set(0x4243, []byte{1})
	require.Equal(t, want, req)
	require.True(t, AskedForDamage(&req))
}
