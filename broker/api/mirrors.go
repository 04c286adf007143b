package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
)

// mirrorService serves the subjects about mirrors. They wait for other brokers, so they use no worker. Each
// reply is called once, from any goroutine.
type mirrorService interface {
	Describe(q mirrorstate.Query, reply func(*mirrorstate.Overview))
	Command(c mirrorstate.Command, reply func(*mirrorstate.Result))
	Peer(req mirrorstate.PeerRequest, reply func(*mirrorstate.PeerResponse))

	// Definition returns the current definition of a mirror, or nil. The audit log needs the old values.
	Definition(name string) *mirrorstate.Definition
	IsMirrored(topic string) bool
	// CopiedACLs says which of this cluster's ACLs were copied from the cluster with an id.
	CopiedACLs(from string, acls []acl.Binding) (extension.CopiedACLs, error)
	// CheckReplicas fails if one of these brokers must not get a replica of a mirrored topic.
	CheckReplicas(ctx context.Context, brokers []int32) error
}

func (d *Dispatcher) handleMirrorCommand(c *call, command mirrorstate.Command) {
	described := d.describeMirrorCommand(&command)
	d.deps.Mirrors.Command(command, func(r *mirrorstate.Result) {
		c.auditCommand(described, r.Code, r.Pending || command.Verb.Polled() && !r.Done)
		resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
		extension.MirrorCommandSubject.Respond(resp, r)
		c.respond(resp)
	})
}

// handleMirrorPeer handles a request of a mirror's coordinator. It returns false for any other request.
func (d *Dispatcher) handleMirrorPeer(c *call, req *kmsg.OffsetForLeaderEpochRequest) bool {
	if d.deps.Mirrors == nil || len(req.Topics) > 0 {
		return false
	}
	q, _ := extension.OffsetForLeaderEpoch.Receive(req, d.extensionAuthorizer(c))
	if q == nil {
		return false
	}
	d.deps.Mirrors.Peer(*q, func(r *mirrorstate.PeerResponse) {
		resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
		extension.MirrorPeerSubject.Respond(resp, r)
		c.respond(resp)
	})
	return true
}

// addCopiedACLs tells another cluster's mirror, if it asks, which of the listed ACLs came from its cluster.
func (d *Dispatcher) addCopiedACLs(c *call, req *kmsg.DescribeACLsRequest, resp *kmsg.DescribeACLsResponse, listed []acl.Binding) error {
	q, _ := extension.DescribeACLs.Receive(req, d.extensionAuthorizer(c))
	if q == nil || d.deps.Mirrors == nil {
		return nil
	}
	copied, err := d.deps.Mirrors.CopiedACLs(q.From, listed)
	if err == nil {
		extension.CopiedACLsSubject.Respond(resp, &copied)
	}
	return err
}

// mirroredTargets returns the brokers to which a request assigns mirrored topics.
func (d *Dispatcher) mirroredTargets(req *kmsg.AlterPartitionAssignmentsRequest) (brokers []int32) {
	for _, t := range req.Topics {
		if d.deps.Mirrors != nil && d.deps.Mirrors.IsMirrored(t.Topic) {
			for _, p := range t.Partitions {
				brokers = append(brokers, p.Replicas...)
			}
		}
	}
	return brokers
}
