package partition

import (
	"barnabas/internal/base/purgatory"
)

// leaderOnlyVersion is the last Fetch version that followers do not serve.
const leaderOnlyVersion = 10

// ReadShared reads for a share group, on the leader and without waiting. The result has at least
// one whole batch, or no records: at the end of the log, and during a download from remote storage.
// The caller sends only a part, and reports that to CountShared.
func (p *Partition) ReadShared(in *FetchPartition, readCommitted bool) (out FetchResult) {
	w := fetchWait{req: &FetchRequest{ReplicaID: ConsumerReplica, Version: leaderOnlyVersion, ReadCommitted: readCommitted}}
	w.reader, out.replica = fetchClientOf(w.req), p
	out.clear(nil)
	p.read(&partitionRead{now: p.m.cfg.Now(), client: w.reader, maxBytes: in.MaxBytes, oneBatch: true}, w.req, in, &out)
	if out.remote != notRemote {
		w.readRemote(in, &out, in.MaxBytes, true)
	}
	return out
}

// CountShared counts bytes that were sent to a share group.
func (p *Partition) CountShared(bytes int64) {
	p.traffic.bytesOut.Add(bytes)
	p.m.traffic.bytesOut.Add(bytes)
}

// Consumers returns the list that is woken when ReadShared may have another result.
func (p *Partition) Consumers() *purgatory.List { return &p.consumers }
