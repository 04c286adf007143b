package producerids

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator/statetopic"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/zkstate"
)

// A ZooKeeper that was emptied or restored would give out producer ids again. A log then takes the
// new producer's batches for retries of the old one's, and acknowledges them without writing them.
//
// So a starting broker that knows an id above ZooKeeper's block moves the block. Going just above
// the known ids would not do: brokers that have not returned yet know others, and a client can make
// up an id that would leave none to allocate. The block moves to the time in microseconds instead.
// No cluster allocates a million ids in a second, so that is above every id allocated before, also
// after an earlier move.

// clearance is how far above a moved block no known id may be.
const clearance = 1_000_000_000

// firstUnused returns the id at which allocation has to go on, given the last allocated one. It
// sorts known. If suspect is set, ZooKeeper may be behind even though known does not show it.
func firstUnused(last int64, known []int64, suspect bool, now time.Time) int64 {
	slices.Sort(known)
	if !suspect && (len(known) == 0 || known[len(known)-1] <= last) {
		return last + 1
	}
	first := max(last+1, now.UnixMicro())
	for _, id := range known {
		if first <= id && id-first < clearance && id < math.MaxInt64/2 {
			first = id + 1
		}
	}
	return first
}

// SkipUsed moves ZooKeeper's block if it is below one of the known ids, or if suspect is set. It
// returns the first id of the new block, or 0 if the block has not moved.
func (p *Allocator) SkipUsed(ctx context.Context, known []int64, suspect bool) (int64, error) {
	for len(known) > 0 || suspect {
		// Without the sync, a lagging server would look like a restored one.
		if _, err := p.zk.One(ctx, zkstate.Sync(zkstate.ProducerIDBlockPath)); err != nil {
			return 0, err
		}
		r, err := p.zk.One(ctx, zkstate.Get(zkstate.ProducerIDBlockPath))
		if err != nil && !errors.Is(err, zkstate.ErrNoNode) {
			return 0, err
		}
		block := zkstate.ProducerIDBlock{Last: -1}
		if len(r.Data) > 0 {
			if block, err = zkstate.DecodeProducerIDBlock(r.Data); err != nil || block.Last >= math.MaxInt64/2 {
				break // allocation reports a malformed znode, and the end of the ids
			}
		}
		first := firstUnused(block.Last, known, suspect, time.Now())
		if first == block.Last+1 {
			break
		}
		data := zkstate.ProducerIDBlock{Broker: p.brokerID, First: first, Last: first + zkstate.ProducerIDBlockSize - 1}.Encode()
		write := zkstate.Set(zkstate.ProducerIDBlockPath, data, r.Stat.Version)
		if r.Err != nil {
			write = zkstate.Create(zkstate.ProducerIDBlockPath, data)
		}
		if _, err = p.zk.One(ctx, write); errors.Is(err, zkstate.ErrBadVersion) || errors.Is(err, zkstate.ErrNodeExists) {
			suspect = true // another broker's allocation may have covered the known ids
			continue
		}
		if err != nil {
			return 0, err
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mu.next, p.mu.last = 0, -1
		return first, nil
	}
	return 0, nil
}

// InLogs returns the ids of the producers that the logs have state for.
func InLogs(logs []*commitlog.Log) []int64 {
	count := 0
	for _, l := range logs {
		count += l.ProducerIDs().Count
	}
	ids := make([]int64, 0, count)
	for _, l := range logs {
		for p := range l.Producers() {
			ids = append(ids, p.ProducerID)
		}
	}
	return ids
}

// InTransactionState returns the highest producer id of each replica of __transaction_state among
// logs. It reads those replicas in full, up to their first unreadable batch.
func InTransactionState(ctx context.Context, logs []*commitlog.Log, limits record.Limits) (ids []int64) {
	for _, l := range logs {
		if l.TP().Topic != statetopic.Transactions {
			continue
		}
		highest := int64(-1)
		// The coordinator reports what cannot be read.
		_ = statetopic.Scan(ctx, l, func(e record.Entry) {
			for r, err := range e.Records(limits) {
				var v kmsg.TxnMetadataValue
				if err == nil && !e.IsControl() && v.ReadFrom(r.Value) == nil {
					highest = max(highest, v.ProducerID)
				}
			}
		})
		if highest >= 0 {
			ids = append(ids, highest)
		}
	}
	return ids
}
