package states

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/host/ports"
)

// The client picks the server for a lookup at random, so each command runs several times.
func TestCoordinatorsAreFoundWhileBootstrapServersAreDown(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	site := newSite(t)
	var down ports.Reservations // they refuse connections
	t.Cleanup(down.Release)
	servers := site.Addrs()[:1:1]
	for range 2 {
		port, err := down.Reserve(0)
		require.NoError(t, err)
		servers = append(servers, fmt.Sprint("127.0.0.1:", port))
	}
	bootstrap := strings.Join(servers, ",")
	env := []string{
		"BARNABAS_BOOTSTRAP=" + bootstrap,
		"KAFKA=--bootstrap-server " + bootstrap + " --command-config " + site.dir + "/operator.properties",
	}

	s := site.scene(t, "orders")
	s.createTopic(s.name, defaultReplicas)
	commit(s)
	s.must("mkdir backup && barnabas backup run $PWD/backup --topic $N --once")
	openTransaction(s)
	queue := site.scene(t, "jobs")
	queue.createTopic(queue.name, defaultReplicas)
	rejectRecord(queue)

	for _, c := range []struct{ line, prints string }{
		{"group describe $N", "orders"},
		{"group describe jobs", "jobs"},
		{"group reset $N --topic $N --to-offset 7 --yes", "7"},
		{"group delete $N --yes", "orders"},
		{"group delete --prefix $N --yes", "orders"},
		{"group delete-offsets $N --topic $N --yes", "orders"},
		{"backup restore $PWD/backup --only groups --yes", "1 group"},
		{"kafka-consumer-groups $KAFKA --describe --group $N --verbose", "CURRENT-OFFSET"},
		{"kafka-consumer-groups $KAFKA --delete --group $N", "was successful"},
		{"kafka-consumer-groups $KAFKA --delete-offsets --group $N --topic $N", "Successful"},
		{"kafka-consumer-groups $KAFKA --reset-offsets --group $N --topic $N --to-offset 7 --execute", "NEW-OFFSET"},
		{"kafka-share-groups $KAFKA --describe --group jobs", "START-OFFSET"},
		{"kafka-share-groups $KAFKA --reset-offsets --group jobs --topic jobs --to-latest --execute", "NEW-OFFSET"},
		{"kafka-share-groups $KAFKA --delete-offsets --group jobs --topic jobs", "STATUS"},
		{"kafka-transactions $KAFKA describe --transactional-id $N", "Ongoing"},
	} {
		t.Run(c.line, func(t *testing.T) {
			s := *s
			s.T = t
			for range 3 {
				s.commit(1)
				p := s.begin("exec barnabas "+c.line, env...)
				assert.Zero(t, s.exitCode(p), p.output())
				assert.Contains(t, p.stdout.String(), c.prints, p.output())
				assert.NotContains(t, p.output(), "refused")
			}
		})
	}
}
