package health

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/drift"
	"barnabas/tools/cluster/members"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

func TestNamesThatAreNearlyTheSame(t *testing.T) {
	for pair, want := range map[string]bool{
		"orders ordres": true, "orders order": true, "orders Orders": true, "shop.orders shop_orders": true, "shop.orders shop.orderz": true,
		"userevents user-events": true, "orders orders": false, "orders-v1 orders-v2": false, "orders1 orders2": false, "orders orders2": false,
		"orders-eu orders-us": false, "orders-a orders-b": false, "orders offers": false, "orders orders.dlq": false,
	} {
		a, b, _ := strings.Cut(pair, " ")
		assert.Equal(t, want, nearlySame(a, b), pair)
	}
}

func TestMistakesWithoutAnError(t *testing.T) {
	writes := func(id, topic string) extension.Client {
		return extension.Client{ClientKey: extension.ClientKey{ID: id}, Topics: []extension.ClientTopic{{Topic: topic, Read: extension.Never}}}
	}
	reads := func(id, topic string) extension.Client {
		return extension.Client{ClientKey: extension.ClientKey{ID: id}, Topics: []extension.ClientTopic{{Topic: topic, Written: extension.Never}}}
	}
	outOfRange := func(id string) extension.Client {
		once := extension.Refusal{Cause: extension.OutOfRange, Name: "orders", Seconds: 1, Episode: extension.Episode{Count: 1}}
		return extension.Client{ClientKey: extension.ClientKey{ID: id}, Refusals: []extension.Refusal{once}}
	}
	for name, c := range map[string]struct {
		clients []extension.Client
		sizes   []int64 // of the partitions of orders
		want    string
	}{
		"a producer's typo":            {[]extension.Client{writes("shop", "ordres")}, nil, "topic_maybe_misspelt: client shop"},
		"an operator has looked at it": {[]extension.Client{writes("shop", "ordres"), reads("barnabas", "ordres")}, nil, "topic_maybe_misspelt: client shop"},
		"a consumer's typo":            {[]extension.Client{writes("shop", "orders"), reads("mail", "ordres")}, nil, "topic_maybe_misspelt: client mail"},
		"both topics are in use":       {[]extension.Client{writes("shop", "ordres"), reads("mail", "ordres")}, nil, ""},
		"a constant key":               {[]extension.Client{writes("shop", "orders")}, []int64{0, 1 << 20, 100}, "partition_hot: one partition"},
		"one sticky batch":             {[]extension.Client{writes("shop", "orders")}, []int64{0, 16 << 10, 0}, ""},
		"uneven keys":                  {[]extension.Client{writes("shop", "orders")}, []int64{1 << 20, 4 << 20, 1 << 20}, ""},
		"a size is unknown":            {[]extension.Client{writes("shop", "orders")}, []int64{0, 1 << 20}, ""},
		"no longer written":            {nil, []int64{0, 1 << 20, 0}, ""},
		"records expired unread":       {[]extension.Client{outOfRange("mail")}, nil, "records_skipped: consumers"},
		"a mirror skips ahead":         {[]extension.Client{outOfRange("barnabas-mirror")}, nil, ""},
	} {
		s := healthyCluster()
		typo := s.Topics[1]
		typo.Name = "ordres"
		s.Topics = append(s.Topics, typo)
		s.Clients = viewOf(c.clients...)
		for _, p := range typo.Partitions {
			s.Dirs[1][0].Replicas = append(s.Dirs[1][0].Replicas, cluster.DirReplica{Partition: plan.Partition{Topic: typo.Name, ID: p.ID}})
		}
		for id, size := range c.sizes {
			s.Dirs[1][0].Replicas = append(s.Dirs[1][0].Replicas, cluster.DirReplica{Partition: plan.Partition{Topic: "orders", ID: int32(id)}, Size: size})
		}
		found, _ := diagnoseAt(s, "h:1")
		if c.want == "" {
			assert.Empty(t, found, name)
		} else if assert.Len(t, found, 1, name) {
			assert.Contains(t, string(found[0].Severity)+" "+found[0].Rule+": "+found[0].Summary, "note "+c.want, name)
		}
	}
}

func TestBrokersWithDifferentConfigs(t *testing.T) {
	// A value in brackets is a default.
	configs := func(text string) map[string]drift.Value {
		values := map[string]drift.Value{}
		for pair := range strings.FieldsSeq(text) {
			name, value, _ := strings.Cut(pair, "=")
			values[name] = drift.Value{Text: strings.Trim(value, "[]"), Default: strings.HasPrefix(value, "[")}
		}
		return values
	}
	for _, c := range []struct{ most, third, want string }{
		{"message.max.bytes=9000000", "message.max.bytes=[1048588]", "warning brokers differ in message.max.bytes (1048588 on broker 3; 9000000 on brokers 1, 2)"},
		{"log.retention.hours=[168]", "log.retention.minutes=1 log.retention.hours=[168]", "warning brokers differ in log.retention.ms (60000 on broker 3;"},
		{"authorizer.class.name=a.B", "authorizer.class.name=[]", "warning brokers differ in authorizer.class.name (none on broker 3;"},
		{"num.partitions=3 auto.create.topics.enable=true", "num.partitions=1 auto.create.topics.enable=false", "note brokers differ in auto.create.topics.enable"},
		{"log.retention.hours=[168]", "log.retention.ms=604800000 log.retention.hours=[168]", ""},
		{"log.cleanup.policy=compact,delete", "log.cleanup.policy=delete,compact", ""},
		{"message.max.bytes=[1048588]", "message.max.bytes=[1000012]", ""},
		{"message.max.bytes=9000000", "", ""},
	} {
		s := healthyCluster()
		s.ComparedConfigs = drift.Configs{1: configs(c.most), 2: configs(c.most), 3: configs(c.third)}
		found, _ := diagnoseAt(s, "h:1")
		if c.want == "" {
			assert.Empty(t, found, c.third)
		} else if assert.Len(t, found, 1, c.third) {
			assert.Contains(t, string(found[0].Severity)+" "+found[0].Summary, c.want)
			assert.Equal(t, []int32{3}, found[0].BrokerIDs())
		}
	}
}

func TestMoreConsumersAreNotAdvisedForOnePartition(t *testing.T) {
	advice := func(lags ...int64) string {
		var f finding.Finding
		var list []cluster.GroupPartition
		for id, n := range lags {
			list = append(list, cluster.GroupPartition{Partition: plan.Partition{Topic: "orders", ID: int32(id)}, End: n})
		}
		blameOnePartition(&f, list)
		return f.Advice
	}
	assert.Contains(t, advice(0, 4000, 3), "key is not constant")
	assert.Empty(t, advice(2000, 4000, 3000))
	assert.Empty(t, advice(4000))
}

func TestWhatMayBeADeploymentIsOnlyANote(t *testing.T) {
	const second = extension.Age(1000)
	refused := func(cause extension.Cause, times int64, first, last extension.Age) extension.Refusal {
		return extension.Refusal{Cause: cause, Name: "g", Value: 7000, Seconds: times, Episode: extension.Episode{Count: times, First: first, Last: last}}
	}
	for name, c := range map[string]struct {
		refusals   []extension.Refusal
		want, says string
	}{
		"a shared instance id": {
			refusals: []extension.Refusal{refused(extension.InstanceFenced, 1, 90*second, 90*second)},
			want:     "note client_fenced", says: "another member of group g has the same group.instance.id",
		},
		"a shared transactional id": {
			refusals: []extension.Refusal{refused(extension.ProducerFenced, 1, 0, 0)},
			want:     "note client_fenced", says: "was fenced as transactional id g",
		},
		"fenced again and again": {
			refusals: []extension.Refusal{refused(extension.InstanceFenced, 9, 60*second, 0)},
			want:     "warning client_cannot_join_group",
		},
		"fenced often, and fixed": {refusals: []extension.Refusal{refused(extension.InstanceFenced, 9, 120*second, 100*second)}},
		"fenced long ago":         {refusals: []extension.Refusal{refused(extension.InstanceFenced, 1, 400*second, 400*second)}},
		"rejoins": {
			refusals: []extension.Refusal{refused(extension.Rejoined, 7, 60*second, 0)},
			want:     "note client_maybe_too_slow", says: "max.poll.interval.ms of 7000",
		},
		"rejoined often, and fixed": {refusals: []extension.Refusal{refused(extension.Rejoined, 7, 160*second, 100*second)}},
		"rejoins after failed commits": {
			refusals: []extension.Refusal{refused(extension.Rejoined, 7, 60*second, 0), refused(extension.NotAMember, 7, 60*second, 0)},
			want:     "warning client_removed_from_group",
		},
	} {
		s := healthyCluster()
		heartbeats := []extension.APIUse{{Key: kmsg.Heartbeat.Int16(), Version: 3}}
		s.Clients = viewOf(extension.Client{ClientKey: extension.ClientKey{ID: "billing"}, Refusals: c.refusals, APIs: heartbeats})
		found, _ := diagnoseAt(s, "h:1")
		if c.want == "" {
			assert.Empty(t, found, name)
		} else if assert.Equal(t, []string{c.want}, rules(found), name) {
			assert.Contains(t, found[0].Summary, c.says, name)
		}
	}
}

func TestALongTransactionIsANote(t *testing.T) {
	s := healthyCluster()
	s.LongTransactions = []kmsg.DescribeTransactionsResponseTransactionState{
		{TransactionalID: "ledger-1", TimeoutMillis: 900_000, Topics: []kmsg.DescribeTransactionsResponseTransactionStateTopic{{Topic: "orders", Partitions: []int32{0, 2}}}},
		{TransactionalID: "whose topics ACLs hide"},
	}
	found, _ := diagnoseAt(s, "h:1")
	if assert.Equal(t, []string{"note transaction_open_long"}, rules(found)) {
		assert.Equal(t, []string{`"ledger-1" on orders-0, orders-2 (transaction.timeout.ms=900000)`}, found[0].Subjects)
	}
}

func TestARetentionInSecondsIsANote(t *testing.T) {
	for retention, noted := range map[string]bool{"604800": true, "86400": true, "2592000": true, "604800000": false, "86400000": false, "600000": false, "-1": false} {
		s := healthyCluster()
		s.Topics[1].Settings["retention.ms"] = retention
		found, _ := diagnoseAt(s, "h:1")
		if !noted {
			assert.Empty(t, found, retention)
		} else if assert.Equal(t, []string{"note retention_maybe_in_seconds"}, rules(found), retention) && retention == "604800" {
			assert.Contains(t, found[0].Summary, "not 7 days")
		}
	}
}

func TestASharedGroupIDIsANote(t *testing.T) {
	s := healthyCluster()
	s.SharedGroups = map[string]members.Shared{"g": {Topic: "orders", Clients: [2]string{"billing", "shipping"}, Difference: "unrelated client ids"}}
	found, _ := diagnoseAt(s, "h:1")
	if assert.Equal(t, []string{"note group_maybe_shared"}, rules(found)) {
		assert.Contains(t, found[0].Summary, "only some partitions of orders: billing and shipping have unrelated client ids")
	}
}
