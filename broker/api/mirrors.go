package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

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
