package core

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/zkgroups"
	"barnabas/tools/console/internal/history"
)

// Groups with offsets in ZooKeeper are part of GroupsSnapshot, under zkgroups.Key. GroupName
// returns the name to show.

const zooKeeperGroupsTimeout = 5 * time.Second

func GroupName(g cluster.ListedGroup) string { return zkgroups.Name(g) }

func GroupSeries(g cluster.ListedGroup, topic string) history.Key {
	if g.Type == zkgroups.Type {
		return history.Key{Kind: history.ZooKeeperGroup, Name: GroupName(g), Topic: topic}
	}
	return history.Key{Kind: history.Group, Name: g.Name, Topic: topic}
}

// addZooKeeperGroups adds them if the console has access to ZooKeeper. A failure does not hide the
// other groups; MissingGroups reports it.
func (c *Console) addZooKeeperGroups(ctx context.Context, g *GroupsSnapshot) {
	if c.ZooKeeper == nil {
		return
	}
	groups, err := c.readZooKeeperGroups(ctx, c.Cluster)
	if err == nil {
		all := zkgroups.Groups{Listed: g.Listed, Described: g.Described, Partitions: g.Partitions, Failures: g.Failures}.With(groups)
		g.Listed, g.Described, g.Partitions, g.Failures = all.Listed, all.Described, all.Partitions, all.Failures
	} else {
		err = fmt.Errorf("groups with offsets in ZooKeeper are not listed: %s", Fault(err))
	}
	c.Tracker.mu.Lock()
	defer c.Tracker.mu.Unlock()
	c.Tracker.zooKeeperFault = err
}

func (c *Console) readZooKeeperGroups(ctx context.Context, brokers zkgroups.Brokers) ([]zkgroups.Group, error) {
	c.Tracker.mu.Lock()
	seen := c.Tracker.seen
	c.Tracker.mu.Unlock()
	if seen != nil && seen.ZooKeeper.State == cluster.ZooKeeperUnavailable { // do not wait for the timeout
		return nil, errors.New("ZooKeeper is unavailable")
	}
	zk, err := c.zooKeeper(ctx)
	if err != nil {
		return nil, err
	}
	return zkgroups.Read(ctx, zk, brokers, zooKeeperGroupsTimeout)
}

func (k *Tracker) missingZooKeeperGroups() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.zooKeeperFault
}

// zooKeeperReaders names the groups that have an offset or an owner of a topic in ZooKeeper. The
// error is errNoZooKeeper if the console has no access.
func (c *Console) zooKeeperReaders(ctx context.Context, topic string) (names []string, err error) {
	zk, err := c.zooKeeper(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, zooKeeperGroupsTimeout)
	defer cancel()
	groups, err := zkgroups.Offsets(ctx, zk)
	for _, g := range groups {
		if slices.ContainsFunc(g.Partitions, func(p cluster.GroupPartition) bool { return p.Partition.Topic == topic }) {
			names = append(names, g.Name)
		}
	}
	return names, err
}

// ZooKeeperReaderWarnings are for the preview of a topic's deletion.
func (c *Console) ZooKeeperReaderWarnings(ctx context.Context, topic string) (warnings []string) {
	names, err := c.zooKeeperReaders(ctx, topic)
	if err != nil {
		return []string{"Could not check for groups with offsets in ZooKeeper: " + err.Error() + "."}
	}
	for _, name := range names {
		warnings = append(warnings, fmt.Sprintf("Group %s (offsets in ZooKeeper) consumes it.", name))
	}
	return warnings
}
