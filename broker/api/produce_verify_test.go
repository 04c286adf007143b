package api

import (
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/record"
)

type leaveCounter struct{ atomic.Int32 }

func (c *leaveCounter) Leave() { c.Add(1) }

func TestOnlyATransactionsFirstWriteToAPartitionLeavesTheLoops(t *testing.T) {
	b := startLoneBroker(t, vfstest.NewCrashFS(), 0)
	defer b.stop()
	var left leaveCounter
	b.conns["PLAINTEXT"].Movable = &left
	by := b.initProducer()
	succeed(b, 3, addPartitionsOf("id", by, "out", 0), func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })

	for sequence := range int32(3) {
		builder := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: by.ID, Epoch: by.Epoch, BaseSequence: sequence, Transactional: true}})
		builder.Append(1, nil, []byte("v"))
		batch, err := builder.Build()
		require.NoError(t, err)
		req := produceOne(-1, "out", 0, batch)
		req.TransactionID, req.TimeoutMillis = new("id"), 60_000
		require.NoError(t, b.produceError("PLAINTEXT", req))
		assert.EqualValues(t, 1, left.Load(), "after the write with the sequence number %d", sequence)
	}
}
