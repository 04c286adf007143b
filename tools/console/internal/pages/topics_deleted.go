package pages

import (
	"context"
	"errors"
	"slices"

	"barnabas/admin/cluster"
	"barnabas/tools/console/internal/core"
)

// DeletedTopicsPage lists the deleted topics that are kept.
func DeletedTopicsPage() core.Page {
	return core.Page{Path: "/topics/deleted", Title: "Deleted topics", File: "topics_deleted.html", Under: "/topics", Data: deletedTopics}
}

type deletedData struct {
	Unsupported string
	Topics      core.PageOf[cluster.KeptTopic] // the newest first
}

func deletedTopics(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	kept, err := c.Cluster.DeletedTopics(ctx)
	slices.Reverse(kept)
	d := &deletedData{Topics: core.Paged(kept, req)}
	if errors.Is(err, cluster.ErrNoUndelete) {
		d.Unsupported, err = err.Error(), nil
	}
	return d, err
}
