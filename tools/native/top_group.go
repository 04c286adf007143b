package native

import (
	"barnabas/admin/cluster"
	"barnabas/internal/diagnose/lag"
	"barnabas/internal/documents"
)

// groupsTop reads the groups for top --by group. Their rates come from the verdicts: two samples of
// committed offsets only show whether a commit happened to fall between them.
func (c *call) groupsTop() (all groupsRead, err error) {
	listed, err := c.cluster.Groups(c.ctx)
	if err != nil {
		return all, err
	}
	return c.readGroupsOnce(listed, &zkTree{})
}

// setVerdicts replaces the sampled rates of a document's groups.
func (d *topDocument) setVerdicts(all groupsRead, r *cluster.Reading) {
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
