package records

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/plan"
)

// stored is a topic of two partitions with numbered records, the odd ones in partition 1.
func stored(n int) (*consoletest.Fake, cluster.Topic) {
	f := consoletest.NewFake()
	for i := range n {
		at := plan.Partition{Topic: "orders", ID: int32(i % 2)}
		f.Records[at] = append(f.Records[at], &kgo.Record{Topic: "orders", Partition: at.ID, Offset: int64(i / 2), Timestamp: time.UnixMilli(int64(1000 + i)), Key: []byte("k"), Value: fmt.Append(nil, "v", i), Headers: []kgo.RecordHeader{{Key: "h", Value: fmt.Append(nil, i)}}})
	}
	t := f.State.Topics[0]
	t.Partitions = t.Partitions[:2]
	return f, t
}

func values(f *found) []string {
	var out []string
	for _, r := range f.records {
		out = append(out, string(r.Value))
	}
	return out
}

func TestAScanStartsAtTheRequestedPosition(t *testing.T) {
	f, topic := stored(100)
	for _, c := range []struct {
		name string
		scan scan
		want []string
	}{
		{"newest first", scan{only: -1, from: "newest", limit: 3}, []string{"v99", "v98", "v97"}},
		{"oldest first", scan{only: -1, from: "oldest", limit: 3}, []string{"v0", "v1", "v2"}},
		{"from an offset", scan{only: 1, from: "offset", offset: 48, limit: 9}, []string{"v97", "v99"}},
		{"from an offset beyond the end", scan{only: 1, from: "offset", offset: 480, limit: 9}, nil},
		{"from a time", scan{only: -1, from: "time", at: 1097, limit: 9}, []string{"v97", "v98", "v99"}},
		{"that hold a text", scan{only: -1, from: "newest", filter: contains("v1", "value"), limit: 4}, []string{"v19", "v18", "v17", "v16"}},
		{"in a header", scan{only: -1, from: "oldest", filter: contains("42", "header"), limit: 9}, []string{"v42"}},
		{"not in the key", scan{only: -1, from: "oldest", filter: contains("42", "key"), limit: 9}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.scan.topic, c.scan.records = topic, scanRecords
			got, err := c.scan.run(context.Background(), f)
			require.NoError(t, err)
			assert.Equal(t, c.want, values(got))
			assert.Empty(t, got.Faults)
		})
	}
}

func TestAScanReportsItsProgressAndWhereToContinue(t *testing.T) {
	f, topic := stored(100)
	got, err := scan{topic: topic, only: 0, from: "oldest", limit: 10, records: scanRecords}.run(context.Background(), f)
	require.NoError(t, err)
	assert.Equal(t, int64(10), got.nextPage().readers[0].low)
	assert.Equal(t, int64(50), got.Of)
	assert.Equal(t, "the result limit was reached", got.Stopped)
	got, err = scan{topic: topic, only: 0, from: "oldest", filter: contains("nowhere", "any"), limit: 10, records: 20}.run(context.Background(), f)
	require.NoError(t, err)
	assert.Equal(t, "the scan's record limit was reached", got.Stopped)
	assert.Equal(t, int64(21), got.Scanned, "the budget is checked between fetches")
	assert.Equal(t, int64(21), got.covered())
}

func TestConcurrentScansAreLimited(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	for range maxConcurrentScans {
		searchCacheOf(s.Console).scans <- struct{}{}
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	req := core.Request{Values: url.Values{"name": {"orders"}}}
	_, err := s.Console.Snapshot(ctx, time.Minute)
	require.NoError(t, err)
	cancel()
	_, err = topicMessages(ctx, s.Console, req)
	require.ErrorIs(t, err, context.Canceled, "it waits for a place")
	<-searchCacheOf(s.Console).scans
	ctx, cancel = context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, err = topicMessages(ctx, s.Console, req)
	require.NoError(t, err)
}

func TestBytesAreFormattedForDisplay(t *testing.T) {
	assert.True(t, shown(nil).Null)
	assert.Equal(t, shownBytes{Text: "", Size: 0}, shown([]byte{}))
	assert.Equal(t, "a␛[31m␀\n", shown([]byte("a\x1b[31m\x00\n")).Text)
	assert.Equal(t, "a\uFFFDb", shown([]byte("a\u202eb")).Text)
	binary := shown([]byte{0xff, 0x00, 0x10})
	assert.True(t, binary.Binary)
	assert.Equal(t, "ff00 10", binary.Text)
	long := shown([]byte(strings.Repeat("ü", shownText)))
	assert.True(t, long.Cut)
	assert.LessOrEqual(t, len(long.Text), shownText)
	assert.Equal(t, 2*shownText, long.Size)
}

func TestCSVCellsAreNotFormulas(t *testing.T) {
	assert.Equal(t, "'=cmd()", cell([]byte("=cmd()")))
	assert.Equal(t, "␛[2J\ufffda\r\nb\u200f", cell([]byte("\x1b[2J\u202ea\r\nb\u200f")))
	assert.Equal(t, "plain", cell([]byte("plain")))
}

// noTimeLookup is a cluster that cannot look up times.
type noTimeLookup struct{ *consoletest.Fake }

func (c noTimeLookup) Offsets(ctx context.Context, partitions []plan.Partition, at int64) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	if at < 0 {
		return c.Fake.Offsets(ctx, partitions, at)
	}
	return nil, map[plan.Partition]error{partitions[0]: errors.New("no index")}, nil
}

func TestAScanReportsAFailedTimeLookup(t *testing.T) {
	f, topic := stored(10)
	got, err := scan{topic: topic, from: "time", at: 1000, limit: 9, records: scanRecords}.run(t.Context(), noTimeLookup{f})
	require.NoError(t, err)
	assert.Equal(t, []string{topic.Name + "-0: no index"}, got.Faults)
}

func TestAScanFindsEscapedJSON(t *testing.T) {
	f, topic := stored(4)
	const escaped = `{"name":"Zo\u00eb \u5c71\u7530"}`
	f.Records[plan.Partition{Topic: "orders"}][1].Value = []byte(escaped)
	for _, text := range []string{"Zoë", "山田", `Zo\u00eb`} {
		s := scan{topic: topic, records: scanRecords, only: -1, from: "oldest", filter: contains(text, "value"), limit: 9}
		got, err := s.run(context.Background(), f)
		require.NoError(t, err)
		assert.Equal(t, []string{escaped}, values(got), text)
	}
}
