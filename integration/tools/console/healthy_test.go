package console

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/tools/diagnose/finding"
)

// restart is the time from a broker's controlled shutdown until all ISRs are whole again.
type restart struct {
	broker int32
	to     time.Time // zero while it lasts
}

// explains reports whether a finding is true of a cluster in which this broker restarts. Rolling
// restarts rely on health failing until the broker is back in every ISR.
func (r restart) explains(f finding.Finding) bool {
	switch f.Rule {
	case "broker_missing", "broker_not_answering", "broker_silent", "under_replicated_partitions", "metadata_outdated":
		return slices.ContainsFunc(slices.Concat(f.Cause, f.About), finding.Broker(r.broker).Contains)
	case "controller_missing", "controller_disagreement", "brokers_disagreement", "metadata_disagreement":
		return true
	}
	return false
}

// healthWatch runs health and doctor, and fails the test for a critical finding that no restart
// explains.
type healthWatch struct {
	*incidentCluster
	mu                sync.Mutex
	restarts          []restart
	reports, outside  int            // all, and those that overlap no restart
	explained, others map[string]int // findings that fail health during restarts, and those that do not fail it
}

func (w *healthWatch) check(command string) {
	began := time.Now()
	report, err := w.report(command)
	w.mu.Lock()
	defer w.mu.Unlock()
	during := slices.DeleteFunc(slices.Clone(w.restarts), func(r restart) bool { return !r.to.IsZero() && r.to.Before(began) })
	if w.reports++; len(during) == 0 {
		w.outside++
		assert.NoError(w, err)
	}
	for _, f := range report {
		switch {
		case f.Severity != finding.Critical && !f.PartOfRestart():
			w.others[f.Rule]++
		case slices.ContainsFunc(during, func(r restart) bool { return r.explains(f) }):
			w.explained[f.Rule]++
		default:
			w.Errorf("%s at %s, during the restarts %v: %s is critical:\n%s", command, began.Format(time.TimeOnly), during, f.Rule, listOf(report))
		}
	}
}

func (w *healthWatch) restart(b *cluster.Broker) {
	w.mu.Lock()
	w.restarts = append(w.restarts, restart{broker: int32(b.ID)})
	w.mu.Unlock()
	b.Stop(w)
	w.check("health")
	b.Start(w)
	w.cluster.WaitTogether(w)
	for topic, partitions := range map[string]int{"orders": 3, "invoices": 1, "payments": 1, "events": 1, "__consumer_offsets": 3} {
		w.cluster.WaitWhole(w, topic, partitions, map[bool]int{true: 2, false: 3}[topic == "events"])
	}
	w.mu.Lock()
	w.restarts[len(w.restarts)-1].to = time.Now()
	w.mu.Unlock()
}

// reassign moves the topic events, which has two replicas.
func (w *healthWatch) reassign(first, second int) {
	cmd := w.command("reassign", "run", "--wait", "-")
	cmd.Stdin = strings.NewReader(fmt.Sprintf(`{"version":1,"partitions":[{"topic":"events","partition":0,"replicas":[%d,%d]}]}`, first, second))
	out, err := cmd.CombinedOutput()
	require.NoError(w, err, "%s", out)
}

// TestHealthyLoadHasNoCriticalFinding restarts the brokers in turn, with a reassignment after each
// restart: once, or for BARNABAS_HEALTHY_FOR with pauses.
func TestHealthyLoadHasNoCriticalFinding(t *testing.T) {
	var length, pause time.Duration
	with := needs(0)
	if text := os.Getenv("BARNABAS_HEALTHY_FOR"); text != "" {
		var err error
		length, err = time.ParseDuration(text)
		require.NoError(t, err, "BARNABAS_HEALTHY_FOR")
		pause, with = min(length/10, 30*time.Second), fencing
	}
	w := &healthWatch{incidentCluster: newIncidentCluster(t, with), explained: map[string]int{}, others: map[string]int{}}
	w.createTopic("events", []int32{1, 2}, "segment.bytes=2000000", "retention.bytes=8000000")
	w.must("topic", "alter", "orders", "--config", "min.insync.replicas=2")
	w.produceBulk("tracker", "events")
	w.consume(t.Context(), "analytics-1", "analytics", "events")
	alerts := startPrometheus(t, w.metrics)

	ctx, stop := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	finish := func() {
		stop()
		watching.Wait()
	}
	defer finish()
	for command, interval := range map[string]time.Duration{"health": 2 * time.Second, "doctor": 10 * time.Second} {
		watching.Go(func() {
			for tick := time.Tick(interval); ctx.Err() == nil; {
				w.check(command)
				select {
				case <-tick:
				case <-ctx.Done():
				}
			}
		})
	}
	began, rounds := time.Now(), 0
	for ; rounds == 0 || time.Since(began) < length; rounds++ {
		w.restart(w.cluster.Brokers[rounds%3])
		w.check("health")
		time.Sleep(pause)
		w.reassign((rounds+1)%3+1, (rounds+2)%3+1)
		w.check("doctor")
		time.Sleep(pause)
	}
	finish()

	alerts.awaitScrapes(t, len(w.metrics))
	fired, err := alerts.query(fmt.Sprintf(`max_over_time(ALERTS{alertstate="firing",severity="critical"}[%ds])`, int(time.Since(began).Seconds())+1), "alertname")
	require.NoError(t, err)
	assert.Empty(t, fired, "critical alerts")
	assert.GreaterOrEqual(t, w.outside, 2*rounds)
	assert.Positive(t, w.explained["broker_missing"]+w.explained["broker_not_answering"], "a stopped broker is reported")
	t.Logf("%v, %d restarts and reassignments, %d reports (%d outside restarts). During restarts: %v. Others: %v",
		time.Since(began).Round(time.Second), rounds, w.reports, w.outside, w.explained, w.others)
}
