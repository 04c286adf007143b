package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/storage/backupstore"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// Catalog is the restore points of a backup, with its writer's state.
type Catalog struct {
	Points []backupstore.PointName // oldest first
	State  backupstore.State
	// StateErr is set if the state is missing or damaged. A restore does not need it.
	StateErr error
}

// Catalog fails if the place has no backup.
func (p *Place) Catalog(ctx context.Context) (*Catalog, error) {
	c, err := p.readCatalog(ctx)
	return c, p.Explain(ctx, err)
}

// Explain is Failure, and also says if the backup that a place seems to lack is only hidden.
func (p *Place) Explain(ctx context.Context, err error) error {
	if !errors.Is(err, backupstore.ErrEmpty) {
		return p.Failure(err)
	}
	if count, _ := p.HiddenPoints(ctx); count > 0 {
		return fmt.Errorf("%w; delete markers hide %s there, which 'barnabas backup undelete' brings back", p.Failure(err), phrase.Count(count, "restore point"))
	}
	return p.Failure(err)
}

func (p *Place) readCatalog(ctx context.Context) (*Catalog, error) {
	state, err := p.State(ctx)
	c := &Catalog{StateErr: err}
	if err == nil {
		c.State = *state
	} else if !backupstore.IsLost(err) {
		return nil, err
	}
	if c.Points, err = p.PointsOf(ctx, &c.State); err != nil {
		return nil, err
	} else if errors.Is(c.StateErr, backupstore.ErrNotFound) && len(c.Points) == 0 {
		return nil, backupstore.ErrEmpty
	}
	return c, nil
}

// ListPoints gives a catalog the points that the store has, instead of those that the state expects. They
// include expired ones that a lock has kept. Its cost follows the backup's age.
func (p *Place) ListPoints(ctx context.Context, c *Catalog) (err error) {
	c.Points, err = p.Points(ctx)
	return p.Failure(err)
}

// Failure names the place in an error of its store. It does not wrap it, or a store that is down would be
// reported as brokers that are.
func (p *Place) Failure(err error) error {
	if errors.Is(err, backupstore.ErrEmpty) {
		return &cluster.NotFoundError{Kind: "a backup in", Name: p.Location}
	} else if err != nil {
		return fmt.Errorf("%s: %v", p.Location, err)
	}
	return nil
}

// MayHave reports whether a point has a topic, or an unfinished erasure or a damaged point leaves that
// open. It reads the points, since the state forgets deleted topics when it is lost.
func (p *Place) MayHave(ctx context.Context, points []backupstore.PointName, topic string) (bool, error) {
	erasures, err := p.Names(ctx, backupstore.ErasuresFolder)
	if err != nil {
		return false, err
	}
	for _, name := range erasures {
		if e, err := p.Erasure(ctx, name); err != nil && !backupstore.IsLost(err) || e.Topic == topic && !e.Done {
			return err == nil, err
		}
	}
	newestFirst := slices.Clone(points)
	slices.Reverse(newestFirst)
	for _, err := range backupstore.InOrder(ctx, slices.Values(newestFirst), 4, func(ctx context.Context, n backupstore.PointName) error {
		point, err := p.Point(ctx, n)
		if err == nil && point.Topic(topic) == nil {
			return backupstore.ErrNotFound
		}
		return err
	}) {
		if err == nil || errors.Is(err, backupstore.ErrDamaged) {
			return true, nil
		} else if !errors.Is(err, backupstore.ErrNotFound) {
			return false, err
		}
	}
	return false, context.Cause(ctx)
}

// At returns the newest point that is not after a time.
func (c *Catalog) At(t time.Time) (backupstore.PointName, error) {
	for _, n := range slices.Backward(c.Points) {
		if !n.Time.After(t) {
			return n, nil
		}
	}
	missing := &cluster.NotFoundError{Kind: "a restore point at or before", Name: t.UTC().Format(time.RFC3339)}
	if len(c.Points) == 0 {
		return backupstore.PointName{}, fmt.Errorf("%w; the first copy has not ended", missing)
	}
	return backupstore.PointName{}, fmt.Errorf("%w; the oldest is %s", missing, c.Points[0])
}

// NewestWith returns the newest point, or the last before one of some topics was deleted. newest may be nil.
func (c *Catalog) NewestWith(topics []string, newest *backupstore.Point) (backupstore.PointName, error) {
	if len(c.Points) == 0 {
		return c.At(time.Now())
	}
	last := len(c.Points) - 1
	for _, topic := range topics {
		if newest != nil && newest.Topic(topic) != nil {
			continue
		}
		if i := c.lastOf(topic); i >= 0 {
			last = min(last, i)
		}
	}
	return c.Points[last], nil
}

// lastOf returns the index of the last point with an unlisted topic of that name, or -1.
func (c *Catalog) lastOf(topic string) int {
	last := -1
	for _, u := range c.State.Unlisted {
		if u.Topic == topic {
			last = max(last, slices.IndexFunc(c.Points, func(n backupstore.PointName) bool { return n.Time.UnixMilli() == u.LastPoint }))
		}
	}
	return last
}

// NearestComplete returns nil if no point is complete.
func (c *Catalog) NearestComplete(t time.Time) (nearest *backupstore.PointName) {
	for _, n := range c.Points {
		if !n.Incomplete && (nearest == nil || n.Time.Sub(t).Abs() < nearest.Time.Sub(t).Abs()) {
			nearest = &n
		}
	}
	return nearest
}

// LastConsistent returns the newest point up to a number that is known to be complete and consistent, or nil.
func (c *Catalog) LastConsistent(upTo int64) *backupstore.PointName {
	for _, n := range slices.Backward(c.Points) {
		if quiet := c.State.Consistency.Of(n.Number); n.Number <= upTo && !n.Incomplete && quiet != nil && *quiet {
			return &n
		}
	}
	return nil
}

// Inconsistency explains a point that is not quiet, and names one that is.
func (c *Catalog) Inconsistency(p *backupstore.Point) string {
	other := "No earlier point is known to be consistent."
	if n := c.LastConsistent(p.Number); n != nil {
		other = fmt.Sprintf("The last consistent point is %s older: --at %s", phrase.Span(p.Name().Time.Sub(n.Time)), n)
	}
	return fmt.Sprintf("Restore point %s is not consistent for exactly-once applications. A transaction ended while it was read, "+
		"so they may repeat or skip records. %s", p.Name(), other)
}

// SplitProblem is why a restore stops for which Request.MaySplitTransactions holds.
func (c *Catalog) SplitProblem(p *backupstore.Point) string {
	other := "no earlier point is known to be consistent"
	if n := c.LastConsistent(p.Number); n != nil {
		other = fmt.Sprintf("the last consistent point is %s older: --at %s", phrase.Span(p.Name().Time.Sub(n.Time)), n)
	}
	return fmt.Sprintf("restore point %s is not consistent, so a restore may commit a part of a transaction, which --allow-inconsistent accepts; %s",
		p.Name(), other)
}

// Notes says what an operator should know of a backup, though it needs no action. newest may be nil.
func (c *Catalog) Notes(newest *backupstore.Point) (notes []string) {
	if newest != nil && !newest.Quiet {
		notes = append(notes, c.Inconsistency(newest))
	}
	if newest != nil {
		notes = append(notes, missingNotes(newest)...)
	}
	if c.State.Refusal != "" {
		notes = append(notes, "The store refuses deletions, so what has expired stays until its lock or policy allows them: "+c.State.Refusal)
	}
	return notes
}

// Faults describes the faults of a point.
func Faults(p *backupstore.Point) (texts []string) {
	for _, f := range p.Faults {
		texts = append(texts, f.String())
	}
	return texts
}

// Findings reports why a backup is not healthy. newest is its newest intact point, and writer the one that
// is running; each may be nil.
func (c *Catalog) Findings(newest *backupstore.Point, writer *backupstore.Writer, maxAge time.Duration, now time.Time) (found []finding.Finding) {
	report := func(rule string, subjects []string, format string, args ...any) {
		r := finding.RuleOf(rule)
		found = append(found, finding.Finding{Rule: rule, ID: rule, Severity: r.Severity, Advice: r.Remedy, Subjects: subjects, Summary: fmt.Sprintf(format, args...)})
	}
	if n := c.NearestComplete(now); n == nil {
		report("backup_too_old", []string{"the backup"}, "there is no complete restore point")
	} else if age := now.Sub(n.Time); age > maxAge {
		report("backup_too_old", []string{n.String()}, "the newest complete restore point is %s old, and the limit is %s", phrase.Span(age), phrase.Span(maxAge))
	}
	if n := len(c.Points); n > 0 && (newest == nil || newest.Number != c.Points[n-1].Number) {
		report("backup_damaged", []string{c.Points[n-1].Key()}, "the newest restore point cannot be read")
	} else if c.StateErr != nil {
		report("backup_damaged", []string{c.StateErr.Error()}, "the writer's state cannot be read, so gaps are unknown")
	}
	var gaps []string
	for _, g := range c.State.Gaps {
		gaps = append(gaps, fmt.Sprintf("%s-%d (offsets %d to %d)", g.Topic, g.Partition, g.From, g.To-1))
	}
	if len(gaps) > 0 {
		report("backup_gap", gaps, "the cluster deleted records before they were copied, so no restore point has them")
	}
	if newest != nil && len(newest.Faults) > 0 {
		report("backup_incomplete", Faults(newest), "the newest restore point differs from what the cluster had")
	} else if newest != nil && len(newest.Topics) == 0 { // brokers hide topics without an error
		report("backup_incomplete", []string{newest.Name().String()},
			"the newest restore point has no topic: the cluster has none, none is selected, or the account may not describe them")
	}
	if texts, commands := lackingQueueParts(newest); len(texts) > 0 {
		report("backup_lacks_queue_parts", texts, "after a restore, queues would not work as they do now")
		found[len(found)-1].Commands = commands
	}
	if writer != nil && writer.Problem != "" {
		report("backup_writer_failing", []string{fmt.Sprintf("process %d on %s", writer.PID, writer.Host)}, "%s", writer.Problem)
	}
	return found
}
