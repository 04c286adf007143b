package host

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	threeBrokers = "127.0.0.1:9091,127.0.0.1:9092,127.0.0.1:9093"

	writeConfigs = `
		printf '%s\n' dataDir=$PWD/zookeeper clientPort=2181 clientPortAddress=127.0.0.1 >zookeeper.properties
		for i in 1 2 3; do
			printf '%s\n' broker.id=$i log.dirs=$PWD/logs$i listeners=PLAINTEXT://127.0.0.1:909$i zookeeper.connect=127.0.0.1:2181 \
				min.insync.replicas=2 offsets.topic.num.partitions=2 transaction.state.log.num.partitions=2 \
				log.cleaner.backoff.ms=2000 log.cleaner.dedupe.buffer.size=4000000 barnabas.flush.policy=$policy >broker$i.properties
		done
		sync
`
	startCluster = `
		rm -f /share/*.log
		barnabas zookeeper --config zookeeper.properties &>/share/zookeeper.log &
		echo $! >/dev/shm/zookeeper.pid
		await 60 'nc -z 127.0.0.1 2181'
		for i in 1 2 3; do
			barnabas broker --config broker$i.properties &>/share/broker$i.log &
			echo $! >/dev/shm/broker$i.pid
		done
		for i in 1 2 3; do await 120 "grep -qF '] started' /share/broker$i.log"; done
`
	// The next case needs the ports.
	stopAll = `
		kill -KILL $(cat /dev/shm/*.pid) || true
		rm -f /dev/shm/*.pid
		await 60 '! ss -Hltn | grep .'
`
)

// powerCut is a case: three brokers and ZooKeeper lose power at once, under writes with acks=all.
type powerCut struct {
	name   string
	policy string
	// lastInISR stops two brokers first. The third then syncs under the default policy too.
	lastInISR bool
}

func TestPowerCuts(t *testing.T) {
	for _, fileSystem := range []string{"ext4", "xfs"} {
		t.Run(fileSystem, func(t *testing.T) {
			g := newGuest(t, withoutSystemd)
			g.bootWithPrograms(t)
			for _, c := range []powerCut{
				{name: "always", policy: "always"},
				{name: "default", policy: "thin-isr"},
				{name: "last-in-ISR", policy: "thin-isr", lastInISR: true},
			} {
				t.Run(c.name, func(t *testing.T) { c.run(t, g, "/"+fileSystem+"/"+c.name) })
			}
		})
	}
}

func (c powerCut) run(t *testing.T, g *guest, folder string) {
	inFolder := fmt.Sprintf("mkdir -p %[1]s; cd %[1]s; policy=%[2]s\n", folder, c.policy)
	t.Cleanup(func() { g.run(t, stopAll) })
	g.showOnFailure(t, "tail -n 25 /share/*.log")
	g.run(t, inFolder+writeConfigs+startCluster+"client "+threeBrokers+" create")

	writer := c.write(t, g)
	g.cutPower()
	acknowledged := parseReport(t, g.read(writer+".out"))
	g.boot(t)
	g.run(t, inFolder+startCluster)
	found := parseReport(t, g.run(t, "client "+threeBrokers+" read"))

	lost := acknowledged.missingFrom(found)
	g.note(t, fmt.Sprintf("%d records were acknowledged, and %d of them are lost", len(acknowledged.records), len(lost)))
	assert.Empty(t, found.duplicates())
	assert.Empty(t, found.followed(lost), "a log may lose only its end")
	if c.policy == "always" || c.lastInISR {
		assert.Empty(t, lost)
		assert.Empty(t, found.brokenTransactions())
		assert.GreaterOrEqual(t, found.commit, acknowledged.commit, "the group's offset")
	} else {
		require.NotEmpty(t, lost, "without a loss, the cut has not shown that it drops the page cache")
		assertLossesAreReported(t, lost, lossesAmong(g.findings(t, threeBrokers)))
	}
	g.run(t, "echo again | barnabas produce plain --bootstrap-server "+threeBrokers)
}

// write starts the workloads, and returns their script's name once each has had enough acknowledged
// to have rolled segments.
func (c powerCut) write(t *testing.T, g *guest) string {
	const enough = 120
	workloads := "plain rolling compact single transactions commits new-topics"
	topics := []string{"plain", "rolling", "compact", "single", "transactions"}
	if c.lastInISR {
		workloads = "lone"
		topics = []string{"lone"}
	}
	writer := g.start(t, "echo $$ >/dev/shm/client.pid; exec client "+threeBrokers+" write "+workloads)
	awaitMore := func() {
		before := parseReport(t, g.read(writer+".out"))
		g.await(t, "the writes", func() bool {
			require.Empty(t, g.read(writer+".rc"), "the client has exited: %s", g.read(writer+".err"))
			now := parseReport(t, g.read(writer+".out"))
			behind := slices.ContainsFunc(topics, func(topic string) bool { return now.count(topic) < before.count(topic)+enough })
			return !behind && (c.lastInISR || now.commit > before.commit)
		})
	}
	awaitMore()
	if c.lastInISR {
		for _, broker := range []string{"broker2", "broker3"} {
			g.run(t, fmt.Sprintf(`kill "$(cat /dev/shm/%[1]s.pid)"; await 120 'grep -q "shut down completed" /share/%[1]s.log'`, broker))
			awaitMore()
		}
	}
	return writer
}

// assertLossesAreReported requires a finding for each replicated partition that has lost records.
// A partition with one replica has nothing to be compared with.
func assertLossesAreReported(t *testing.T, lost []record, findings []finding) {
	var reported []string
	for _, f := range findings {
		t.Logf("%s: %s", f.Rule, f.Summary)
		assert.Contains(t, f.Summary, "lost", "the finding must say that records are lost, or may be")
		reported = append(reported, f.Partitions...)
	}
	var partitions []string
	for _, r := range lost {
		if r.topic != "single" && !slices.Contains(partitions, r.partitionName()) {
			partitions = append(partitions, r.partitionName())
		}
	}
	assert.Subset(t, reported, partitions)
}
