package chaos

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// The minimum size of a run, unless $BARNABAS_CHAOS_FAULTS and $BARNABAS_CHAOS_RECORDS are set. It
// is enough to show that the harness works; CI sets more.
const (
	defaultFaults  = 12
	defaultRecords = 50_000
	// defaultRate is the number of records per second for each producer. It is low because the
	// small disk must hold the whole run, even on a slow machine.
	defaultRate = 1500
)

const (
	loadTopic       = "load"
	sessionMs       = 1500
	replicas        = 3
	recordsPerRound = 500 // records acknowledged between two rounds of faults
	producers       = 4
	tmpfsBytes      = 384 << 20
)

func TestFaultsOnThreeBrokers(t *testing.T) { runFaults(t, 3, 6) }

func TestFaultsOnFiveBrokers(t *testing.T) { runFaults(t, 5, 10) }

// runFaults injects rounds of one or two faults, with victims chosen by their current role, while
// idempotent producers write with acks=all. After each round the cluster must recover without help.
// In the end every acknowledged record must be at its offset, once, in its producer's order and
// identical on every replica, and commitlog.Verify must find nothing.
//
// $BARNABAS_CHAOS_SEED selects the faults, and whether brokers and clients authenticate.
// $BARNABAS_CHAOS_TIME sets a minimum duration. $BARNABAS_CHAOS_RATE limits the load, since all
// records are kept until the end.
func runFaults(t *testing.T, brokers, partitions int) {
	minFaults, minRecords := envInt("BARNABAS_CHAOS_FAULTS", defaultFaults), envInt("BARNABAS_CHAOS_RECORDS", defaultRecords)
	seed := uint64(envInt("BARNABAS_CHAOS_SEED", int(time.Now().UnixNano()&0xffff)))
	t.Logf("BARNABAS_CHAOS_SEED=%d", seed)
	least, _ := time.ParseDuration(os.Getenv("BARNABAS_CHAOS_TIME"))
	began := time.Now()
	var g *security
	if seed%2 == 1 {
		g = newSecurity(t, 1_000_000)
	}
	w := startTestCluster(t, brokers, partitions, seed, g, nil)
	load := history.Start(t, history.Config{Seeds: w.clientAddrs(), Readers: w.Seeds(), Options: w.credentials(),
		Topic: loadTopic, Producers: producers, PerSecond: envInt("BARNABAS_CHAOS_RATE", defaultRate), MaxValue: 120})
	watched := w.watchMetadata(t)
	met := map[string]int{}
	faults := 0
	for faults < minFaults || time.Since(began) < least {
		load.Progress(t, recordsPerRound, "before the next faults")
		round := w.chooseFaults()
		t.Logf("%s: %s", time.Now().Format("15:04:05.000"), describe(round))
		for _, f := range round {
			f.inject(t)
			w.pause(0, 700*time.Millisecond)
			met[f.kind]++
			faults++
		}
		w.pause(0, 2*sessionMs*time.Millisecond)
		w.rng.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
		for _, f := range round {
			f.heal(t)
		}
		w.converge(t, round)
	}
	if more := minRecords - load.Acked(); more > 0 {
		load.Progress(t, more, "to reach the least that a run must have")
	}
	assert.Empty(t, load.Finish(t, history.Promise{Idempotent: true}))
	assert.Empty(t, load.Refused())
	assert.Empty(t, watched())
	w.compareReplicas(t)
	t.Logf("%d faults (%s) in %s, %d acknowledged records", faults, formatCounts(met), time.Since(began).Round(time.Second), load.Acked())
	require.GreaterOrEqual(t, faults, minFaults)
	require.GreaterOrEqual(t, load.Acked(), minRecords)
}

func envInt(env string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(env)); err == nil {
		return n
	}
	return otherwise
}

func formatCounts(counts map[string]int) string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[kind], kind))
	}
	return strings.Join(parts, ", ")
}

// testCluster is a cluster with the means to inject faults.
type testCluster struct {
	*cluster.Cluster
	t          testing.TB
	zk         zktest.Server
	rng        *rand.Rand
	partitions int
	baseUID    int       // broker n runs with uid baseUID+n
	firewall   *firewall // nil if the test may not use nftables
	// smallDiskBroker is the broker whose log directory is on a small disk, or nil if mounting is
	// not allowed.
	smallDiskBroker *cluster.Broker
	security        *security // nil without authentication and ACLs
	// otherTopics holds the partition counts of the topics, besides the load topic, that must
	// recover after faults.
	otherTopics map[string]int
}

func newTestCluster(t testing.TB, brokers, partitions int, seed uint64) *testCluster {
	return newTestClusterWith(t, brokers, partitions, seed, nil)
}

// newTestClusterWith is like newTestCluster, but with more configs for all brokers.
func newTestClusterWith(t testing.TB, brokers, partitions int, seed uint64, settings map[string]string) *testCluster {
	return startTestCluster(t, brokers, partitions, seed, nil, settings)
}

// startTestCluster is newTestClusterWith, with security if g is not nil.
func startTestCluster(t testing.TB, brokers, partitions int, seed uint64, g *security, settings map[string]string) *testCluster {
	here := acquireSlot(t)
	w := &testCluster{t: t, zk: zktest.Real(t), security: g, rng: rand.New(rand.NewPCG(seed, 1)), partitions: partitions,
		baseUID: firstUser + here*brokersPerSlot, firewall: newFirewall(t, here)}
	disk := lane.SmallDisk(t, tmpfsBytes)
	own := func(id int) map[string]string {
		set := map[string]string{}
		if id == 1 && disk != "" {
			set["log.dirs"] = filepath.Join(disk, "logs")
		}
		if g != nil {
			maps.Copy(set, g.listeners(t, id))
		}
		return set
	}
	all := map[string]string{
		"min.insync.replicas": "2", "log.segment.bytes": "4194304", "zookeeper.session.timeout.ms": strconv.Itoa(sessionMs),
		"zookeeper.connection.timeout.ms": "30000",
		"replica.lag.time.max.ms":         "2000", "controlled.shutdown.retry.backoff.ms": "100",
		"controller.socket.timeout.ms": "5000", "replica.socket.timeout.ms": "5000", "request.timeout.ms": "5000",
	}
	maps.Copy(all, settings)
	if g != nil {
		maps.Copy(all, g.settings(t, w.zk.Addr()))
	}
	w.Cluster = cluster.Prepare(t, w.zk.Addr(), brokers, all, own)
	if disk != "" {
		w.smallDiskBroker = w.Brokers[0]
	}
	for _, b := range w.Brokers {
		if w.firewall != nil {
			b.RunAs(w.uidOf(b))
		}
		b.Launch(t)
	}
	for _, b := range w.Brokers {
		b.WaitReady(t)
	}
	if g != nil {
		g.grantAccess(t, w.Seeds())
	}
	cluster.CreateTopic(t, w, loadTopic, partitions, replicas)
	w.WaitWhole(t, loadTopic, partitions, replicas)
	return w
}

func (w *testCluster) uidOf(b *cluster.Broker) int { return w.baseUID + b.ID }

func (w *testCluster) pause(least, most time.Duration) {
	time.Sleep(least + time.Duration(w.rng.Int64N(int64(most-least))))
}

// converge waits until all brokers are ready and all ISRs are full.
func (w *testCluster) converge(t testing.TB, round []fault) {
	t.Helper()
	for _, b := range w.Brokers {
		require.True(t, b.Running(), "broker %d ended by itself after %s:\n%s", b.ID, describe(round), b.LogTail(4000))
		b.WaitReady(t)
	}
	w.WaitWhole(t, loadTopic, w.partitions, replicas)
	for _, topic := range slices.Sorted(maps.Keys(w.otherTopics)) {
		w.WaitWhole(t, topic, w.otherTopics[topic], replicas)
	}
}

// compareReplicas waits for full ISRs after the producers have stopped, stops the brokers and
// compares their logs. It waits again because earlier metadata may have been stale: a disk that
// fails while ZooKeeper is down is reported only when ZooKeeper is back.
func (w *testCluster) compareReplicas(t testing.TB) {
	t.Helper()
	w.WaitWhole(t, loadTopic, w.partitions, replicas)
	for _, b := range w.Brokers {
		b.Stop(t)
	}
	for p := range w.partitions {
		name := loadTopic + "-" + strconv.Itoa(p)
		var dirs []string
		for _, b := range w.Brokers {
			if _, err := os.Stat(filepath.Join(b.Dir, name)); err == nil {
				dirs = append(dirs, b.Dir)
				assert.Empty(t, history.Verify(b.Dir, name))
			}
		}
		assert.Len(t, dirs, replicas, name)
		assert.Empty(t, history.CompareReplicas(dirs, name))
	}
}
