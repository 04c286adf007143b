package cluster

import (
	"context"
	"maps"
)

// manyIdleGroups is the number of groups without members from which a second reading of them costs
// more than its fresher offsets are worth.
const manyIdleGroups = 1000

// idleGroupSource has a caller's own reading of the groups without members.
type idleGroupSource struct {
	read func(context.Context) map[string][]GroupPartition // by group
}

// WithIdleGroups returns a Cluster for a caller that keeps its own reading of all groups. If there are
// thousands of groups without members, a thorough snapshot takes their partitions from read, and does
// not change them. It reads the groups that the result lacks itself.
func (c *Cluster) WithIdleGroups(read func(context.Context) map[string][]GroupPartition) *Cluster {
	with := *c
	with.idleGroups = &idleGroupSource{read}
	return &with
}

// split returns the partitions that the source has, and the groups that are left to read. The
// source may be nil.
func (source *idleGroupSource) split(ctx context.Context, all Descriptions) (known map[string][]GroupPartition, rest Descriptions) {
	if source == nil {
		return nil, all
	}
	var idle []string
	for name, d := range all.Groups {
		// Reading a share group also completes its description.
		if d.Err == nil && d.State == "Empty" && all.Share[name] == nil {
			idle = append(idle, name)
		}
	}
	if len(idle) < manyIdleGroups {
		return nil, all
	}
	offered := source.read(ctx)
	known = make(map[string][]GroupPartition, len(idle))
	rest = all
	rest.Groups = maps.Clone(all.Groups)
	for _, name := range idle {
		if list, has := offered[name]; has {
			known[name] = list
			delete(rest.Groups, name)
		}
	}
	return known, rest
}
