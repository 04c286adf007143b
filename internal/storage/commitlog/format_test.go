package commitlog

import (
	"encoding/hex"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/commitlog/internal/segmentindex"
)

// examples are the indented blocks of FORMAT.md, by the heading above them.
func examples(t *testing.T) map[string]string {
	data, err := os.ReadFile("FORMAT.md")
	require.NoError(t, err)
	out := map[string]string{}
	heading := ""
	for line := range strings.SplitSeq(string(data), "\n") {
		if rest, ok := strings.CutPrefix(line, "## "); ok {
			heading = rest
		}
		if rest, ok := strings.CutPrefix(line, "    "); ok && !strings.HasPrefix(rest, " ") {
			out[heading] += rest + "\n"
		}
	}
	return out
}

func TestTheExamplesOfTheFormatPageDecodeToWhatItSays(t *testing.T) {
	all := examples(t)
	bytesOf := func(heading string) []byte {
		data, err := hex.DecodeString(strings.NewReplacer(" ", "", "\n", "").Replace(all[heading]))
		require.NoError(t, err)
		require.NotEmpty(t, data, heading)
		return data
	}
	index := bytesOf("BASE.index")
	offset, pos := segmentindex.OffsetEntry(index, 388)
	require.Equal(t, []int64{437, 4165}, []int64{offset, pos})
	offset, pos = segmentindex.OffsetEntry(index[segmentindex.OffsetEntryBytes:], 388)
	require.Equal(t, []int64{485, 8265}, []int64{offset, pos})
	times := bytesOf("BASE.timeindex")
	require.Len(t, times, 3*segmentindex.TimeEntryBytes)
	ts, offset := segmentindex.TimeEntry(times[2*segmentindex.TimeEntryBytes:], 388)
	require.Equal(t, []int64{0x1a2295c24eb, 492}, []int64{ts, offset})
	aborted, err := segment.ParseAborted("page", bytesOf("BASE.txnindex"), 388)
	require.NoError(t, err)
	require.Equal(t, []fileformat.AbortedTxn{{ProducerID: 1, First: 410, Last: 450, Stable: 451}}, aborted)
	var producers producerstate.State
	require.NoError(t, producers.Load(producerstate.InMemory(bytesOf("OFFSET.snapshot")), 0, producerstate.KeepAll))
	snapshot := slices.Collect(producers.View().All())
	require.Len(t, snapshot, 1)
	last, _ := snapshot[0].Last()
	require.Equal(t, []int64{1, 0, 189, 193, 164}, []int64{
		snapshot[0].ID, int64(snapshot[0].Epoch), int64(last.LastSeq), last.LastOffset, snapshot[0].TxnStart,
	})
	epochs, err := leaderepoch.Parse([]byte(all["leader-epoch-checkpoint"]))
	require.NoError(t, err)
	require.Equal(t, leaderepoch.List{{Epoch: 0, Start: 0}, {Epoch: 3, Start: 17}}, epochs)
	offsets, err := parseOffsetCheckpoint([]byte(all["The offset checkpoints"]))
	require.NoError(t, err)
	require.Equal(t, map[topicref.TopicPartition]int64{{Topic: "compacted", Partition: 0}: 1200, {Topic: "txn", Partition: 0}: 493}, offsets)
	id, err := fileformat.ParsePartitionMetadata([]byte(all["partition.metadata"]))
	require.NoError(t, err)
	require.Equal(t, "AfCbXWjdQMKqwpP2LxO3OQ", topicref.TopicID(id).String())
}

// parseOffsetCheckpoint parses an offset checkpoint.
func parseOffsetCheckpoint(data []byte) (map[topicref.TopicPartition]int64, error) {
	offsets := map[topicref.TopicPartition]int64{}
	err := fileformat.ParseOffsets(data, func(topic string, partition int32, offset int64) {
		offsets[topicref.TopicPartition{Topic: topic, Partition: partition}] = offset
	})
	if err != nil {
		return nil, err
	}
	return offsets, nil
}
