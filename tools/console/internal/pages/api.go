package pages

import (
	"context"
	"net/http"
	"time"

	"barnabas/tools/cluster/zkgroups"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/documents"
)

// API has the JSON routes. They return the same documents as `barnabas ... -o json`.
var API = map[string]func(ctx context.Context, c *core.Console) (document any, code int, err error){
	"/api/v1/cluster": func(ctx context.Context, c *core.Console) (any, int, error) {
		s, err := c.Snapshot(ctx, time.Second)
		if err != nil {
			return nil, 0, err
		}
		return documents.BrokersOf(s), http.StatusOK, nil
	},
	"/api/v1/topics": func(ctx context.Context, c *core.Console) (any, int, error) {
		s, err := c.Snapshot(ctx, time.Second)
		if err != nil {
			return nil, 0, err
		}
		return documents.TopicsOf(s.Topics), http.StatusOK, nil
	},
	"/api/v1/groups": func(ctx context.Context, c *core.Console) (any, int, error) {
		g, err := c.AllGroups(ctx, time.Second)
		if err != nil {
			return nil, 0, err
		}
		all := zkgroups.Groups{Listed: g.Listed, Described: g.Described, Partitions: g.Partitions, Failures: g.Failures}
		return documents.GroupsOf(all, c.MissingGroups(ctx)), http.StatusOK, nil
	},
	"/api/v1/clients": func(ctx context.Context, c *core.Console) (any, int, error) {
		v, err := c.Clients(ctx, time.Second)
		if err != nil {
			return nil, 0, err
		}
		return documents.ClientsOf(v, v.Clients), http.StatusOK, nil
	},
	"/api/v1/mirrors": func(ctx context.Context, c *core.Console) (any, int, error) {
		s, err := c.Snapshot(ctx, time.Second)
		if err != nil {
			return nil, 0, err
		}
		d, err := mirrorsAPI(s)
		return d, http.StatusOK, err
	},
	"/api/v1/health": func(ctx context.Context, c *core.Console) (any, int, error) {
		s, err := c.Snapshot(ctx, time.Second)
		if err != nil {
			return nil, 0, err
		}
		findings, counts := health.Examine(s)
		code := http.StatusOK
		if !health.Healthy(findings) {
			code = http.StatusServiceUnavailable
		}
		return documents.HealthOf(s, findings, counts), code, nil
	},
}
