package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster/clients"
)

func viewOf(list ...extension.Client) *clients.View {
	return clients.Merge(time.Time{}, map[int32]*extension.Clients{1: {UptimeMs: new(int64(3600_000)), Clients: list}}, nil)
}

func TestOwnToolsGiveNoWarning(t *testing.T) {
	denied := func(id string) extension.Client {
		return extension.Client{ClientKey: extension.ClientKey{ID: id}, Denials: &extension.Episode{Count: 53, First: 9000, Detail: "Read on Topic orders"}}
	}
	s := healthyCluster()
	s.Clients = viewOf(denied("barnabas"), denied("barnabas-console"), denied("barnabas-backup"))
	found, _ := diagnoseAt(s, "h:1")
	assert.Equal(t, []string{"note client_denied"}, rules(found))

	s.Clients = viewOf(denied("barnabas"), denied("shop"))
	found, _ = diagnoseAt(s, "h:1")
	assert.Equal(t, []string{"warning client_denied", "note client_denied"}, rules(found))
	assert.Contains(t, found[0].Summary, "client shop")
}
