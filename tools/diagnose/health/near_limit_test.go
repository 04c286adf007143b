package health

import (
	"context"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

func leaker(count int64) *extension.Creator {
	key := extension.ClientKey{Origin: extension.Origin{Principal: "User:app", Host: "10.0.0.7"}, ID: "producer-9"}
	return &extension.Creator{ClientKey: key, IDs: "producer-*", Count: count, First: 3_600_000}
}

func withMemory(level extension.LimitLevel, a extension.StateAmount) *extension.ClientState {
	use := extension.MemoryUse{Live: 322 << 20, Limit: 460 << 20, Level: level, Kind: a.Kind}
	if level == extension.LimitGrowing {
		use.FullInMs = 7_200_000
	}
	return &extension.ClientState{Kinds: []extension.StateAmount{a}, Memory: use, ProducerIDExpirationMs: 86_400_000}
}

func reporting(states ...*extension.ClientState) *cluster.Snapshot {
	s := healthyCluster()
	s.Liveness = map[int32]*extension.Liveness{}
	for i, state := range states {
		s.Liveness[int32(i+1)] = &extension.Liveness{ClientState: state}
	}
	return s
}

func onlyFinding(t *testing.T, s *cluster.Snapshot, want string) finding.Finding {
	t.Helper()
	found, _ := diagnoseAt(s, "h:1")
	require.Equal(t, []string{want}, rules(found))
	return found[0]
}

func TestALimitThatIsAlreadyPassedGetsNoForecast(t *testing.T) {
	use := extension.MemoryUse{Live: 82 << 20, Limit: 64 << 20, FullInMs: 1000}
	assert.NotContains(t, use.Text(extension.StateAmount{Kind: extension.Groups, Bytes: 30 << 20}), "will reach")
}

func TestAFollowerWithLeakedProducerIDsNamesTheClientOfTheLeader(t *testing.T) {
	ids := extension.StateAmount{Kind: extension.ProducerIDs, Count: 3_000_000, Bytes: 280 << 20}
	ofLeader := ids
	ofLeader.Creator = leaker(1_800_000)
	s := reporting(withMemory(extension.LimitGrowing, ids), withMemory("", ofLeader), nil)
	f := onlyFinding(t, s, "warning broker_near_limit")
	assert.Equal(t, "broker 1 has 322 MiB of live memory, 70 % of its memory limit of 460 MiB, and will reach that in about 2 h 0 min. "+
		"Its 3000000 producer ids take about 280 MiB, and are the largest kind of client state that grows. "+
		"1800000 were created in 1 h 0 min by client producer-* (User:app at 10.0.0.7), 500 per second", f.Summary)
	assert.Equal(t, []string{"barnabas config set --bootstrap-server h:1 broker default producer.id.expiration.ms=1500000"}, f.Commands)
	assert.Contains(t, f.Advice, "never below the largest delivery.timeout.ms")
	assert.Contains(t, f.Advice, "also expires the id of every other producer")
	assert.Equal(t, "producer-9", f.Clients[0].ID)

	examined, _ := Examine(s)
	assert.Equal(t, []string{"warning broker_near_limit"}, rules(examined))
	assert.True(t, Healthy(examined), "a leak must not stop a rolling restart")
	assert.Equal(t, "broker 3: reporting them is not supported", extension.WithoutClientState(s.Liveness))
}

func TestTheSuggestedExpirationIsNeverShortAndNeverLonger(t *testing.T) {
	state := withMemory(extension.LimitGrowing, extension.StateAmount{Kind: extension.ProducerIDs, Count: 3_000_000, Bytes: 280 << 20, Creator: leaker(1e9)})
	assert.Contains(t, onlyFinding(t, reporting(state), "warning broker_near_limit").Commands[0], "producer.id.expiration.ms=600000")
	state.ProducerIDExpirationMs = 300_000
	assert.Empty(t, onlyFinding(t, reporting(state), "warning broker_near_limit").Commands)
}

func TestLargeStateAfterARestartIsANoteWithoutACulprit(t *testing.T) {
	s := reporting(withMemory(extension.LimitLarge, extension.StateAmount{Kind: extension.ProducerIDs, Count: 3_000_000, Bytes: 280 << 20}),
		withMemory("", extension.StateAmount{Kind: extension.ProducerIDs, Count: 150, Creator: leaker(150)}))
	f := onlyFinding(t, s, "note broker_near_limit")
	assert.Contains(t, f.Summary, "Their creator is not known")
	assert.Empty(t, f.Commands)
	examined, _ := Examine(s)
	assert.Empty(t, examined)
}

func TestClientsAreNotBlamedForMemoryThatTheyDoNotHold(t *testing.T) {
	s := reporting(withMemory(extension.LimitNear, extension.StateAmount{Kind: extension.ProducerIDs, Count: 500, Bytes: 50_000, Creator: leaker(500)}))
	f := onlyFinding(t, s, "warning broker_near_limit")
	assert.NotContains(t, f.Summary, "producer")
	assert.Contains(t, f.Advice, "raise the broker's memory limit")
	assert.Empty(t, f.Commands)
}

func TestOnlyGroupsWithTheCreatorsNamesAreDeleted(t *testing.T) {
	creator := leaker(90_000)
	s := reporting(withMemory(extension.LimitGrowing, extension.StateAmount{Kind: extension.Groups, Count: 300_000, Bytes: 280 << 20, Creator: creator}))
	assert.Empty(t, onlyFinding(t, s, "warning broker_near_limit").Commands)
	creator.Prefix, creator.Example = "job.v2-", "job.v2-17-tmp"
	want := "barnabas group delete --bootstrap-server h:1 --match '" + leakedNames(creator) + "'"
	assert.Equal(t, []string{want}, onlyFinding(t, s, "warning broker_near_limit").Commands)
	for name, leaked := range map[string]bool{
		"job.v2-4-tmp": true, "job.v2-0b9f6c1e-aaaa-4bbb-8ccc-123456789012-tmp": true,
		"job.v2-billing-tmp": false, "job.v2-feed-tmp": false, "job.v2-17": false, "job.v3-17-tmp": false, "job-v2-17-tmp": false,
	} {
		assert.Equal(t, leaked, regexp.MustCompile("^(?:"+leakedNames(creator)+")$").MatchString(name), name)
	}
}

func TestTheLimitForALeakingAddressKeepsOtherOverridesAndSparesBrokers(t *testing.T) {
	limit := extension.ConnectionLimit{Limit: 768, OfOpenFiles: true}
	s := reporting(&extension.ClientState{
		Kinds:       []extension.StateAmount{{Kind: extension.Connections, Count: 730, Creator: leaker(720)}},
		Connections: extension.ConnectionUse{ConnectionLimit: limit, Open: 730, Level: extension.LimitNear},
		IPOverrides: "10.0.0.7:5000,::1:20",
	})
	f := onlyFinding(t, s, "warning broker_near_limit")
	assert.Equal(t, "broker 1 has 730 open connections, 95 % of its connection limit of 768 (set by its open file limit), at which it stops accepting. "+
		"720 connections belong to client producer-* (User:app at 10.0.0.7), which has opened 12 per minute", f.Summary)
	assert.Equal(t, []string{"barnabas config set --bootstrap-server h:1 broker default max.connections.per.ip.overrides=::1:20,10.0.0.7:76"}, f.Commands)

	s.Brokers[2].Host = "10.0.0.7"
	assert.Empty(t, onlyFinding(t, s, "warning broker_near_limit").Commands)
}

func TestABrokerAtItsConnectionLimitIsNotTakenForHung(t *testing.T) {
	full := extension.ConnectionsFull{ConnectionLimit: extension.ConnectionLimit{Limit: 100}, Holder: leaker(0).Name()}
	published := map[int32]extension.LivenessReport{1: {}, 2: {ConnectionsFull: full}, 3: {}}
	s := healthyCluster()
	delete(s.Views, 2)
	s.Silent = map[int32]error{2: context.DeadlineExceeded}
	s.Liveness = map[int32]*extension.Liveness{1: {TimeoutMs: 3000, Published: published}}
	f := onlyFinding(t, s, "critical broker_near_limit")
	assert.Equal(t, "broker 2 runs, but has reached its connection limit of 100 (max.connections): new connections wait until others close. "+
		"The most connections belong to client producer-* (User:app at 10.0.0.7)", f.Summary)
	assert.Contains(t, f.Advice, "needs no restart")

	// A peer has lost its connection too, and broker 2 has confirmed that it runs.
	s.Liveness[1].Current.Silent = []int32{2}
	published[2] = extension.LivenessReport{ConnectionsFull: full, UnheardBy: []int32{1}}
	found, _ := diagnoseAt(s, "h:1")
	require.Equal(t, []string{"critical broker_near_limit", "critical link_broken"}, rules(found))
	assert.Equal(t, found[0].ID, found[1].CausedBy)

	// Without that confirmation, the broker may have stopped after it wrote its report.
	published[2] = extension.LivenessReport{ConnectionsFull: full}
	found, _ = diagnoseAt(s, "h:1")
	assert.Equal(t, []string{"critical broker_silent", "critical broker_not_answering"}, rules(found))
}
