package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/host/vfs"
)

// EncodeShareFetch is like EncodeFetch. records has a range for each partition of resp, in order.
func EncodeShareFetch(h Header, resp *kmsg.ShareFetchResponse, records []vfs.FileRange) Response {
	m := getFetchMemory()
	e := fetchEncoder{flexible: true, dst: appendResponseHeader(GetBuffer(0), h, true), ranges: m.ranges}
	outcome := func(code int16, message *string) {
		e.dst = kbin.AppendCompactNullableString(kbin.AppendInt16(e.dst, code), ShortMessage(message))
	}
	e.int32(resp.ThrottleMillis)
	outcome(resp.ErrorCode, resp.ErrorMessage)
	e.int32(resp.AcquisitionLockTimeoutMillis)
	e.arrayLen(len(resp.Topics))
	for _, t := range resp.Topics {
		e.dst = append(e.dst, t.TopicID[:]...)
		e.arrayLen(len(t.Partitions))
		for _, p := range t.Partitions {
			e.int32(p.Partition)
			outcome(p.ErrorCode, p.ErrorMessage)
			outcome(p.AcknowledgeErrorCode, p.AcknowledgeErrorMessage)
			e.int32(p.CurrentLeader.LeaderID)
			e.int32(p.CurrentLeader.LeaderEpoch)
			e.noTags()
			e.records(records[len(e.ranges)])
			e.arrayLen(len(p.AcquiredRecords))
			for _, a := range p.AcquiredRecords {
				e.int64(a.FirstOffset)
				e.int64(a.LastOffset)
				e.int16(a.DeliveryCount)
				e.noTags()
			}
			e.noTags()
		}
		e.noTags()
	}
	brokers := make([]FetchBroker, len(resp.NodeEndpoints))
	for i, n := range resp.NodeEndpoints {
		brokers[i] = FetchBroker{n.NodeID, n.Host, n.Port, n.Rack}
	}
	e.brokers(brokers)
	e.noTags()
	return e.finish(m)
}
