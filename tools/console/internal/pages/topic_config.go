package pages

import (
	"context"
	"errors"
	"time"

	"barnabas/admin/cluster"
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
	_, t, err := TopicOf(ctx, c, req, 5*time.Second)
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
	for _, s := range configs {
		if s.Own() {
			overrides = append(overrides, s)
		} else {
			others = append(others, s)
		}
	}
	return &topicConfigData{TopicHead{t.Name, t.Internal, "config"}, append(overrides, others...), core.Fault(err)}, nil
}
