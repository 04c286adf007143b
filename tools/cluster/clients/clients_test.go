package clients

import (
	"archive/zip"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/extension"
)

const minute, day = Age(60_000), Age(86_400_000)

func report(list ...extension.Client) *extension.Clients {
	return &extension.Clients{UptimeMs: new(int64(30 * day)), Clients: list}
}

func TestKafka4Versions(t *testing.T) {
	for _, release := range []string{"4.1.0", "4.4.0"} {
		jar, err := zip.OpenReader(filepath.Join(lane.KafkaJars(t, release), "kafka-clients-"+release+".jar"))
		require.NoError(t, err)
		defer jar.Close()
		schemas, err := fs.Glob(jar, "common/message/*Request.json")
		require.NoError(t, err)
		lowest := map[int16]int16{}
		for _, name := range schemas {
			text, err := fs.ReadFile(jar, name)
			require.NoError(t, err)
			m := regexp.MustCompile(`(?s)"apiKey": *(\d+).*?"validVersions": *"(\d*)`).FindSubmatch(text)
			key, _ := strconv.Atoi(string(m[1]))
			version, _ := strconv.Atoi(string(m[2])) // "none" for the controller's requests
			if api := apis.Lookup(int16(key)); api != nil && apis.Default.Has(api.Needs) && version > 0 && api.Name != "AlterPartition" {
				lowest[int16(key)] = int16(version)
			}
		}
		assert.Equal(t, lowest, kafka4Versions, release)
	}
}

func TestRules(t *testing.T) {
	recent := func(id string, c extension.Counters) extension.Client {
		return extension.Client{ClientKey: Key{ID: id}, Total: c, Recent: c, RecentMs: 50_000}
	}
	denied := func(id, detail string) extension.Client {
		return extension.Client{ClientKey: Key{ID: id}, Denials: &extension.Episode{Count: 45, Detail: detail}}
	}
	deniedOnce := func(id, detail string, api extension.APIUse) extension.Client {
		denial := &extension.Episode{Count: 1, First: 2 * minute, Last: 2 * minute, Detail: detail}
		return extension.Client{ClientKey: Key{ID: id}, Denials: denial, APIs: []extension.APIUse{api}}
	}
	produce, metadata := extension.APIUse{Version: 9, Last: 2 * minute}, extension.APIUse{Key: 3, Last: 2 * minute}
	using := func(apis ...extension.APIUse) extension.Client { return extension.Client{APIs: apis} }
	for name, c := range map[string]struct {
		client extension.Client
		want   []Rule
	}{
		"a loop at Java's retry.backoff.ms": {recent("a", extension.Counters{Requests: 500, Metadata: 500}), []Rule{MetadataLoop}},
		"a loop beside heavy traffic":       {recent("a", extension.Counters{Requests: 1e6, Metadata: 5000}), []Rule{MetadataLoop}},
		"many instances that refresh":       {recent("a", extension.Counters{Requests: 1e6, Metadata: 500}), nil},
		"the probes of broker 2":            {recent("2", extension.Counters{Requests: 500, Metadata: 500}), nil},
		"a number that is no broker":        {recent("7", extension.Counters{Requests: 500, Metadata: 500}), []Rule{MetadataLoop}},
		"a few closed on each broker":       {recent("a", extension.Counters{Closed: 100}), nil},
		"churn":                             {recent("a", extension.Counters{Closed: 200}), []Rule{ConnectionChurn}},
		"health with few ACLs":              {denied("barnabas", "DescribeConfigs on Cluster kafka-cluster"), nil},
		"produce without an ACL":            {denied("barnabas", "Write on Topic t"), []Rule{Denied}},
		"an application without an ACL":     {denied("a", "Describe on Topic t"), []Rule{Denied}},
		"one denied write":                  {deniedOnce("a", "Write on Topic t", produce), []Rule{Denied}},
		"the same, and it works since":      {deniedOnce("a", "Write on Topic t", extension.APIUse{Version: 9}), nil},
		"one run without any ACL":           {deniedOnce("a", "Describe on Topic t", metadata), []Rule{Denied}},
		"one lookup by a working client":    {deniedOnce("a", "Describe on Topic t", produce), nil},
		"one optional check":                {deniedOnce("a", "DescribeConfigs on Topic t", metadata), nil},
		"one denied command":                {deniedOnce("barnabas", "Write on Topic t", produce), nil},
		"one typo":                          {extension.Client{FailedLogins: &extension.Episode{Count: 1}}, nil},
		"failed logins":                     {extension.Client{FailedLogins: &extension.Episode{Count: 45}}, []Rule{FailedLogins}},
		"failed logins that have ended":     {extension.Client{FailedLogins: &extension.Episode{Count: 45, First: 7 * minute, Last: 6 * minute}}, nil},
		"a nightly job with Produce v2":     {using(extension.APIUse{Version: 2, Last: day}), []Rule{TooOld}},
		"the same after its upgrade":        {using(extension.APIUse{Version: 2, Last: day}, extension.APIUse{Version: 9}), nil},
		"an old and a new one with one id":  {using(extension.APIUse{Version: 2, Last: minute}, extension.APIUse{Version: 9}), []Rule{TooOld}},
	} {
		var got []Rule
		for _, p := range Merge(time.Time{}, map[int32]*extension.Clients{1: report(c.client), 2: report(c.client)}, nil).Clients[0].Problems {
			got = append(got, p.Rule)
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestChurnWithANewIDEachTime(t *testing.T) {
	r := report()
	for i := range 200 {
		r.Clients = append(r.Clients, extension.Client{ClientKey: Key{ID: fmt.Sprint("producer-", i)}, Last: Age(200 - i), Recent: extension.Counters{Closed: 1}})
	}
	r.Dropped = extension.Dropped{Clients: 5000, Origins: []extension.DroppedOrigin{{Clients: 5000}}}
	newest := Merge(time.Time{}, map[int32]*extension.Clients{1: r}, nil).Find(Key{ID: "producer-199"})
	require.Len(t, newest.Problems, 2)
	assert.Equal(t, "and similar ids (200 in all) opened and closed 200 connections within the last minute", newest.Problems[0].Text)
	assert.Equal(t, IDFlood, newest.Problems[1].Rule)
}

func TestATopicIsUnusedOnlyIfThatIsKnown(t *testing.T) {
	const never = extension.Never
	old := extension.TopicUse{Topic: "t", Written: 9 * day, Read: never, Observed: 30 * day}
	for name, c := range map[string]struct {
		second *extension.TopicUse
		err    error
		want   State
	}{
		"both have observed it":    {&old, nil, Unused},
		"one has seen a read":      {&extension.TopicUse{Topic: "t", Written: never, Read: day, Observed: 30 * day}, nil, Used},
		"one has restarted":        {&extension.TopicUse{Topic: "t", Written: never, Read: never, Observed: 6 * day}, nil, UseUnknown},
		"one has not heard of it":  {&extension.TopicUse{Topic: "other", Observed: 30 * day}, nil, UseUnknown},
		"one is down":              {nil, ErrDown, UseUnknown},
		"one is an Apache Kafka's": {nil, ErrNotAvailable, UseUnknown},
	} {
		reports, missing := map[int32]*extension.Clients{1: report(), 2: report()}, map[int32]error{}
		reports[1].Topics = []extension.TopicUse{old}
		if c.second != nil {
			reports[2].Topics = []extension.TopicUse{*c.second}
		} else {
			delete(reports, 2)
			missing[2] = c.err
		}
		state, reason := Merge(time.Time{}, reports, missing).Use("t", []int32{1, 2}).State(7 * day.Duration())
		assert.Equal(t, c.want, state, name)
		assert.Equal(t, c.want == UseUnknown, reason != "", name)
	}
}

func TestUseIsKnownOnlyIfEachBrokerThatHadAReplicaHasARecord(t *testing.T) {
	type brokers = map[int32]extension.TopicUse
	left := func(broker int32, ago Age) []extension.FormerBroker {
		return []extension.FormerBroker{{Broker: broker, Left: ago}}
	}
	for name, c := range map[string]struct {
		brokers  brokers // broker 1 has the replica
		observed Age
		before   string
	}{
		"a reassignment from a living broker": {
			brokers{1: {Recorded: 30 * day, NoReplica: true, Former: left(2, day)}, 2: {Recorded: 30 * day}}, 30 * day, "the topic was created"},
		"a reassignment to a new broker": {
			brokers{1: {Recorded: 2 * day, NoReplica: true, Gap: extension.NoRecord}, 2: {Recorded: 30 * day, Former: left(2, day)}}, 30 * day, "created"},
		"a removed broker": {
			brokers{1: {Recorded: 30 * day, Former: left(2, 3*day)}}, 3 * day, "broker 2 had replicas until then, and is down or was removed"},
		"a removed broker that only a bystander has seen": {
			brokers{1: {Recorded: 30 * day}, 3: {Recorded: 30 * day, NoReplica: true, Former: left(2, 3*day)}}, 3 * day, "broker 2 had replicas"},
		"a former broker with a new disk": {
			brokers{1: {Recorded: 30 * day, Former: left(2, 3*day)}, 2: {Recorded: day, NoReplica: true}}, 3 * day, "has no record of that time"},
		"a new disk before a reassignment": {
			brokers{1: {Recorded: 30 * day, Former: left(2, day)}, 2: {Recorded: 3 * day, Gap: extension.NoRecord}}, 3 * day, "broker 2 started without a record"},
		"a replica on a new disk": {
			brokers{1: {Recorded: day, Gap: extension.NoRecord}, 2: {Recorded: 30 * day, NoReplica: true}}, day, "broker 1 started without a record"},
		"a replica that returns to a new disk": {
			brokers{1: {Recorded: day, NoReplica: true}, 2: {Recorded: 30 * day, Former: left(1, 3*day)}}, 3 * day, "broker 1 had replicas"},
		"a bystander with a new disk": {
			brokers{1: {Recorded: 30 * day}, 2: {Recorded: day, NoReplica: true, Gap: extension.NoRecord}}, 30 * day, "created"},
		"all brokers are new": {
			brokers{1: {Recorded: 2 * day, NoReplica: true, Gap: extension.NoRecord}}, 2 * day, "broker 1 started without a record"},
		"a record that begins with this query": {
			brokers{1: {Gap: extension.Unrecorded}}, 0, "broker 1 had run without saving"},
		"a new broker's record that begins with this query": {
			brokers{1: {NoReplica: true, Gap: extension.NoRecord}}, 0, "broker 1 started without a record"},
		"a gap of a later release": {brokers{1: {Recorded: day, Gap: "other"}}, day, "the record of broker 1 begins then"},
	} {
		reports := map[int32]*extension.Clients{}
		for id, use := range c.brokers {
			use.Topic, use.Written, use.Read = "t", extension.Never, extension.Never
			reports[id] = report()
			reports[id].Topics, reports[id].Record = []extension.TopicUse{use}, &extension.UseRecord{Crashed: extension.Never}
		}
		use := Merge(time.Time{}, reports, nil).Use("t", []int32{1})
		assert.Equal(t, c.observed.Duration(), use.Observed, name)
		assert.Contains(t, use.Before, c.before, name)
	}
}

func TestPrincipalsAreMergedOverTheBrokers(t *testing.T) {
	const never = extension.Never
	reports := map[int32]*extension.Clients{1: report(), 2: report(), 3: report()}
	reports[1].Record, reports[2].Record = &extension.UseRecord{Crashed: 2 * day}, &extension.UseRecord{Crashed: never}
	reports[1].Topics = []extension.TopicUse{{Topic: "t", Principals: []Principal{{Principal: "User:a", Written: 9 * day, Read: 5 * day}, {Written: never, Read: 8 * day}}}}
	reports[2].Topics = []extension.TopicUse{{Topic: "t", Principals: []Principal{{Principal: "User:a", Written: 3 * day, Read: never}, {Principal: "User:b", Written: never, Read: day}}}}
	v := Merge(time.Time{}, reports, nil)
	use := v.Use("t", []int32{1, 3})
	assert.Equal(t, []string{
		"Principal User:b read it 1d ago.", "Principal User:a wrote to it 3d ago and read it 5d ago.", "Principals that are not recorded by name read it 8d ago.",
	}, use.PrincipalSentences(3, nil, nil))
	writer := User{Client: &Client{}}
	writer.Principal = "User:a"
	assert.Equal(t, []string{"Principal User:b read it 1d ago.", "Principal User:a read it 5d ago.", "1 more principal has used it."},
		use.PrincipalSentences(2, []User{writer}, nil))
	assert.Contains(t, use.CoverageText(), "lacks the principals of broker 3")
	assert.Equal(t, []Crash{{1, 2 * day}}, v.CrashesWithin(7*day.Duration()))
	assert.Empty(t, v.CrashesWithin(day.Duration()))
}

func TestRatesSince(t *testing.T) {
	view := func(at int64, first Age, requests int64) *View {
		return Merge(time.Unix(at, 0), map[int32]*extension.Clients{1: report(extension.Client{First: first, Total: extension.Counters{Requests: requests}})}, nil)
	}
	before := view(0, day, 1000)
	assert.Equal(t, Rates{Requests: 5}, view(2, day, 1010).RatesSince(before)[Key{}])
	assert.Equal(t, Rates{Requests: 4}, view(2, 500, 8).RatesSince(before)[Key{}], "after a restart")
}

func TestAMemberIsTheClientThatUsesItsGroup(t *testing.T) {
	client := func(principal string, last Age, groups ...string) *Client {
		key := Key{Origin: extension.Origin{Principal: principal, Host: "h"}, ID: "rdkafka"}
		return &Client{Client: extension.Client{ClientKey: key, Last: last, Groups: groups}}
	}
	v := &View{Clients: []*Client{client("", 0), client("User:a", 9, "g"), client("User:b", 5, "g"), client("User:c", 1)}}
	assert.Equal(t, "User:b", v.FindMember("rdkafka", "h", "g").Principal)
	assert.Equal(t, "User:c", v.FindMember("rdkafka", "h", "coordinated by Kafka").Principal)
	assert.Nil(t, v.FindMember("rdkafka", "other", "g"))
}

func TestAConnectionThatWasClosedBeforeItsLoginIsNoSecondClient(t *testing.T) {
	client := func(id, principal, host string, failedLogins int64) extension.Client {
		return extension.Client{ClientKey: Key{ID: id, Origin: extension.Origin{Principal: principal, Host: host}},
			Total: extension.Counters{Closed: 1, FailedLogins: failedLogins}}
	}
	v := Merge(time.Now(), map[int32]*extension.Clients{
		1: report(client("till", "User:app", "a", 0), client("shop", "User:app", "a", 0)),
		2: report(client("till", "", "a", 0), client("", "", "a", 0), client("shop", "", "a", 1), client("other", "", "a", 0), client("till", "", "b", 0)),
	}, nil)
	var listed []string
	for _, c := range v.Clients {
		listed = append(listed, c.ID+" "+c.PrincipalText()+" "+c.Host)
	}
	assert.Equal(t, []string{"other unauthenticated a", "shop unauthenticated a", "shop User:app a", "till unauthenticated b", "till User:app a"}, listed)
}
