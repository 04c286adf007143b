package tier

import (
	"encoding/hex"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// testdata/kafka-3.9.1.txt has the output of Kafka's RemoteLogMetadataSerde for the records below,
// and of RemoteLogMetadataTopicPartitioner for a topic id, a partition and a partition count.
func TestRecordsAndPartitionsAreKafkas(t *testing.T) {
	p := Partition{"orders", ID{1}, 3}
	records := map[string]Record{
		"add": {AddSegment, p, Segment{ID: ID{2}, Start: 100, End: 200, MaxTimestamp: 1700, Time: 1800, Size: 4096, Broker: 7,
			Epochs: Epochs{{2, 100}, {5, 150}}}},
		"update":    {UpdateSegment, p, Segment{ID: ID{2}, Time: 1800, Broker: 7, Custom: []byte{9, 8}, State: CopyFinished}},
		"partition": {DeletePartition, p, Segment{Time: 1800, Broker: 7, State: 2}},
	}
	text, err := os.ReadFile("testdata/kafka-3.9.1.txt")
	require.NoError(t, err)
	require.Equal(t, 23, strings.Count(string(text), "\n"))
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		value, err := hex.DecodeString(fields[1])
		require.NoError(t, err)
		want, isRecord := records[fields[0]]
		if !isRecord {
			var index, count, result int32
			_, err := fmt.Sscan(strings.Join(fields[2:], " "), &index, &count, &result)
			require.NoError(t, err)
			assert.Equal(t, result, Partition{TopicID: ID(value), Index: index}.MetadataPartition(count), line)
			continue
		}
		assert.Equal(t, value, want.Encode())
		withTag := append(value[:len(value)-1:len(value)-1], 1, 0, 1, 1)
		for _, value := range [][]byte{value, withTag} {
			got, err := Decode(value)
			require.NoError(t, err)
			assert.Equal(t, want, got)
		}
		for n := range value {
			_, err := Decode(value[:n])
			assert.Error(t, err, "%d bytes of %s", n, fields[0])
			value[n] ^= 0xff
			if r, err := Decode(value); err == nil { // Whatever is accepted must be safe to apply.
				s := finished()
				s.Apply(r)
				s.Cleanup(logOf(0, 0, 500, first), 0, notOwn)
			}
			value[n] ^= 0xff
		}
	}
}
