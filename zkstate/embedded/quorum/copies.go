package quorum

import (
	"cmp"
	"fmt"
	"slices"

	"barnabas/internal/base/phrase"
)

// The members of a stopped Apache ZooKeeper ensemble may differ in their last transactions. When
// each has imported its own files, the new ensemble begins with the copy of the member that
// ZooKeeper would have elected. All servers are queried, so that copy has every acknowledged write.
// The other members replace their own copies with it.

// Copy describes a state that was imported from Apache ZooKeeper and has not changed since.
type Copy struct {
	Epoch int64  `json:"epoch"`
	Zxid  int64  `json:"zxid"`
	Hash  uint64 `json:"hash"` // a hash of the znode tree
}

func (c *Copy) compare(o *Copy) int {
	return cmp.Or(cmp.Compare(c.Epoch, o.Epoch), cmp.Compare(c.Zxid, o.Zxid))
}

// chooseSeedServer returns the server that provides the initial state, given the servers that have
// data.
func chooseSeedServer(members []uint64, full []hello) (first uint64, refused string) {
	switch len(full) {
	case 0:
		return slices.Max(members), ""
	case 1:
		return full[0].From, ""
	}
	var ids []uint64
	for _, h := range full {
		ids = append(ids, h.From)
	}
	slices.Sort(ids)
	if slices.ContainsFunc(full, func(h hello) bool { return h.Copy == nil }) {
		return 0, fmt.Sprintf("servers %s each have their own data: only one server of a new ensemble may have data, "+
			"and the others need an empty dataDir", phrase.Join(ids, ","))
	}
	latest := slices.MaxFunc(full, func(a, b hello) int { return cmp.Or(a.Copy.compare(b.Copy), cmp.Compare(a.From, b.From)) })
	for _, h := range full {
		if h.Copy.Zxid == latest.Copy.Zxid && h.Copy.Hash != latest.Copy.Hash {
			return 0, fmt.Sprintf("servers %d and %d have imported different trees with the same zxid 0x%x: they are of different "+
				"ensembles, or have diverged. Keep the data of one server, and leave only myid in the others' dataDir and dataLogDir",
				h.From, latest.From, h.Copy.Zxid)
		}
	}
	return latest.From, ""
}
