package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// DeleteShareGroupOffsets, key 92, version 0 (KIP-932). The group must have no members.
func (d *Dispatcher) deleteShareGroupOffsets(c *call, req *kmsg.DeleteShareGroupOffsetsRequest) {
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	reply := func(deleted [][16]byte, err error) {
		if resp.ErrorCode, resp.ErrorMessage = errorCodeAndMessage(err); err != nil {
			resp.Topics = nil
		}
		for i, t := range resp.Topics {
			if t.ErrorCode == 0 && !slices.Contains(deleted, t.TopicID) {
				resp.Topics[i] = kmsg.DeleteShareGroupOffsetsResponseTopic{
					Topic: t.Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code, ErrorMessage: new("There is no offset information to delete."),
				}
			}
		}
		c.respond(resp)
	}
	if !d.mayGroup(c, kmsg.ACLOperationDelete, req.GroupID) {
		reply(nil, kerr.GroupAuthorizationFailed)
		return
	}
	var ids [][16]byte
	for _, t := range req.Topics {
		live, refused := d.readableTopic(c, t.Topic)
		row := kmsg.DeleteShareGroupOffsetsResponseTopic{Topic: t.Topic, TopicID: live.ID}
		if refused != nil {
			row.ErrorCode = refused.Code
		} else {
			ids = append(ids, live.ID)
		}
		resp.Topics = append(resp.Topics, row)
	}
	d.deps.ShareGroups.DeleteShareOffsets(req.GroupID, ids, reply)
}
