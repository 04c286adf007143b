package partial

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const casesAtOnce = 12 // the cases mostly wait, so many can run at once

// testCase is a fault in one of three setups. "apache" and "embedded" use default configs, with
// Apache ZooKeeper or the embedded one. "long-timeouts" shows that recovery does not depend on the
// expiry of a session or of replica.lag.time.max.ms.
type testCase struct {
	fault
	setup string
}

func (c testCase) String() string { return c.setup + "/" + c.name }

func (c testCase) zooKeeperKind() string {
	if c.setup == "apache" {
		return "apache"
	}
	return "embedded"
}

// selectedCases returns the cases that BARNABAS_PARTIAL names, or else a sample.
func selectedCases(t *testing.T) (cases []testCase) {
	for _, setup := range []string{"embedded", "apache", "long-timeouts"} {
		for _, f := range faults {
			if setup != "long-timeouts" || f.outcome != noReaction && f.outcome != leaderExpires {
				cases = append(cases, testCase{f, setup})
			}
		}
	}
	if pattern := os.Getenv("BARNABAS_PARTIAL"); pattern != "" {
		match, err := regexp.Compile(pattern)
		require.NoError(t, err, "BARNABAS_PARTIAL")
		cases = slices.DeleteFunc(cases, func(c testCase) bool { return !match.MatchString(c.String()) })
		require.NotEmpty(t, cases, "BARNABAS_PARTIAL matches no case")
		return cases
	}
	// The slow-disk cases need a quiet machine, which only .ci/run --all gives this suite.
	cases = slices.DeleteFunc(cases, func(c testCase) bool { return c.slowsWrites && !lane.Include(t, false) })
	if lane.Changed(t, "controller", "broker/partition", "broker/fetcher", "zkstate/liveness") {
		return lane.Sample(t, cases, 8)
	}
	return lane.Sample(t, cases, 4)
}

func TestWritesContinueDuringPartialBrokerFailures(t *testing.T) {
	cases, zookeepers := selectedCases(t), map[string]zktest.Server{}
	for _, c := range cases {
		if kind := c.zooKeeperKind(); zookeepers[kind] == nil {
			zookeepers[kind] = startZooKeeper(t, kind)
		}
	}
	// Use goroutines, because t.Parallel would run only as many cases as there are cores.
	var running sync.WaitGroup
	slots := make(chan struct{}, casesAtOnce)
	for _, c := range cases {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(c.String(), func(t *testing.T) { c.check(t, zookeepers[c.zooKeeperKind()]) })
		})
		time.Sleep(time.Second) // stagger the starts of the clusters to spread the load
	}
	running.Wait()
}

func (c testCase) check(t *testing.T, zookeeper zktest.Server) {
	l := c.layout(layout{program: cluster.Barnabas, zookeeper: zookeeper})
	if c.setup == "long-timeouts" {
		l.configs = map[string]string{"zookeeper.session.timeout.ms": longTimeout, "replica.lag.time.max.ms": longTimeout}
	}
	s := newFaultRun(t, startCluster(t, l), c.fault)
	clients := startDefaultConfigClients(t, s.writer, s.leader)
	registry := cluster.OpenRegistry(t, s.ZooKeeper)
	registrations := func() (epochs []int64) {
		for _, n := range s.nodes {
			epochs = append(epochs, registry.Epoch(t, n.Broker))
		}
		return epochs
	}
	before := registrations()

	began, resumed := s.run(waitTimeout)
	require.True(t, resumed, "writes are acknowledged while the fault lasts")
	t.Logf("longest gap in acknowledgements: %v", s.writer.longestGap(began))
	if c.setup == "long-timeouts" {
		s.awaitOutcome(registry)
		require.Equal(t, before, registrations(), "every broker has kept its registration")
	}
	if c.outcome != noReaction {
		s.awaitDiagnosis(registry)
	}
	if !c.silent && c.outcome != noReaction {
		clients.awaitProgress(t, "while the fault lasts")
	}

	healed := time.Now()
	s.heal()
	if !slices.Equal(before, registrations()) {
		// Request the elections. As in Kafka, a broker that registers again would otherwise regain
		// its leaderships only after leader.imbalance.check.interval.seconds.
		repeat(t, time.Second, s.electPreferredLeaders)
	}
	cluster.Eventually(t, waitTimeout, s.leaderLeads, "the leaderships return")
	t.Logf("the leaderships are back %v after the fault; longest gap overall: %v", time.Since(healed).Round(poll), s.writer.longestGap(began))
	clients.awaitProgress(t, "after the fault")
	s.WaitWhole(t, s.topic, partitions, 3)
	clients.finish(t)
	cluster.Eventually(t, waitTimeout, func() bool {
		_, code := runTool(t, "health", s.Bootstrap())
		return code == 0 || !sleep(t.Context(), time.Second)
	}, "health exits with 0 again")
}

// victim returns the broker that must leave the ISRs, or stop leading, because of the fault.
func (s *faultRun) victim() *node {
	switch s.outcome {
	case followerFenced, followerLeaves:
		return s.follower
	case otherLeaves:
		return s.other
	}
	return s.leader
}

// awaitOutcome waits until the victim is the only broker missing from the ISRs, and checks whether
// it was fenced.
func (s *faultRun) awaitOutcome(registry *cluster.Registry) {
	victim := s.victim()
	for p := range int32(partitions) {
		if s.outcome == leaderFollows {
			require.Len(s.t, registry.ISR(s.t, s.topic, p), 3)
			require.NotContains(s.t, s.writer.leaders(), victim.ID)
			continue
		}
		cluster.Eventually(s.t, waitTimeout, func() bool {
			isr := registry.ISR(s.t, s.topic, p)
			return len(isr) == 2 && !slices.Contains(isr, int32(victim.ID))
		}, "broker %d has left the ISR, and the others are in it", victim.ID)
	}
	if s.outcome == followerLeaves || s.outcome == otherLeaves {
		require.True(s.t, s.leaderLeads(), "the leader has stayed")
		require.False(s.t, s.logged("Fenced broker"), "a broker was fenced for one broken link")
		return
	}
	cluster.Eventually(s.t, waitTimeout, func() bool { return s.logged(fmt.Sprintf("Fenced broker %d", victim.ID)) }, "the victim is fenced")
}

// awaitDiagnosis waits until health fails and doctor names the cause. A victim that has lost its
// session may be reported as down instead.
func (s *faultRun) awaitDiagnosis(registry *cluster.Registry) {
	victim := s.victim()
	cause := fmt.Sprintf(`link between brokers (%d and \d|\d and %[1]d)`, victim.ID)
	switch {
	case s.disk:
		cause = fmt.Sprintf("the disk of broker %d is stalled: .*%s", victim.ID, regexp.QuoteMeta(victim.Dir))
	case s.silent:
		cause = fmt.Sprintf("broker %d does not respond to brokers", victim.ID)
	}
	var found []byte
	named := within(waitTimeout, func() bool {
		if registry.Epoch(s.t, victim.Broker) == 0 {
			cause += fmt.Sprintf("|broker %d is down", victim.ID)
		}
		found, _ = runTool(s.t, "doctor", s.Bootstrap())
		return regexp.MustCompile(cause).Match(found) || !sleep(s.t.Context(), time.Second)
	})
	require.True(s.t, named, "doctor says %q, but: %s", cause, found)
	out, code := runTool(s.t, "health", s.Bootstrap())
	require.NotZero(s.t, code, "the exit code of health: %s", out)
	require.Contains(s.t, string(out), `"critical"`)
}

// electPreferredLeaders sends ElectLeaders to every broker; only the controller acts on it.
func (s *faultRun) electPreferredLeaders() {
	for _, n := range s.nodes {
		_, _ = n.request(&kmsg.ElectLeadersRequest{TimeoutMillis: 5000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: s.topic, Partitions: []int32{0, 1}}}})
	}
}
