package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/internal/handover"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func TestNoFalseAlarmAfterAReleaseHasChangedTheSegments(t *testing.T) {
	newestRelease(t, func(t *testing.T, old *release, _ tree) {
		for _, killed := range lane.Sample(t, []bool{false, true}, 1) {
			t.Run(fmt.Sprintf("killed=%t", killed), func(t *testing.T) {
				handover.Run(t, handover.Case{Program: old.brokerCommand, Protocol: "3.9", Killed: killed})
			})
		}
	})
}

func TestAReleaseOpensALogWithAResumePoint(t *testing.T) {
	newestRelease(t, func(t *testing.T, old *release, _ tree) {
		handover.RunAfterKill(t, handover.Case{Program: old.brokerCommand, Protocol: "3.9", ResumePoints: true})
	})
}

// segmentListV1 is a file "segments" of format version 1, which every later release must read. A
// line has the version, the base offset, the end offset, the next base offset, the size and a CRC-32C.
const segmentListV1 = "" +
	"1 0 2 2 140 9a758aec\n" +
	"1 2 4 4 140 9265ad24\n" +
	"1 4 6 6 140 011f33be\n"

// Without other replicas, only the list tells a lost segment of a compacted log from compaction.
func TestVersion1OfTheListOfSegmentsIsWrittenAndRead(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{"log.cleaner.enable": "false"})
	b := c.Brokers[0]
	client := newClient(t, c.Seeds(), kgo.DefaultProduceTopic("listed"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	cluster.CreateTopic(t, client, "listed", 1, 1, "cleanup.policy=compact", "segment.bytes=150")
	for i := range 7 {
		cluster.Produce(t, client, kgo.KeyStringRecord(fmt.Sprint(i), "v"))
	}
	dir := filepath.Join(b.Dir, "listed-0")
	files := map[string]string{"segments": segmentListV1, ".segments.deleted": "", ".segments.tmp": ""}
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		got, err := os.ReadFile(filepath.Join(dir, "ledger"))
		require.NoError(try, err)
		assert.Regexp(try, `^2 -?\d+ -?\d+ 0 0 0 0 0 0 [0-9a-f]{8}\n`+segmentListV1+"$", string(got))
	})

	b.Stop(t)
	require.NoError(t, os.Remove(filepath.Join(dir, ".ledger.tmp"))) // as release 1.1.0 does
	for name, content := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	for _, suffix := range []string{".log", ".index", ".timeindex"} {
		require.NoError(t, os.Remove(filepath.Join(dir, "00000000000000000002"+suffix)))
	}
	b.ExpectDamage()
	b.Start(t)
	b.WaitReady(t)
	cluster.Eventually(t, patience, func(try *assert.CollectT) {
		damage := tree{binary: cluster.Binary(t)}.scrub(t, try, b, "--topic listed", 5).Damage
		require.Len(try, damage, 1)
		assert.Equal(try, []int{2, 3}, []int{damage[0].First, damage[0].Last})
	})
}
