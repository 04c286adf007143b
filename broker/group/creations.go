package group

import "barnabas/internal/protocol/extension"

// extent is what a request can create of a group.
type extent struct {
	exists  bool
	members int
}

func (c *Core) extentOf(name string) extent {
	g := c.groups[name]
	switch {
	case g == nil:
		return extent{}
	case g.consumer != nil:
		return extent{exists: true, members: g.consumer.Size()}
	}
	return extent{exists: true, members: len(g.members)}
}

// reportCreations tells a request's sender whether the request has created its group or a member.
// before is the group's extent before the request, and created may be nil.
func (c *Core) reportCreations(name string, before extent, created func(extension.StateKind)) {
	if created == nil {
		return
	}
	after := c.extentOf(name)
	if after.exists && !before.exists {
		created(extension.Groups)
	}
	if after.members > before.members {
		created(extension.Members)
	}
}
