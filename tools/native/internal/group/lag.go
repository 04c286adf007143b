package group

import (
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/cluster/zkgroups"
	"barnabas/tools/diagnose/lag"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

func lagFlags() []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{Name: "observe", DefaultText: "one reading", Usage: "read the groups for `DURATION`; " +
			"Apache Kafka's brokers keep no history, so there it takes 90s to tell stalled and growing"},
		&cli.DurationFlag{Name: "stall-time", DefaultText: "from each group's commit rhythm", Usage: "call a group stalled after `DURATION` without progress"},
		&cli.StringFlag{Name: "zookeeper", Usage: "include the groups with offsets in this ZooKeeper, as `HOST:PORT[,HOST:PORT...][/CHROOT]`"},
		command.ZooKeeperTLSFlag(),
	}
}

// GroupsRead has the brokers' groups even if ZooKeeper is unavailable.
type GroupsRead struct {
	zkgroups.Groups
	consumer   map[string]*cluster.ConsumerGroup
	share      map[string]*queues.Group
	incomplete *string // why the groups in ZooKeeper are missing
}

// observeInterval is short enough to learn the rhythm of a group that commits every 5 s.
const observeInterval = 3 * time.Second

// readGroups reads the listed groups and, with --zookeeper, all of those in ZooKeeper.
func readGroups(c *command.Call, listed []cluster.ListedGroup) (all GroupsRead, err error) {
	observe := c.Duration("observe")
	if deadline, limited := c.Ctx.Deadline(); observe < 0 || limited && observe >= time.Until(deadline) {
		return all, command.UsageErrorf("--observe %v must be positive and shorter than --timeout", observe)
	}
	c.Cluster.GroupStallTime = c.Duration("stall-time")
	if c.IsSet("stall-time") && c.Cluster.GroupStallTime < time.Millisecond {
		return all, command.UsageErrorf("--stall-time %v must be at least 1ms", c.Cluster.GroupStallTime)
	}
	tree := &command.ZKTree{Servers: c.String("zookeeper"), TLSFile: c.String("zk-tls-config-file"), Within: command.MaxConnectTime}
	defer tree.Close()
	all, err = ReadGroupsOnce(c, listed, tree)
	for end := time.Now().Add(observe); err == nil && time.Until(end) > 0; {
		select {
		case <-time.After(min(time.Until(end), observeInterval)):
			all, err = ReadGroupsOnce(c, listed, tree)
		case <-c.Ctx.Done():
			err = c.Ctx.Err()
		}
	}
	return all, err
}

func ReadGroupsOnce(c *command.Call, listed []cluster.ListedGroup, tree *command.ZKTree) (all GroupsRead, err error) {
	all.Listed = listed
	if len(listed) > 0 {
		start := time.Now()
		described, err := c.Cluster.Await(c.Ctx, listed)
		// The client gives up after a few failed brokers, and asks others the next time.
		const retries, retryFor = 5, 15 * time.Second
		for n := 0; n < retries && cluster.IsUnreachable(err) && c.Ctx.Err() == nil && time.Since(start) < retryFor; n++ {
			described, err = c.Cluster.Await(c.Ctx, listed)
		}
		if err != nil {
			return all, err
		}
		all.Described, all.consumer, all.share = described.Groups, described.Consumer, described.Share
		if all.Partitions, all.Failures, err = c.Cluster.PartitionsOfGroups(c.Ctx, described); err != nil {
			return all, err
		}
	}
	if tree.Servers == "" {
		return all, nil
	}
	groups, err := zkgroups.Read(c.Ctx, zkgroups.DoFunc(tree.Do), c.Cluster, command.MaxConnectTime)
	if err != nil {
		all.incomplete = output.Textf("groups with offsets in ZooKeeper at %s are not listed: %v", tree.Servers, err)
		return all, nil
	}
	all.Groups = all.With(groups)
	return all, nil
}

// missingEnds names the groups' partitions that are offline or whose leader does not respond, or returns nil.
func missingEnds(groups []cluster.ListedGroup, partitions map[string][]cluster.GroupPartition) *string {
	var missing []string
	for _, g := range groups {
		for _, p := range partitions[g.Name] {
			if p.LacksLeader() {
				missing = append(missing, p.Partition.String())
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	slices.Sort(missing)
	return output.Textf("no leader has returned the offsets of %s", phrase.FirstFew(slices.Compact(missing), 10))
}

// fetchesForLagInTime limits the Fetch requests of one describe.
const fetchesForLagInTime = 1000

// lagInTime returns the age of each group's oldest unconsumed record; negative if unknown.
func lagInTime(c *command.Call, groups map[string][]cluster.GroupPartition) map[string]time.Duration {
	lagging := false
	for _, partitions := range groups {
		for _, p := range partitions {
			if n, known := p.Lag(); known && n > 0 {
				lagging = true
			}
		}
	}
	var topics []cluster.Topic
	if lagging {
		if s, err := c.Cluster.Topology(c.Ctx); err == nil { // without leaders the ages are unknown
			topics = s.Topics
		}
	}
	var ages lag.Ages
	ages.Begin(c.Cluster, topics, fetchesForLagInTime)
	result := map[string]time.Duration{}
	for name, partitions := range groups {
		result[name] = ages.Of(c.Ctx, partitions, time.Now())[""]
	}
	return result
}
