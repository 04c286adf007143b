package disk

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

func TestDiskSumsByTheRequestedKind(t *testing.T) {
	replica := func(topic string, id int32, size int64) cluster.DirReplica {
		return cluster.DirReplica{Partition: plan.Partition{Topic: topic, ID: id}, Size: size}
	}
	moving := replica("a", 1, 5)
	moving.Future = true
	dirs := map[int32][]cluster.Dir{
		2: {{Path: "/x", Total: 100, Usable: 40, Replicas: []cluster.DirReplica{replica("a", 0, 10), replica("b", 0, 7)}}, {Path: "/y", Total: -1, Usable: -1, Err: kerr.KafkaStorageError}},
		1: {{Path: "/x", Total: 100, Usable: 40, Replicas: []cluster.DirReplica{replica("a", 0, 10), moving}}},
	}
	show := func(by, topic string) string {
		var out strings.Builder
		diskOf(dirs, by, topic).Show(&out)
		return out.String()
	}
	const note = "\nNot included: offline log directories (1).\n"
	assert.Equal(t, "BROKER  SIZE  REPLICAS\n1       15 B  2\n2       17 B  2\n"+note, show("broker", ""))
	assert.Equal(t, "TOPIC  SIZE  REPLICAS\na      25 B  3\nb      7 B   1\n"+note, show("topic", ""))
	assert.Equal(t, "BROKER  DIR  SIZE  REPLICAS  VOLUME  USABLE  STATE\n1       /x   15 B  2         100 B   40 B    online\n2       /x   10 B  1         100 B   40 B    online\n"+
		"2       /y   -     -         -       -       offline: KAFKA_STORAGE_ERROR: Disk error when trying to access log file on the disk.\n"+note, show("dir", "a"))
	assert.Equal(t, "TOPIC  PARTITION  BROKER  DIR  SIZE  OFFSET-LAG  STATE\na      0          1       /x   10 B  0           online\na      0          2       /x   10 B  0           online\na      1          1       /x   5 B   0           future replica\n"+note, show("partition", "a"))
	assert.EqualValues(t, 32, diskOf(dirs, "dir", "").Total)
}

func TestPartitionsAreSortedAndKeepTheirOwnFigures(t *testing.T) {
	first, second, other := plan.Partition{Topic: "a", ID: 3}, plan.Partition{Topic: "a", ID: 10}, plan.Partition{Topic: "b", ID: 2}
	dirs := map[int32][]cluster.Dir{1: {{Path: "/x", Replicas: []cluster.DirReplica{
		{Partition: other, Size: 4, OffsetLag: 5}, {Partition: second, Size: 6, OffsetLag: 7}, {Partition: first, Size: 8, OffsetLag: 9},
	}}}}
	d := diskOf(dirs, "partition", "")
	d.addRemote(cluster.Tiers{second: {RemoteBytes: 20}, other: {RemoteBytes: 30}, {Topic: "elsewhere"}: {RemoteBytes: 400}}, dirs, "")
	d.Kept = []keptLine{{Broker: 1, Dir: "/y", Topic: "gone", ID: "id", Size: 11}}
	var out strings.Builder
	d.Show(&out)
	assert.Regexp(t, `a 3 1 /x 8 B 9 online - - a 10 1 /x 6 B 7 online 20 B .*b 2 1 /x 4 B 5 online 30 B .*SIZE: 50 B\..* SIZE 1 /y gone 11 B$`,
		strings.Join(strings.Fields(out.String()), " "))
	assert.EqualValues(t, 4, diskOf(dirs, "broker", "b").Total)
}

func TestALogIsTheOnlyCopyUnlessItsTopicExists(t *testing.T) {
	topics := []cluster.Topic{{Name: "orders", ID: "new"}, {Name: "legacy"}}
	for row, want := range map[unreferencedRow]bool{
		{Kind: "local", Topic: "orders", TopicID: "new"}: false,
		{Kind: "local", Topic: "orders", TopicID: "old"}: true,
		{Kind: "local", Topic: "orders"}:                 false,
		{Kind: "local", Topic: "legacy", TopicID: "old"}: false,
		{Kind: "local", Topic: "gone"}:                   true,
		{Kind: "remote", Topic: "gone"}:                  false,
	} {
		assert.Equal(t, want, row.isOnlyCopy(topics), "%+v", row)
	}
}
