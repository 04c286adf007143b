package simulation

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// denyController is an ACL that denies the controller ClusterAction for a while, at one broker or at all.
// Unlike a lost request, a denied one is not repeated.
func denyController(s *Sim) {
	nodes := s.nodes
	if s.w.chance(0.5) {
		nodes = []*node{pick(s.w, s.nodes)}
	}
	lasts := s.w.between(10*time.Millisecond, 3*time.Second)
	for _, n := range nodes {
		s.w.tracef("broker %d denies the controller's requests for %v", n.id, lasts)
		n.deniesUntil = s.w.now + lasts
	}
}

// denyControl returns the response to a controller request that the ACL denies, or nil.
func (b *broker) denyControl(req kmsg.Request) kmsg.Response {
	if b.n.s.w.now >= b.n.deniesUntil {
		return nil
	}
	resp := req.ResponseKind()
	switch resp := resp.(type) {
	case *kmsg.LeaderAndISRResponse:
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	case *kmsg.StopReplicaResponse:
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	case *kmsg.UpdateMetadataResponse:
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	default:
		return nil
	}
	b.n.s.Done.Denied++
	return resp
}
