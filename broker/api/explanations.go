package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
)

// explainCleanup may block on a disk.
func (d *Dispatcher) explainCleanup(q *extension.LogDirsQuery) *extension.Cleanup {
	waits := append([]cleanup.Wait{}, d.cfg.Cleanup(q.Scope, *q.Cleanup)...)
	for i := range waits {
		waits[i].Error = extension.Clip(waits[i].Error)
	}
	return &extension.Cleanup{Waits: waits}
}

// addPlacements leaves out the names that the principal may not describe.
func (d *Dispatcher) addPlacements(ctx context.Context, c *call, resp *kmsg.DescribeLogDirsResponse) {
	all, err := d.cfg.Placements(ctx)
	if err != nil {
		resp.ErrorCode = kerr.RequestTimedOut.Code
		return
	}
	report := &extension.Placements{Topics: []extension.Placement{}}
	for _, p := range all {
		resource := kmsg.ACLResourceTypeGroup
		if p.Topic == topicref.Transactions {
			resource = kmsg.ACLResourceTypeTransactionalId
		}
		var visible []extension.Misplaced
		for _, m := range p.Names {
			if len(visible) < extension.MaxMisplaced && d.mayQuietly(c, kmsg.ACLOperationDescribe, resource, m.Name) {
				visible = append(visible, extension.Misplaced{Name: extension.Clip(m.Name), Partition: m.Partition})
			}
		}
		p.Names = visible
		report.Topics = append(report.Topics, p)
	}
	extension.PlacementsSubject.Respond(resp, report)
}
