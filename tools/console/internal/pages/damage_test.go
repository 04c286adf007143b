package pages

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/console/internal/consoletest"
)

func TestDamageAndTheLastScrubAreShown(t *testing.T) {
	f := consoletest.NewFake()
	at := time.Date(2026, 3, 4, 5, 6, 7, 0, time.Local)
	status := func(id int32, completed int64) *extension.StorageStatus {
		return &extension.StorageStatus{Enabled: true, PeriodMs: 1000, MaxRate: 1000, Dirs: []extension.ScrubDir{{Path: f.State.Dirs[id][0].Path, Completed: completed}}}
	}
	f.State.Damage = map[int32]*extension.StorageStatus{1: status(1, at.UnixMilli()), 2: status(2, 0), 3: nil}
	f.State.Damage[1].Unrepaired = 1
	f.State.Damage[1].Ranges = []extension.DamagedRange{{Topic: "orders", From: 5, To: 9, File: "0.log", Cause: "CRC mismatch", NoCopy: true}}
	s := consoletest.Serve(t, f, nil)
	assert.Contains(t, s.Page("/"), "1 damaged range with no good copy")
	doctor := s.Page("/doctor")
	assert.Contains(t, doctor, "orders-0 offsets 5-8 on broker 1 (0.log: CRC mismatch)")
	assert.Contains(t, doctor, "--topic orders --partition 0 --offsets 5-8")
	for id, want := range map[string]string{"1": "2026-03-04 05:06:07", "2": `<span class="dim">never`, "3": `<span class="dim">not available`} {
		assert.Contains(t, doctor, "<td>Broker "+id+"</td><td>"+want)
		assert.Contains(t, s.Page("/broker?id="+id), `data-testid="last-scrub">`+want)
	}
}
