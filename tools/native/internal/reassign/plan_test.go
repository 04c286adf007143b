package reassign

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

func placed(topic string, id int32, bytes int64, replicas ...int32) plan.Placed {
	return plan.Placed{Partition: plan.Partition{Topic: topic, ID: id}, Replicas: replicas, Bytes: bytes}
}

func smallWorld() *cluster.World {
	w := &cluster.World{Alive: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}}, Free: map[int32]int64{3: 1500}}
	w.Brokers = []plan.Broker{{ID: 1}, {ID: 2}, {ID: 3}}
	w.Partitions = []plan.Placed{placed("t", 0, 1000, 1, 2), placed("t", 1, 2000, 2, 1)}
	w.InSync = map[plan.Partition]int{{Topic: "t", ID: 0}: 2, {Topic: "t", ID: 1}: 1}
	return w
}

func TestAPlanShowsItsCostAndItsRollback(t *testing.T) {
	w := smallWorld()
	to, err := w.Placement().Vacate([]int32{1}, nil)
	require.NoError(t, err)
	d := PlanOf("drain 1", w, to, impact.OfPlan(w, nil, to, 20))
	var out strings.Builder
	d.Show(&out)
	assert.Equal(t, `drain 1: 2 partitions, 2 replicas and 3.0 kB copied, 1 new preferred leader.

PARTITION  REPLICAS  TO   COPIES  LEADER
t-0        1,2       3,2  1.0 kB  1 to 3
t-1        2,1       2,3  2.0 kB  -

BROKER  RACK  REPLICAS  AFTER  LEADERS  AFTER  IN      OUT     FREE    AFTER
1       -     2         0      1        0      0 B     3.0 kB  -       -
2       -     2         2      1        1      0 B     0 B     -       -
3       -     0         2      0        1      3.0 kB  0 B     1.5 kB  -1.5 kB

WHOLE CLUSTER                              BEFORE         AFTER
Replicas per broker                        0 to 2         0 to 2
Data per broker                            0 B to 3.0 kB  0 B to 3.0 kB
Preferred leaders per broker               0 to 1         0 to 1
Most leaders on a broker if another stops  2              2
To copy: 3.0 kB, which takes about 2m30s at the throttle of 20 B/s. Broker 3 lacks the disk space.

Smallest ISR during the reassignment: 1, for t-1.
Warning: broker 3 would receive 3.0 kB but has only 1.5 kB free.
`, out.String())
	assert.Equal(t, plan.Assignment{{Topic: "t", ID: 0}: {1, 2}, {Topic: "t", ID: 1}: {2, 1}}.File(), d.Rollback)
}

func TestAPlanFileWorksWithKafkasToolAndTheNativeOne(t *testing.T) {
	w := smallWorld()
	to, err := w.Placement().Vacate([]int32{1}, nil)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "plan.json")
	require.NoError(t, save(path, PlanOf("drain 1", w, to, impact.Plan{})))
	read, err := readPlan(path)
	require.NoError(t, err)
	assert.Equal(t, to, read)
	assert.ErrorIs(t, save(path, PlanOf("drain 1", w, to, impact.Plan{})), os.ErrExist, "what is there may be the way back from another plan")
}

func TestProgressNamesStalledReassignments(t *testing.T) {
	at := time.Unix(1000, 0)
	var going, still, all cluster.Pace
	for i := range 12 {
		going.See(at.Add(time.Duration(i)*time.Second), int64(12_000-1000*i))
		still.See(at.Add(time.Duration(i)*time.Second), 500)
		all.See(at.Add(time.Duration(i)*time.Second), int64(12_500-1000*i))
	}
	d := progressOf([]cluster.Left{
		{Partition: plan.Partition{Topic: "t", ID: 0}, Move: cluster.Move{Replicas: []int32{3, 1}, Adding: []int32{3}, Removing: []int32{1}}, Bytes: 1000, Pace: &going},
		{Partition: plan.Partition{Topic: "t", ID: 1}, Move: cluster.Move{Replicas: []int32{3, 1}, Adding: []int32{3}}, Bytes: 500, Pace: &still},
	}, 1500, &all, map[int32][]cluster.Setting{2: {{Name: cluster.LeaderThrottleRate, Value: "1000000"}}})
	var out strings.Builder
	d.Show(&out)
	assert.Equal(t, `2 partitions moving, 1.5 kB left, 1.0 kB/s, about 2s to go, 1 partition waiting
PARTITION  REPLICAS  ADDING  REMOVING  LEFT    RATE      ETA  STATE
t-0        3,1       3       1         1.0 kB  1.0 kB/s  1s   moving
t-1        3,1       3       -         500 B   -         -    stalled
Broker 2: leader.replication.throttled.rate 1.0 MB/s
`, out.String())
}

func TestAStalledReassignmentHasNoRateAndNoETA(t *testing.T) {
	var pace cluster.Pace
	for i := range 16 { // the window of the rate still has the first seconds
		pace.See(time.Unix(int64(i), 0), int64(9000-1000*min(i, 3)))
	}
	d := progressOf([]cluster.Left{{Bytes: 6000, Pace: &pace}}, 6000, &pace, nil)
	assert.Equal(t, "1 partition moving, 6.0 kB left, stalled", d.line())
	assert.Nil(t, d.Moves[0].ETA)
	assert.True(t, d.Stalled)
}

func TestAWaitSaysThatWritesOutrunTheThrottle(t *testing.T) {
	for limit, cause := range map[int64]string{300_000: "the throttle of 300.0 kB/s", 0: "the copying, which is throttled"} {
		var pace cluster.Pace
		pace.SeeThrottle(true, limit)
		for i := range int64(53) {
			pace.SeeCopy(time.Unix(i, 0), 38_000_000+500_000*i, 1000)
		}
		d := progressOf([]cluster.Left{{Bytes: 64_000_000, Pace: &pace, Behind: []int32{1}}}, 64_000_000, &pace, nil)
		d.connection.Bootstrap = "h:9092"
		assert.Equal(t, "1 partition moving, 64.0 MB left; the remainder grows, because writes of 500.0 kB/s outrun "+cause+
			"; raise the throttle with: barnabas reassign throttle --bootstrap-server h:9092 2MB/s", d.line())
	}
}

func TestAWaitIsNotStalledWhileAPartitionIsCopied(t *testing.T) {
	var going, still cluster.Pace
	for i := range int64(12) { // as much is written as is copied, so there is no ETA
		going.SeeCopy(time.Unix(i, 0), 500, 100*i)
		still.SeeCopy(time.Unix(i, 0), 500, 0)
	}
	d := progressOf([]cluster.Left{{Bytes: 500, Pace: &going}, {Bytes: 500, Pace: &still, Behind: []int32{1}}}, 1000, &going, nil)
	assert.Equal(t, "2 partitions moving, 1.0 kB left, 1 partition waiting", d.line())
}

func TestAPlanIsComparedWithTheCurrentAssignment(t *testing.T) {
	p := func(id int32) plan.Partition { return plan.Partition{Topic: "t", ID: id} }
	d := verified(plan.Assignment{p(0): {1, 2}, p(1): {1, 2}, p(2): {1, 2}, p(3): {1}}, plan.Assignment{p(0): {1, 2}, p(1): {2, 1}, p(2): {1, 2, 3}}, cluster.Moves{p(2): {}})
	var states []string
	for _, l := range d.Partitions {
		states = append(states, l.State)
	}
	assert.Equal(t, []string{"complete", "different", "moving", "missing"}, states)
	assert.False(t, d.Complete)
	assert.False(t, verified(plan.Assignment{p(0): {1}, p(1): {1}}, plan.Assignment{p(0): {2}, p(1): {1}}, nil).Complete, "only the last is complete")
	assert.True(t, verified(plan.Assignment{p(0): {1, 2}}, plan.Assignment{p(0): {1, 2}}, nil).Complete)
}

func TestEachFigureOfAPlanHasItsField(t *testing.T) {
	w := smallWorld()
	w.Brokers[0].Rack, w.Free[1] = "a", 40
	w.InSync[plan.Partition{Topic: "t", ID: 1}] = 0
	d := PlanOf("show", w, plan.Assignment{{Topic: "t", ID: 1}: {3, 2}}, impact.Plan{})

	assert.Equal(t, []plannedReassignment{{Topic: "t", Partition: 1, From: []int32{2, 1}, To: []int32{3, 2}, Bytes: 2000, LeaderFrom: 2, LeaderTo: 3}}, d.Moves)
	assert.Equal(t, plannedShare{Broker: 1, Rack: new("a"), Replicas: [2]int{2, 1}, Leaders: [2]int{1, 1}, Bytes: [2]int64{3000, 1000},
		Out: 2000, Free: new(int64(40)), FreeThen: new(int64(2040))}, d.Brokers[0])
	assert.Contains(t, d.Warnings, "partition t-1 has no in-sync replica for the new replicas to copy from")

	var out strings.Builder
	(&PlanDocument{Goal: "racks", Warnings: []string{"w"}, Notes: []string{"n"}}).Show(&out)
	assert.Equal(t, "racks: no reassignment is needed.\nWarning: w.\nNote: n.\n", out.String())
}

func TestProgressKeepsWhatIsUnknownAndWhatIsAwaited(t *testing.T) {
	d := progressOf([]cluster.Left{{Partition: plan.Partition{Topic: "t", ID: 7}, Bytes: -1, Pace: &cluster.Pace{}, Leaderless: true, Offline: []int32{3}, Behind: []int32{4}}},
		-1, &cluster.Pace{}, map[int32][]cluster.Setting{2: {{Name: "rate"}}})
	text, err := output.AsJSON(d, true)
	require.NoError(t, err)
	assert.JSONEq(t, `{"version":1,"bytes_left":null,"rate_bytes_per_second":null,"eta_seconds":null,"stalled":false,
		"throttles":[{"broker":2,"setting":"rate","bytes_per_second":""}],
		"moves":[{"topic":"t","partition":7,"replicas":[],"adding_replicas":[],"removing_replicas":[],"bytes_left":null,"rate_bytes_per_second":null,
		"eta_seconds":null,"stalled":false,"no_leader":true,"offline_replicas":[3],"replicas_catching_up":[4]}]}`, string(text))
	var out strings.Builder
	d.Show(&out)
	assert.Contains(t, out.String(), "waits for a leader\nBroker 2: rate is set, but the broker does not report its value\n")
}
