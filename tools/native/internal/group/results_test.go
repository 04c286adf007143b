package group

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/documents"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/zkstate"
	"barnabas/zkstate/zkaccess"
)

// shown returns a document's table with single spaces.
func shown(d output.Document) string {
	var out strings.Builder
	d.Show(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestAnUnknownLagIsALowerBoundOrRanksFirst(t *testing.T) {
	known := documents.LagSum{Lag: new(int64(7))}
	partial := documents.LagSum{Lag: new(int64(5)), Unknown: new(int64(2))}
	unknown := documents.LagSum{Unknown: new(int64(1))}
	assert.Equal(t, []string{"7", ">=5 (2 partitions unknown)", "unknown (1 partition)"}, []string{lagText(known), lagText(partial), lagText(unknown)})
	assert.IsDecreasing(t, []int64{LagRank(unknown), LagRank(known), LagRank(partial)})
}

func TestEachCountOfAShareGroupHasItsOwnColumn(t *testing.T) {
	n := func(n int64) *int64 { return &n }
	counts := &queues.Counts{Waiting: n(1), InFlight: n(2), Retried: n(3), Dead: n(4), WithoutLetter: n(5), Expired: n(6)}
	g := describedGroup{Group: "g", Coordinator: &coordinator{}, shareFields: shareFields{Counts: counts, DeadLetterTopic: "dlq"},
		Partitions: []groupPartition{{Topic: "t", Partition: 7, Current: n(10), End: n(30), Lag: n(19), Counts: counts}}}
	assert.Contains(t, shown(&describedGroups{Groups: []describedGroup{g}}),
		"START END LAG WAITING IN-FLIGHT RETRIED DEAD NO-LETTER EXPIRED t 7 10 30 19 1 2 3 4 5 6 Dead letters go to dlq;")
}

func TestAConsumerProtocolGroupShowsItsEpochsAndTargets(t *testing.T) {
	g := describedGroup{Group: "g", Coordinator: &coordinator{ID: 3, Host: "h", Port: 9}, Members: []member{{ID: "m", Client: "till", Host: "/h"}}}
	has, gets := []plan.Partition{{Topic: "a"}, {Topic: "a", ID: 1}}, []plan.Partition{{Topic: "b", ID: 8}}
	g.setProtocol(cluster.ListedGroup{}, &cluster.ConsumerGroup{Epoch: 6, TargetEpoch: 5,
		Members: map[string]cluster.ConsumerMember{"m": {Type: "consumer", Epoch: 4, Assigned: has, Target: gets}}})
	table := shown(&describedGroups{Groups: []describedGroup{g}})
	assert.Contains(t, table, "coordinator h:9 (3) Type consumer group epoch 6 target assignment epoch 5")
	assert.Contains(t, table, "ASSIGNMENT TARGET m - till /h 2 consumer 4 "+cluster.AssignmentText(has)+" "+cluster.AssignmentText(gets))
	text, err := json.Marshal(g)
	require.NoError(t, err)
	assert.Contains(t, string(text), `"type":"consumer","group_epoch":6,"target_assignment_epoch":5`)
	assert.Contains(t, string(text), `"member_epoch":4,"assignment":{"a":[0,1]},"target_assignment":{"b":[8]}`)
}

func TestAFailedDeletionIsShownBeforeTheOthers(t *testing.T) {
	d := &selectedDeletion{Changes: slices.Repeat([]command.Change{{Name: "ok", Done: true}}, 12)}
	d.Changes = append(d.Changes, command.Change{Name: "stuck", Error: new("denied")})
	assert.Regexp(t, `stuck .*denied.* ok .* and 3 more; .* Deleted 12 of 13 groups without members\.$`, shown(d))
}

func TestDescribeHasTheFiguresOfEachGroupMemberAndPartition(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders, audit, billing := withGroups(c, "audit"), c.Name("audit"), c.Name("billing")
	c.Commit(billing, orders, 1, 3)
	c.Join(billing, orders, kgo.ClientID("till"), kgo.InstanceID("shop"), kgo.Balancers(kgo.RangeBalancer()))
	assert.Regexp(t, "^Group "+audit+" Empty members 0 lag 5 .* Group "+billing+" Stable members 1 lag 6 strategy range .* "+
		`PARTITIONS \S+ shop till /127.0.0.1 2 TOPIC .* 0 1 5 4 \S+ \S+ 1 3 5 2 \S+$`,
		c.Must(0, "group describe --no-findings", billing, audit, billing).Text())
	document := c.Must(0, "group describe --no-findings -o json", billing).Text()
	for _, fields := range []string{
		`"state": "Stable", "assignment_strategy": "range", "coordinator": { "id": 1, "host": "127.0.0.1"`,
		`"offset_storage": "kafka", "type": "classic"`, `"lag": 6,`,
		`"group_instance_id": "shop", "client_id": "till", "host": "/127.0.0.1", "partitions": 2`,
		`"partition": 1, "current_offset": 3, "log_end_offset": 5, "lag": 2, "lag_unknown": null`,
		`"client_id": "till", "host": "/127.0.0.1" }`,
	} {
		assert.Contains(t, document, fields)
	}
	assert.Contains(t, c.Must(0, "group list").Text(), audit+" Empty classic 0 1 5")
	assert.Contains(t, c.Must(command.NotFound, "group describe", audit, c.Name("typo")).Stdout, "lag 5")
}

func TestTimesSelectRecordsByTheirAge(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders, billing, now := c.Name("orders"), c.Name("billing"), time.Now()
	c.CreateTopic(orders, 1)
	client := c.Connect()
	for _, hours := range []time.Duration{7, 5, 3, 1} {
		require.NoError(t, client.ProduceSync(c.Context(), &kgo.Record{Topic: orders, Timestamp: now.Add(-hours * time.Hour)}).FirstErr())
	}
	c.Commit(billing, orders, 1)
	var d struct {
		Groups []struct {
			Seconds int `json:"lag_seconds"`
		}
	}
	c.Must(0, "group describe --no-findings -o json", billing).Decode(&d)
	assert.InDelta(t, 5*3600, d.Groups[0].Seconds, 1800)

	reset := func(flags string) commandtest.Result {
		return c.Must(0, "group reset --topic "+orders+" "+flags, billing)
	}
	assert.Contains(t, reset("--to-offset 9 --dry-run -o json").Text(), `"dry_run": true, "offsets": [ { "topic": "`+orders+
		`", "partition": 0, "old_offset": 1, "new_offset": 4, "difference": 3, "asked_offset": 9 }`)
	forward := reset("--by-duration 2h")
	assert.Equal(t, []string{orders + " 0 1 3 +2 -"}, forward.Rows())
	assert.Contains(t, forward.Stderr, "skip")
	reset("--to-datetime " + now.Add(-4*time.Hour).In(time.FixedZone("", 5*3600)).Format(time.RFC3339))
	assert.Equal(t, map[string]int64{orders + "-0": 2}, c.Committed(billing))
}

func TestAmbiguousArgumentsChangeNoGroup(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders, billing := withGroups(c, "billing"), c.Name("billing")
	file := tooltest.TempFile(t, "other,"+orders+",0,4\n")
	names := strings.NewReplacer("GROUP", billing, "TOPIC", orders, "FILE", file)
	for _, line := range []string{
		"reset GROUP --all-topics", "reset GROUP --to-latest", "reset GROUP --all-topics --to-latest --to-earliest",
		"reset GROUP --all-topics --topic TOPIC --to-latest", "reset GROUP --all-topics --from-file FILE",
		"reset GROUP --all-topics --by-duration soon", "delete --yes", "delete GROUP --prefix GROUP --yes",
		"delete --prefix GROUP --match GROUP --yes", "delete --match ( --yes", "delete-offsets GROUP --yes",
		"delete-offsets GROUP --topic TOPIC:0 --topic TOPIC:1 --yes", "redrive GROUP --doubtful maybe --yes",
		"describe GROUP --observe=-1s",
	} {
		c.Must(command.WrongUsage, "group "+names.Replace(line))
	}
	assert.Contains(t, c.Must(command.Failed, "group reset --from-file", file, billing).Stderr, "has no offsets for group")
	assert.Equal(t, []string{billing + " delete offsets of 2 partitions - -: not done"}, c.Must(0, "group delete --dry-run -o json", billing).Changes())
	assert.Equal(t, []string{billing + " delete-offsets " + orders + "-0 2 -: not done", billing + " delete-offsets " + orders + "-1 3 -: not done"},
		c.Must(0, "group delete-offsets --dry-run -o json --topic", orders, billing).Changes())
	assert.Equal(t, map[string]int64{orders + "-0": 2, orders + "-1": 3}, c.Committed(billing))
}

func TestGroupsInZooKeeperAreShownOnRequest(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	orders, old := withGroups(c), c.Name("old")
	zk, err := connect.OpenZooKeeper(c.ZooKeeper, zkaccess.Access{}, false, time.Minute, time.Minute)
	require.NoError(t, err)
	defer zk.Close()
	_, _ = zk.One(c.Context(), zkstate.Create("/consumers", nil)) // the broker may have created it
	path := "/consumers"
	for _, name := range []string{old, "offsets", orders, "1"} {
		path += "/" + name
		_, err := zk.One(c.Context(), zkstate.Create(path, []byte("2")))
		require.NoError(t, err)
	}
	c.Must(command.NotFound, "group describe", old)
	assert.Regexp(t, old+` \S+ zookeeper `, c.Must(0, "group list --zookeeper", c.ZooKeeper).Text())
	assert.Regexp(t, "offsets in ZooKeeper .* "+orders+" 1 2 5 3", c.Must(0, "group describe --zookeeper", c.ZooKeeper, old).Text())
}

func TestALetterHasThePlacesOfItsRecordAndOfItself(t *testing.T) {
	q := newQueue(t)
	q.keepDeadLetters()
	q.produce(3)
	q.finish(3, kgo.AckAccept)
	q.produce(1)
	q.finish(1, kgo.AckReject)
	assert.Regexp(t, `"group": "workers", "dead_letter_topic": "dlq.jobs", .* "topic": "jobs", "partition": 0, "offset": 3, "timestamp": \d{13}, `+
		`"delivery_count": 1, "cause": "[^"]+", "letter_partition": 0, "letter_offset": 0, "handled": false, "original": true, .*"trace".*"more": false`,
		q.Must(0, "group dead-letters workers -o json").Text())
	assert.Regexp(t, `"dry_run": true, .*"sent": \{ "jobs": 1 \}`, q.Must(0, "group redrive workers --dry-run --yes -o json").Text())
	assert.Len(t, q.Values("jobs", 0), 4)
}

func TestALetterShowsItsCopyOnceTheOriginalIsDeleted(t *testing.T) {
	q := newQueue(t)
	q.keepDeadLetters()
	q.produce(2)
	q.finish(2, kgo.AckReject)
	q.Must(0, "topic delete-records jobs --before-offset 1 --yes")
	assert.Regexp(t, `"original": false, "record": \{ "topic": "jobs", "partition": 0, "offset": 0, [^}]*"key": "k0", "value": "v0"`,
		q.Must(0, "group dead-letters workers -o json").Text())
}

func TestAHandbackNamesTheShareGroupsThatAreLeft(t *testing.T) {
	q := newQueue(t)
	q.produce(1)
	q.finish(1, kgo.AckAccept)
	assert.Regexp(t, `^First delete these share groups .*: workers The consumer .* Partitions \[0\] of .* deletes __share_group_state`,
		q.Must(command.Unhealthy, "group prepare-handback --dry-run").Text())
	assert.Contains(t, q.Must(command.Unhealthy, "group prepare-handback -o json").Text(), `"ready": false`)
	q.Must(0, "group delete workers --yes")
	assert.NotContains(t, q.Must(command.Unhealthy, "group prepare-handback --dry-run").Stdout, "workers")
}

func TestWhatCannotBeReadIsShownAsUnknown(t *testing.T) {
	assert.Contains(t, shown(&groupsDocument{Groups: []documents.Group{{Group: "g", Error: new("denied")}}}), "g - - - - unknown: denied unknown")
	assert.Regexp(t, `\(unknown\) \(unknown\) 1:2 Whether dlq has deleted letters .* is unknown`,
		shown(&deadLettersDocument{Topic: "dlq", Letters: []deadLetter{{LetterPartition: 1, LetterOffset: 2}}}))
}
