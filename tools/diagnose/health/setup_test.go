package health

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
)

func TestSetupFindings(t *testing.T) {
	const hours, days = 3600_000, 24 * 3600_000
	certificate := func(age, left int64) extension.Liveness {
		return extension.Liveness{Setup: extension.Setup{Certificates: []extension.Certificate{{FromMs: -age, UntilMs: left}}}}
	}
	missing := func(topic string, wanted bool, restarting ...int32) extension.Liveness {
		return extension.Liveness{Restarting: restarting, Setup: extension.Setup{Uncreatable: []extension.InternalTopic{{Topic: topic, Factor: 4, Wanted: wanted}}}}
	}
	lacking := func(wanted bool) extension.Liveness {
		return extension.Liveness{Setup: extension.Setup{Lacking: []extension.LackingProtocol{{Protocol: "share", Brokers: []int32{2}, Wanted: wanted}}}}
	}
	for name, c := range map[string]struct {
		report extension.Liveness
		want   []string
	}{
		"renewed automatically": {certificate(60*days, 30*days), nil},
		"three weeks left":      {certificate(300*days, 21*days), []string{"warning certificate_expiring"}},
		"short-lived":           {certificate(16*hours, 8*hours), nil},
		"short-lived and late":  {certificate(22*hours, 2*hours), []string{"warning certificate_expiring"}},
		"expired":               {certificate(days, -1), []string{"critical certificate_expired"}},
		"a refused store": {extension.Liveness{Setup: extension.Setup{Certificates: []extension.Certificate{
			{FromMs: -days, UntilMs: 300 * days, RefusedStore: "unknown authority"}}}}, []string{"warning tls_store_refused"}},
		"a group waits":                {missing("__consumer_offsets", true), []string{"critical coordinator_cannot_start"}},
		"no group yet":                 {missing("__consumer_offsets", false), []string{"warning coordinator_cannot_start"}},
		"during a restart":             {missing("__consumer_offsets", true, 4), nil},
		"a transaction waits":          {missing("__transaction_state", true), []string{"warning coordinator_cannot_start"}},
		"a share group waits":          {missing("__share_group_state", true), []string{"warning coordinator_cannot_start"}},
		"no use of share groups":       {missing("__share_group_state", false), nil},
		"a rolling restart adds share": {lacking(false), nil},
		"a share member is refused":    {lacking(true), []string{"warning group_protocol_missing"}},
		"no use of transactions":       {missing("__transaction_state", false), nil},
	} {
		s := healthyCluster()
		s.Taken, s.Topics, s.Liveness = time.UnixMilli(0), s.Topics[1:], map[int32]*extension.Liveness{1: &c.report}
		found, _ := diagnoseAt(s, "h:1")
		assert.Equal(t, c.want, rules(found), name)
	}
}

func TestAWrongAdvertisedPortIsOneFault(t *testing.T) {
	s := healthyCluster()
	delete(s.Views, 3)
	s.Silent = map[int32]error{3: syscall.ECONNREFUSED}
	s.Liveness = map[int32]*extension.Liveness{1: {Published: map[int32]extension.LivenessReport{1: {Silent: []int32{3}}, 3: {UnheardBy: []int32{1}}}}}
	found, _ := diagnoseAt(s, "h:1")
	assert.Equal(t, []string{"advertised_address_wrong link_broken broker_not_answering"}, outline(found))
}

func TestATieredTopicKeepsTheIDOfItsLogs(t *testing.T) {
	s := healthyCluster()
	s.Topics[1].Settings["remote.storage.enable"] = "true"
	s.Liveness = map[int32]*extension.Liveness{1: {Setup: extension.Setup{WrongIDs: []extension.TopicIDMismatch{{Topic: "orders"}}}}}
	found, _ := diagnoseAt(s, "h:1")
	require.Equal(t, "critical topic_id_mismatch", rules(found)[0])
	assert.Contains(t, found[0].Advice, "set topic_id in /brokers/topics/orders")
}

func TestMinISRAboveTheFactorFailsOnlyBeforeKafka37(t *testing.T) {
	for produce, want := range map[int16]string{9: "critical under_min_isr_partitions", 10: "warning min_isr_above_replicas"} {
		s, p := healthyCluster(), cluster.Protocol{APIs: apis.MaxVersions{kmsg.Produce: produce}}
		s.Topics[1].MinISR, s.Protocols = 4, map[int32]cluster.Protocol{1: p, 2: p, 3: p}
		found, _ := diagnoseAt(s, "h:1")
		assert.Equal(t, []string{want}, rules(found))
	}
}

func TestTheShareStateTopicMustNotExpire(t *testing.T) {
	for retention, want := range map[string][]string{"-1": nil, "604800000": {"critical share_state_expires"}} {
		s := healthyCluster()
		s.Topics[0].Name = "__share_group_state"
		s.Topics[0].Settings = map[string]string{"cleanup.policy": "delete", "retention.ms": retention, "retention.bytes": "-1"}
		found, _ := diagnoseAt(s, "h:1")
		assert.Equal(t, want, rules(found))
	}
}
