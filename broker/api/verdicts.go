package api

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/verdict"
)

// GroupHistories returns the commits and rebalances of groups; *group.Coordinator implements it.
type GroupHistories interface {
	History(name string, reply func(group.History))
}

// Backlogs describes the unconsumed records after a committed offset; *partition.Manager implements
// it.
type Backlogs interface {
	Backlog(topic string, partition int32, offset int64, read bool) *verdict.Backlog
}

// backlogScanTimeout limits how long one request may read logs to determine backlogs. The results
// are cached for later requests.
const backlogScanTimeout = time.Second

// groupHistories handles a DescribeGroups request that lists no groups. Tools send it with a query
// for group histories in a tagged field. If the query is denied or invalid, the response has no
// tagged field.
func (d *Dispatcher) groupHistories(c *call, req *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse) {
	q, _ := extension.DescribeGroups.Receive(req, d.extensionAuthorizer(c))
	if !extension.GroupsSubject.In(q) || d.deps.GroupHistories == nil {
		c.respond(resp)
		return
	}
	all := extension.GroupReports{Reports: make([]*verdict.Report, len(q.Groups))}
	var left atomic.Int32
	left.Store(int32(len(q.Groups)))
	for i, name := range q.Groups {
		reply := func(h group.History) {
			all.Reports[i] = h.Report
			if left.Add(-1) > 0 {
				return
			}
			permissions := d.topicPermissions(c, kmsg.ACLOperationDescribe)
			for _, r := range all.Reports {
				if r != nil {
					r.Partitions = slices.DeleteFunc(r.Partitions, func(p verdict.Commits) bool { return !permissions.allow(p.Topic) })
				}
			}
			extension.GroupsSubject.Respond(resp, &all)
			c.respond(resp)
		}
		if slices.Index(q.Groups, name) == i && d.mayGroup(c, kmsg.ACLOperationDescribe, name) {
			d.deps.GroupHistories.History(name, reply)
		} else {
			reply(group.History{})
		}
	}
}

// addBacklogs adds the partitions' unconsumed backlogs to a ListOffsets response, if the request's
// tagged field asks for them. It ignores a query that is denied or invalid.
func (d *Dispatcher) addBacklogs(c *call, req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse, permissions *topicPermissions) {
	if req.UnknownTags.Len() == 0 || d.deps.Backlogs == nil {
		return
	}
	authorize := d.extensionAuthorizer(c)
	q, _ := extension.ListOffsets.Receive(req, func(needed extension.ACL) bool {
		return permissions.every && permissions.allowed || authorize(needed) // see allowRepair
	})
	if !extension.BacklogsSubject.In(q) {
		return
	}
	all, began := extension.Backlogs{Backlogs: make([]*verdict.Backlog, len(q.Positions))}, time.Now()
	for i, p := range q.Positions {
		if permissions.allow(p.Topic) {
			all.Backlogs[i] = d.deps.Backlogs.Backlog(p.Topic, p.ID, p.Offset, p.Scan && time.Since(began) < backlogScanTimeout)
		}
	}
	extension.BacklogsSubject.Respond(resp, &all)
}
