package pages

import (
	"context"
	"slices"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
)

func TopicGroupsPage() core.Page {
	return core.Page{Path: "/topic/groups", Title: "Topic", File: "topic_groups.html", Under: "/topics", Pace: 2 * time.Second, Live: []string{"subject-findings", "groups"}, Data: topicGroups}
}

// topicGroupsData is the groups that read a topic, with their lag in it alone.
type topicGroupsData struct {
	TopicHead
	Groups  []groupRow
	Missing error // why groups are missing
}

func topicGroups(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	s, t, err := TopicOf(ctx, c, req, 5*time.Second)
	if err != nil {
		return nil, err
	}
	g, err := c.AllGroups(ctx, 2*time.Second)
	if err != nil {
		return nil, err
	}
	here := *g
	here.Partitions = map[string][]cluster.GroupPartition{}
	here.Listed = nil
	for _, one := range g.Listed {
		for _, p := range g.Partitions[one.Name] {
			if p.Partition.Topic == t.Name {
				here.Partitions[one.Name] = append(here.Partitions[one.Name], p)
			}
		}
		if here.Partitions[one.Name] != nil {
			here.Listed = append(here.Listed, one)
		}
	}
	rows := groupRows(&here, &c.Tracker)
	head := TopicHeadOf(ctx, c, s, t, "groups")
	tagGroups(rows, head.Findings)
	return &topicGroupsData{head, slices.Clip(rows), c.MissingGroups(ctx)}, nil
}
