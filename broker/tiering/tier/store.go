package tier

import "slices"

// StoreVerdict tells whether a store is the one that the cluster has written to.
type StoreVerdict int8

// The verdicts. Nothing is uploaded to or deleted from a store with one of the last two.
const (
	StoreOwn     StoreVerdict = iota // it names the cluster
	StoreAdopted                     // it has a segment of the cluster, which adds its name
	StoreNew                         // no cluster has used it; the first upload adds the name
	StoreEmpty                       // it has neither a name nor the cluster's segments
	StoreForeign                     // it names other clusters, and has no segment of this one
)

// JudgeStore decides by the cluster ids that a store has, by whether MetadataTopic has any witness,
// and by whether the store has the manifest of one of them.
func JudgeStore(cluster string, owners []string, witnesses, found bool) StoreVerdict {
	switch {
	case slices.Contains(owners, cluster):
		return StoreOwn
	case found:
		return StoreAdopted
	case len(owners) > 0:
		return StoreForeign
	case witnesses:
		return StoreEmpty
	}
	return StoreNew
}

// Witnesses returns up to n finished segments, the newest first. Segment ids are random, so a store
// that has one of them is the store that the cluster has written to.
func (s *Segments) Witnesses(n int) (found []Segment) {
	for i := len(s.list) - 1; i >= 0 && len(found) < n; i-- {
		if s.list[i].State == CopyFinished {
			found = append(found, s.list[i].Segment)
		}
	}
	return found
}
