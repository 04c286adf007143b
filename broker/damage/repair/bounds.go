package repair

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

// An attempt first requests each other replica's log start offset. One that may conclude that there
// is no copy also requests the log end offset, since a Fetch returns nothing above the high watermark.

func (a *attempt) boundsRequest() kmsg.Request {
	if a.pending != nil {
		return offsetRequest(a.log, wire.LatestTimestamp)
	}
	return offsetRequest(a.log, wire.EarliestTimestamp)
}

// addBound takes the offset in the response to boundsRequest.
func (a *attempt) addBound(offset int64) {
	start := offset
	if a.pending != nil {
		start, a.ends[a.unasked[0]] = *a.pending, offset
		a.log.ConfirmHead(start, offset)
	} else if a.number >= inconclusiveAttempts {
		a.pending = &start
		return
	}
	a.starts, a.search.replicas = append(a.starts, start), append(a.search.replicas, a.unasked[0])
	a.unasked, a.pending = a.unasked[1:], nil
}

// settleStart acts on the other replicas' log start offsets.
func (a *attempt) settleStart() error {
	// What all other replicas have deleted is not fetched again.
	switch {
	case a.others == 0:
		return a.log.StartAfterDamage(a.log.FirstStored())
	case len(a.starts) == a.others:
		return a.log.StartAfterDamage(slices.Min(a.starts))
	}
	return nil
}
