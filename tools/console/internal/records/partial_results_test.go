package records

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/plan"
)

// partlyReadable is a fake on which fetches from partition 1 fail.
type partlyReadable struct{ *consoletest.Fake }

func (f partlyReadable) Read(ctx context.Context, leader int32, p plan.Partition, from int64, maxBytes int32) (cluster.Piece, error) {
	if p.ID == 1 {
		return cluster.Piece{}, kerr.KafkaStorageError
	}
	return f.Fake.Read(ctx, leader, p, from, maxBytes)
}

func TestUnreadPartitionsAreReportedOnThePageAndInDownloads(t *testing.T) {
	const header = "Barnabas-Unread-Partitions"
	f := consoletest.NewFake()
	for p := range int32(3) {
		f.Put(p, 0, "k", "v")
	}
	assert.NotContains(t, consoletest.Serve(t, f, nil).Get(ordersMessages+"format=json").Header, header)

	f.State.Topics[0].Partitions[2].Leader = -1
	s := consoletest.Serve(t, f, nil)
	s.Console.Cluster = partlyReadable{f}
	page := s.Page(ordersMessages)
	assert.Equal(t, []string{"0-0"}, rowIDs(page))
	for _, notice := range []string{"incomplete: some partitions could not be read", "orders-1: KAFKA_STORAGE_ERROR", "orders-2: the partition has no leader"} {
		assert.Contains(t, page, notice)
	}
	assert.NotContains(t, page, "searched to the oldest record")
	assert.Contains(t, s.Page(ordersMessages+"text=missing"), "No matching records in the partitions that could be read.")
	for format := range recordDownloads {
		assert.Equal(t, "2", s.Get(ordersMessages+"format="+format).Header.Get(header), format)
	}
}

// throttled is a fake on which every fetch ends during a throttle.
type throttled struct{ *consoletest.Fake }

func (throttled) Read(context.Context, int32, plan.Partition, int64, int32) (cluster.Piece, error) {
	return cluster.Piece{}, cluster.ErrThrottled
}

func TestAThrottledSearchPauses(t *testing.T) {
	f := consoletest.NewFake()
	f.Put(0, 0, "k", "v")
	s := consoletest.Serve(t, f, nil)
	s.Console.Cluster = throttled{f}
	header := s.Get(ordersMessages + "format=json").Header
	assert.NotContains(t, header, "Barnabas-Unread-Partitions")
	assert.Contains(t, header, "Link")
}

// transactions is a fake in which offset 0 and 1 are aborted, 2 is committed, and others are open.
type transactions struct{ *consoletest.Fake }

func (transactions) Aborted(context.Context, int32, plan.Partition, []int64) (map[int64]bool, error) {
	return map[int64]bool{0: true, 1: true, 2: false}, nil
}

func (f transactions) StableOffsets(ctx context.Context, partitions []plan.Partition) (map[plan.Partition]int64, map[plan.Partition]error, error) {
	found, failed, err := f.Fake.StableOffsets(ctx, partitions)
	found[plan.Partition{Topic: "orders"}] = 3
	return found, failed, err
}

func TestAbortedAndOpenTransactionsAreLeftOutOrLabelled(t *testing.T) {
	f := consoletest.NewFake()
	for offset := range int64(4) {
		r := f.Put(0, offset, "k", "v")
		r.Attrs = kgo.NewRecordAttrs(kgo.RecordAttrsOpts{Transactional: true})
		if offset == 1 {
			r.Value = nil
		}
	}
	f.Put(1, 0, "k", "not transactional")
	s := consoletest.Serve(t, f, nil)
	s.Console.Cluster = transactions{f}
	page := s.Page(ordersMessages)
	assert.ElementsMatch(t, []string{"0-2", "1-0"}, rowIDs(page))
	assert.Contains(t, page, "orders-0 is read only up to offset 3, where a transaction is still open")
	for format, lines := range map[string]int{"json": 2, "decoded": 2, "csv": 3} {
		download := s.Get(ordersMessages + "from=oldest&format=" + format)
		assert.Equal(t, lines, strings.Count(download.Body, "\n"), format)
		assert.Equal(t, "1", download.Header.Get("Barnabas-Open-Transactions"), format)
	}

	page = s.Page(ordersMessages + "isolation=read_uncommitted")
	for _, label := range []string{`bad">aborted<`, `bad">tombstone, aborted<`, `>committed<`, `>transaction open or unknown<`} {
		assert.Equal(t, 1, strings.Count(page, label), label)
	}
	assert.Contains(t, s.Page("/topic/message?name=orders&partition=0&offset=0"), ">aborted<")
	assert.Equal(t, 2, strings.Count(s.Page(linkNamed(t, page, "download-decoded")), `"aborted":true`))
	assert.NotContains(t, s.Page(linkNamed(t, page, "download-json")), "aborted", "barnabas produce refuses unknown fields")
}
