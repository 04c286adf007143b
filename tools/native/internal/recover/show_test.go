package recover

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/recovery"
)

func textOf(d output.Document) string {
	var out strings.Builder
	d.Show(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestARecoveryShowsItsFiguresAndHowToResumeRetention(t *testing.T) {
	d := &recoveryDocument{Plan: &recovery.Plan{ClusterID: "c", ControllerEpoch: 7, NextProducerID: 8, Writes: 9, Notes: []string{"a remark"}, Topics: []recovery.Topic{
		{Name: "orders", ID: "id", InZooKeeper: "no",
			Partitions: []recovery.Partition{{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}}, {Replicas: []int32{1, 2}, ISR: []int32{1, 2}}},
			Overrides:  []recovery.Override{{Name: "a", Value: "1"}, {Name: "b", Value: "2", Temporary: true}, {Name: "c", Value: "3", Previous: new("4"), Temporary: true}}},
		{Name: "plain", InZooKeeper: "yes"},
	}}}
	text := textOf(d)
	assert.Contains(t, text, "Cluster c continues with controller epoch 7 and producer id 8.")
	assert.Contains(t, text, "orders id no 2 5 1 a=1 (retention paused) plain - yes 0 0 0 - - a remark")
	assert.Contains(t, text, "first: barnabas topic alter orders --delete-config b --config c=4 If")
	assert.Regexp(t, `This takes 9 writes\.$`, text)
	d.DryRun = true
	assert.Contains(t, textOf(d), "This would take 9 writes.")
	d.Writes, d.Topics = 0, nil
	assert.Regexp(t, `a remark ZooKeeper has all this already\.$`, textOf(d))
}

func TestARebuildSumsTheSegmentsOfAllPartitions(t *testing.T) {
	assert.Equal(t, "No topic has remote.storage.enable=true.", textOf(&rebuiltDocument{}))
	assert.Equal(t, "PARTITION KNOWN ADDED EXPIRED UNUSABLE a-3 4 5 6 2 b-7 8 9 10 1 - x - y - z Recorded 14 remote segments.",
		textOf(&rebuiltDocument{Partitions: []recovery.RebuiltPartition{
			{Topic: "a", Partition: 3, Known: 4, Added: 5, Expired: 6, Unusable: []string{"x", "y"}},
			{Topic: "b", Partition: 7, Known: 8, Added: 9, Expired: 10, Unusable: []string{"z"}},
		}}))
}

func TestARepeatedAttachSaysThatNothingIsLeftToDo(t *testing.T) {
	for _, dryRun := range []bool{false, true} {
		assert.Equal(t, "- a remark a-0 already continues after 2 remote segments with the offsets 5 to 9.",
			textOf(&attachedDocument{DryRun: dryRun, Attached: recovery.Attached{Dir: "a-0", Start: 5, End: 10, Segments: 2, Notes: []string{"a remark"}}}))
	}
}
