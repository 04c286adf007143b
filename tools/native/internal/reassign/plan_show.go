package reassign

import (
	"maps"

	"barnabas/tools/cluster"
	"barnabas/tools/kafka/replicas"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

var showGoal = goal{name: "show", usage: "show the effects of a plan from a file", arguments: "FILE", minArgs: 1, maxArgs: 1,
	help: "Reads a kafka-reassign-partitions file; FILE - is standard input."}

func planShow(c *command.Call) (*PlanDocument, error) {
	var dirs map[cluster.Replica]string
	d, err := showPlan(c, showGoal.name, func(c *command.Call, w *cluster.World) (to plan.Assignment, err error) {
		to, dirs, err = replicas.ReadWithLogDirs(planPath(c.Args().First()))
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(to, func(p plan.Partition, _ []int32) bool { return w.Moves != nil && !w.Moves(p) })
		maps.DeleteFunc(dirs, func(r cluster.Replica, _ string) bool { return to[r.Partition] == nil })
		if err := c.RequireTopics(reassignment.Topics(to)); err != nil {
			return nil, err
		}
		if err := reassignment.CheckTargets(w, to); err != nil {
			return nil, err
		}
		return w.Placement().Changes(to), nil
	})
	if err != nil || len(dirs) == 0 {
		return d, err
	}
	d.Measure.BetweenDirs = replicas.BetweenDirs(dirs, func(partitions []plan.Partition) ([]cluster.StoredReplica, error) {
		return c.Cluster.Stored(c.Ctx, partitions)
	})
	d.Notes = append(d.Notes, "the file has log_dirs, which this output leaves out; run the file itself with kafka-reassign-partitions --execute")
	return d, nil
}
