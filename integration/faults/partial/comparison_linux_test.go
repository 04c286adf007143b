package partial

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const (
	// stopMargin is how much longer than on the reference a partition may stop.
	stopMargin       = 8 * time.Second
	raceRounds       = 30
	randomTopologies = 100
	// loadPerCore limits the brokers that run at once; see system.load.
	loadPerCore = 24
)

var (
	barnabas   = system{name: "barnabas", program: cluster.Barnabas, load: 1}
	references = []system{
		{name: "kafka", program: cluster.Kafka("3.9.1"), load: 3},
		{name: "no-detection", program: cluster.Barnabas, load: 1, configs: map[string]string{"barnabas.broker.failure.timeout.ms": "0"}},
	}
)

// comparison is a topology with the result of its one run on the reference.
type comparison struct {
	topology
	reference system
	played    chan struct{}  // closed when the reference's run has ended
	stops     map[probe]stop // nil if that run failed
}

// round is one run of a comparison's topology. Number 0 is the run on the reference.
type round struct {
	*comparison
	number int
}

func (r round) String() string {
	if r.number == 0 {
		return r.name + "/" + r.reference.name
	}
	return fmt.Sprint(r.name, "/round-", r.number)
}

func (r round) system() system {
	if r.number == 0 {
		return r.reference
	}
	return barnabas
}

// selectedRounds returns the rounds that BARNABAS_TOPOLOGIES names, or else a sample. The
// reference's run of a topology comes before its other rounds.
func selectedRounds(t *testing.T) (rounds []round) {
	name := cmp.Or(os.Getenv("BARNABAS_REFERENCE"), "kafka")
	reference := slices.IndexFunc(references, func(s system) bool { return s.name == name })
	require.NotEqual(t, -1, reference, "BARNABAS_REFERENCE must be kafka or no-detection")
	firstSeed, err := strconv.ParseUint(cmp.Or(os.Getenv("BARNABAS_TOPOLOGY_SEED"), "1"), 10, 64)
	require.NoError(t, err, "BARNABAS_TOPOLOGY_SEED")
	compare := func(p topology) *comparison {
		return &comparison{topology: p, reference: references[reference], played: make(chan struct{})}
	}
	var named, repeated, random []round
	for _, p := range namedTopologies {
		c := compare(p)
		named = append(named, round{c, 1})
		for number := 2; p.race && number <= raceRounds; number++ {
			repeated = append(repeated, round{c, number})
		}
	}
	for i := range uint64(randomTopologies) {
		random = append(random, round{compare(randomTopology(firstSeed + i)), 1})
	}

	var chosen []round
	if pattern := os.Getenv("BARNABAS_TOPOLOGIES"); pattern != "" {
		match, err := regexp.Compile(pattern)
		require.NoError(t, err, "BARNABAS_TOPOLOGIES")
		chosen = slices.DeleteFunc(slices.Concat(named, repeated, random), func(r round) bool { return !match.MatchString(r.String()) })
		require.NotEmpty(t, chosen, "BARNABAS_TOPOLOGIES matches no round")
	} else {
		// Beside no-detection, this sample is one batch on two cores.
		chosen = slices.Concat(lane.Sample(t, named, 1), lane.Sample(t, repeated, 0), lane.Sample(t, random, 2))
	}
	for _, r := range chosen {
		if first := (round{r.comparison, 0}); !slices.Contains(rounds, first) {
			rounds = append(rounds, first)
		}
		rounds = append(rounds, r)
	}
	return rounds
}

func TestNoPartitionStopsLongerThanOnKafka(t *testing.T) {
	needNetwork(t)
	cluster.Binary(t)
	var batch []round
	load := 0
	for _, r := range selectedRounds(t) {
		more := len(r.racks) * r.system().load
		if load += more; load > loadPerCore*runtime.GOMAXPROCS(0) {
			playTogether(t, batch)
			batch, load = nil, more
		}
		batch = append(batch, r)
	}
	playTogether(t, batch)
}

// playTogether starts all clusters before the first fault, so that their starts slow no measurement.
func playTogether(t *testing.T, batch []round) {
	var started, running sync.WaitGroup
	started.Add(len(batch))
	for _, r := range batch {
		running.Go(func() {
			ready := sync.OnceFunc(started.Done)
			defer ready()
			if r.number == 0 {
				defer close(r.played)
			}
			t.Run(r.String(), func(t *testing.T) {
				t.Log(r.topology)
				run := startTopology(t, r.topology, r.system())
				ready()
				started.Wait()
				r.play(t, run)
			})
		})
	}
	running.Wait()
}

func (r round) play(t *testing.T, run *topologyRun) {
	began := time.Now()
	run.beginFaults()
	if r.number > 0 && r.check != nil {
		r.check(run)
	}
	unserved := run.endFaults()
	stops := run.clients.longestStops(began)
	if r.number == 0 {
		r.stops = stops
		return
	}
	if assert.Empty(t, unserved, "not served %v after the faults", recoveryTimeout) {
		run.checkRecords()
	}
	if <-r.played; r.stops == nil {
		t.Skip("the reference's run has no result") // it has failed or was skipped, and says why
	}
	r.compareStops(t, run.clients.probes, stops)
}

func (c *comparison) compareStops(t *testing.T, probes []probe, stops map[probe]stop) {
	var table strings.Builder
	var longer []string
	for i, p := range probes {
		if i == 0 || p.topic != probes[i-1].topic || p.partition != probes[i-1].partition {
			fmt.Fprintf(&table, "\n%s-%d:", p.topic, p.partition)
		}
		own, allowed := stops[p], c.stops[p].length
		fmt.Fprintf(&table, "  %s %s %.0f/%.0f", p.client, p.action, own.length.Seconds(), allowed.Seconds())
		if c.dependsOnSite(p.topic, p.partition) {
			// One client's stop then differs by more than stopMargin between two runs of Kafka itself.
			// So the partition's shortest stop is compared with the reference's longest.
			for _, other := range probes {
				if other.topic == p.topic && other.partition == p.partition && other.action == p.action {
					allowed = max(allowed, c.stops[other].length)
					if stops[other].length < own.length {
						own = stops[other]
					}
				}
			}
		}
		if own.length > allowed+stopMargin {
			longer = append(longer, fmt.Sprintf("%v: %.1f s from %s, against %.1f s", p, own.length.Seconds(), own.began.Format(logTime), allowed.Seconds()))
		}
	}
	t.Logf("longest stops in seconds, barnabas/%s:%s", c.reference.name, &table)
	if len(longer) > 0 {
		t.Errorf("stops that are over %v longer than on %s:\n%s", stopMargin, c.reference.name, strings.Join(longer, "\n"))
	}
}
