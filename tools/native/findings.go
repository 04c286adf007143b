package native

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/health"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/clients"
	"barnabas/internal/diagnose/finding"
	"barnabas/internal/documents"
)

// showFindings prints one entry for each fault. An effect has its advice only with a command, since
// the remedy of its cause ends it.
func showFindings(w io.Writer, list []finding.Finding) {
	for _, f := range finding.Fold(finding.Roots(list)) {
		safeLine(w, "\n[%s] %s: %s\n    %s", string(f.Severity), f.Rule, f.Summary, firstFew(f.Subjects))
		if len(f.Partitions) > 0 {
			safeLine(w, "    partitions: %s", firstFew(f.Partitions))
		}
		showRemedy(w, "    ", f)
		for _, e := range f.Effects {
			safeLine(w, "    Effect: [%s] %s: %s", string(e.Severity), e.Rule, e.Summary)
			if len(e.Commands) > 0 {
				showRemedy(w, "        ", e)
			}
		}
	}
}

func showRemedy(w io.Writer, indent string, f finding.Finding) {
	const shown = 5
	if f.Advice != "" {
		safeLine(w, indent+"What to do: %s.", f.Advice)
	}
	for _, command := range f.Commands[:min(len(f.Commands), shown)] {
		safeLine(w, indent+"    %s", command)
	}
	if len(f.Commands) > shown {
		fmt.Fprintf(w, "%s    ... and %d more; -o json has all\n", indent, len(f.Commands)-shown)
	}
	for _, command := range f.Inspect {
		safeLine(w, indent+"Details: %s", command)
	}
}

// subjectFindings are the fields that a describe command adds to its subject.
type subjectFindings struct {
	Findings   []finding.Finding `json:"findings"`            // null if they were not checked
	Incomplete *string           `json:"findings_incomplete"` // why some may be missing
}

const subjectFindingsFields = "findings (as in doctor; null if not checked), findings_incomplete"

func (s subjectFindings) showFindings(w io.Writer) {
	showFindings(w, s.Findings)
	if s.Incomplete != nil {
		safeLine(w, "\nFindings may be missing: %s.", *s.Incomplete)
	}
}

// diagnosis is the result of doctor's rules, for the describe commands.
type diagnosis struct {
	index      *finding.Index // nil if nothing was checked
	incomplete string
	doctor     string // the command
}

// of leaves out the commands that would also change other subjects.
func (d diagnosis) of(subject finding.Subject) subjectFindings {
	s := subjectFindings{Incomplete: documents.UnlessEmpty(d.incomplete)}
	if d.index == nil {
		return s
	}
	s.Findings = documents.List(d.index.Of(subject))
	for i, f := range s.Findings {
		if len(f.Commands) > 0 && !f.Only(subject) {
			s.Findings[i].Commands, s.Findings[i].Inspect = nil, []string{d.doctor}
			s.Findings[i].Advice += ". Run doctor for the command"
		}
	}
	return s
}

// explain adds an unavailable ZooKeeper to the error of a request that has timed out.
func (d diagnosis) explain(err error) error {
	if d.index != nil {
		if found := d.index.Of(finding.ZooKeeper()); len(found) > 0 && found[0].Severity == finding.Critical {
			return fmt.Errorf("%w; %s", err, found[0].Summary)
		}
	}
	return err
}

func (c *call) connection() health.Connection {
	return documents.Connection(c.String("bootstrap-server"), c.String("command-config"))
}

// diagnosisOf reports a fault of the whole cluster, such as a skipped check, as a gap in the findings.
func (c *call) diagnosisOf(s *cluster.Snapshot) diagnosis {
	found, _ := health.Diagnose(s, c.connection())
	d := diagnosis{index: new(finding.NewIndex(found)), doctor: c.connection().Command("doctor", nil)}
	for _, f := range found {
		if slices.Contains(f.About, finding.Cluster()) && (f.Severity == finding.Critical || f.Severity == finding.Unknown) {
			d.incomplete = cmp.Or(d.incomplete, f.Summary)
		}
	}
	return d
}

func noFindingsFlag() cli.Flag {
	return &cli.BoolFlag{Name: "no-findings", Usage: "do not check for findings, which reads the state of the whole cluster"}
}

// diagnose reads what health reads, and of what doctor adds only the part about these partitions and
// groups. It leaves time for the command's output, and a failure does not fail the command.
func (c *call) diagnose(partitions []plan.Partition, groups map[string][]cluster.GroupPartition, states map[string]string) diagnosis {
	if c.Bool("no-findings") {
		return diagnosis{}
	}
	limit := 20 * time.Second
	if deadline, limited := c.ctx.Deadline(); limited {
		limit = min(limit, time.Until(deadline)*3/4)
	}
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	read, err := c.cluster.Snapshot(ctx, time.Now(), false)
	if err != nil {
		return diagnosis{incomplete: cluster.Explain(err)}
	}
	s := *read
	if s.Groups, s.GroupStates = groups, states; len(groups) > 0 {
		online := map[plan.Partition]bool{}
		for _, p := range slices.Concat(slices.Collect(maps.Values(groups))...) {
			if p.End >= 0 {
				online[p.Partition] = true
			}
		}
		partitions = slices.SortedFunc(maps.Keys(online), plan.Partition.Compare)
		s.Clients = c.cluster.Clients(ctx, read, clients.Query{ActiveMs: time.Hour.Milliseconds()})
		s.Starts, _, _ = c.cluster.Offsets(ctx, partitions, cluster.Earliest) // an unknown start is not compared
	}
	// As in doctor, the check needs every broker.
	if len(s.Silent) == 0 && len(partitions) > 0 {
		const defaultMaxTransactionTimeout = 15 * time.Minute
		s.Hanging, err = c.cluster.Hanging(ctx, partitions, nil, s.Taken, defaultMaxTransactionTimeout)
	}
	d := c.diagnosisOf(&s)
	if err != nil {
		d.incomplete = cmp.Or(d.incomplete, "open transactions were not checked: "+cluster.Explain(cmp.Or(errors.Unwrap(err), err)))
	}
	return d
}
