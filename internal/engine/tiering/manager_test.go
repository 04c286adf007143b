//go:build unix

package tiering

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/commitlog"
	"barnabas/broker/partition"
	"barnabas/broker/vfs"
	"barnabas/internal/engine/tiering/tier"
)

func TestAFileSystemThatHangsIsReportedAsFailing(t *testing.T) {
	f := newFixture(t)
	pipe := filepath.Join(f.root, "probe") // Opening a named pipe blocks until it has a writer.
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	var probing sync.WaitGroup
	probing.Go(func() { f.probe(t.Context(), time.Millisecond) })
	require.Eventually(t, func() bool { return f.storeHealth.status() != nil }, time.Minute, time.Millisecond)
	assert.Equal(t, errHangs.Error(), f.storeHealth.status().Error)

	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	require.NoError(t, err)
	probing.Wait()
	require.NoError(t, writer.Close())
	require.NoError(t, os.Remove(pipe))
	f.probe(t.Context(), time.Minute)
	assert.Nil(t, f.storeHealth.status())
}

type noPeers struct{}

func (noPeers) Add([]partition.FetchFrom)                                        {}
func (noPeers) Remove([]commitlog.TopicPartition)                                {}
func (noPeers) ChangeISR(partition.ISRChange, func(partition.ISRChanged, error)) {}

func TestANewLeaderEpochDoesNotCheckTheSameObjectsAgain(t *testing.T) {
	f, disk := newFixture(t), vfs.NewCrashFS()
	logs, err := commitlog.OpenDriven(commitlog.ManagerConfig{
		Dirs: []string{"/data"}, FS: disk, Default: commitlog.DefaultConfig(), Now: time.Now, Log: f.cfg.Log}, time.Now())
	require.NoError(t, err)
	replicas := partition.NewDriven(partition.Config{BrokerID: 1, ReplicaLagTimeMax: time.Hour, FS: disk, Log: f.cfg.Log, Now: time.Now},
		logs.Manager, noPeers{}, noPeers{})
	defer replicas.Close()
	replicas.ApplyLeaderAndISR(partition.LeaderAndISR{ControllerEpoch: 1, BrokerEpoch: -1, Version: 7,
		Partitions: []partition.LeaderAndISRPartition{{Topic: "orders", Leader: 1, ISR: []int32{1}, Replicas: []int32{1}, IsNew: true}}})
	replica := replicas.Partition("orders", 0)

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var running sync.WaitGroup
	first := f.startTask(ctx, &running, replica, replica.Log(), nil)
	running.Wait()
	first.mu.seen[tier.ID{1}] = 10
	second := f.startTask(ctx, &running, replica, replica.Log(), first)
	running.Wait()
	assert.Equal(t, first.mu.seen, second.mu.seen)
}
