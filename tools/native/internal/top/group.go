package top

import (
	"cmp"
	"slices"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/diagnose/lag"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/group"
	"barnabas/tools/native/internal/output"
)

// groupsTop reads the groups for top --by group. Their rates come from the verdicts: two samples of
// committed offsets only show whether a commit happened to fall between them.
func groupsTop(c *command.Call) (all group.GroupsRead, err error) {
	// The samples leave share groups out: their start offsets say little about what they read.
	with := *c
	with.Cluster = c.Cluster.WithShareGroups()
	listed, err := with.Cluster.Groups(c.Ctx)
	if err != nil {
		return all, err
	}
	return group.ReadGroupsOnce(&with, listed, &command.ZKTree{})
}

// addShareGroups adds their rows, and keeps the rows sorted by name.
func (d *topDocument) addShareGroups(all group.GroupsRead) {
	for _, g := range all.Listed {
		if g.Type != queues.Type {
			continue
		}
		partitions := all.Partitions[g.Name]
		line := topLine{Group: output.Textf("%s", g.Name), Counts: documents.QueueCounts(partitions), Unknown: cluster.UnknownLags(partitions)}
		if all.Failures[g.Name] == nil {
			line.Lag = documents.LagSumOf(partitions).Lag
		}
		d.Rows = append(d.Rows, line)
	}
	slices.SortStableFunc(d.Rows, func(a, b topLine) int { return cmp.Compare(*a.Group, *b.Group) })
}

// setVerdicts replaces the sampled rates of a document's groups.
func (d *topDocument) setVerdicts(all group.GroupsRead, r *cluster.Reading) {
	for i := range d.Rows {
		l := &d.Rows[i]
		name, partitions := *l.Group, all.Partitions[*l.Group]
		v := lag.Judge(lag.Group{State: all.Described[name].State, Partitions: partitions, Err: all.Failures[name]})
		l.Status, l.Reason, l.Bad = &v.Status, &v.Reason, &v.Bad
		l.Messages, l.BytesOut, l.LagRate, l.Clears = nil, nil, v.Growth, documents.KnownSeconds(v.CatchUp)
		if v.Consumed < 0 {
			continue
		}
		l.Messages = &v.Consumed
		if size, known := meanRecordSize(r, partitions); known || v.Consumed == 0 {
			l.BytesOut = new(int64(v.Consumed * size))
		}
	}
}

func meanRecordSize(r *cluster.Reading, partitions []cluster.GroupPartition) (bytes float64, known bool) {
	var size, records int64
	for _, g := range partitions {
		p := g.Partition
		if n, reported := r.Sizes[r.Leaders[p]][p]; reported && r.Ends[p] > r.Starts[p] {
			size, records = size+n, records+r.Ends[p]-r.Starts[p]
		}
	}
	return float64(size) / float64(max(records, 1)), records > 0
}
