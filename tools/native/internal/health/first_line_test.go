package health

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
	"barnabas/tools/documents"
)

func TestTheFirstLineNamesASingleBrokerAsOne(t *testing.T) {
	for want, d := range map[string]healthDocument{
		"broker 0 registered, broker 0 answering, unknown topics":     {Registered: []int32{0}, Answering: []int32{0}},
		"broker 1 registered, broker 1 answering, broker 0 down,":     {Registered: []int32{1}, Answering: []int32{1}, Down: []int32{0}},
		"brokers 1,2 registered, broker 2 answering, 3,4 down,":       {Registered: []int32{1, 2}, Answering: []int32{2}, Down: []int32{3, 4}},
		"brokers 1,2,3 registered, 1,2,3 answering, unknown topics":   {Registered: []int32{1, 2, 3}, Answering: []int32{1, 2, 3}},
		"brokers 1,2 registered, no broker answering, unknown topics": {Registered: []int32{1, 2}},
	} {
		var out strings.Builder
		d.Show(&out)
		assert.Contains(t, out.String(), want)
	}
}

func TestEachCountAndEachCheckThatWasNotMadeIsShown(t *testing.T) {
	d := healthDocument{Controller: new(int64(1)), Optional: []string{"a"}, MetadataUpdatesUnknown: new("b"), ClientsIncomplete: new("c"),
		LimitsUnknown: new("d"), DeletionsUnknown: new("e\x1b"), Scrubs: []documents.Scrub{{Broker: 7, State: "never"}}}
	d.Counts.Topics, d.Counts.Partitions, d.Counts.Offline = new(int64(2)), new(int64(9)), new(int64(3))
	d.Counts.UnderReplicated, d.Counts.UnderMinISR, d.ZooKeeper.State = new(int64(5)), new(int64(4)), cluster.ZooKeeperUnavailable
	var out strings.Builder
	d.Show(&out)
	for _, want := range []string{
		"2 topics, 9 partitions (3 offline, 5 under-replicated, 4 under min ISR), ZooKeeper unavailable\n", "Last complete scrub: never (broker 7)\n",
		"Not checked: a\n", "accept UpdateMetadata: b\n", "clients of c\n", "connection limits of d\n", "marked for deletion: e",
	} {
		assert.Contains(t, out.String(), want)
	}
	assert.NotContains(t, out.String(), "\x1b")
}
