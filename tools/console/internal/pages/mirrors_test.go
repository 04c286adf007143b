package pages

import (
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/console/internal/consoletest"
)

func TestMirrorsAreShownOnlyWhereThereAreSome(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	assert.NotContains(t, s.Page("/topic?name=orders"), "irror")
	assert.Contains(t, s.Page("/mirrors"), "There are no mirrors.")

	f := consoletest.NewFake()
	f.State.MirrorsErr = errors.New("ZooKeeper is unavailable")
	s = consoletest.Serve(t, f, nil)
	assert.Contains(t, s.Page("/mirrors"), "Mirrors are unknown: ZooKeeper is unavailable.")
	assert.Equal(t, http.StatusBadGateway, s.Get("/api/v1/mirrors").Code)

	f = consoletest.NewFake()
	f.State.Mirrors = []mirrorstate.Status{{Definition: mirrorstate.Definition{Name: "east"}, State: mirrorstate.Active,
		Sync: &mirrorstate.Sync{Succeeded: 1, Groups: 4, SkippedGroups: []mirrorstate.Skipped{{Name: consoletest.Hostile}}},
		Copies: []mirrorstate.TopicStatus{{Topic: "orders", State: mirrorstate.Following,
			Partitions: []mirrorstate.PartitionStatus{{State: mirrorstate.Following, End: 9, SourceEnd: 9, BehindMs: 120_000, Error: "refused"}}}}}}
	s = consoletest.Serve(t, f, nil)
	page := s.Page("/mirrors")
	for _, want := range []string{"<dt>Lag</dt><dd>unknown", "<dt>Behind by</dt><dd>2m", "<dt>Synced groups</dt><dd>4", "finding-mirror_source_failing"} {
		assert.Contains(t, page, want)
	}
	assert.NotContains(t, page, "<script>alert")
	for _, want := range []string{"nav-Mirrors", ">mirrored<", "east, read-only; lag unknown, behind by 2m"} {
		assert.Contains(t, s.Page("/topic?name=orders"), want)
	}
	assert.Contains(t, s.Page("/api/v1/mirrors"), `"lag": null`)
}
