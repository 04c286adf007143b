package findings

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

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

// Show prints one entry for each fault. An effect has its advice only with a command, since
// the remedy of its cause ends it.
func Show(w io.Writer, list []finding.Finding) {
	for _, f := range finding.Fold(finding.Roots(list)) {
		output.SafeLine(w, "\n[%s] %s: %s\n    %s", string(f.Severity), f.Rule, f.Summary, output.FirstFew(health.InternalLast(f.Subjects)))
		if len(f.Partitions) > 0 {
			output.SafeLine(w, "    partitions: %s", output.FirstFew(health.InternalLast(f.Partitions)))
		}
		showRemedy(w, "    ", f)
		for _, e := range f.Effects {
			output.SafeLine(w, "    Effect: [%s] %s: %s", string(e.Severity), e.Rule, e.Summary)
			if len(e.Commands) > 0 {
				showRemedy(w, "        ", e)
			}
		}
	}
}

func showRemedy(w io.Writer, indent string, f finding.Finding) {
	const shown = 5
	if f.Advice != "" {
		output.SafeLine(w, indent+"What to do: %s.", f.Advice)
	}
	for _, command := range f.Commands[:min(len(f.Commands), shown)] {
		output.SafeLine(w, indent+"    %s", command)
	}
	if len(f.Commands) > shown {
		fmt.Fprintf(w, "%s    ... and %d more; -o json has all\n", indent, len(f.Commands)-shown)
	}
	for _, command := range f.Inspect {
		output.SafeLine(w, indent+"Details: %s", command)
	}
}

// OfSubject are the fields that a describe command adds to its subject.
type OfSubject struct {
	Findings   []finding.Finding `json:"findings"`            // null if they were not checked
	Incomplete *string           `json:"findings_incomplete"` // why some may be missing
}

// Fields describes OfSubject in a help text.
const Fields = "findings (as in doctor; null if not checked), findings_incomplete"

func (s OfSubject) ShowFindings(w io.Writer) {
	Show(w, s.Findings)
	if s.Incomplete != nil {
		output.SafeLine(w, "\nFindings may be missing: %s.", *s.Incomplete)
	}
}

// diagnosis is the result of doctor's rules, for the describe commands.
type diagnosis struct {
	index      *finding.Index // nil if nothing was checked
	incomplete string
	doctor     string // the command
}

// Of leaves out the commands that would also change other subjects.
func (d diagnosis) Of(subject finding.Subject) OfSubject {
	s := OfSubject{Incomplete: documents.UnlessEmpty(d.incomplete)}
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

// Explain adds an unavailable ZooKeeper to the error of a request that has timed out.
func (d diagnosis) Explain(err error) error {
	if d.index != nil {
		if found := d.index.Of(finding.ZooKeeper()); len(found) > 0 && found[0].Severity == finding.Critical {
			return fmt.Errorf("%w; %s", err, found[0].Summary)
		}
	}
	return err
}

// DiagnosisOf reports a fault of the whole cluster, such as a skipped check, as a gap in the findings.
func DiagnosisOf(c *command.Call, s *cluster.Snapshot) diagnosis {
	found, _ := health.Diagnose(s, c.Connection())
	d := diagnosis{index: new(finding.NewIndex(found)), doctor: c.Connection().Command("doctor", nil)}
	for _, f := range found {
		if slices.Contains(f.About, finding.Cluster()) && (f.Severity == finding.Critical || f.Severity == finding.Unknown) {
			d.incomplete = cmp.Or(d.incomplete, f.Summary)
		}
	}
	return d
}

// SkipFlag is --no-findings, which Diagnose reads.
func SkipFlag() cli.Flag {
	return &cli.BoolFlag{Name: "no-findings", Usage: "do not check for findings, which reads the state of the whole cluster"}
}

// Diagnose reads what health reads, and of what doctor adds only the part about these partitions and
// groups. The findings are complete only for the groups and the named topics. It leaves time for the
// command's output, and a failure does not fail the command.
func Diagnose(c *command.Call, topics []string, partitions []plan.Partition, groups map[string][]cluster.GroupPartition, states map[string]string) diagnosis {
	if c.Bool("no-findings") {
		return diagnosis{}
	}
	limit := 20 * time.Second
	if deadline, limited := c.Ctx.Deadline(); limited {
		limit = min(limit, time.Until(deadline)*3/4)
	}
	ctx, cancel := context.WithTimeout(c.Ctx, limit)
	defer cancel()
	for _, of := range groups {
		for _, p := range of {
			topics = append(topics, p.Partition.Topic)
		}
	}
	read, err := c.Cluster.WithConfigsOf(topics).Snapshot(ctx, time.Now(), false)
	if err != nil {
		return diagnosis{incomplete: cluster.Explain(err)}
	}
	if health.NeedsAllTopicConfigs(read) {
		c.Cluster.AddOtherTopicConfigs(ctx, read)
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
		s.Clients = c.Cluster.Clients(ctx, read, clients.Query{ActiveMs: time.Hour.Milliseconds()})
		s.Starts, _, _ = c.Cluster.Offsets(ctx, partitions, cluster.Earliest) // an unknown start is not compared
	}
	// As in doctor, the check needs every broker.
	if len(s.Silent) == 0 && len(partitions) > 0 {
		const defaultMaxTransactionTimeout = 15 * time.Minute
		s.Hanging, err = c.Cluster.Hanging(ctx, partitions, nil, s.Taken, defaultMaxTransactionTimeout)
	}
	d := DiagnosisOf(c, &s)
	if err != nil {
		d.incomplete = cmp.Or(d.incomplete, "open transactions were not checked: "+cluster.Explain(cmp.Or(errors.Unwrap(err), err)))
	}
	return d
}
