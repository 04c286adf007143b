package pages

import (
	"context"
	"errors"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
)

func TopicConfigPage() core.Page {
	return core.Page{Path: "/topic/config", Title: "Topic", File: "topic_config.html", Under: "/topics", Data: topicConfig}
}

// topicConfigData is every config of a topic, its overrides first.
type topicConfigData struct {
	TopicHead
	Configs []cluster.DescribedSetting
	Fault   string // why they are unknown
}

func topicConfig(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	s, t, err := TopicOf(ctx, c, req, 5*time.Second)
	if err != nil {
		return nil, err
	}
	configs, err := core.ReadFromZooKeeper(ctx, c, "configs of topic "+t.Name, func(ctx context.Context) ([]cluster.DescribedSetting, error) {
		return c.Cluster.TopicConfig(ctx, t.Name)
	})
	if err != nil && !errors.Is(err, core.ErrPending) && !errors.Is(err, core.ErrZooKeeperUnavailable) && !cluster.IsUnreachable(err) {
		return nil, err
	}
	var overrides, others []cluster.DescribedSetting
	for _, one := range configs {
		if one.Own() {
			overrides = append(overrides, one)
		} else {
			others = append(others, one)
		}
	}
	return &topicConfigData{TopicHeadOf(ctx, c, s, t, "config"), append(overrides, others...), core.Fault(err)}, nil
}
