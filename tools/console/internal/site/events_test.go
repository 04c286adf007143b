package site

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
)

func TestChangesBetweenSnapshotsBecomeEvents(t *testing.T) {
	gone := consoletest.WithoutBroker(2)
	gone.Controller = 1
	assert.Equal(t, []string{
		"broker: broker 2 is down: it is no longer registered",
		"controller: broker 1 became the controller",
		"isr: broker 2 left the ISR of orders-0, orders-1, orders-2",
		"leader: broker 3 became the leader of orders-1",
	}, texts(core.Changes(consoletest.ThreeBrokers(), gone)))
	assert.Equal(t, []string{
		"broker: broker 2 is registered",
		"controller: broker 2 became the controller",
		"isr: broker 2 rejoined the ISR of orders-0, orders-1, orders-2",
		"leader: broker 2 became the leader of orders-1",
	}, texts(core.Changes(gone, consoletest.ThreeBrokers())))
	assert.Empty(t, core.Changes(consoletest.ThreeBrokers(), consoletest.ThreeBrokers()))
}

func texts(list []core.Event) []string {
	var out []string
	for _, e := range list {
		out = append(out, e.Kind+": "+e.Text)
	}
	return out
}
