package pages

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/console/internal/consoletest"
)

func TestRemoteSizesAndTheUploadLagAreShown(t *testing.T) {
	assert.NotContains(t, consoletest.Serve(t, consoletest.NewFake(), nil).Page("/topic?name=orders"), "Remote")

	f := consoletest.NewFake()
	configs := f.State.Topics[0].Settings
	configs["remote.storage.enable"], configs["local.retention.ms"], configs["local.retention.bytes"] = "true", "-2", "5000"
	f.State.Damage = map[int32]*extension.StorageStatus{2: nil, 3: nil, 1: {Enabled: true, PeriodMs: 1000, MaxRate: 1000, Tiering: &extension.Tiering{
		Store: "s3://tier/", StoreFailure: &extension.TieringFailure{Error: "connection refused", Since: 60_000},
		Replicas: []extension.TieredReplica{{Topic: "orders", Leader: true, Known: true, LocalStart: 70, RemoteEnd: 80, RemoteBytes: 8000,
			RemoteSegments: 8, LagBytes: 2000, LagSegments: 2, LagMs: 120_000}},
	}}}
	s := consoletest.Serve(t, f, nil)
	topic := s.Page("/topic?name=orders")
	assert.Contains(t, topic, `<td class="n">8.0 kB</td><td class="n optional">2.0 kB for 2m</td>`)
	assert.Contains(t, topic, "<dt>Remote size</dt><dd>unknown</dd>", "Kafka leads the other partitions")
	assert.Contains(t, topic, "7 days or 5.0 kB per partition")
	assert.Contains(t, s.Page("/topics"), "remote: unknown")
	assert.Contains(t, s.Page("/broker?id=1"), "s3://tier/<small>failing: connection refused</small>")
	assert.Contains(t, s.Page("/broker?id=1"), "<dd>8.0 kB<small>")
	assert.NotContains(t, s.Page("/broker?id=2"), "Remote store")
	assert.Contains(t, s.Page("/"), "the remote store s3://tier/ has been failing for 1m")
}
