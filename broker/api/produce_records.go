package api

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/txn"
	"barnabas/internal/storage/record"
	"barnabas/zkstate/admin"
)

// recordsSummary summarizes a partition's records from their headers alone.
type recordsSummary struct {
	count         int // whole entries: batches, or messages of an old format
	magic         int8
	codec         record.Codec // codec of the first entry, if that is a batch
	transactional bool         // at least one batch is transactional
	records       int32        // of the first entry, if that is a batch
	firstBatch    bool         // the first entry is the first batch of a new producer id in this partition
	producer      txn.Producer // producer of the last transactional batch
}

const (
	entryOverhead     = 12 // bytes of the offset and size fields that precede every entry
	bytesThroughMagic = 17 // bytes up to and including the magic byte, in every format
	smallestEntry     = 14 // size of the smallest message of format 0
	batchMagic        = int8(2)

	batchesOnlySince = int16(3) // earlier Produce versions carry message formats 0 and 1
)

// scanEntries scans the entry headers. As in Kafka, a partial trailing entry is ignored without an
// error.
func scanEntries(records []byte) (recordsSummary, error) {
	var e recordsSummary
	for len(records) >= entryOverhead {
		size, _ := record.PeekSize(records)
		if size-entryOverhead < smallestEntry {
			return e, corruptMessageError("Record size " + strconv.FormatInt(size-entryOverhead, 10) +
				" is less than the minimum record overhead (" + strconv.Itoa(smallestEntry) + ")")
		}
		if len(records) < bytesThroughMagic {
			break
		}
		magic, _ := record.PeekMagic(records)
		if magic < 0 || magic > batchMagic {
			return e, corruptMessageError("Invalid magic found in record: " + strconv.Itoa(int(magic)))
		}
		if int64(len(records)) < size {
			break
		}
		e.add(magic, records[:size])
		records = records[size:]
	}
	return e, nil
}

func corruptMessageError(message string) error {
	return &admin.Error{Code: kerr.CorruptMessage, Message: message}
}

func (e *recordsSummary) add(magic int8, entry []byte) {
	e.count++
	isBatch := magic == batchMagic && len(entry) >= record.HeaderSize
	if e.count == 1 {
		e.magic = magic
		if isBatch {
			batch := record.Batch(entry)
			e.codec, e.records = batch.Codec(), batch.Count()
			// A later epoch also begins at sequence 0, but reuses the entry of its producer id.
			e.firstBatch = batch.BaseSequence() == 0 && batch.ProducerEpoch() == 0 && batch.ProducerID() >= 0
		}
	}
	if isBatch && record.Batch(entry).IsTransactional() {
		e.transactional = true
		e.producer = txn.Producer{ID: record.Batch(entry).ProducerID(), Epoch: record.Batch(entry).ProducerEpoch()}
	}
}

// checkForVersion checks a partition's records against the Produce version: exactly one batch, of
// format 2, in a codec that the version supports. Versions below 3 are not checked, because some
// clients sent a format that did not match their version.
func (e *recordsSummary) checkForVersion(version int16) error {
	switch {
	case version < batchesOnlySince:
		return nil
	case e.count == 0, e.magic != batchMagic:
		return kerr.InvalidRecord
	case version < 7 && e.codec == record.Zstd:
		return kerr.UnsupportedCompressionType
	case e.count > 1:
		return kerr.InvalidRecord
	}
	return nil
}
