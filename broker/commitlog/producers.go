package commitlog

import (
	"path/filepath"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/vfs"
)

// ProducerState is what the log knows of one producer id (DescribeProducers, KIP-664).
type ProducerState struct {
	ProducerID       int64
	Epoch            int16
	LastSequence     int32
	LastTimestamp    int64
	CoordinatorEpoch int32 // -1 before the first marker
	TxnStartOffset   int64 // -1 without an open transaction
}

// LastProducerOffset returns the last offset of the newest batch in the producer state, or -1.
func (l *Log) LastProducerOffset() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	newest := int64(noOffset)
	for _, p := range l.mu.producers.Sorted() {
		last, _ := p.Last()
		newest = max(newest, last.LastOffset)
	}
	return newest
}

// ProducerStates lists the producers, ordered by id.
func (l *Log) ProducerStates() []ProducerState {
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []ProducerState
	for _, p := range l.mu.producers.Sorted() {
		last, _ := p.Last()
		list = append(list, ProducerState{
			ProducerID: p.ID, Epoch: p.Epoch, LastSequence: last.LastSeq, LastTimestamp: p.LastTimestamp,
			CoordinatorEpoch: p.CoordinatorEpoch, TxnStartOffset: p.TxnStart,
		})
	}
	return list
}

// VerifyTransaction returns the guard that the first append of a producer's transaction has to pass
// in AppendOptions. It returns nil if the transaction is already open in this log (KIP-890).
func (l *Log) VerifyTransaction(producerID int64, sequence int32, epoch int16) *VerificationGuard {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.queueForAllTasks()
	return (*VerificationGuard)(l.mu.producers.Verify(producerID, sequence, epoch, l.env.nowMs()))
}

// expireProducers removes the producers that have been idle for too long, and returns when the next
// one expires.
func (l *Log) expireProducers(nowMs int64) (dueMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.Expire(nowMs, l.env.expirationMs.Load())
}

const maxSnapshotBytes = 1 << 30

// readSnapshot reads the producer snapshot for an offset from the partition directory dir.
func readSnapshot(f vfs.FS, dir string, offset int64) ([]producerstate.Producer, error) {
	path := filepath.Join(dir, fileformat.FileName(offset, fileformat.SnapshotSuffix))
	data, err := readSmallFile(f, path, maxSnapshotBytes)
	if err != nil {
		return nil, err
	}
	return parseSnapshot(path, data)
}

// parseSnapshot parses a producer snapshot. file names it in errors.
func parseSnapshot(file string, data []byte) ([]producerstate.Producer, error) {
	list, err := producerstate.ParseSnapshot(data)
	return list, corruptionIn(file, err)
}
