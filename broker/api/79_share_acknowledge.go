package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/sharing"
	"barnabas/broker/sharing/delivery"
)

// ShareAcknowledge, key 79, versions 1 and 2 (KIP-932). Changes by version:
//
//	2  renewal of locks (KIP-1222)
func (d *Dispatcher) shareAcknowledge(c *call, req *kmsg.ShareAcknowledgeRequest) {
	reply := func(r sharing.Response) { c.respond(asShareAcknowledge(d.shareResponse(c, r))) }
	if err := d.checkShareMember(c, req.GroupID, req.MemberID); err != nil {
		reply(sharing.Response{Err: err})
		return
	}
	to := d.shareRequest(c, *req.GroupID, *req.MemberID, req.ShareSessionEpoch, req.IsRenewAck)
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			named := sharing.RequestPartition{PartitionID: sharing.PartitionID{Topic: t.TopicID, Index: p.Partition}}
			for _, a := range p.AcknowledgementBatches {
				named.Acknowledgements = append(named.Acknowledgements, delivery.Acknowledgement{First: a.FirstOffset, Last: a.LastOffset, Types: a.AcknowledgeTypes})
			}
			to.Partitions = append(to.Partitions, named)
		}
	}
	d.deps.Sharing.Handle(to, reply)
}

func asShareAcknowledge(from *kmsg.ShareFetchResponse) *kmsg.ShareAcknowledgeResponse {
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	resp.ErrorCode, resp.ErrorMessage, resp.AcquisitionLockTimeoutMillis = from.ErrorCode, from.ErrorMessage, from.AcquisitionLockTimeoutMillis
	for _, t := range from.Topics {
		row := kmsg.ShareAcknowledgeResponseTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			row.Partitions = append(row.Partitions, kmsg.ShareAcknowledgeResponseTopicPartition{
				Partition: p.Partition, ErrorCode: p.AcknowledgeErrorCode, ErrorMessage: p.AcknowledgeErrorMessage,
				CurrentLeader: kmsg.ShareAcknowledgeResponseTopicPartitionCurrentLeader(p.CurrentLeader),
			})
		}
		resp.Topics = append(resp.Topics, row)
	}
	for _, n := range from.NodeEndpoints {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint(n))
	}
	return resp
}
