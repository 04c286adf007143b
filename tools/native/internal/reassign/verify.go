package reassign

import (
	"cmp"
	"io"
	"slices"

	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

type verifyDocument struct {
	Version    int          `json:"version"`
	Complete   bool         `json:"complete"`
	Partitions []verifyLine `json:"partitions"`
}

type verifyLine struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Wanted    []int32 `json:"wanted_replicas"`
	Replicas  []int32 `json:"replicas"`
	State     string  `json:"state"` // complete, moving, different or missing
}

func (d *verifyDocument) Show(w io.Writer) {
	rows := [][]string{{"PARTITION", "PLANNED", "REPLICAS", "STATE"}}
	for _, p := range d.Partitions {
		rows = append(rows, []string{plan.Partition{Topic: p.Topic, ID: p.Partition}.String(), output.IDs(p.Wanted), output.IDs(p.Replicas), p.State})
	}
	output.Columns(w, rows)
}

var verifyStates = map[reassignment.State]string{
	reassignment.Complete: "complete", reassignment.Running: "moving", reassignment.Replaced: "moving", reassignment.Deleted: "missing",
}

func verified(targets, now plan.Assignment, active cluster.Moves) *verifyDocument {
	d := &verifyDocument{documents.Version, true, []verifyLine{}}
	for _, r := range reassignment.Compare(targets, active, now) {
		d.Complete = d.Complete && r.State == reassignment.Complete
		state := cmp.Or(verifyStates[r.State], "different")
		d.Partitions = append(d.Partitions, verifyLine{r.Partition.Topic, r.Partition.ID, r.Target, documents.List(r.Replicas), state})
	}
	return d
}

func reassignVerify() *cli.Command {
	return command.Spec{
		Name: "verify", Usage: "compare a plan with the current assignment", Arguments: "FILE", MinArgs: 1, MaxArgs: 1, Alters: true,
		Help: `Reports each partition of the plan as complete, moving, different (and not being reassigned) or missing. Exits with 1 unless all are complete. If none is moving, it removes the throttle that an interrupted native command has left, and restores the earlier one, unless --keep-throttles is given. It changes no other throttle.

Fields: complete, partitions (topic, partition, wanted_replicas, replicas, state).`,
		Flags: []cli.Flag{keepThrottlesFlag()},
		Run: func(c *command.Call) (output.Document, error) {
			targets, err := readPlan(c.Args().First())
			if err != nil {
				return nil, err
			}
			active, err := c.Cluster.RunningMoves(c.Ctx)
			if err != nil {
				return nil, err
			}
			now, _, err := c.Cluster.Replicas(c.Ctx, reassignment.Topics(targets))
			if err != nil {
				return nil, err
			}
			d := verified(targets, now, active)
			if d.Complete && !c.Cluster.InSync(c.Ctx, targets) { // the metadata may be that of a cancelled reassignment
				if now, err = c.Cluster.AwaitReplicas(c.Ctx, targets); err != nil {
					return nil, err
				}
				d = verified(targets, now, active)
			}
			reassigning := slices.ContainsFunc(d.Partitions, func(p verifyLine) bool { return p.State == "moving" })
			if !reassigning && !keepsThrottles(c) {
				if err := restoreThrottles(c, nil); err != nil {
					return d, err
				}
			}
			if !d.Complete {
				return d, command.Failed
			}
			return d, nil
		},
	}.Build()
}
