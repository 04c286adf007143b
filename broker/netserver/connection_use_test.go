package netserver

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
)

func TestTheNearestConnectionLimitIsTheOneThatStopsAccepting(t *testing.T) {
	for name, c := range map[string]struct {
		limits      Limits
		descriptors int
		want        extension.ConnectionLimit
		open        int
	}{
		"none":            {Limits{Connections: Unlimited}, 0, extension.ConnectionLimit{}, 90},
		"open files":      {Limits{Connections: Unlimited}, 1024, extension.ConnectionLimit{Limit: 768, OfOpenFiles: true}, 90},
		"max.connections": {Limits{Connections: 100, OnListener: map[string]int{"A": 100, "B": 100}}, 1024, extension.ConnectionLimit{Limit: 100}, 90},
		"a listener":      {Limits{Connections: 200, OnListener: map[string]int{"B": 10}}, 1024, extension.ConnectionLimit{Limit: 10, Listener: "B"}, 10},
		"closed listener": {Limits{Connections: 200, OnListener: map[string]int{"C": 0}}, 1024, extension.ConnectionLimit{Limit: 200}, 90},
	} {
		g := newConnLimiter(Config{Limits: c.limits}, c.descriptors)
		g.openCount, g.onListener = 90, map[string]int{"A": 80, "B": 10}
		assert.Equal(t, extension.ConnectionUse{ConnectionLimit: c.want, Open: c.open}, g.use(), name)
	}
}
