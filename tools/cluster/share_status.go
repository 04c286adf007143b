package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster/queues"
)

// sharePrecedence orders the statuses of a share group's partitions. The group has the last.
var sharePrecedence = []verdict.Status{verdict.CaughtUp, verdict.Unknown, verdict.Steady, verdict.NoMembers, verdict.Blocked, verdict.Stalled,
	verdict.WrongOffset}

// judgeShareGroup does not go by the start offsets' progress: one slow record holds them back while
// the others are consumed.
func judgeShareGroup(empty bool, partitions []GroupPartition) verdict.Verdict {
	v := verdict.Verdict{Status: verdict.CaughtUp, Reason: "caught up", Consumed: -1}
	for _, p := range partitions {
		if p.Unknown() == "no_such_partition" {
			continue
		}
		if err := cmp.Or(p.Fault, p.Queue.Err); err != nil {
			return verdict.Judge(verdict.Group{Err: fmt.Errorf("%v: %w", p.Partition, err)})
		}
		status, reason := p.shareStatus(empty)
		if slices.Index(sharePrecedence, status) > slices.Index(sharePrecedence, v.Status) {
			bad := status == verdict.Stalled || status == verdict.Blocked || status == verdict.WrongOffset
			v = verdict.Verdict{Status: status, Reason: reason, Bad: bad, CatchUp: -1, Consumed: -1}
		}
		if v.Bad && status == v.Status {
			v.Partitions = append(v.Partitions, keyOf(p.Partition))
		}
	}
	if v.Status == verdict.Steady {
		v = withShareTrend(v, partitions)
	}
	return withLosses(v, partitions)
}

// withLosses keeps a group from looking well because the records that it lagged by are gone. A status
// that has a cause of its own stays, and its reason names the losses.
func withLosses(v verdict.Verdict, partitions []GroupPartition) verdict.Verdict {
	var all queues.Losses
	var recent []verdict.Key
	for _, p := range partitions {
		losses := p.Queue.Losses()
		all = all.Plus(losses)
		if losses.Recent() {
			recent = append(recent, keyOf(p.Partition))
		}
	}
	if all.String() == "" {
		return v
	}
	if v.Status == verdict.CaughtUp {
		v.Reason = "no record waits"
	}
	if recent == nil {
		v.Reason += "; earlier, " + all.String()
		return v
	}
	v.Reason += "; lost records: " + all.String()
	if !v.Bad && v.Status != verdict.NoMembers {
		v.Status = verdict.LostRecords
		v.Partitions = recent
	}
	v.Bad = true
	return v
}

func (g GroupPartition) shareStatus(empty bool) (verdict.Status, string) {
	q, in := g.Queue, g.statusInput()
	b, limitMs := cmp.Or(in.Backlog, &verdict.Backlog{Stable: -1}), cmp.Or(q.StallMs, verdict.UnlearnedLimitMs)
	held := q.Group.ReadCommitted && b.First == b.Stable
	switch cause, why := q.Stall(g.Partition); {
	case g.End >= 0 && g.Current > g.End:
		return verdict.WrongOffset, fmt.Sprintf("wrong offset, the start offset is beyond the log end offset on %v", g.Partition)
	case cause != sharestate.NotStuck:
		return verdict.Stalled, fmt.Sprintf("stuck on %v: %s", g.Partition, why)
	case g.Drained():
		return verdict.CaughtUp, ""
	case q.Lag < 0:
		return verdict.Unknown, fmt.Sprintf("the brokers report no lag for %v yet", g.Partition)
	case empty:
		return verdict.NoMembers, "no members"
	case held && b.WaitedMs >= limitMs:
		return verdict.Blocked, fmt.Sprintf("blocked by %s on %v for %s",
			cmp.Or(in.Transaction, "an open transaction"), g.Partition, phrase.Estimate(time.Duration(b.WaitedMs)*time.Millisecond))
	case held:
		return verdict.Steady, "steady, and waiting for a transaction to end"
	case q.Status != nil && q.Status.WindowFull && q.Status.StalledMs >= 30_000:
		return verdict.Steady, fmt.Sprintf("waiting for the oldest record of %v, unfinished for %s",
			g.Partition, phrase.Estimate(time.Duration(q.Status.StalledMs)*time.Millisecond))
	case q.Status != nil && q.Status.InFlight > 0, in.Commits.Seen && in.Commits.ChangedMs < limitMs:
		return verdict.Steady, "delivering records"
	case in.Recent, b.Exact && b.WaitedMs < limitMs:
		return verdict.Steady, "steady, its unconsumed records are recent"
	}
	return verdict.Unknown, "not known yet: records wait, and no delivery was seen"
}
