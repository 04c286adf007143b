package core

import (
	"context"
	"maps"
	"slices"
	"time"

	"barnabas/tools/cluster"
)

// The partitions of abandoned groups can be most of the console's memory, and both the pages and the
// thorough checks need them. The two share one reading, so the console holds at most two: the latest,
// and the one before it or the one in progress.

// snapshotDelegate is a wrapper that leaves its snapshots to a Cluster. Any other wrapper may change
// them, so its own Snapshot method is called.
type snapshotDelegate interface{ SnapshotCluster() *cluster.Cluster }

// takeThoroughSnapshot uses the pages' reading of idle groups if the client allows that.
func (c *Console) takeThoroughSnapshot(ctx context.Context) (*cluster.Snapshot, error) {
	client := c.Cluster
	switch own := client.(type) {
	case *cluster.Cluster:
		client = own.WithIdleGroups(c.idleGroups)
	case snapshotDelegate:
		client = own.SnapshotCluster().WithIdleGroups(c.idleGroups)
	}
	return client.Snapshot(ctx, time.Now(), true)
}

// idleGroups is the source of idle groups for a thorough snapshot.
func (c *Console) idleGroups(ctx context.Context) map[string][]cluster.GroupPartition {
	g, err := c.AllGroups(ctx, 2*time.Second)
	if err != nil {
		return nil // the snapshot reads them itself, and reports its own error
	}
	return g.idle()
}

// idle returns the partitions of the groups without members.
func (g *GroupsSnapshot) idle() map[string][]cluster.GroupPartition {
	idle := map[string][]cluster.GroupPartition{}
	for name, list := range g.Partitions {
		if g.Described[name].State == "Empty" && g.Share[name] == nil {
			idle[name] = list
		}
	}
	return idle
}

// releaseOlderIdleGroups runs before a new reading of the groups. The thorough checks outlive several
// readings, and would otherwise keep a third.
func (c *Console) releaseOlderIdleGroups() {
	g, _ := c.Snapshots.groups.lastGood()
	checks, arrived := c.Snapshots.thorough.lastGood()
	if g == nil || checks == nil || !g.taken.After(checks.Taken) {
		return
	}
	idle := g.idle()
	if len(idle) < manyIdleGroups {
		return
	}
	updated := *checks
	updated.Groups = maps.Clone(checks.Groups)
	for name, newer := range idle {
		if older, has := checks.Groups[name]; has && checks.GroupStates[name] == "Empty" && sameFindings(older, newer) {
			updated.Groups[name] = newer
		}
	}
	c.Snapshots.thorough.replace(arrived, &updated)
	StateOf[lastDiagnosis](c).forget()
}

// manyIdleGroups is the number from which the memory is worth running the rules again.
const manyIdleGroups = 1000

// sameFindings compares two readings of an idle group. New commits would not fit the log start offsets
// of the checks, and the checks may have waited for a status that one reading leaves unknown.
func sameFindings(a, b []cluster.GroupPartition) bool {
	sameCommit := func(x, y cluster.GroupPartition) bool { return x.Partition == y.Partition && x.Current == y.Current }
	return slices.EqualFunc(a, b, sameCommit) && cluster.JudgeGroup("Empty", a, nil).Status == cluster.JudgeGroup("Empty", b, nil).Status
}
