package manual

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func TestTheDisastersPageBringsBackATopicThatWasCreatedAgain(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, nil)
	s, b := siteOf(t, c, c.Seeds(), ""), c.Brokers[0]
	create := func(value string) (id string) {
		cluster.CreateTopicOn(t, c, "eu.orders", [][]int32{{1}})
		c.WaitWhole(t, "eu.orders", 1, 1)
		s.shell("echo " + value + " | barnabas produce eu.orders")
		_, id, found := strings.Cut(read(t, filepath.Join(b.Dir, "eu.orders-0", "partition.metadata")), "topic_id: ")
		require.True(t, found)
		return strings.TrimSpace(id)
	}
	oldID := create("earlier")
	b.Stop(t)
	s.shell("barnabas zookeeper-shell $BARNABAS_ZOOKEEPER deleteall /brokers/topics/eu.orders")
	b.Start(t)
	b.WaitReady(t)
	s.variables = []string{"OLD_ID=" + oldID, "NEW_ID=" + create("later"), "DATA_DIR=" + b.Dir}

	for range 2 { // the commands can be repeated
		s.follow("A topic was created again", func() { s.next(1) })
	}
	s.shell("barnabas recover scan --config " + filepath.Join(filepath.Dir(b.Dir), "server.properties") + ` --save broker-1.json
	barnabas recover zookeeper --brokers 1 broker-1.json --yes`)
	b.Start(t)
	b.WaitReady(t)
	c.WaitWhole(t, "eu.orders", 1, 1)
	assert.Contains(t, s.shell("barnabas kafka-console-consumer --bootstrap-server $BARNABAS_BOOTSTRAP --topic eu.orders --partition 0 --offset 0 --max-messages 1"), "earlier")
	assert.Contains(t, s.shell("! barnabas unreferenced delete --all --yes"), "may be the only copy")
	assert.Contains(t, s.shell("barnabas unreferenced list"), "eu.orders-0.new-stray")
	s.shell("barnabas unreferenced delete --all --force --yes")
	assert.Contains(t, s.shell("barnabas unreferenced list"), "0 items")
}
