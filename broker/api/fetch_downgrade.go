package api

import (
	"fmt"
	"runtime/debug"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/record"
)

// Down-conversion for old consumers. Fetch versions 0 and 1 carry message format v0, and versions 2
// and 3 format v1, whatever the log holds. record.Downgrade converts each entry.
//
// The response declares the records' size before conversion, and they are converted while they are
// sent (KIP-283). So a connection holds one converted chunk, not the whole response. As in
// Kafka, the declared size is that of the records in the log, or of the first converted entry if
// that is larger. Unused space is padded with the header of an oversized entry, which consumers
// treat as a partial trailing message. If a smaller size is known to suffice it is used, since the
// partial entry at the end of a read can be as large as a batch.

// batchesSince is the first Fetch version that carries record batches, and timestampsSince the
// first that carries message format v1.
const (
	batchesSince    = int16(4)
	timestampsSince = int16(2)
)

// sendDowngraded converts and sends the records. It runs on its own goroutine, since it may wait for
// memory, and a delayed fetch is completed by the request of a producer or a follower.
func (op *fetchCall) sendDowngraded(results []partition.FetchResult) {
	defer func() {
		if fault := recover(); fault != nil {
			op.d.logUnexpected("fetch", fmt.Errorf("down-conversion panicked: %v\n%s", fault, debug.Stack()))
			op.Close(fmt.Errorf("down-conversion panicked: %v", fault))
		}
	}()
	read := recordBytes(results)
	op.downgrade(results)
	if pause := op.responseDelay(read, results); pause > 0 {
		time.AfterFunc(pause, func() { op.send(results) })
		return
	}
	op.send(results)
}

// downgrade down-converts the records in results, which are in the order of the request's
// partitions.
func (op *fetchCall) downgrade(results []partition.FetchResult) {
	to := int8(0)
	if op.version >= timestampsSince {
		to = 1
	}
	for i := range results {
		if r := &results[i]; r.Err == nil {
			if err := op.downgradeOne(r, op.request.Partitions[i].FetchOffset, to); err != nil {
				r.Records.Release()
				*r = failedFetch(&op.request.Partitions[i], err)
			}
		}
	}
}

func (op *fetchCall) downgradeOne(r *partition.FetchResult, from int64, to int8) error {
	p := op.d.deps.Replicas.Partition(r.Topic, r.Partition)
	if p == nil || p.Log() == nil {
		return kerr.NotLeaderForPartition
	}
	log := p.Log()
	if c := log.Config(); !c.DownConversion && c.Format.Magic() > to {
		return kerr.UnsupportedVersion
	}
	for at := from; r.Records.Length > 0; {
		source := newDowngradeReader(r.Records, record.Downgrade{To: to, From: from, Limits: log.Limits()})
		source.counts = &op.d.records
		source.sameFormat = log.Config().Format.Magic() <= to
		if err := source.begin(); err != nil {
			source.done()
			return err
		}
		if source.length > 0 {
			release := r.Records.Release
			r.Records = vfs.NewRange(source, 0, source.length, func() {
				release()
				source.done()
			})
			return nil
		}
		// The read held only entries that the old formats cannot express. An old consumer cannot be
		// told to skip them and would fetch the same offset forever, so continue reading after
		// them.
		at = max(at, source.last) + 1
		any := source.any
		source.done()
		length := int(r.Records.Length)
		r.Records.Release()
		r.Records = vfs.FileRange{}
		if !any || at >= r.HighWatermark {
			return nil
		}
		next, err := p.ReadUncommitted(at, length, r.HighWatermark)
		if err != nil {
			return err
		}
		r.Records = next
	}
	return nil
}

// emptyResponseDelay delays a response that is empty although records were read, because the
// consumer will fetch the same offset again at once.
const emptyResponseDelay = 100 * time.Millisecond

// responseDelay is how long to wait before responding.
func (op *fetchCall) responseDelay(bytesRead int64, results []partition.FetchResult) time.Duration {
	if bytesRead == 0 {
		return 0
	}
	for i := range results {
		if results[i].Err != nil || results[i].Records.Length > 0 {
			return 0
		}
	}
	return min(op.request.MaxWait, emptyResponseDelay)
}

func recordBytes(results []partition.FetchResult) (n int64) {
	for i := range results {
		n += results[i].Records.Length
	}
	return n
}
