package plans

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/runner"
	"barnabas/tools/diagnose/warning"
)

func PlanPage() core.Page {
	return core.Page{Path: "/moves/plan", Title: "Plan", File: "plan.html", Under: "/moves", Pace: time.Second, Live: []string{"status", "controls", "partitions"},
		Data: func(ctx context.Context, c *core.Console, req core.Request) (any, error) {
			return planProgress(ctx, c, req)
		}, Download: downloadPlan}
}

// planSummary is a line of the history of plans.
type planSummary struct {
	*runner.Plan
	Status, Class string
	Done          int
	Bytes         int64
	Took          string
}

func summarizePlan(p *runner.Plan) planSummary {
	s := planSummary{Plan: p, Status: strings.ToUpper(string(p.State[:1])) + string(p.State[1:]), Class: "warn", Done: p.Count(runner.Done)}
	switch {
	case p.State == runner.Incomplete:
		s.Class = "bad"
	case p.State == runner.Done && !p.Open(), p.State == runner.Running:
		s.Class = "good"
	}
	for _, m := range p.Reassignments {
		s.Bytes += m.Bytes
	}
	if p.Over() {
		s.Took = phrase.Estimate(p.Ended.Sub(p.Started).Round(time.Second))
	}
	return s
}

type planProgressData struct {
	planSummary
	planFiles
	Fault                     string            // of the plan's last step
	Refusal                   string            // of the form
	Carried                   map[string]string // the entries of a rollback's earlier preview
	ShownRate                 string            // RateField before the user has changed it
	RateText, RateField, Left string
	Copied                    int64
	CancelWarnings            []string
	Rows                      core.PageOf[planRow]
}

func (d *planProgressData) PageTitle() string { return "Plan " + strconv.Itoa(d.ID) }

// cancelWarnings says what cancelling a plan now would do to the ISRs.
func cancelWarnings(p *runner.Plan, s *cluster.Snapshot) []string {
	own := cluster.Moves{}
	for _, r := range p.Reassignments {
		if m, running := s.Moves[r.Partition()]; running {
			own[r.Partition()] = m
		}
	}
	return warning.Cancel(own, s.Topics).Texts()
}

func planProgress(ctx context.Context, c *core.Console, req core.Request) (*planProgressData, error) {
	id, err := strconv.Atoi(req.Get("id"))
	if err != nil {
		return nil, core.BadRequest("%.80q is not a plan number", req.Get("id"))
	}
	p, failure, err := planRegistryOf(c).get(id)
	if err != nil {
		return nil, err
	}
	d := &planProgressData{planSummary: summarizePlan(p), planFiles: planFiles{p.Reassignments}, Fault: failure, RateText: rateText(p.Rate), RateField: rateField(p.Rate), ShownRate: rateField(p.Rate)}
	s := &cluster.Snapshot{}
	if p.Count(runner.Copying) > 0 {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // the controls must load while brokers hang
		defer cancel()
		if current, err := c.Snapshot(ctx, time.Second); err == nil {
			s = current
		}
	}
	d.CancelWarnings = cancelWarnings(p, s)
	left, rest := cluster.BytesLeft(s.Stored(), s.Moves), p.Clone()
	var rows []planRow
	for i, m := range p.Reassignments {
		row := planRowOf(m)
		bytes, listed := left[m.Partition()]
		switch {
		case m.State == runner.Done || m.State == runner.Electing:
			rest.Reassignments[i].Bytes = 0
		case m.State == runner.Copying && listed && m.Bytes > 0 && !slices.ContainsFunc(m.To, func(id int32) bool { return s.Dirs[id] == nil }):
			rest.Reassignments[i].Bytes = min(bytes, m.Bytes)
			row.Copied = 100 - rest.Reassignments[i].Bytes*100/m.Bytes
		}
		d.Copied += m.Bytes - rest.Reassignments[i].Bytes
		rows = append(rows, row)
	}
	rank := func(r planRow) int { // what needs attention comes first
		return slices.Index([]runner.State{runner.Failed, runner.Electing, runner.Copying, runner.Submitting, runner.Pending, runner.Cancelled, runner.Done}, r.State)
	}
	slices.SortStableFunc(rows, func(a, b planRow) int { return cmp.Or(rank(a)-rank(b), core.CompareInternal(a.Topic, b.Topic)) })
	d.Rows, d.Left = core.Paged(rows, req), timeToCopy(rest, d.Bytes-d.Copied)
	if p.State != runner.Running || p.Waiting != "" || failure != "" || d.Bytes == 0 {
		d.Left = "–"
	}
	return d, nil
}
