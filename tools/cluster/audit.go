package cluster

import (
	"context"
	"maps"
	"slices"

	"barnabas/internal/protocol/extension"
)

// AuditEntries reads the audit log of each broker from its position. It leaves out the brokers
// that do not respond or have none, such as Apache Kafka's.
func (c *Cluster) AuditEntries(ctx context.Context, from map[int32]extension.AuditQuery) map[int32]*extension.AuditEntries {
	found, _ := requestEachBroker(ctx, slices.Collect(maps.Keys(from)), func(ctx context.Context, id int32) (*extension.AuditEntries, error) {
		return callLogDirs(ctx, retryOnceRequestor{c.client.Broker(int(id))}, extension.AuditSubject, extension.LogDirsQuery{Audit: new(from[id])})
	})
	maps.DeleteFunc(found, func(_ int32, r *extension.AuditEntries) bool { return r == nil })
	return found
}
