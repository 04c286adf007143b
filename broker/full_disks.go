package broker

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/diskspace"
	"barnabas/broker/logdirs"
	"barnabas/broker/peer"
	"barnabas/internal/base/logging"
	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
)

// peerSpaceTimeout is how long a full broker waits for another to describe its log directories.
const peerSpaceTimeout = 3 * time.Second

func (b *Broker) newSpaceGuard() *diskspace.Guard {
	return diskspace.New(diskspace.Config{
		Limits: diskspace.Limits{MinFree: b.values.Int("barnabas.disk.min.free.bytes"), Reserve: b.values.Int("barnabas.disk.reserve.bytes")},
		FS:     b.files, Dirs: logdirs.Absolute(b.values.LogDirs()), Privileged: diskspace.ReservedForRoot, Log: logging.Part(b.log, "log"),
		LogBytes: b.logBytes,
	})
}

func (b *Broker) logBytes(dir string) (bytes int64) {
	for _, l := range b.logs.All() {
		if l.ParentDir() == dir {
			bytes += l.Size()
		}
	}
	return bytes
}

// spaceForLogs returns nil if no append is refused. A directory then needs more space to be reopened.
func (b *Broker) spaceForLogs() commitlog.DiskSpace {
	if b.values.Int("barnabas.disk.min.free.bytes") == 0 {
		return nil
	}
	return b.space
}

// watchDiskSpace starts a goroutine for each log directory, so that a stalled one delays no other,
// and one that gives up the leaderships of full directories.
func (b *Broker) watchDiskSpace() {
	for _, dir := range b.space.Dirs() {
		b.background.Go(func() {
			for dir.Check(); wait.Next(b.ctx, diskspace.CheckInterval); {
				dir.Check()
			}
		})
	}
	b.background.Go(func() {
		others := b.newInterBrokerPool() // a slow response must not delay ISR changes
		defer others.Close()
		for wait.Next(b.ctx, diskspace.CheckInterval) {
			b.resignFullLeaders(others)
		}
	})
}

func (b *Broker) resignFullLeaders(others *peer.Pool) {
	ctx, cancel := context.WithTimeout(b.ctx, peerSpaceTimeout)
	defer cancel()
	var mu sync.Mutex
	var requests sync.WaitGroup
	peers := map[int32]diskspace.Peer{}
	for id, tps := range b.replicas.FullLeaders() {
		requests.Go(func() {
			req := diskspace.Request(tps)
			if resp, err := others.Request(ctx, id, req, req.MaxVersion()); err == nil {
				mu.Lock()
				defer mu.Unlock()
				peers[id] = diskspace.PeerOf(resp.(*kmsg.DescribeLogDirsResponse))
			}
		})
	}
	requests.Wait()
	// Without ZooKeeper the controller would not be notified, and the partitions could not be read.
	if _, session := b.zk.Session(); len(peers) > 0 && b.zk.Alive(session) {
		b.replicas.ResignFullLeaders(peers)
	}
}
