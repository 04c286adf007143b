package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/backups"
)

func textOf(d output.Document) string {
	var out strings.Builder
	d.Show(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

// restoredOrders has 6 and 20 offsets in its two partitions.
func restoredOrders() restoredTopic {
	topic := backupTopicOf(&backupstore.Topic{Name: "orders", Replicas: 3, Partitions: []backupstore.Partition{{Start: 4, End: 10}, {End: 20}}})
	return restoredTopic{topic, "copy", 5}
}

func TestEachFigureOfARestoreHasItsPlace(t *testing.T) {
	d := &restoration{Point: &pointLine{Name: "p"}, plan: &backups.Plan{}, Topics: []restoredTopic{restoredOrders()}, Groups: []string{"a", "b"}, ACLs: 3, Quotas: 4,
		SkippedGroups: []string{"busy"}, Faults: []string{"f"}, Notes: []string{"n"}, Warnings: []string{"w"}, Problems: []string{"x"},
		Aborted: []string{"t"}, Unchecked: []string{"u"}, RetentionCommands: []string{"resume"}}
	assert.Contains(t, textOf(restorePlan{d}), "orders 2 26 3, down from 5 copy Groups: a, b To create: 3 ACLs, 4 quotas "+
		"While these groups have members here, their offsets are not restored: busy Fault: f Note: n Warning: w Problem: x Nothing was changed.")
	assert.Regexp(t, `^Restored 1 topic, 2 groups, 3 ACLs and 4 quotas from restore point p\. .* new names: busy\..* transaction: t .* offsets: u Warning: w Problem: x .*: resume$`, textOf(d))
}

func TestARestoreCountsWhatIsLeftAndChecksWhereItsTopicsEnd(t *testing.T) {
	of := func(status mirrorstate.TopicStatus) *mirrorstate.Result {
		status.Topic = "copy"
		return &mirrorstate.Result{Topics: []mirrorstate.TopicResult{{TopicStatus: status, Waiting: []string{"lag"}}}}
	}
	d := &restoration{Topics: []restoredTopic{restoredOrders()}}
	left, failure, lost, waiting := d.progress(of(mirrorstate.TopicStatus{Partitions: []mirrorstate.PartitionStatus{{}, {Partition: 1, End: 7, HighWatermark: 7, Error: "refused", BackupIncomplete: true}}}))
	assert.True(t, lost)
	assert.Equal(t, []any{int64(6 + 13), "partition copy-1: refused", "copy: lag"}, []any{left, failure, waiting})
	left, _, _, waiting = d.progress(of(mirrorstate.TopicStatus{Partitions: []mirrorstate.PartitionStatus{{End: 9, HighWatermark: 5}}}))
	assert.EqualValues(t, 5+20, left)
	assert.Contains(t, waiting, "copy-0 is not replicated")
	left, _, _, _ = d.progress(of(mirrorstate.TopicStatus{State: mirrorstate.Promoted}))
	assert.Zero(t, left)

	d.promoted(of(mirrorstate.TopicStatus{Report: &mirrorstate.Report{Offsets: []int64{10, 20}, MoreAborted: 2,
		Aborted: []mirrorstate.PartitionTxn{{Partition: 1, AbortedTxn: mirrorstate.AbortedTxn{ProducerID: 3, FirstOffset: 6}}}}}))
	assert.Equal(t, []string{"copy-1, producer id 3, from offset 6", "2 more in copy"}, d.Aborted)
	assert.NoError(t, d.finish())
	d.promoted(of(mirrorstate.TopicStatus{Report: &mirrorstate.Report{Offsets: []int64{10, 19}}}))
	assert.ErrorContains(t, d.finish(), "topic copy does not end where the restore point does")
}

func TestAVerificationShowsTheFirstAndTheLastBrokenPoints(t *testing.T) {
	d := &verifiedBackup{Objects: 2, Bytes: 3, Batches: 4, Points: 5, Leftovers: []string{"a"}}
	assert.Equal(t, "Read 2 objects with 3 B of records, and checked 5 restore points. Not needed by any point: 1 object. "+
		"The writer adopts or deletes them. Nothing is missing or damaged.", textOf(d))
	for i := range 14 {
		d.Broken = append(d.Broken, backupProblem{fmt.Sprint(i), "lost"})
	}
	assert.Contains(t, textOf(d), "point 9: lost ... and 3 more; -o json has all Broken: restore point 13: lost")
	assert.NotContains(t, textOf(d), "Nothing is missing")
}
