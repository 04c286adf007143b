package partition

import (
	"errors"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog"
)

func TestReadCommittedGetsTheRecordsBeforeATransactionWhoseMarkerIsDamaged(t *testing.T) {
	w := newDrivenWorld(t)
	decided := w.store(2, stored{producer: 7, transactional: true}.batch(), abortOf(7, 1, 0)).Size()
	marker := w.store(3, stored{offset: 2, producer: 8, transactional: true}.batch()).Size()
	require.NoError(t, w.store(4, abortOf(8, 3, 0)).Roll())
	w.store(5, stored{offset: 4}.batch())
	w.restartAfter(func() {
		f, err := w.disk.OpenFile(segmentOfA(0), os.O_RDWR, 0)
		require.NoError(t, err)
		_, err = f.WriteAt(make([]byte, f.Size()-marker), marker)
		require.NoError(t, errors.Join(err, f.Close()))
	})
	w.lead(everyReplica, []int32{1, 2})

	got := w.fetchImmediately(readCommitted)[0]
	require.NoError(t, got.Err)
	require.Equal(t, decided, got.Records.Length)
	require.Equal(t, []commitlog.AbortedTxn{{ProducerID: 7}}, got.Aborted)

	got = w.fetchImmediately(func(r *FetchRequest) {
		r.ReadCommitted = true
		r.Partitions[0].FetchOffset = 2
	})[0]
	require.ErrorIs(t, got.Err, kerr.KafkaStorageError)
}
