package core

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/groupsample"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/cluster/zkgroups"
	"barnabas/tools/diagnose/lag"
)

// snapshots caches the readings of the cluster that all requests share.
type snapshots struct {
	Cluster  Shared[*cluster.Snapshot]
	thorough Shared[*cluster.Snapshot]
	groups   Shared[*GroupsSnapshot]
}

// GroupsSnapshot is the state of all groups at one time.
type GroupsSnapshot struct {
	taken      time.Time
	unlisted   error // why Listed lacks the groups of a broker
	unread     error // why Listed lacks some groups without members
	Listed     []cluster.ListedGroup
	Described  kadm.DescribedGroups
	Consumer   map[string]*cluster.ConsumerGroup
	Share      map[string]*queues.Group
	Partitions map[string][]cluster.GroupPartition
	Failures   map[string]error
}

// Snapshot returns a snapshot of the cluster that is no older than maxAge.
func (c *Console) Snapshot(ctx context.Context, maxAge time.Duration) (*cluster.Snapshot, error) {
	return c.Snapshots.Cluster.Get(ctx, c, maxAge, func(ctx context.Context) (*cluster.Snapshot, error) {
		s, err := c.Cluster.Snapshot(ctx, time.Now(), false)
		switch {
		case c.Running.Err() != nil:
		case err != nil:
			c.Tracker.failed(time.Now(), err)
		case s.MetadataError() != nil: // its empty lists are not changes
			c.Tracker.failed(s.Taken, s.MetadataError())
		default:
			c.Tracker.observe(s)
		}
		return s, err
	})
}

// ThoroughSnapshot also has groups and transactions, which are more expensive to fetch.
func (c *Console) ThoroughSnapshot(ctx context.Context, maxAge time.Duration) (*cluster.Snapshot, error) {
	return c.Snapshots.thorough.Get(ctx, c, maxAge, c.takeThoroughSnapshot)
}

// AllGroups returns a snapshot of the groups that is no older than maxAge.
func (c *Console) AllGroups(ctx context.Context, maxAge time.Duration) (*GroupsSnapshot, error) {
	g, err := c.Snapshots.groups.Get(ctx, c, maxAge, func(ctx context.Context) (*GroupsSnapshot, error) {
		c.releaseOlderIdleGroups()
		g := &GroupsSnapshot{taken: time.Now()}
		s, recent, err := c.Snapshots.Cluster.Previous(slowReading)
		if !recent {
			s, err = c.Snapshot(ctx, slowReading)
		}
		if err == nil {
			err = g.read(ctx, c.Cluster, s)
		}
		if err == nil {
			previous, _ := c.Snapshots.groups.lastGood()
			g.keepUnlisted(previous)
			c.addZooKeeperGroups(ctx, g)
		}
		return g, err
	})
	if w := waitingOf(ctx); w != nil && cluster.IsUnreachable(err) && !c.clusterDown() {
		if previous, at := c.Snapshots.groups.lastGood(); previous != nil {
			w.missed(at)
			return previous, nil
		}
	}
	return g, err
}

// clusterDown reports whether no broker responded to the latest snapshot.
func (c *Console) clusterDown() bool {
	_, _, err := c.Snapshots.Cluster.Previous(0)
	return cluster.IsUnreachable(err)
}

// read reads the groups that brokers coordinate.
func (g *GroupsSnapshot) read(ctx context.Context, from Cluster, s *cluster.Snapshot) (err error) {
	g.Listed, g.unlisted, err = from.ReachableGroups(ctx, s)
	if err != nil || len(g.Listed) == 0 {
		return err
	}
	capacity := groupsample.Capacity(s.Liveness)
	g.Listed, g.unread = groupsample.Of(g.Listed, capacity, func(one cluster.ListedGroup) (name, state string) { return one.Name, one.State })
	all, err := from.Describe(ctx, g.Listed)
	if err != nil {
		return err
	}
	g.Described, g.Consumer, g.Share = all.Groups, all.Consumer, all.Share
	g.Partitions, g.Failures, err = from.PartitionsOfGroups(ctx, all)
	return err
}

// keepUnlisted keeps, with an error in place of their offsets, the groups that are missing only
// because a broker did not list its groups.
func (g *GroupsSnapshot) keepUnlisted(previous *GroupsSnapshot) {
	if g.unlisted == nil || previous == nil {
		return
	}
	if g.Described == nil {
		g.Described = kadm.DescribedGroups{}
	}
	if g.Failures == nil {
		g.Failures = map[string]error{}
	}
	for _, one := range previous.Listed {
		if _, listed := g.Described[one.Name]; !listed && one.Type != zkgroups.Type {
			last := previous.Described[one.Name]
			one.State, last.State = "Unknown", "Unknown"
			g.Listed, g.Described[one.Name], g.Failures[one.Name] = append(g.Listed, one), last, errNoCoordinator
		}
	}
	slices.SortFunc(g.Listed, func(a, b cluster.ListedGroup) int { return cmp.Compare(a.Name, b.Name) })
}

var errNoCoordinator = errors.New("its coordinator does not respond")

// MissingGroups is why AllGroups may lack groups, or nil.
func (c *Console) MissingGroups(ctx context.Context) error {
	s, err := c.Snapshot(ctx, 2*time.Second)
	switch {
	case err != nil:
		return err
	case len(s.Brokers) == 0:
		return s.MetadataError()
	case s.OfflineCoordinators() > 0:
		return cluster.ErrGroupsMissing
	}
	if g, _ := c.Snapshots.groups.lastGood(); g != nil && (g.unlisted != nil || g.unread != nil) {
		return cmp.Or(g.unlisted, g.unread)
	}
	return c.Tracker.missingZooKeeperGroups()
}

// Invalidate invalidates all cached readings after an action.
func (c *Console) Invalidate() {
	c.Snapshots.Cluster.Forget()
	c.Snapshots.thorough.Forget()
	c.Snapshots.groups.Forget()
	StateOf[readings](c).forget()
	StateOf[unfinished](c).forget()
}

// StateOf returns a group's state, preferably as its coordinator described it.
func (g *GroupsSnapshot) StateOf(one cluster.ListedGroup) string {
	return cmp.Or(g.Described[one.Name].State, one.State)
}

func (g *GroupsSnapshot) Verdict(one cluster.ListedGroup) verdict.Verdict {
	return lag.Judge(lag.Group{State: g.StateOf(one), Partitions: g.Partitions[one.Name], Err: g.Failures[one.Name]})
}
