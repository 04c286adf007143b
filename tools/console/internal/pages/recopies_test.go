package pages

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/console/internal/consoletest"
)

func TestATopicsPageShowsARecopyThatWaits(t *testing.T) {
	f := consoletest.NewFake()
	f.State.Dirs[2][0].Replicas[1].Recopy = &extension.Recopy{State: extension.RecopyWaiting, Reason: "it has missed a tombstone", Detail: "for others"}
	assert.Contains(t, consoletest.Serve(t, f, nil).Page("/topic?name=orders"),
		"Broker 2 copies partition 1 again, because it has missed a tombstone. State: waiting: for others.")
}
