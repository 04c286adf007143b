package cluster

import "barnabas/internal/protocol/verdict"

// withShareTrend replaces the verdict on a share group that delivers records, if its start offsets show
// that it falls behind or catches up.
func withShareTrend(steady verdict.Verdict, partitions []GroupPartition) verdict.Verdict {
	var g verdict.Group
	var waiting int64
	for _, p := range partitions {
		n := p.Queue.Counts().Waiting
		if n == nil || p.history == nil {
			return steady
		}
		waiting += *n
		in := p.statusInput()
		in.Owner = "all members"
		g.History = *p.history.group
		g.Partitions = append(g.Partitions, in)
	}
	v := verdict.Judge(g)
	if v.Status != verdict.Growing && v.Status != verdict.CatchingUp {
		return steady
	}
	// A slow record also holds a start offset back, but then few records wait for a member.
	const backlogSeconds = 30
	if produced := v.Consumed + *v.Growth; float64(waiting) < backlogSeconds*produced {
		return steady
	}
	return v
}
