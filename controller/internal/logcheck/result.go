package logcheck

import (
	"fmt"
	"strings"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/extension/logreport"
)

// Result is the outcome of an election: a leader and an ISR, or the replicas that it waits for.
type Result struct {
	Elected   bool
	Leader    int32
	ISR       []int32
	Compared  bool                // the logs decided, which ends the doubts of the new ISR's members
	Eligible  bool                // the leader has all records below the commit limit
	Requested bool                // an administrator had asked for an unclean election
	Loss      extension.LossCause // set if the leader may lack committed records
	Agreed    bool                // with Loss: nothing in the known logs shows one

	Pending []int32 // online replicas that have not reported their logs yet
	Missing []int32 // the other replicas whose logs are not known
	// mayStopWaiting is set if enough replicas are online to do without the missing ones in the end.
	mayStopWaiting bool

	logs map[int32]replicaLog
}

// Finding returns what the logs say about a loss. witness knew of the most committed records.
func (r Result) Finding() (l extension.Loss, witness int32) {
	won := r.logs[r.Leader]
	l, witness = extension.Loss{Cause: r.Loss, Leader: r.Leader, End: -1, Committed: won.Committed, Absent: r.Missing}, r.Leader
	if won.length == lengthKnown {
		l.End = won.End
	}
	for _, id := range lists.SortedKeys(r.logs) {
		if r.logs[id].Committed > l.Committed {
			l.Committed, witness = r.logs[id].Committed, id
		}
	}
	if r.Agreed {
		l.LastEpoch, _ = won.LastEpoch()
	}
	return l, witness
}

// AgreesOnReturn reports whether a log is the one that the leader of l had, or an intact part of it.
func AgreesOnReturn(log logreport.Log, l extension.Loss) bool {
	epoch, _ := log.LastEpoch()
	showsLoss := log.Doubt.ShowsLoss() || log.Committed > l.End
	equalOrBehind := log.End == l.End || log.End < l.End && log.Doubt == logreport.None
	return !showsLoss && epoch == l.LastEpoch && equalOrBehind
}

// DescribeLogs says where the compared logs end. It returns "" if there was only one.
func (r Result) DescribeLogs() string {
	if len(r.logs) < 2 {
		return ""
	}
	var ends []string
	for _, id := range lists.SortedKeys(r.logs) {
		l := r.logs[id]
		if epoch, known := l.LastEpoch(); known {
			ends = append(ends, fmt.Sprintf("%d at %d in epoch %d", id, l.End, epoch))
		} else if l.length == lengthKnown {
			ends = append(ends, fmt.Sprintf("%d at %d", id, l.End))
		}
	}
	if len(ends) == 0 {
		return "no log end is known"
	}
	return "logs end: " + strings.Join(ends, ", ")
}
