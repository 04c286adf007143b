package console

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/tools/console/internal/runner"
)

func TestConfigsThatDeleteRecordsOrBlockProducersAreWarnedOf(t *testing.T) {
	for _, c := range [][4]string{
		{"retention.ms", "604800000", "1000", "Records older than 1s are deleted"},
		{"retention.ms", "-1", "3600000", "Records older than 1h are deleted"},
		{"retention.ms", "1000", "2000", ""},
		{"retention.ms", "1000", "-1", ""},
		{"retention.bytes", "-1", "1000", "beyond 1.0 kB per partition"},
		{"min.insync.replicas", "1", "4", "above the replication factor of 3"},
		{"min.insync.replicas", "1", "3", "while any replica is down"},
		{"min.insync.replicas", "1", "2", ""},
		{"cleanup.policy", "delete", "compact", "Compaction deletes"},
		{"cleanup.policy", "compact", "compact,delete", "also a key's latest"},
	} {
		got := strings.Join(configWarnings(c[0], c[1], c[2], 3), "")
		assert.Contains(t, got, c[3], c)
		assert.Equal(t, c[3] == "", got == "", c)
	}
	week, hour := "604800000", "1"
	now := cluster.DescribedSetting{Name: "retention.ms", Value: &week, Synonyms: []cluster.SettingSource{{Name: "retention.ms", Value: &week}, {Name: "log.retention.hours", Value: &hour}}}
	assert.Contains(t, topicConfigWarnings(cluster.Topic{}, now, "", true)[0], "older than 1h")
}

func TestTopicPreviewsWarn(t *testing.T) {
	f, s := newFake(), threeBrokers()
	s.Topics = append(s.Topics, cluster.Topic{Name: "__consumer_offsets", Internal: true, Partitions: s.Topics[0].Partitions})
	f.set(s, nil)
	console := serve(t, f, nil)
	assert.Contains(t, console.post("/do/topic-config", url.Values{"topic": {"orders"}, "setting": {"retention.ms"}, "value": {"1"}}).body, "Records older than 1ms are deleted")
	assert.Contains(t, console.post("/do/create-topic", url.Values{"topic": {"new"}, "factor": {"2"}, "settings": {"min.insync.replicas=3"}}).body, "above the replication factor of 2")
	assert.Contains(t, console.post("/do/add-partitions", url.Values{"topic": {"__consumer_offsets"}, "count": {"60"}, "step": {"do"}}).body, "lose their committed offsets")
	assert.Empty(t, f.deeds())
}

func TestTheElectionPreviewPromisesNoDeadBroker(t *testing.T) {
	f, s := newFake(), threeBrokers()
	s.Topics[0].Partitions[2].Leader = 1
	s.Silent = map[int32]error{3: errors.New("connection refused")} // still registered, and in the ISR
	f.set(s, nil)
	assert.Equal(t, http.StatusUnprocessableEntity, serve(t, f, nil).post("/do/elect", url.Values{}).code)
}

func TestACLsThatCanLockOutNeedTheClustersName(t *testing.T) {
	s := serve(t, newFake(), nil)
	form := url.Values{"principal": {"User:alice"}, "resource": {"Cluster"}, "operations": {"Describe"}, "permission": {"Allow"}, "step": {"do"}}
	body := s.post("/do/add-acl", form).body
	assert.Contains(t, body, "lock out the brokers and this console")
	assert.Contains(t, body, "the confirmation does not match")
	form.Set("host", "example.com")
	assert.Contains(t, s.post("/do/add-acl", form).body, "is not an IP address")
}

func TestAMistypedPasswordIsNotShownAgain(t *testing.T) {
	body := serve(t, newFake(), nil).post("/do/set-user", url.Values{"user": {"alice"}, "mechanism": {"SCRAM-SHA-512"}, "step": {"do"}, "secret": {"hunter2"}, "repeated": {"hunter3"}}).body
	assert.Contains(t, body, "the two entries are empty or differ")
	assert.NotContains(t, body, "hunter")
}

func smallWorld() *cluster.World {
	return &cluster.World{Alive: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}}, InSync: map[plan.Partition]int{{Topic: "orders"}: 2, {Topic: "orders", ID: 1}: 2}, World: plan.World{
		Brokers:    []plan.Broker{{ID: 1}, {ID: 2}, {ID: 3}},
		Partitions: []plan.Placed{{Partition: plan.Partition{Topic: "orders"}, Replicas: []int32{1, 2}, Bytes: 100}, {Partition: plan.Partition{Topic: "orders", ID: 1}, Replicas: []int32{1, 2}, Bytes: 100}},
	}}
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
		assert.NoError(t, checkTargets(w, to), g.Name)
		if want, exact := changes[g.Name]; exact {
			assert.Len(t, w.Changes(to), want, g.Name)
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
			err = checkTargets(smallWorld(), to)
		}
		assert.ErrorContains(t, err, cause)
	}
}

func TestEditedReplicasArePreviewedWithTheirRisks(t *testing.T) {
	f, snapshot := newFake(), threeBrokers()
	snapshot.Topics[0].MinISR = 2
	f.set(snapshot, nil)
	s := serve(t, f, nil)
	id := s.console.plans.keep(draft{goal: "<b>", world: smallWorld(), targets: replicasIn(smallWorld()), batch: 1})
	a := s.post("/do/run-plan", url.Values{"draft": {id}, "step": {"do"}, "batch": {"1"}, "throttle": {"0.001"}, "replicas-orders-1": {"3"}})
	body := s.page(a.header.Get("Location"))
	assert.Contains(t, body, "&lt;b&gt; (edited)")
	assert.Contains(t, body, "fewer replicas than min.insync.replicas remain: orders-1.")
	assert.JSONEq(t, `{"version":1,"partitions":[{"topic":"orders","partition":1,"replicas":[1,2],"log_dirs":["any","any"]}]}`, s.page(a.header.Get("Location")+"&download=rollback"))
	assert.ErrorContains(t, s.console.plans.add(&runner.Plan{}), "requires a data directory")
}
