package partitions

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/tooltest"
)

func TestOffsetsToDeleteAreReadStrictly(t *testing.T) {
	for text, want := range map[string]string{
		`{}`:            "Missing partitions field",
		`{"version":3}`: "Not supported version field value 3",
		`{"partitions":[{"topic":"t","partition":0}]}`:                                                   "No such field exists: `offset` at partitions[0]",
		`{"partitions":[{"topic":"t","partition":0,"offset":-2}]}`:                                       "Expected a whole number from -1 to 9223372036854775807 at partitions[0].offset, but it is -2",
		`{"partitions":[{"topic":"t","partition":0,"offset":1},{"topic":"t","partition":0,"offset":2}]}`: "Offset json file contains duplicate topic partitions: t-0",
	} {
		v, err := cli.ParseJSON([]byte(text))
		require.NoError(t, err)
		_, _, err = readOffsetsToDelete(v)
		assert.EqualError(t, err, want)
	}
}

func TestARefusedDeletionFails(t *testing.T) {
	server := tooltest.ScriptedBroker(t, func() []kmsg.MetadataResponseTopic {
		return []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{{Leader: 0}}}}
	}, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind()
		if deleted, ok := resp.(*kmsg.DeleteRecordsResponse); ok {
			const offsetOutOfRange = 1
			deleted.Topics = []kmsg.DeleteRecordsResponseTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsResponseTopicPartition{{ErrorCode: offsetOutOfRange}}}}
		}
		return resp
	})
	args := []string{"--bootstrap-server", server, "--offset-json-file", tooltest.TempFile(t, `{"version":1,"partitions":[{"topic":"t","partition":0,"offset":999}]}`)}
	var out strings.Builder
	assert.Equal(t, 1, DeleteRecords(args, nil, &out, io.Discard))
	assert.Contains(t, out.String(), "OffsetOutOfRangeException")
	t.Setenv("BARNABAS_STRICT", "0")
	assert.Zero(t, DeleteRecords(args, nil, io.Discard, io.Discard))
}
