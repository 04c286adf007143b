package api

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
)

func TestTheShareStateTopicIsReportedAsUncreatableOnlyWithShareGroups(t *testing.T) {
	w := newFakeWorld(t)
	w.d.cfg.AutoTopic = func(string) AutoTopic { return AutoTopic{ReplicationFactor: 3} }
	uncreatable := func() []extension.InternalTopic {
		var setup extension.Setup
		w.d.addSetupFaults(&call{Request: &wire.Request{Conn: w.conns["PLAINTEXT"]}}, &setup)
		return setup.Uncreatable
	}
	state := extension.InternalTopic{Topic: topicref.ShareState, Factor: 3}
	assert.NotContains(t, uncreatable(), state)
	w.enableGroupProtocols(t)
	assert.Contains(t, uncreatable(), state)
}
