package failures

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

// failure is one induced failure and what the tools must report about it.
type failure struct {
	name       string
	induce     func(w *testCluster)
	user       string // the user that runs health and doctor; "" means admin
	rule       string // the rule of doctor's finding; alternatives are separated by |
	mentions   string // text expected in the finding's summary or subjects
	exit       int    // expected exit code of the health command
	remedy     bool   // whether the finding must suggest commands, which must then fix it
	extraCheck func(w *testCluster)
	repair     func(w *testCluster) // makes the cluster healthy for the next failure
}

// Each cluster goes through its failures in order, and the clusters run at the same time. They use
// goroutines because they mostly wait, and t.Parallel would run only as many as there are cores.
func TestInducedFailures(t *testing.T) {
	var all sync.WaitGroup
	for _, c := range []struct {
		name     string
		layout   layout
		failures []failure
	}{
		{"standalone", layout{brokers: 1}, slices.Concat(zooKeeperFailures(true), groupFailures())},
		{"kafka", layout{brokers: 1, kafka: true}, slices.Concat(zooKeeperFailures(false), throttleFailures(), []failure{missingACLs, noController, duplicateReplica})},
		{"ensemble", layout{zooKeepers: 3, brokers: 1}, ensembleFailures()},
		{"configs", layout{brokers: 3, configs: twoRacks}, slices.Concat(topicFailures(), throttleFailures(), []failure{missingACLs})},
		{"deaths", layout{brokers: 3}, deadBrokerFailures()},
		{"brokers", layout{brokers: 2}, brokerFailures()},
		{"disks", layout{brokers: 2}, diskFailures()},
		{"fences", layout{brokers: 3, configs: withMetrics}, fenceFailures()},
		{"only-disk", layout{brokers: 1}, []failure{onlyDiskStalled()}},
		{"undetected", layout{brokers: 2, configs: withoutFailureDetection}, []failure{stuckFollower()}},
	} {
		all.Go(func() {
			t.Run(c.name, func(t *testing.T) {
				shared := c.layout.start(t)
				shared.runUntilSuccess("health")
				for _, f := range c.failures {
					if !t.Run(f.name, func(t *testing.T) { w := *shared; w.T = t; f.check(&w) }) {
						return
					}
				}
			})
		})
	}
	all.Wait()
}

func (f failure) check(w *testCluster) {
	user := cmp.Or(f.user, "admin")
	f.induce(w)
	var found finding
	cluster.Eventually(w.T, waitTimeout, func() string {
		list, _, output := w.doctor(user, f.rule, f.mentions)
		if len(list) != 1 || f.remedy != (len(list[0].Commands) > 0) {
			return fmt.Sprintf("want one %s about %q, with commands: %v; got %s", f.rule, f.mentions, f.remedy, output)
		}
		found = list[0]
		return ""
	})
	w.Logf("%s: %s %q", found.Rule, found.Summary, found.Commands)
	require.NotEmpty(w, found.Advice)
	cluster.Eventually(w.T, waitTimeout, func() string {
		if _, output, code := w.runAs(user, "health"); code != f.exit {
			return fmt.Sprintf("health: exit code %d, want %d: %s", code, f.exit, output)
		}
		return ""
	})
	if f.extraCheck != nil {
		f.extraCheck(w)
	}
	for _, command := range found.Commands {
		_, output, code := w.exec("sh", "-c", command)
		require.Zero(w, code, "%s: %s", command, output)
	}
	if f.remedy {
		cluster.Eventually(w.T, waitTimeout, func() string {
			if list, complete, output := w.doctor(user, f.rule, f.mentions); len(list) > 0 || !complete {
				return fmt.Sprintf("%q did not clear the finding: %s", found.Commands, output)
			}
			return ""
		})
	}
	if f.repair != nil {
		f.repair(w)
	}
	w.runUntilSuccess("health")
}
