package recovery

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
	"barnabas/zkstate/zkstamp"
)

func TestAScanReportsEveryLogAfterRecoveryAndChangesNoFile(t *testing.T) {
	dir := t.TempDir()
	epoch := int32(3)
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: &epoch, Producer: &record.Producer{ID: 77}})
	b.Append(1, nil, []byte("long ago"))
	batch, err := b.Build()
	require.NoError(t, err)
	var want []Replica
	for i := range int32(2 * logsPerRound) {
		log := filepath.Join(dir, topicref.TopicPartition{Topic: "t", Partition: i}.String())
		require.NoError(t, os.Mkdir(log, 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(log, "00000000000000000000.log"), append(batch, batch[:20]...), 0o644))
		require.NoError(t, os.WriteFile(filepath.Join(log, "leader-epoch-checkpoint"), []byte("0\n2\n3 0\n9 1\n"), 0o644))
		want = append(want, Replica{Topic: "t", Partition: i, End: 1, Epochs: []Epoch{{3, 0}}, HighestEpoch: 9, OldestMs: 1, Compacted: true})
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cleaner-offset-checkpoint"), []byte("0\n1\nt 5 0\n"), 0o644))
	stamped := time.UnixMilli(1_700_000_000_000)
	require.NoError(t, os.WriteFile(filepath.Join(dir, zkstamp.File), nil, 0o644))
	require.NoError(t, os.Chtimes(filepath.Join(dir, zkstamp.File), stamped, stamped))
	modified := func() map[string]time.Time {
		times := map[string]time.Time{}
		require.NoError(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			times[path] = info.ModTime()
			return err
		}))
		return times
	}
	before := modified()

	v, err := config.New(map[string]string{"broker.id": "1", "log.dirs": dir, "log.retention.hours": "2"})
	require.NoError(t, err)
	r, err := Scan(t.Context(), v, nil, quietly)
	require.NoError(t, err)
	assert.Equal(t, want, r.Replicas)
	assert.EqualValues(t, 77, r.ProducerID)
	assert.Equal(t, stamped.UnixMilli(), r.StampedMs)
	assert.Equal(t, 2*time.Hour.Milliseconds(), r.Configs.RetentionMs)
	assert.Equal(t, before, modified())

	ahead := time.Now().AddDate(1, 0, 0)
	require.NoError(t, os.Chtimes(filepath.Join(dir, zkstamp.File), ahead, ahead))
	r, err = Scan(t.Context(), v, nil, quietly)
	require.NoError(t, err)
	assert.Equal(t, r.ScannedMs, r.StampedMs)
}
