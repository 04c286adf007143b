package partial

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// maxFaultDuration is the longest time for which a fault is kept up. It exceeds the 45 s that Kafka
// may need to shrink an ISR.
const maxFaultDuration = 50 * time.Second

// TestGapsInAcknowledgements is the benchmark of docs/failures.md. The compared
// systems run at the same time, so that all see the same load on the machine.
func TestGapsInAcknowledgements(t *testing.T) {
	products := strings.FieldsFunc(os.Getenv("BARNABAS_GAPS"), func(r rune) bool { return r == ',' })
	if len(products) == 0 {
		t.Skip("a benchmark: set BARNABAS_GAPS=apache,embedded,3.9.1,4.4.0 to run it")
	}
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("BARNABAS_GAPS_ROUNDS"), "3"))
	require.NoError(t, err, "BARNABAS_GAPS_ROUNDS")
	chosen := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return !f.measured })
	if pattern := os.Getenv("BARNABAS_PARTIAL"); pattern != "" {
		match, err := regexp.Compile(pattern)
		require.NoError(t, err, "BARNABAS_PARTIAL")
		chosen = slices.DeleteFunc(slices.Clone(faults), func(f fault) bool { return pattern != "all" && !match.MatchString(f.name) })
	}

	results := make([]map[string][]time.Duration, len(products))
	var started, running sync.WaitGroup
	started.Add(len(products))
	for i, product := range products {
		results[i] = map[string][]time.Duration{}
		running.Go(func() {
			ready := sync.OnceFunc(started.Done)
			defer ready()
			t.Run(product, func(t *testing.T) {
				p := startBenchmarkedSystem(t, product)
				ready()
				started.Wait() // wait for all products, so that no JVM starts during a measurement
				for range rounds {
					p.measureRound(t, chosen, results[i])
				}
			})
		})
	}
	running.Wait()

	fmt.Printf("| fault | %s |\n|---|%s\n", strings.Join(products, " | "), strings.Repeat("--:|", len(products)))
	for _, f := range chosen {
		fmt.Printf("| %s |", f.name)
		for _, gaps := range results {
			fmt.Printf(" %s |", summary(gaps[f.name]))
		}
		fmt.Println()
	}
}

// benchmarkedSystem is one of the systems that the benchmark compares, and has one column in its
// results.
type benchmarkedSystem struct {
	layout
	// reusedCluster is a Kafka cluster that is reused, because starting one is slow. Barnabas gets
	// a new cluster for each fault, since a broker that fails repeatedly waits ever longer to
	// regain its leaderships.
	reusedCluster *testCluster
}

// startBenchmarkedSystem starts one column's product. name is a Kafka version, or the kind of
// ZooKeeper that Barnabas runs on.
func startBenchmarkedSystem(t *testing.T, name string) benchmarkedSystem {
	l := layout{brokers: 3, disks: true}
	switch {
	case name == "apache" || name == "embedded":
		cluster.Binary(t)
		return benchmarkedSystem{layout: layout{program: cluster.Barnabas, zookeeper: startZooKeeper(t, name)}}
	case name < "4":
		l.program, l.zookeeper = cluster.Kafka(name), startZooKeeper(t, "apache")
	default:
		l.program = kraftNode("broker-" + name)
	}
	s := startCluster(t, l)
	startWriter(t, s, s.newTopic(t, s.nodes), 1).stop() // warms up the JVMs
	return benchmarkedSystem{reusedCluster: s}
}

// kraftNode returns a program that formats its log directory and then runs Kafka in KRaft mode.
func kraftNode(jars string) cluster.Program {
	return func(t testing.TB, properties string) *exec.Cmd {
		out, err := exec.Command(lane.Java(t), "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", lane.KafkaJars(t, jars)+"/*",
			"kafka.tools.StorageTool", "format", "--cluster-id", "AAAAAAAAAAAAAAAAAAAAZw", "--config", properties).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return cluster.Kafka(jars)(t, properties)
	}
}

func (p benchmarkedSystem) measureRound(t *testing.T, chosen []fault, gaps map[string][]time.Duration) {
	for _, f := range chosen {
		if p.reusedCluster != nil && (f.controller == onFourthBroker || slices.Equal(gaps[f.name], []time.Duration{maxFaultDuration})) {
			// Do not repeat a fault that blocked writes for its whole duration: such rounds take
			// most of the time.
			continue
		}
		t.Run(f.name, func(t *testing.T) {
			at := p.reusedCluster
			if at == nil {
				at = startCluster(t, f.layout(p.layout))
			}
			s := newFaultRun(t, at, f)
			s.keepProcesses = true
			began, resumed := s.run(maxFaultDuration)
			gap := s.writer.longestGap(began)
			t.Logf("longest gap in acknowledgements: %v; writes went on: %v", gap, resumed)
			if open := s.writer.longestGap(time.Now().Add(-poll)); !resumed && open > maxFaultDuration/2 {
				gap = maxFaultDuration
			}
			gaps[f.name] = append(gaps[f.name], gap)
			s.heal()
			require.Empty(t, s.writer.finish(t))
		})
	}
}

// summary is the median in seconds, with the range.
func summary(gaps []time.Duration) string {
	if len(gaps) == 0 {
		return ""
	}
	slices.Sort(gaps)
	seconds := func(d time.Duration) string {
		if d == maxFaultDuration {
			return "as long as it lasts"
		}
		return fmt.Sprintf("%.1f", d.Seconds())
	}
	if len(gaps) == 1 {
		return seconds(gaps[0])
	}
	return fmt.Sprintf("%s (%s – %s)", seconds(gaps[len(gaps)/2]), seconds(gaps[0]), seconds(gaps[len(gaps)-1]))
}
