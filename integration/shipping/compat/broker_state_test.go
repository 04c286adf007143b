package compat

import (
	"encoding/json"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

// These are version 1 of the znodes that 1.3.0 has added. Every later release must read them.
const (
	rackV1    = `{"version":1,"rack":"a"}`
	drainedV1 = `{"version":1,"since":1796000000000}`
)

type listedBroker struct {
	ID      int
	Rack    string
	Drained bool
}

func (tr tree) listBrokers(t *testing.T, try require.TestingT, via *cluster.Broker) []listedBroker {
	var listing struct{ Brokers []listedBroker }
	r := tr.run(t, nil, "", "broker", "list", "-o", "json", "--bootstrap-server", via.Addr)
	require.NoError(try, json.Unmarshal([]byte(r.stdout), &listing), r)
	return listing.Brokers
}

// scannedMarks returns the drained brokers that a stopped broker's log directories name.
func (tr tree) scannedMarks(t *testing.T, b *cluster.Broker) []int {
	report := filepath.Join(t.TempDir(), "report.json")
	r := tr.run(t, nil, "", "recover", "scan", "--config", filepath.Join(filepath.Dir(b.Dir), "server.properties"), "--save", report)
	require.Zero(t, r.code, r)
	var scanned struct{ Drained []int }
	require.NoError(t, json.Unmarshal([]byte(contentOf(t, report)), &scanned))
	return scanned.Drained
}

// Broker 2 is drained and stopped, so only the znodes and the other broker's file remember it.
func TestARackAndADrainedMarkOutlastASwap(t *testing.T) {
	stopsSince(t, "1.3.0", func(t *testing.T, old *release, current tree, signal syscall.Signal) {
		programs := []cluster.Program{old.brokerCommand, old.brokerCommand}
		c := newMixedCluster(t, cluster.StartMixed(t, zktest.Embedded(t).Addr(), programs, map[string]string{"broker.rack": "a"}))
		b, drained := c.Brokers[0], c.Brokers[1]
		c.must(t, old.tree, "broker", "drain", "2", "--yes", "--wait")
		c.createOn(t, "late", nil, b, drained) // a broker that is down is listed only while it has a replica
		drained.Stop(t)
		for _, s := range old.swaps(current) {
			cluster.Eventually(t, patience, func(try *assert.CollectT) {
				assert.Contains(try, contentOf(try, b.Dir, "barnabas-drained-brokers"), "2\n")
			})
			stopWith(t, b, signal)
			assert.Equal(t, []int{2}, s.to.scannedMarks(t, b), s)
			require.NoError(t, os.Remove(filepath.Join(b.Dir, "barnabas-drained-brokers"))) // so that the next version writes it
			startAs(t, b, s.to)
			cluster.Eventually(t, patience, func(try *assert.CollectT) {
				assert.Contains(try, s.to.listBrokers(t, try, b), listedBroker{ID: 2, Rack: "a", Drained: true}, s)
			})
		}
	})
}

func TestVersion1OfRacksAndDrainedMarksIsWrittenAndRead(t *testing.T) {
	t.Parallel()
	const laterRack = `{"version":2,"racks":["b"]}`
	p := preparePinned(t, map[string]string{"broker.rack": "a"})
	p.put("/cluster/barnabas_racks/2", rackV1)
	p.put("/cluster/barnabas_drained/2", drainedV1)
	// A broker that is down is listed only while it has a replica.
	p.put("/config/topics/orders", `{"version":1,"config":{}}`)
	p.put("/brokers/topics/orders", `{"version":3,"topic_id":"AAAAAAAAAAAAAAAAAAAABw","partitions":{"0":[1,2]}}`)
	p.start()
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		assert.Equal(try, rackV1, p.get("/cluster/barnabas_racks/1"))
		assert.Equal(try, "version=1\n2\n", contentOf(try, p.Dir, "barnabas-drained-brokers"))
		assert.Contains(try, p.listBrokers(t, try, p.Broker), listedBroker{ID: 2, Rack: "a", Drained: true})
	})

	p.Stop(t)
	p.put("/cluster/barnabas_racks/1", laterRack)
	p.start()
	p.Stop(t)
	assert.Equal(t, laterRack, p.get("/cluster/barnabas_racks/1"))
}
