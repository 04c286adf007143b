package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
)

// DescribeCluster, key 60, versions 0 to 2 (KIP-700). Changes by version:
//
//	1  endpoint type (KIP-919): 1 for brokers, 2 for dedicated controllers, which ZooKeeper mode
//	   does not have
//	2  fenced brokers are listed only on request, and are marked (KIP-1073)
//
// The response has the brokers' addresses on the listener that received the request.
func (d *Dispatcher) describeCluster(c *call, req *kmsg.DescribeClusterRequest) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	switch {
	case req.Version == 0 || req.EndpointType == 1:
	case req.EndpointType == 2:
		resp.ErrorCode = kerr.MismatchedEndpointType.Code
		resp.ErrorMessage = new("The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER")
		c.respond(resp)
		return
	default:
		resp.ErrorCode = kerr.UnsupportedEndpointType.Code
		resp.ErrorMessage = new(fmt.Sprintf("Unsupported endpoint type %d", req.EndpointType))
		c.respond(resp)
		return
	}
	d.awaitFirstMetadata(c, maxListingWait, hasBrokers, func(s *metadata.Snapshot) { d.describeBrokers(c, req, resp, s) })
}

func (d *Dispatcher) describeBrokers(c *call, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse, snapshot *metadata.Snapshot) {
	fenced, known := d.fencedBrokers(req.Version)
	if req.IncludeFencedBrokers && !known {
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
		resp.ErrorMessage = new(fmt.Sprintf("Broker %d is not connected to ZooKeeper, so it does not know which brokers are fenced", d.cfg.BrokerID))
		c.respond(resp)
		return
	}
	resp.ClusterID, resp.ControllerID = d.cfg.ClusterID, metadata.NoController
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = d.clusterOperations(c)
	}
	for _, id := range snapshot.BrokerIDs() {
		b := snapshot.Brokers[id]
		e, found := b.Endpoint(c.Conn.Listener)
		if !found || fenced[id] && !req.IncludeFencedBrokers {
			continue
		}
		if id == snapshot.ControllerID {
			resp.ControllerID = id // the controller is named only if the client can reach it
		}
		to := kmsg.NewDescribeClusterResponseBroker()
		to.NodeID, to.Host, to.Port, to.Rack, to.IsFenced = id, e.Host, e.Port, b.Rack, fenced[id]
		resp.Brokers = append(resp.Brokers, to)
	}
	c.respond(resp)
}

// fencedBrokers returns the brokers that a DescribeCluster response treats as fenced.
func (d *Dispatcher) fencedBrokers(version int16) (fenced map[int32]bool, known bool) {
	if version < 2 || d.cfg.Liveness == nil {
		return nil, true
	}
	view := d.cfg.Liveness()
	// A controller that publishes no report, such as Apache Kafka's, fences no broker.
	if _, fences := view.Published[d.deps.Metadata.Load().ControllerID]; fences {
		fenced = map[int32]bool{}
		for _, f := range view.Fences {
			fenced[f.Broker] = true
		}
	}
	return fenced, view.TimeoutMs == 0 || view.Published != nil
}
