package tieredstorage

import (
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
)

func TestANotedDeletionOutlastsACrashUntilItIsRecorded(t *testing.T) {
	disk, log := vfstest.NewCrashFS(), logrus.NewEntry(logrus.New())
	require.NoError(t, disk.MkdirAll("/data", 0o755))
	require.NoError(t, disk.SyncDir("/"))
	dirs, noted := []string{"/data"}, []deletion{{Topic: "orders", ID: "AAAAAAAAAAAAAAAAAAAABw", Partitions: 2, Time: 9}}
	d := loadDeletions(disk, dirs, log)
	d.update(func() { d.merge(noted) })
	d.forward(func(deletion) error { return assert.AnError })
	for _, a := range vfstest.Adversaries {
		assert.Equal(t, noted, loadDeletions(disk.Image(disk.Ops(), a, 1), dirs, log).pending)
	}
	d.forward(func(deletion) error { return nil })
	assert.Empty(t, loadDeletions(disk, dirs, log).pending)
}
