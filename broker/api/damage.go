package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/extension"
)

// Scrubber serves the tagged field that Barnabas's tools add to DescribeLogDirs and
// AlterReplicaLogDirs.
type Scrubber interface {
	Status(extension.Query) *extension.Status
	Scrub(extension.Scrub) error
	Cancel(id string)
	Skip(extension.Skip) error
}

// addDamageStatus adds the scrubber's status to the response, if the request's tagged field asks
// for it. The caller has authorized the request.
func (d *Dispatcher) addDamageStatus(req *kmsg.DescribeLogDirsRequest, resp *kmsg.DescribeLogDirsResponse) {
	if d.deps.Scrubber == nil {
		return
	}
	var q extension.Query
	if found, err := extension.Get(&req.UnknownTags, &q); err != nil {
		resp.ErrorCode = kerr.InvalidRequest.Code
	} else if found {
		status := d.deps.Scrubber.Status(q)
		if q.Tiering && d.cfg.Tiering != nil {
			status.Tiering = d.cfg.Tiering(q.Scope)
		}
		extension.Put(&resp.UnknownTags, status)
	}
}

// describeLiveness responds if the request's tagged field has a liveness query, and reports whether
// it did. It uses no worker, since all workers may be waiting for a disk or for ZooKeeper.
func (d *Dispatcher) describeLiveness(c *call, req *kmsg.DescribeLogDirsRequest) bool {
	var q extension.Query
	if _, err := extension.Get(&req.UnknownTags, &q); err != nil || !q.Liveness || d.cfg.Liveness == nil {
		return false
	}
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	extension.Put(&resp.UnknownTags, d.cfg.Liveness())
	c.respond(resp)
	return true
}

// handleScrubberCommand handles a request whose tagged field has a command for the scrubber. It
// returns false for any other request.
func (d *Dispatcher) handleScrubberCommand(c *call, req *kmsg.AlterReplicaLogDirsRequest) bool {
	var command extension.Command
	found, err := extension.Get(&req.UnknownTags, &command)
	if !found || d.deps.Scrubber == nil || len(req.Dirs) > 0 {
		return false
	}
	respond := func(code *kerr.Error, err error) {
		resp, result := kmsg.NewPtrAlterReplicaLogDirsResponse(), &extension.CommandResult{}
		if err != nil {
			result.Code, result.Message = code.Code, extension.Clip(err.Error())
		}
		extension.Put(&resp.UnknownTags, result)
		c.respond(resp)
	}
	switch {
	case !d.mayCluster(c, kmsg.ACLOperationAlter):
		respond(kerr.ClusterAuthorizationFailed, kerr.ClusterAuthorizationFailed)
	case err != nil:
		respond(kerr.InvalidRequest, err)
	case command.Scrub != nil:
		d.runOnWorker(c, func(context.Context) { respond(kerr.InvalidRequest, d.deps.Scrubber.Scrub(*command.Scrub)) })
	case command.Skip != nil:
		d.runOnWorker(c, func(context.Context) { respond(kerr.InvalidRequest, d.deps.Scrubber.Skip(*command.Skip)) })
	default:
		d.deps.Scrubber.Cancel(command.Cancel)
		respond(nil, nil)
	}
	return true
}
