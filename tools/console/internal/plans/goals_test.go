package plans

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/runner"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

func smallWorld() *cluster.World {
	return &cluster.World{Alive: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}}, InSync: map[plan.Partition]int{{Topic: "orders"}: 2, {Topic: "orders", ID: 1}: 2}, Brokers: []plan.Broker{{ID: 1}, {ID: 2}, {ID: 3}},
		Partitions: []plan.Placed{{Partition: plan.Partition{Topic: "orders"}, Replicas: []int32{1, 2}, Bytes: 100}, {Partition: plan.Partition{Topic: "orders", ID: 1}, Replicas: []int32{1, 2}, Bytes: 100}}}
}

func TestTheThrottleFieldTakesUnits(t *testing.T) {
	for text, want := range map[string]int64{"": 0, "50": 50e6, "0.001": 1000, "1,000": 1e9, "10 MiB/s": 10 << 20, rateText(2500): 2500} {
		got, err := parseRate(text)
		require.NoError(t, err, text)
		assert.Equal(t, want, got, text)
	}
	_, err := parseRate("50000000")
	assert.ErrorContains(t, err, "a number without a unit is in MB/s")
}

func TestEveryGoalMakesAValidPlan(t *testing.T) {
	changes := map[string]int{"drain": 2, "fill": 1, "replace": 2, "rf": 2, "racks": 0, "leaders": 1, "bytes": 1, "edit": 0, "json": 1}
	for _, g := range planGoals() {
		w, in := smallWorld(), url.Values{"brokers": {"1"}, "to": {"3"}, "factor": {"3"}, "match": {"ord.*"}, "json": {"\ufeff" + `{"partitions":[{"topic":"orders","partition":1,"replicas":[3]}]}` + "\r\n"}}
		if g.Name == "fill" {
			in.Set("brokers", "3")
		}
		require.NoError(t, limitScope(w, in))
		to, err := g.solve(w, in)
		require.NoError(t, err, g.Name)
		assert.NoError(t, reassignment.CheckTargets(w, to), g.Name)
		if want, exact := changes[g.Name]; exact {
			assert.Len(t, w.Placement().Changes(to), want, g.Name)
		}
	}
}

func TestABadJSONPlanIsRefusedWithItsCause(t *testing.T) {
	for entry, cause := range map[string]string{
		`{`:                                 "not valid JSON",
		`{"topic":"orders","replicas":[1]}`: "lacks its topic or partition",
		`{"topic":"orders","partition":0,"replicas":["1"]}`:                 "unexpected string",
		`{"topic":"orders","partition":0}`:                                  "at least one replica",
		`{"topic":"orders","partition":0,"replicas":[1,1]}`:                 "broker 1 twice",
		`{"topic":"orders","partition":0,"replicas":[9]}`:                   "broker 9 is not registered",
		`{"topic":"orders","partition":7,"replicas":[1]}`:                   "orders-7",
		`{"topic":"orders","partition":0,"replicas":[1],"log_dirs":["/d"]}`: "log_dirs",
	} {
		to, err := solveJSON(nil, url.Values{"json": {`{"version":1,"partitions":[` + entry + `]}`}})
		if err == nil {
			err = reassignment.CheckTargets(smallWorld(), to)
		}
		assert.ErrorContains(t, err, cause)
	}
}

func TestEditedReplicasArePreviewedWithTheirRisks(t *testing.T) {
	f, snapshot := consoletest.NewFake(), consoletest.ThreeBrokers()
	snapshot.Topics[0].MinISR = 2
	f.Set(snapshot, nil)
	s := consoletest.Serve(t, f, nil)
	id := planRegistryOf(s.Console).keep(draft{goal: "<b>", world: smallWorld(), targets: reassignment.Replicas(smallWorld()), batch: 1})
	a := s.Post("/do/run-plan", url.Values{"draft": {id}, "step": {"do"}, "batch": {"1"}, "throttle": {"0.001"}, "replicas-orders-1": {"3"}})
	body := s.Page(a.Header.Get("Location"))
	assert.Regexp(t, `Replicas per broker</td><td[^>]*>0 to 2</td><td[^>]*>1</td>`, body)
	assert.Contains(t, body, "&lt;b&gt; (edited)")
	assert.Contains(t, body, "fewer replicas than min.insync.replicas remain: orders-1.")
	assert.JSONEq(t, `{"version":1,"partitions":[{"topic":"orders","partition":1,"replicas":[1,2],"log_dirs":["any","any"]}]}`, s.Page(a.Header.Get("Location")+"&download=rollback"))
	assert.ErrorContains(t, planRegistryOf(s.Console).add(&runner.Plan{}), "requires a data directory")
}

func TestAPlanWithCurlyQuotesIsRead(t *testing.T) {
	to, err := solveJSON(nil, url.Values{"json": {"{“partitions”:\u00a0[{“topic”:“orders”,“partition”:0,“replicas”:[1]}]}"}})
	assert.NoError(t, err)
	assert.Equal(t, plan.Assignment{{Topic: "orders"}: {1}}, to)
	_, err = solveJSON(nil, url.Values{"json": {"{‘partitions’:[]}"}})
	assert.ErrorContains(t, err, "line 1, which has a curly quote (‘, U+2018) at column 2")
}
