package host

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	published     = "localhost:9092,localhost:9093,localhost:9094"
	brokers       = "barnabas-broker1-1 barnabas-broker2-1 barnabas-broker3-1"
	recordsAtOnce = 30
)

// composeProject is the cluster of docker-compose.yml. Its clients run outside the containers.
type composeProject struct {
	*guest
	produced int // to the topic "events", as the numbers from 0
}

// TestCompose does what the manual tells a new user to do. Each case can run without the others.
func TestCompose(t *testing.T) {
	for _, store := range []imageStore{containerdStore, classicStore} {
		t.Run(store.name, func(t *testing.T) {
			p := &composeProject{guest: newDockerHost(t, store, "golang", "zookeeper")}
			p.upFromNoImage(t)
			t.Run("ports", p.testPorts)
			t.Run("sarama", p.testSarama)
			t.Run("reassignment", p.testReassignment)
			t.Run("console", p.testConsole)
			t.Run("kill", p.testKill)
			t.Run("reboot", p.testReboot)
		})
	}
}

func (p *composeProject) upFromNoImage(t *testing.T) {
	require.Empty(t, p.run(t, "docker images -q barnabas"))
	out := p.run(t, inClone+"docker compose up -d 2>&1")
	assert.NotContains(t, out, "Pulling", "an image of that name in a registry is not this one")
	p.note(t, "up")

	p.run(t, `await 120 '[ "$(docker inspect -f {{.State.Health.Status}} `+brokers+` | sort -u)" = healthy ]'`)
	p.run(t, inClone+"docker compose exec -T broker1 /barnabas health --wait --timeout 3m --bootstrap-server broker1:29092")
	p.run(t, "barnabas topic create events --partitions 3 --bootstrap-server "+published)
	p.note(t, "healthy")
}

func (p *composeProject) testPorts(t *testing.T) {
	listening := p.run(t, `ss -Hltnp | awk '/docker/ {print $4}'`)
	assert.ElementsMatch(t, []string{"127.0.0.1:8092", "127.0.0.1:8093", "127.0.0.1:8094", "127.0.0.1:9092", "127.0.0.1:9093", "127.0.0.1:9094"},
		strings.Fields(listening))
	assert.Contains(t, p.run(t, "busybox wget -qO- http://127.0.0.1:8092/"), "<title>")
}

// produce writes the next numbers with sarama, and returns them.
func (p *composeProject) produce(t *testing.T) []string {
	t.Helper()
	p.run(t, fmt.Sprintf("client %s produce events %d %d", published, p.produced, recordsAtOnce))
	p.produced += recordsAtOnce
	return p.all()[p.produced-recordsAtOnce:]
}

func (p *composeProject) all() []string {
	var numbers []string
	for n := range p.produced {
		numbers = append(numbers, strconv.Itoa(n))
	}
	return numbers
}

// expect requires that a sarama group reads these records next, and commits them.
func (p *composeProject) expect(t *testing.T, group string, records []string) {
	t.Helper()
	out := p.run(t, fmt.Sprintf("client %s consume events %s %d", published, group, len(records)))
	require.ElementsMatch(t, records, strings.Fields(out))
}

func (p *composeProject) testSarama(t *testing.T) {
	p.produce(t)
	p.expect(t, "resumes", p.all())
	p.expect(t, "resumes", p.produce(t))
}

// testReassignment runs the README's commands.
func (p *composeProject) testReassignment(t *testing.T) {
	const server = "B='--bootstrap-server localhost:9092'\n"
	p.run(t, server+`
		barnabas kafka-topics $B --create --topic hello --replica-assignment 1:2 --config min.insync.replicas=1
		echo world | barnabas kafka-console-producer $B --topic hello
		echo '{"version":1,"partitions":[{"topic":"hello","partition":0,"replicas":[3,1]}]}' >plan.json
		barnabas kafka-reassign-partitions $B --reassignment-json-file plan.json --execute --wait`)
	moved := p.firstPartition(t, published, "hello")
	assert.Equal(t, []int{3, 1}, moved.Replicas)
	assert.ElementsMatch(t, []int{3, 1}, moved.ISR)
	require.Equal(t, 1, moved.Leader)

	p.run(t, server+"barnabas kafka-leader-election $B --election-type preferred --all-topic-partitions")
	assert.Equal(t, 3, p.firstPartition(t, published, "hello").Leader)
	assert.Equal(t, "world\n", p.run(t, server+"barnabas kafka-console-consumer $B --topic hello --from-beginning --max-messages 1 --timeout-ms 120000"))
}

// testConsole runs the console in its own container of the minimal image, without --data-dir.
func (p *composeProject) testConsole(t *testing.T) {
	out := p.run(t, `
		trap 'docker rm -f console >&2' EXIT
		docker run -d --name console --network barnabas_default -v history:/var/lib/barnabas -p 127.0.0.1:8000:8000 \
			barnabas console --listen 0.0.0.0:8000 --bootstrap-server broker1:29092 --name east >&2
		await 60 'busybox wget -qO /dev/null http://127.0.0.1:8000/'
		stat -c '%a' "/proc/$(docker inspect -f '{{.State.Pid}}' console)/root/tmp"
		find "$(docker volume inspect -f '{{.Mountpoint}}' history)" -name history.db -printf '%P\n'`)
	assert.Equal(t, "1777\n.local/state/barnabas/console/east/history/history.db\n", out)
}

// testKill kills all brokers and starts two. The host's page cache has kept their records, so they
// must not wait for the third.
func (p *composeProject) testKill(t *testing.T) {
	p.produce(t)
	p.run(t, "docker kill "+brokers+"; docker start barnabas-broker1-1 barnabas-broker2-1")
	p.produce(t)
	p.run(t, "docker start barnabas-broker3-1")
	p.awaitHealthy(t, published)
	p.expect(t, "after-kill", p.all())
}

// testReboot leaves it to systemd to stop Docker, and to Docker to start the containers, in any order.
func (p *composeProject) testReboot(t *testing.T) {
	p.produce(t)
	p.expect(t, "across-reboot", p.all())
	unread := p.produce(t)
	p.reboot(t)
	p.awaitHealthy(t, published)
	p.expect(t, "across-reboot", append(unread, p.produce(t)...))
}
