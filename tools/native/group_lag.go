package native

import (
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/internal/diagnose/lag"
	"barnabas/internal/diagnose/queues"
	"barnabas/internal/diagnose/zkgroups"
)

func lagFlags() []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{Name: "observe", DefaultText: "one reading", Usage: "read the groups for `DURATION`; " +
			"Apache Kafka's brokers keep no history, so there it takes 90s to tell stalled and growing"},
		&cli.DurationFlag{Name: "stall-time", DefaultText: "from each group's commit rhythm", Usage: "call a group stalled after `DURATION` without progress"},
		&cli.StringFlag{Name: "zookeeper", Usage: "include the groups with offsets in this ZooKeeper, as `HOST:PORT[,HOST:PORT...][/CHROOT]`"},
		&cli.StringFlag{Name: "zk-tls-config-file", Usage: "property `FILE` with zookeeper.ssl.* for TLS to ZooKeeper"},
	}
}

// groupsRead has the brokers' groups even if ZooKeeper is unavailable.
type groupsRead struct {
	zkgroups.Groups
	consumer   map[string]*cluster.ConsumerGroup
	share      map[string]*queues.Group
	incomplete *string // why the groups in ZooKeeper are missing
}

// observeInterval is short enough to learn the rhythm of a group that commits every 5 s.
const observeInterval = 3 * time.Second

// readGroups reads the listed groups and, with --zookeeper, all of those in ZooKeeper.
func (c *call) readGroups(listed []cluster.ListedGroup) (all groupsRead, err error) {
	observe := c.Duration("observe")
	if deadline, limited := c.ctx.Deadline(); observe < 0 || limited && observe >= time.Until(deadline) {
		return all, wrongUsage("--observe %v must be positive and shorter than --timeout", observe)
	}
	c.cluster.GroupStallTime = c.Duration("stall-time")
	if c.IsSet("stall-time") && c.cluster.GroupStallTime < time.Millisecond {
		return all, wrongUsage("--stall-time %v must be at least 1ms", c.cluster.GroupStallTime)
	}
	tree := &zkTree{servers: c.String("zookeeper"), tlsFile: c.String("zk-tls-config-file"), within: maxConnectTime}
	defer tree.close()
	all, err = c.readGroupsOnce(listed, tree)
	for end := time.Now().Add(observe); err == nil && time.Until(end) > 0; {
		select {
		case <-time.After(min(time.Until(end), observeInterval)):
			all, err = c.readGroupsOnce(listed, tree)
		case <-c.ctx.Done():
			err = c.ctx.Err()
		}
	}
	return all, err
}

func (c *call) readGroupsOnce(listed []cluster.ListedGroup, tree *zkTree) (all groupsRead, err error) {
	all.Listed = listed
	if len(listed) > 0 {
		start := time.Now()
		described, err := c.cluster.Await(c.ctx, listed)
		// The client gives up after a few failed brokers, and asks others the next time.
		const retries, retryFor = 5, 15 * time.Second
		for n := 0; n < retries && cluster.IsUnreachable(err) && c.ctx.Err() == nil && time.Since(start) < retryFor; n++ {
			described, err = c.cluster.Await(c.ctx, listed)
		}
		if err != nil {
			return all, err
		}
		all.Described, all.consumer, all.share = described.Groups, described.Consumer, described.Share
		if all.Partitions, all.Failures, err = c.cluster.PartitionsOfGroups(c.ctx, described); err != nil {
			return all, err
		}
	}
	if tree.servers == "" {
		return all, nil
	}
	groups, err := zkgroups.Read(c.ctx, zkgroups.DoFunc(tree.do), c.cluster, maxConnectTime)
	if err != nil {
		all.incomplete = newText("groups with offsets in ZooKeeper at %s are not listed: %v", tree.servers, err)
		return all, nil
	}
	all.Groups = all.With(groups)
	return all, nil
}

// fetchesForLagInTime limits the Fetch requests of one describe.
const fetchesForLagInTime = 1000

// lagInTime returns the age of each group's oldest unconsumed record; negative if unknown.
func (c *call) lagInTime(groups map[string][]cluster.GroupPartition) map[string]time.Duration {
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
		if s, err := c.cluster.Topology(c.ctx); err == nil { // without leaders the ages are unknown
			topics = s.Topics
		}
	}
	var ages lag.Ages
	ages.Begin(c.cluster, topics, fetchesForLagInTime)
	result := map[string]time.Duration{}
	for name, partitions := range groups {
		result[name] = ages.Of(c.ctx, partitions, time.Now())[""]
	}
	return result
}
