package cli

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/integration/lane"
)

func TestTheDemoRefusesOptionsBeforeItWritesAnything(t *testing.T) {
	lane.Long(t)
	dir := t.TempDir()
	const demo = "quickstart --demo --port 0 --zookeeper-port 0 --console-port 0 "
	runSteps(t, dir,
		step{demo + "--topic demo-orders", "the demo creates a topic of this name.*exit status 1"},
		step{demo + "--override listener.security.protocol.map=PLAINTEXT:SSL --override inter.broker.listener.name=PLAINTEXT", "TLS or SASL.*exit status 1"})
	assert.NoDirExists(t, filepath.Join(dir, "barnabas-data"))
}

func TestTheDemoMeasuresACrashAndIsNotRemembered(t *testing.T) {
	lane.Long(t)
	dir := t.TempDir()
	f := startKept(t, dir, fmt.Sprint("--demo --port 0 --zookeeper-port 0 --console-port ", lane.Port(t)))
	assert.Len(t, f.Brokers, 3)
	awaitPage(t, f.Console+"history?kind=group&name=demo-billing&format=json", `"committed_offset":[1-9]`)
	runSteps(t, dir,
		step{"consume demo-orders --max 1", `"order":\d+,"customer"`},
		step{"config get topic __consumer_offsets", "segment.ms"},
		step{"quickstart crash-broker 1", `^Broker 1 was killed.\nWrites to demo-orders [^\n]*paused for \d+\.\d s[^\n]*\nRead back [1-9]\d* of the \d+ records`},
		step{"quickstart restart-broker 1", `^Broker 1 is running at \S+\n$`})
	f.stop(t)

	startKept(t, dir, "--demo").stop(t) // it knows its topic and its groups again

	plain := startKept(t, dir, "")
	assert.NotContains(t, tool(t, "", "config", "get", "topic", "__consumer_offsets"), "segment.ms")
	runSteps(t, dir, step{"topic delete demo-orders --purge --yes", "done"}, step{"quickstart crash-broker 1", "^Broker 1 was killed.\n$"})
	plain.stop(t)
	startKept(t, dir, "--topic demo-orders").stop(t)
	runSteps(t, dir, step{"quickstart --demo", "a topic demo-orders that the demo did not create.*exit status 1"})
}

func TestTheDemoRunsOnATemporaryCluster(t *testing.T) {
	lane.Long(t)
	dir := t.TempDir()
	f := startFixture(t, dir, "--demo --temporary --faults")
	assert.Len(t, f.Brokers, 3)
	runSteps(t, dir, step{"quickstart crash-broker 2", `^Writes to demo-orders .*\nRead back \d+ of`})
}
