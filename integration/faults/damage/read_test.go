package damage

// This file checks the responses that clients get. The checks retry the errors that real clients
// retry. Any wrong response fails the case at once, even if the next one would be right.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (s *testCluster) failOnError(p *partition, err error) {
	if err != nil {
		p.failf("%s: leader %d: %v", s.step, p.leader, err)
	}
}

// noteErrorCode records the error code in a partition's response, and returns true if the code
// means success.
func (s *testCluster) noteErrorCode(p *partition, what string, code int16) bool {
	p.waiting = kerr.ErrorForCode(code)
	if p.waiting != nil && (!kerr.IsRetriable(p.waiting) || errors.Is(p.waiting, kerr.CorruptMessage)) {
		s.failOnError(p, fmt.Errorf("%s: %w", what, p.waiting))
	}
	return p.waiting == nil
}

// checkClientReads checks what clients read. It sends the fetches last. A fetch makes the broker
// notice the damage, and would hide a wrong response that a damaged index or coordinator gives
// before that.
func (s *testCluster) checkClientReads(t *testing.T) {
	t.Helper()
	s.checkCoordinatorValues(t)
	// Skip ListOffsets in the first read, when the ledger does not have the transaction markers
	// yet.
	if s.step != "before the damage" {
		s.listOffsets(t)
	}
	s.fetch(t, 1500) // about one batch at a time, so that the index entries are used
	s.fetch(t, 1<<20)
}

func (s *testCluster) fetch(t *testing.T, maxBytes int32) {
	t.Helper()
	next := map[*partition]*int64{}
	for _, p := range s.unfailedPartitions() {
		next[p] = new(p.start)
	}
	s.retryAtLeaders(t, "fetching", s.unfailedPartitions(), func(broker int32, ps []*partition) error {
		req := kmsg.NewPtrFetchRequest()
		req.IsolationLevel, req.MaxBytes, req.SessionEpoch = 1, 1<<30, -1
		for topic, ps := range byTopic(ps) {
			rt := kmsg.FetchRequestTopic{Topic: topic}
			for _, p := range ps {
				rp := kmsg.NewFetchRequestTopicPartition()
				rp.Partition, rp.CurrentLeaderEpoch, rp.FetchOffset, rp.PartitionMaxBytes = p.index, p.epoch, *next[p], maxBytes
				if before := p.records[*next[p]-1]; before != nil {
					rp.LastFetchedEpoch = before.epoch
				}
				rt.Partitions = append(rt.Partitions, rp)
			}
			req.Topics = append(req.Topics, rt)
		}
		resp, err := request[*kmsg.FetchResponse](s, broker, req)
		if err != nil {
			return err
		}
		for _, rt := range resp.Topics {
			for _, rp := range rt.Partitions {
				if p := s.find(rt.Topic, rp.Partition); s.noteErrorCode(p, fmt.Sprint("Fetch at offset ", *next[p]), rp.ErrorCode) {
					s.failOnError(p, p.checkFetchResponse(&rp, next[p]))
				}
			}
		}
		return nil
	})
}

func (p *partition) checkFetchResponse(rp *kmsg.FetchResponseTopicPartition, next *int64) (err error) {
	from := *next
	if d := rp.DivergingEpoch; d.EndOffset >= 0 {
		return fmt.Errorf("a consumer at offset %d is told that the log diverges at offset %d, in epoch %d", from, d.EndOffset, d.Epoch)
	}
	*next, err = p.checkBatches(rp.RecordBatches, from, abortedFilter(rp.AbortedTransactions))
	switch {
	case *next >= max(p.end, rp.HighWatermark):
	case *next > from:
		p.waiting = errProgress
	default:
		p.waiting = fmt.Errorf("nothing at offset %d of %d; high watermark %d, last stable offset %d", from, p.end, rp.HighWatermark, rp.LastStableOffset)
	}
	return err
}

// abortedFilter does what a read_committed consumer does with the batches of one response.
func abortedFilter(list []kmsg.FetchResponseTopicPartitionAbortedTransaction) func(*kmsg.RecordBatch, []kmsg.Record) bool {
	slices.SortFunc(list, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborting := map[int64]bool{}
	return func(b *kmsg.RecordBatch, records []kmsg.Record) bool {
		for ; len(list) > 0 && list[0].FirstOffset <= b.FirstOffset+int64(b.LastOffsetDelta); list = list[1:] {
			aborting[list[0].ProducerID] = true
		}
		if b.Attributes&controlBit == 0 {
			return b.Attributes&transactionalBit != 0 && aborting[b.ProducerID]
		}
		if len(records) > 0 && records[0].Key[3] == 0 { // an abort marker
			delete(aborting, b.ProducerID)
		}
		return false
	}
}

const (
	earliest, latest = -2, -1
	timeProbes       = 8
)

func (s *testCluster) listOffsets(t *testing.T) {
	t.Helper()
	for probe := int64(earliest); probe < timeProbes; probe++ {
		timestamp := func(p *partition) int64 {
			if probe < 0 {
				return probe
			}
			for offset := p.start + (p.end-p.start-1)*probe/(timeProbes-1); ; offset-- {
				if e := p.records[offset]; e != nil {
					return e.timestamp
				}
			}
		}
		asked := slices.DeleteFunc(s.unfailedPartitions(), func(p *partition) bool { return probe >= 0 && p.topic == formatV0 }) // it has no timestamps
		s.retryAtLeaders(t, "ListOffsets", asked, func(broker int32, ps []*partition) error {
			req := kmsg.NewPtrListOffsetsRequest()
			for topic, ps := range byTopic(ps) {
				rt := kmsg.ListOffsetsRequestTopic{Topic: topic}
				for _, p := range ps {
					rt.Partitions = append(rt.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p.index, CurrentLeaderEpoch: p.epoch, Timestamp: timestamp(p)})
				}
				req.Topics = append(req.Topics, rt)
			}
			resp, err := request[*kmsg.ListOffsetsResponse](s, broker, req)
			if err != nil {
				return err
			}
			for _, rt := range resp.Topics {
				for _, rp := range rt.Partitions {
					if p := s.find(rt.Topic, rp.Partition); s.noteErrorCode(p, "ListOffsets", rp.ErrorCode) && !p.isOffsetOf(timestamp(p), rp.Offset) {
						s.failOnError(p, fmt.Errorf("ListOffsets for timestamp %d gives offset %d; the log has %d to %d", timestamp(p), rp.Offset, p.start, p.end-1))
					}
				}
			}
			return nil
		})
	}
}

func (p *partition) isOffsetOf(timestamp, offset int64) bool {
	switch timestamp {
	case earliest:
		return offset == p.start
	case latest: // the ledger lacks what coordinators have written since the last fetch
		return offset == p.end || offset > p.end && (p.topic == offsets || p.topic == txnState)
	}
	for o := p.start; o < offset; o++ {
		if e := p.records[o]; e != nil && e.timestamp >= timestamp && p.mustHaveRecord(o) {
			return false
		}
	}
	e := p.records[offset]
	return offset >= p.start && e != nil && e.timestamp >= timestamp
}

func (s *testCluster) checkCoordinatorValues(t *testing.T) {
	t.Helper()
	s.retryAtLeaders(t, "asking a coordinator", s.unfailedPartitions(offsets, txnState), func(broker int32, ps []*partition) error {
		for _, p := range ps {
			ask := s.committedOffsets
			if p.topic == txnState {
				ask = s.producerIDs
			}
			values, code, err := ask(broker, p.stored)
			if err != nil {
				return err
			}
			if !s.noteErrorCode(p, "the coordinator", code) {
				continue
			}
			for i, want := range p.stored {
				if values[want.name] != want.value {
					s.failOnError(p, fmt.Errorf("the coordinator has %d instead of %d for entry %d of %d", values[want.name], want.value, i, len(p.stored)))
					break
				}
			}
		}
		return nil
	})
}

func (s *testCluster) committedOffsets(broker int32, groups []coordinatorValue) (values map[string]int64, code int16, err error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	for _, g := range groups {
		req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: g.name, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: plain, Partitions: []int32{0}}}})
	}
	resp, err := request[*kmsg.OffsetFetchResponse](s, broker, req)
	if err != nil {
		return nil, 0, err
	}
	values = map[string]int64{}
	for _, g := range resp.Groups {
		code = cmp.Or(code, g.ErrorCode)
		for _, rt := range g.Topics {
			code, values[g.Group] = cmp.Or(code, rt.Partitions[0].ErrorCode), rt.Partitions[0].Offset
		}
	}
	return values, code, nil
}

func (s *testCluster) producerIDs(broker int32, ids []coordinatorValue) (values map[string]int64, code int16, err error) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	for _, id := range ids {
		req.TransactionalIDs = append(req.TransactionalIDs, id.name)
	}
	resp, err := request[*kmsg.DescribeTransactionsResponse](s, broker, req)
	if err != nil {
		return nil, 0, err
	}
	values = map[string]int64{}
	for _, state := range resp.TransactionStates {
		code, values[state.TransactionalID] = cmp.Or(code, state.ErrorCode), producerValue(state.ProducerID, state.ProducerEpoch)
	}
	return values, code, nil
}
