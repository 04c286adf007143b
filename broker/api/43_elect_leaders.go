package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
)

// ElectLeaders, key 43, versions 0 to 2, to the controller. The response waits until this broker's
// metadata has the new leaders, so that the next Metadata request sees them. A partition whose
// leader does not appear in time gets REQUEST_TIMED_OUT. Changes by version:
//
//	1  unclean election, top-level error code
//	2  flexible encoding
func (d *Dispatcher) electLeaders(c *call, req *kmsg.ElectLeadersRequest) {
	if !d.mayCluster(c, kmsg.ACLOperationAlter) {
		c.respond(electionRefused(req, kerr.ClusterAuthorizationFailed))
		return
	}
	if req.ElectionType < preferredElection || req.ElectionType > uncleanElection {
		c.respond(electionRefused(req, d.invalidAsInKafka(c, "its election type is unknown")))
		return
	}
	deadline := time.Now().Add(millis(req.TimeoutMillis))
	d.deps.Controller.Do(req, func(response kmsg.Response) {
		e := awaitedElection{unclean: req.ElectionType != preferredElection, resp: response.(*kmsg.ElectLeadersResponse)}
		d.waits.await(max(0, time.Until(deadline)), e.allLeadersVisible, func(s *metadata.Snapshot) {
			e.timeOut(s)
			c.respond(e.resp)
		})
	})
}

// electionRefused builds a response that fails the request and every partition with the same error.
func electionRefused(req *kmsg.ElectLeadersRequest, why *kerr.Error) *kmsg.ElectLeadersResponse {
	resp := kmsg.NewPtrElectLeadersResponse()
	resp.ErrorCode = why.Code
	for i := range req.Topics {
		t := kmsg.NewElectLeadersResponseTopic()
		t.Topic = req.Topics[i].Topic
		for _, id := range req.Topics[i].Partitions {
			p := kmsg.NewElectLeadersResponseTopicPartition()
			p.Partition, p.ErrorCode = id, why.Code
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// The election types (KIP-460).
const (
	preferredElection int8 = 0
	uncleanElection   int8 = 1
)

// awaitedElection holds the controller's response while the handler waits for the elected leaders
// to appear in this broker's metadata.
type awaitedElection struct {
	unclean bool
	resp    *kmsg.ElectLeadersResponse
}

// allLeadersVisible reports whether a snapshot has every leader that was elected.
func (e awaitedElection) allLeadersVisible(s *metadata.Snapshot) bool {
	for i := range e.resp.Topics {
		t := &e.resp.Topics[i]
		for j := range t.Partitions {
			if t.Partitions[j].ErrorCode == 0 && !e.hasElectedLeader(s, t.Topic, t.Partitions[j].Partition) {
				return false
			}
		}
	}
	return true
}

// hasElectedLeader reports whether a partition has the elected leader: the preferred replica, or
// any live broker after an unclean election.
func (e awaitedElection) hasElectedLeader(s *metadata.Snapshot, topic string, id int32) bool {
	t := s.Topic(topic)
	if t == nil {
		return false
	}
	p := t.Partition(id)
	if p == nil {
		return false
	}
	if e.unclean {
		return s.Brokers[p.Leader] != nil
	}
	return len(p.Replicas) > 0 && p.Leader == p.Replicas[0]
}

func (e awaitedElection) timeOut(s *metadata.Snapshot) {
	for i := range e.resp.Topics {
		t := &e.resp.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; p.ErrorCode == 0 && !e.hasElectedLeader(s, t.Topic, p.Partition) {
				p.ErrorCode = kerr.RequestTimedOut.Code
			}
		}
	}
}
