package controller

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/undelete"
)

// Errors for the core's responses.
var (
	unknownServerError = kerr.UnknownServerError
	notController      = kerr.NotController
)

// handleRequest dispatches a request that only the controller can handle.
func (c *Core) handleRequest(ev Requested) error {
	if c.cluster == nil {
		c.respond(ev.ID, errorResponse(ev.Request, notController))
		return nil
	}
	switch req := ev.Request.(type) {
	case *kmsg.AlterPartitionRequest:
		return c.alterPartition(ev.ID, req)
	case *kmsg.ControlledShutdownRequest:
		return c.controlledShutdown(ev.ID, req)
	case *kmsg.ElectLeadersRequest:
		return c.electLeaders(ev.ID, req)
	case *kmsg.AlterPartitionAssignmentsRequest:
		return c.alterReassignments(ev.ID, req)
	case *kmsg.ListPartitionReassignmentsRequest:
		c.listReassignments(ev.ID, req)
		return nil
	case *kmsg.AllocateProducerIDsRequest:
		return c.allocateProducerIDs(ev.ID, req)
	case *kmsg.DeleteTopicsRequest:
		if len(req.TopicNames) > 0 {
			return c.deleteRemovedTopics(ev.ID, req)
		}
		return c.handleUndeleteCommand(ev.ID, req)
	case *kmsg.UpdateFeaturesRequest:
		c.updateFeatures(ev.ID, req)
		return nil
	}
	c.respond(ev.ID, errorResponse(ev.Request, kerr.UnsupportedVersion))
	return nil
}

// errorResponse builds the response to req that carries only an error, in the field that each API
// uses.
func errorResponse(req kmsg.Request, e *kerr.Error) kmsg.Response {
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.AlterPartitionResponse:
		r.ErrorCode = e.Code
	case *kmsg.ControlledShutdownResponse:
		r.ErrorCode = e.Code
	case *kmsg.AlterPartitionAssignmentsResponse:
		r.ErrorCode = e.Code
		r.ErrorMessage = errorMessagePtr(e)
	case *kmsg.ListPartitionReassignmentsResponse:
		r.ErrorCode = e.Code
		r.ErrorMessage = errorMessagePtr(e)
	case *kmsg.AllocateProducerIDsResponse:
		r.ErrorCode = e.Code
	case *kmsg.UpdateFeaturesResponse:
		r.ErrorCode = e.Code
		r.ErrorMessage = errorMessagePtr(e)
	case *kmsg.DeleteTopicsResponse:
		undelete.Attach(&r.UnknownTags, undelete.Result{Code: e.Code, Message: e.Description})
		for _, name := range req.(*kmsg.DeleteTopicsRequest).TopicNames {
			r.Topics = append(r.Topics, kmsg.DeleteTopicsResponseTopic{Topic: &name, ErrorCode: e.Code})
		}
	case *kmsg.ElectLeadersResponse:
		refuseElection(req.(*kmsg.ElectLeadersRequest), r, e)
	}
	return resp
}

// refuseElection sets the error on every requested partition. ElectLeaders version 0 has no
// top-level error code, and clients check the partitions' codes.
func refuseElection(req *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, e *kerr.Error) {
	if req.Topics == nil {
		resp.ErrorCode = e.Code
	}
	for _, t := range req.Topics {
		out := kmsg.ElectLeadersResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: p, ErrorCode: e.Code})
		}
		resp.Topics = append(resp.Topics, out)
	}
}

// partitionError is the error of one partition in a response.
type partitionError struct {
	code int16
	text string
}

func partitionErrorOf(e *kerr.Error) *partitionError { return &partitionError{e.Code, e.Description} }

var noPartition = &partitionError{kerr.UnknownTopicOrPartition.Code, "The partition does not exist."}

func errorMessagePtr(e *kerr.Error) *string {
	text := e.Description
	return &text
}

// handleBrokerResponse handles a broker's response to a controller request.
func (c *Core) handleBrokerResponse(ev BrokerAnswered) error {
	b := c.cluster.brokers[ev.BrokerID]
	if b == nil || b.epoch != ev.BrokerEpoch || c.isOfEarlierTerm(ev.Request) {
		return nil
	}
	b.noteResponse()
	switch resp := ev.Response.(type) {
	case *kmsg.LeaderAndISRResponse:
		req := ev.Request.(*kmsg.LeaderAndISRRequest)
		if isHoldRequest(req) {
			return c.handleHoldResponse(ev.BrokerID, req, resp)
		}
		b.noteHoldSupport(resp)
		return c.handleLeaderAndISRResponse(ev.BrokerID, req, resp)
	case *kmsg.StopReplicaResponse:
		return c.handleStopReplicaResponse(ev.BrokerID, ev.Request.(*kmsg.StopReplicaRequest), resp)
	case *kmsg.ListOffsetsResponse:
		return c.handleListOffsetsResponse(ev.BrokerID, resp)
	case *kmsg.UpdateMetadataResponse:
		return c.handleMetadataResponse(b, ev.Request.(*kmsg.UpdateMetadataRequest), resp)
	}
	return nil
}

// isOfEarlierTerm reports whether this broker sent a request before it was elected again. The response
// may have been queued behind that election.
func (c *Core) isOfEarlierTerm(req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.LeaderAndISRRequest:
		return req.ControllerEpoch != c.cluster.epoch
	case *kmsg.StopReplicaRequest:
		return req.ControllerEpoch != c.cluster.epoch
	case *kmsg.UpdateMetadataRequest:
		return req.ControllerEpoch != c.cluster.epoch
	}
	return false
}
