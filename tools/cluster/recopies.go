package cluster

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/plan"
)

// Recopy is a follower that fetches its compacted log again. Only Barnabas does and reports that.
type Recopy struct {
	Replica
	Dir      string
	OldBytes int64 // the size of the replica's present log
	extension.Recopy
}

// Progress describes the recopy's state in words.
func (r Recopy) Progress() string {
	text := string(r.State)
	if r.State == extension.RecopyCopying {
		text += ", " + ByteCount(r.Bytes) + " so far beside the old log of " + ByteCount(r.OldBytes)
	}
	if r.Detail != "" {
		text += ": " + r.Detail
	}
	return text
}

// RecopiesIn returns the recopies in the brokers' log directories, sorted by partition and broker.
func RecopiesIn(all map[int32][]Dir) (recopies []Recopy) {
	for id, dirs := range all {
		for _, d := range dirs {
			for _, r := range d.Replicas {
				if r.Recopy != nil {
					recopies = append(recopies, Recopy{Replica{r.Partition, id}, d.Path, r.Size, *r.Recopy})
				}
			}
		}
	}
	slices.SortFunc(recopies, func(a, b Recopy) int {
		return cmp.Or(a.Partition.Compare(b.Partition), cmp.Compare(a.Broker, b.Broker))
	})
	return recopies
}

// outsideISR returns the online replicas outside the ISR, which alone can have a recopy, by broker and topic.
func outsideISR(topics []Topic) map[int32]map[string][]int32 {
	wanted := map[int32]map[string][]int32{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			for _, id := range plan.Without(plan.Without(p.Replicas, p.ISR), p.Offline) {
				if wanted[id] == nil {
					wanted[id] = map[string][]int32{}
				}
				wanted[id][t.Name] = append(wanted[id][t.Name], p.ID)
			}
		}
	}
	return wanted
}

// onlyRecopies drops the replicas without a recopy from dirs.
func onlyRecopies(dirs []Dir) []Dir {
	for i := range dirs {
		dirs[i].Replicas = slices.DeleteFunc(dirs[i].Replicas, func(r DirReplica) bool { return r.Recopy == nil })
	}
	return dirs
}

// Recopies asks for the recopies of the online replicas outside the ISR. It leaves out the brokers that do
// not respond or deny the request.
func (c *Cluster) Recopies(ctx context.Context, topics []Topic) []Recopy {
	var mu sync.Mutex
	var requests sync.WaitGroup
	all := map[int32][]Dir{}
	for id, partitions := range outsideISR(topics) {
		requests.Go(func() {
			dirs, _ := c.Dirs(ctx, id, partitions)
			mu.Lock()
			defer mu.Unlock()
			all[id] = dirs
		})
	}
	requests.Wait()
	return RecopiesIn(all)
}
