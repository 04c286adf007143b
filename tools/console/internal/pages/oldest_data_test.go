package pages

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/cleanup"
	"barnabas/tools/console/internal/consoletest"
)

func TestATopicsPageSaysWhyItsOldestDataIsStillThere(t *testing.T) {
	f := consoletest.NewFake()
	assert.Contains(t, consoletest.Serve(t, f, nil).Page("/topic?name=orders"), ": unknown, because")

	f.Waits = []cleanup.Wait{{Topic: "orders", Partition: 1, Policy: cleanup.Compact, Reason: cleanup.CleanerOff, Overdue: true}}
	assert.Contains(t, consoletest.Serve(t, f, nil).Page("/topic?name=orders"), "overdue</span> Oldest data of partition 1: the log cleaner is off")
}
