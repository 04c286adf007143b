package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
)

const week = 7 * 24 * time.Hour

// snapshotWithScrubbers returns a snapshot of two new Barnabas brokers and one Kafka broker.
func snapshotWithScrubbers() *cluster.Snapshot {
	s := healthyCluster()
	s.Taken, s.Damage = time.UnixMilli(1798300000000), map[int32]*extension.StorageStatus{3: nil}
	for _, id := range []int32{1, 2} {
		s.Damage[id] = &extension.StorageStatus{Enabled: true, PeriodMs: week.Milliseconds(), MaxRate: 1000, Dirs: []extension.ScrubDir{{Path: "/d", Bytes: 600e6}}}
	}
	return s
}

func TestABrokerWithoutAScrubIsHealthy(t *testing.T) {
	found, _ := diagnoseAt(snapshotWithScrubbers(), "h:9092")
	assert.Empty(t, found)
}

func TestDamageIsCriticalUntilItIsRepaired(t *testing.T) {
	s := snapshotWithScrubbers()
	lost := extension.DamagedRange{Topic: "orders", Partition: 1, From: 100, To: 200, File: "/d/orders-1/0.log", Cause: "CRC mismatch", NoCopy: true}
	s.Damage[1].Ranges, s.Damage[1].Unrepaired = []extension.DamagedRange{lost, {Topic: "orders", From: 5, To: 6, File: "f", Cause: "c"}}, 5
	s.Damage[2].Ranges, s.Damage[2].Unrepaired = []extension.DamagedRange{lost}, 1
	found, _ := diagnoseAt(s, "h:9092")
	require.Equal(t, []string{"critical damaged_records_no_copy", "critical damaged_records"}, rules(found))
	assert.Equal(t, []string{"orders-1 offsets 100-199 on broker 1 (/d/orders-1/0.log: CRC mismatch)", "orders-1 offsets 100-199 on broker 2 (/d/orders-1/0.log: CRC mismatch)"}, found[0].Subjects)
	assert.Equal(t, []string{"barnabas log skip --bootstrap-server h:9092 --topic orders --partition 1 --offsets 100-199"}, found[0].Commands)
	assert.Equal(t, "1 damaged range being repaired from other replicas (orders-0); broker 1 has 3 more damaged ranges than are listed", found[1].Summary)
	assert.Empty(t, found[1].Commands)

	s = snapshotWithScrubbers()
	s.Damage[2].Counts = extension.Counts{Found: 2, Repaired: 2, Rebuilt: 1}
	found, _ = Examine(s)
	require.Equal(t, []string{"warning damage_repaired"}, rules(found))
	assert.Equal(t, []string{"broker 2 (2 ranges found, 2 repaired, 1 file rebuilt)"}, found[0].Subjects)
	assert.True(t, Healthy(found))

	s.Damage[2].Counts = extension.Counts{Found: 1}
	found, _ = Examine(s)
	assert.Equal(t, []string{"warning damage_repaired"}, rules(found), "a skipped range")
}

func TestTheDoctorSaysThatARepairWaitsForSpace(t *testing.T) {
	s := snapshotWithScrubbers()
	s.Damage[1].Ranges, s.Damage[1].Unrepaired = []extension.DamagedRange{{Topic: "orders", From: 1, To: 2, NoSpace: true}}, 1
	found, _ := diagnoseAt(s, "h:9092")
	assert.Contains(t, found[0].Subjects[0], "the repair waits for disk space")
	assert.Contains(t, found[0].Advice, "free disk space on broker 1")
}

func TestTheDoctorSaysWhatTheQuarantineCanStillRepair(t *testing.T) {
	s := snapshotWithScrubbers()
	r := extension.DamagedRange{Topic: "orders", From: 1, To: 2, File: "/d/orders-0/0.log", NoCopy: true, Kept: "/d/q/0.log"}
	for readError, advice := range map[bool]string{
		false: "if you have a good copy of the segment, put it at broker 1:/d/q/0.log",
		true:  "do not skip yet: the records may be intact, because there were only read errors in broker 1:/d/q/0.log",
	} {
		r.ReadError = readError
		s.Damage[1].Ranges, s.Damage[1].Unrepaired = []extension.DamagedRange{r}, 1
		found, _ := diagnoseAt(s, "h:9092")
		assert.Contains(t, found[0].Advice, advice)
	}

	s = snapshotWithScrubbers()
	s.Damage[2].Dirs[0].Quarantine = extension.Quarantine{Bytes: 3000, LastCopyBytes: 1000, Largest: "/d/orders-0/quarantine"}
	found, _ := diagnoseAt(s, "h:9092")
	require.Equal(t, []string{"note quarantine_not_empty"}, rules(found))
	assert.Equal(t, []string{"broker 2:/d (3.0 kB, of which 1.0 kB are truncated records that may exist on no replica; most in /d/orders-0/quarantine)"}, found[0].Subjects)
}

func TestTheDoctorReportsAScrubberThatDoesNotCoverItsDisk(t *testing.T) {
	const set = "barnabas config set --bootstrap-server h:9092 broker 2 "
	now := snapshotWithScrubbers().Taken
	for _, c := range []struct {
		change        func(*extension.StorageStatus)
		rule, subject string
		commands      []string
	}{
		{func(s *extension.StorageStatus) { s.Enabled = false }, "note scrub_disabled", "broker 2", []string{set + "barnabas.scrub.enable=true"}},
		{func(s *extension.StorageStatus) { s.Dirs[0].Bytes = 2000 * 604800 }, "warning scrub_rate_too_low", "broker 2:/d (needs 2.0 kB/s, has 1.0 kB/s)", []string{set + "barnabas.scrub.max.bytes.per.second=3000"}},
		{func(s *extension.StorageStatus) { s.Dirs[0].Unchecked = 2 }, "warning scrub_incomplete", "broker 2:/d (the last pass could not check 2 replicas)", nil},
		{func(s *extension.StorageStatus) { s.Dirs[0].Started = now.Add(-2 * week).UnixMilli() }, "warning scrub_incomplete", "broker 2:/d (the pass started 336h ago)", nil},
	} {
		s := snapshotWithScrubbers()
		c.change(s.Damage[2])
		found, _ := diagnoseAt(s, "h:9092")
		require.Equal(t, []string{c.rule}, rules(found))
		assert.Equal(t, []string{c.subject}, found[0].Subjects)
		assert.Equal(t, c.commands, found[0].Commands)
		found, _ = Examine(s)
		assert.Empty(t, found)
	}
}

func TestAReassignmentToDamagedReplicasIsStalled(t *testing.T) {
	s := snapshotWithScrubbers()
	s.Damage[1].Ranges, s.Damage[1].Unrepaired = []extension.DamagedRange{{Topic: "orders", From: 5, To: 6}}, 1
	stalled := func(removing ...int32) string {
		s.Moves = cluster.Moves{{Topic: "orders", ID: 0}: {Replicas: []int32{1, 2, 3}, Removing: removing}}
		found, _ := diagnoseAt(s, "h:9092")
		for _, f := range found {
			if f.Rule == "reassignment_stalled" {
				return f.Summary
			}
		}
		return ""
	}
	assert.Equal(t, "all target replicas are damaged, so reassignments keep the old replicas (orders-0)", stalled(2, 3))
	assert.Empty(t, stalled(3))
}
