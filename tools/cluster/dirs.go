package cluster

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/plan"
)

// Dir is a broker's log directory with its replicas, sorted by partition.
type Dir struct {
	Path string
	Err  error // set if the directory is offline or could not be described
	// Total and Usable are the size and the free bytes of the directory's volume. They are -1 for
	// brokers before 3.3, which do not report them.
	Total, Usable int64
	// Full is set by Barnabas for a directory that refuses produce requests, or is offline, for lack
	// of space.
	Full     bool
	Replicas []DirReplica
}

// DirReplica is a replica's log in a directory.
type DirReplica struct {
	Partition plan.Partition
	Size      int64 // bytes
	OffsetLag int64 // lag behind the high watermark; for a future replica, behind the current replica
	// Future marks a copy that will replace the replica in another directory of the same broker.
	Future bool
	Recopy *extension.Recopy // set while the replica fetches its log again
}

// Dirs describes a broker's log directories, in the order of the response. partitions selects the
// replicas to list, by topic; nil selects all.
func (c *Cluster) Dirs(ctx context.Context, broker int32, partitions map[string][]int32) ([]Dir, error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = appendDirTopics(nil, partitions)
	return c.describeDirs(ctx, broker, req)
}

func appendDirTopics(list []kmsg.DescribeLogDirsRequestTopic, partitions map[string][]int32) []kmsg.DescribeLogDirsRequestTopic {
	for topic, ids := range partitions {
		t := kmsg.NewDescribeLogDirsRequestTopic()
		t.Topic, t.Partitions = topic, ids
		list = append(list, t)
	}
	return list
}

func (c *Cluster) describeDirs(ctx context.Context, broker int32, req *kmsg.DescribeLogDirsRequest) ([]Dir, error) {
	resp, err := req.RequestWith(ctx, retryOnceRequestor{c.client.Broker(int(broker))})
	if err != nil {
		return nil, err
	}
	if err := ErrorOf(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	return dirsOf(resp), nil
}

func dirsOf(resp *kmsg.DescribeLogDirsResponse) []Dir {
	var dirs []Dir
	for _, d := range resp.Dirs {
		dir := Dir{Path: d.Dir, Err: ErrorOf(d.ErrorCode, nil), Total: -1, Usable: -1, Full: extension.IsFull(&d)}
		if dir.Err != nil && dir.Full {
			dir.Err = ErrorOf(d.ErrorCode, new("the disk is full"))
		}
		if resp.Version >= 4 {
			dir.Total, dir.Usable = d.TotalBytes, d.UsableBytes
		}
		replicas := 0
		for _, t := range d.Topics {
			replicas += len(t.Partitions)
		}
		dir.Replicas = slices.Grow(dir.Replicas, replicas)
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				dir.Replicas = append(dir.Replicas, DirReplica{plan.Partition{Topic: t.Topic, ID: p.Partition}, p.Size, p.OffsetLag, p.IsFuture, extension.RecopyOf(&p)})
			}
		}
		slices.SortFunc(dir.Replicas, func(a, b DirReplica) int { return a.Partition.Compare(b.Partition) })
		dirs = append(dirs, dir)
	}
	return dirs
}

// SizesByTopic sums the replicas in the brokers' log directories.
func SizesByTopic(all map[int32][]Dir) map[string]int64 {
	sizes := map[string]int64{}
	for _, dirs := range all {
		for _, d := range dirs {
			for _, r := range d.Replicas {
				sizes[r.Partition.Topic] += r.Size
			}
		}
	}
	return sizes
}
