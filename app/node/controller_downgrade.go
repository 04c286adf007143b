package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/peer"
	"barnabas/internal/protocol/apis"
)

// A broker that is too old for the controller's inter.broker.protocol.version may register after
// the controller has started. Without controller requests it would be elected leader and never
// learn of it. So it gets them at the versions that it serves, and the log names the config.

// learnVersions asks a broker for its request versions after it has closed the connection on req.
func (s *controllerSender) learnVersions(p *brokerChannel, req kmsg.Request) {
	line := peer.NewLine(p.config)
	defer line.Close()
	served, err := line.APIs(s.ctx)
	if highest, serves := served[kmsg.Key(req.Key())]; err != nil || !serves || highest >= req.GetVersion() {
		return
	}
	s.log.Errorf("The controller's %s is too high: %v. Until then that broker gets controller requests at lower versions, "+
		"and this one cannot replicate from it", apis.IBPKey, served.TooOld(p.config.ID))
	if served.Release() != "" {
		p.older.Store(&served)
	}
}

// send sends req at a version that the broker serves, as far as that is known.
func (p *brokerChannel) send(ctx context.Context, req kmsg.Request, done func(kmsg.Response, error)) {
	served := p.older.Load()
	if served == nil {
		p.Send(ctx, req, done)
		return
	}
	parts := downgrade(req, (*served)[kmsg.Key(req.Key())])
	p.Send(ctx, parts[0], func(first kmsg.Response, err error) {
		if err != nil || len(parts) == 1 {
			done(first, err)
			return
		}
		p.Send(ctx, parts[1], func(second kmsg.Response, err error) {
			if err == nil {
				one, both := first.(*kmsg.StopReplicaResponse), second.(*kmsg.StopReplicaResponse)
				both.ErrorCode, both.Partitions = cmp.Or(one.ErrorCode, both.ErrorCode), slices.Concat(one.Partitions, both.Partitions)
			}
			done(second, err)
		})
	})
}

// downgrade returns copies of a controller request with at most the given version. Only StopReplica
// becomes two: below version 3, one flag says whether all its partitions are deleted.
func downgrade(req kmsg.Request, highest int16) []kmsg.Request {
	if req.GetVersion() <= highest {
		return []kmsg.Request{req}
	}
	switch r := req.(type) {
	case *kmsg.LeaderAndISRRequest:
		lower := *r
		lower.Version = highest
		return []kmsg.Request{&lower}
	case *kmsg.UpdateMetadataRequest:
		lower := *r
		lower.Version = highest
		return []kmsg.Request{&lower}
	case *kmsg.StopReplicaRequest:
		return []kmsg.Request{stopsOf(*r, highest, true), stopsOf(*r, highest, false)}
	}
	return []kmsg.Request{req}
}

// stopsOf keeps the partitions that are deleted, or the others, in a request below version 3.
func stopsOf(r kmsg.StopReplicaRequest, version int16, deleted bool) *kmsg.StopReplicaRequest {
	all := r.Topics
	r.Version, r.DeletePartitions, r.Topics = version, deleted, nil
	for _, t := range all {
		kept := kmsg.StopReplicaRequestTopic{Topic: t.Topic}
		for _, p := range t.PartitionStates {
			if p.Delete == deleted {
				kept.Partitions = append(kept.Partitions, p.Partition)
			}
		}
		if len(kept.Partitions) > 0 {
			r.Topics = append(r.Topics, kept)
		}
	}
	return &r
}
