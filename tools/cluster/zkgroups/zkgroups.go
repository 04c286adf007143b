// Package zkgroups reads the consumer groups that keep their offsets in ZooKeeper, under
// /consumers.
package zkgroups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/zkstate"
)

// Type marks these groups where others show their protocol.
const Type = "zookeeper"

// ZooKeeper runs operations; *zkstate.Client is one.
type ZooKeeper interface {
	Do(ctx context.Context, ops []zkstate.Op) ([]zkstate.Result, error)
}

// DoFunc adapts a function to ZooKeeper.
type DoFunc func(ctx context.Context, ops ...zkstate.Op) ([]zkstate.Result, error)

// Do calls f.
func (f DoFunc) Do(ctx context.Context, ops []zkstate.Op) ([]zkstate.Result, error) {
	return f(ctx, ops...)
}

// Brokers completes partitions with log end offsets and progress; *cluster.Cluster is one.
type Brokers interface {
	MeasureLag(ctx context.Context, groups map[string][]cluster.GroupPartition) error
}

// Group is a group under /consumers.
type Group struct {
	Name       string
	Members    []kadm.DescribedGroupMember // the children of ids; only MemberID and ClientID are set
	Partitions []cluster.GroupPartition    // sorted
	Err        error                       // why the group could not be read
}

// State names the group's state as a coordinator would.
func (g Group) State() string {
	switch {
	case g.Err != nil:
		return ""
	case len(g.Members) > 0:
		return "Stable"
	}
	return "Empty"
}

// Key distinguishes a group from a broker-coordinated one of the same name.
func Key(name string) string { return "\x00" + name }

// Name is the name to show of a group in Groups.Listed.
func Name(g cluster.ListedGroup) string {
	if g.Type == Type {
		return strings.TrimPrefix(g.Name, Key(""))
	}
	return g.Name
}

// Groups are groups of both kinds, in the form in which tools/cluster returns them.
type Groups struct {
	Listed     []cluster.ListedGroup
	Described  kadm.DescribedGroups
	Partitions map[string][]cluster.GroupPartition
	Failures   map[string]error
}

// With returns a copy that also has the groups in ZooKeeper, each under its Key.
func (all Groups) With(groups []Group) Groups {
	if len(groups) == 0 {
		return all
	}
	sum := Groups{slices.Clone(all.Listed), kadm.DescribedGroups{}, map[string][]cluster.GroupPartition{}, map[string]error{}}
	maps.Copy(sum.Described, all.Described)
	maps.Copy(sum.Partitions, all.Partitions)
	maps.Copy(sum.Failures, all.Failures)
	for _, g := range groups {
		key := Key(g.Name)
		sum.Listed = append(sum.Listed, cluster.ListedGroup{Name: key, State: g.State(), Type: Type})
		sum.Described[key] = kadm.DescribedGroup{Group: key, State: g.State(), Members: g.Members, Err: g.Err}
		sum.Partitions[key] = g.Partitions
		if g.Err != nil {
			sum.Failures[key] = g.Err
		}
	}
	slices.SortStableFunc(sum.Listed, func(a, b cluster.ListedGroup) int { return cmp.Compare(Name(a), Name(b)) })
	return sum
}

// Owned counts the partitions that a member owns. An owner is the member's id and a thread number.
func Owned(member string, partitions []cluster.GroupPartition) (n int) {
	for _, p := range partitions {
		if p.Member != nil && p.Member.MemberID[:max(strings.LastIndexByte(p.Member.MemberID, '-'), 0)] == member {
			n++
		}
	}
	return n
}

// Read returns all groups with their lag, by name. The timeout is for ZooKeeper.
func Read(ctx context.Context, zk ZooKeeper, brokers Brokers, timeout time.Duration) ([]Group, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	groups, err := Offsets(limited, zk)
	if err != nil || len(groups) == 0 {
		return nil, err
	}
	partitions := map[string][]cluster.GroupPartition{}
	for _, g := range groups {
		partitions[Key(g.Name)] = g.Partitions
	}
	return groups, brokers.MeasureLag(ctx, partitions)
}

// node is a znode below a group.
type node struct {
	group *Group
	names []string // the path below the group
}

func (n node) path() string {
	return strings.Join(append([]string{zkstate.ConsumersPath, n.group.Name}, n.names...), "/")
}

// Offsets returns all groups by name, without log end offsets. It needs one round trip per level
// of the tree.
func Offsets(ctx context.Context, zk ZooKeeper) ([]Group, error) {
	top, err := zk.Do(ctx, []zkstate.Op{zkstate.Children(zkstate.ConsumersPath)})
	if err == nil {
		err = top[0].Err
	}
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("cannot read %s in ZooKeeper: %w", zkstate.ConsumersPath, err)
	}
	groups := make([]Group, len(top[0].Children))
	var ids, level []node
	for i, name := range slices.Sorted(slices.Values(top[0].Children)) {
		groups[i].Name = name
		ids = append(ids, node{&groups[i], []string{"ids"}})
		level = append(level, node{&groups[i], []string{"offsets"}}, node{&groups[i], []string{"owners"}})
	}
	err = each(ctx, zk, ids, zkstate.Children, func(n node, r zkstate.Result) {
		for _, id := range slices.Sorted(slices.Values(r.Children)) {
			n.group.Members = append(n.group.Members, kadm.DescribedGroupMember{MemberID: id, ClientID: id})
		}
	})
	for depth := 0; depth < 2 && err == nil; depth++ { // topics, then partitions
		var next []node
		err = each(ctx, zk, level, zkstate.Children, func(n node, r zkstate.Result) {
			for _, child := range r.Children {
				next = append(next, node{n.group, append(slices.Clip(n.names), child)})
			}
		})
		level = next
	}
	if err == nil {
		err = readPartitions(ctx, zk, level)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s in ZooKeeper: %w", zkstate.ConsumersPath, err)
	}
	// Without members and offsets, these are leftovers of consumers that commit to Kafka.
	return slices.DeleteFunc(groups, func(g Group) bool { return g.Err == nil && len(g.Members)+len(g.Partitions) == 0 }), nil
}

func readPartitions(ctx context.Context, zk ZooKeeper, leaves []node) error {
	found := map[*Group]map[plan.Partition]cluster.GroupPartition{}
	err := each(ctx, zk, leaves, zkstate.Get, func(n node, r zkstate.Result) {
		id, err := strconv.ParseInt(n.names[2], 10, 32)
		if err != nil || id < 0 {
			n.group.Err = cmp.Or(n.group.Err, fmt.Errorf("znode %s: the name is not a partition number", n.path()))
			return
		}
		if found[n.group] == nil {
			found[n.group] = map[plan.Partition]cluster.GroupPartition{}
		}
		key := plan.Partition{Topic: n.names[1], ID: int32(id)}
		p, seen := found[n.group][key]
		if !seen {
			p = cluster.GroupPartition{Partition: key, Current: -1, End: -1}
		}
		if n.names[0] == "owners" {
			p.Member = &kadm.DescribedGroupMember{MemberID: string(r.Data), ClientID: string(r.Data)}
		} else if p.Current, err = zkstate.DecodeConsumerOffset(r.Data); err != nil {
			n.group.Err = cmp.Or(n.group.Err, fmt.Errorf("znode %s: %w", n.path(), err))
		}
		p.Current = max(p.Current, -1)
		found[n.group][key] = p
	})
	for g, partitions := range found {
		if g.Err == nil {
			g.Partitions = slices.SortedFunc(maps.Values(partitions), func(a, b cluster.GroupPartition) int { return a.Partition.Compare(b.Partition) })
		}
	}
	return err
}

// each runs an operation on all nodes. It skips deleted ones; another failure is the group's.
func each(ctx context.Context, zk ZooKeeper, nodes []node, op func(string) zkstate.Op, visit func(node, zkstate.Result)) error {
	if len(nodes) == 0 {
		return nil
	}
	ops := make([]zkstate.Op, len(nodes))
	for i, n := range nodes {
		ops[i] = op(n.path())
	}
	results, err := zk.Do(ctx, ops)
	if err != nil {
		return err
	}
	for i, r := range results {
		if n := nodes[i]; r.Err == nil {
			visit(n, r)
		} else if !errors.Is(r.Err, zkstate.ErrNoNode) {
			n.group.Err = cmp.Or(n.group.Err, fmt.Errorf("znode %s: %w", n.path(), r.Err))
		}
	}
	return nil
}
