package api

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
)

// ListGroups, key 16, versions 0 to 5. Changes by version:
//
//	3  flexible encoding
//	4  filter by state; states in the response (KIP-518)
//	5  filter by type; types in the response (KIP-848).
func (d *Dispatcher) listGroups(c *call, req *kmsg.ListGroupsRequest) {
	mayAll := d.mayClusterQuietly(c, kmsg.ACLOperationDescribe)
	d.deps.Groups.List(func(list []group.Listed, err error) {
		resp := kmsg.NewPtrListGroupsResponse()
		resp.ErrorCode, _ = errorCodeAndMessage(err)
		if mayAll && len(req.StatesFilter)+len(req.TypesFilter) == 0 {
			resp.Groups = slices.Grow(resp.Groups, len(list))
		}
		for _, g := range list {
			groupType := "classic"
			if g.Consumer || g.Share {
				groupType = g.ProtocolType
			}
			if !matchesFilter(req.StatesFilter, g.State.String()) || !matchesFilter(req.TypesFilter, groupType) {
				continue
			}
			if !mayAll && !d.mayQuietly(c, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, g.Group) {
				continue
			}
			row := kmsg.NewListGroupsResponseGroup()
			row.Group, row.ProtocolType, row.GroupState, row.GroupType = g.Group, g.ProtocolType, g.State.String(), groupType
			resp.Groups = append(resp.Groups, row)
		}
		c.respond(resp)
	})
}

// matchesFilter reports whether a filter matches a name. An empty filter matches all.
func matchesFilter(filter []string, name string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(f, name) })
}
