package native

import (
	"fmt"
	"io"
	"strings"

	"barnabas/admin/cluster"
	"barnabas/internal/documents"
)

// changes lists what a command has changed, or with --dry-run would change.
type changes struct {
	Version int      `json:"version"`
	DryRun  bool     `json:"dry_run"`
	Changes []change `json:"changes"`
}

type change struct {
	Kind   string  `json:"kind"` // topic or group
	Name   string  `json:"name"`
	Action string  `json:"action"`
	What   string  `json:"what"`
	From   *string `json:"from"`
	To     *string `json:"to"`
	Done   bool    `json:"done"`
	Error  *string `json:"error"`
	// OutcomeUnknown is set if the change may take effect in spite of the error.
	OutcomeUnknown bool `json:"outcome_unknown,omitempty"`
	// WouldFail is why a dry run expects an election to fail.
	WouldFail string `json:"would_fail,omitempty"`
	// WaitsFor has the brokers without which the controller cannot complete a topic's deletion.
	WaitsFor []int32 `json:"waits_for_brokers,omitempty"`
	// WaitsForReassignment is set if a topic's deletion begins when its reassignments have ended.
	WaitsForReassignment bool `json:"waits_for_reassignment,omitempty"`
}

func (c *changes) show(w io.Writer) { columns(w, c.rows()) }

// showPlanned leaves out the results.
func (c *changes) showPlanned(w io.Writer) {
	rows := c.rows()
	for i, row := range rows {
		rows[i] = row[:len(row)-1]
	}
	columns(w, rows)
}

func (c *changes) rows() [][]string {
	rows := [][]string{{"KIND", "NAME", "ACTION", "WHAT", "FROM", "TO", "RESULT"}}
	for _, one := range c.Changes {
		result := "not done"
		switch {
		case one.OutcomeUnknown:
			result = "unknown, may still take effect: " + *one.Error
		case one.Error != nil:
			result = "failed: " + *one.Error
		case one.WaitsForReassignment && len(one.WaitsFor) > 0:
			result = "marked for deletion; waits for the reassignment and for broker " + ids(one.WaitsFor)
		case one.WaitsForReassignment:
			result = "marked for deletion; waits for the reassignment"
		case len(one.WaitsFor) > 0:
			result = "marked for deletion; waits for broker " + ids(one.WaitsFor)
		case one.Done:
			result = "done"
		case one.WouldFail != "":
			result = "would fail: " + one.WouldFail
		case c.DryRun:
			result = "would be done"
		}
		rows = append(rows, []string{one.Kind, one.Name, one.Action, orDash(one.What), textOrDash(one.From), textOrDash(one.To), result})
	}
	return rows
}

func textOrDash(s *string) string {
	if s == nil {
		return "-"
	}
	return *s
}

func newText(format string, args ...any) *string {
	s := fmt.Sprintf(format, args...)
	return &s
}

// result records the outcome of a change, and returns err.
func (c *changes) result(one change, err error) error {
	one.Done = err == nil && !c.DryRun
	if err != nil {
		one.Error = newText("%v", err)
		one.OutcomeUnknown = !c.DryRun && cluster.IsOutcomeUnknown(err)
	}
	c.Changes = append(c.Changes, one)
	return err
}

// unlessEmpty returns no document if a command has failed before it changed anything.
func (c *changes) unlessEmpty(err error) document {
	if err != nil && len(c.Changes) == 0 {
		return nil
	}
	return c
}

// validated runs a command's changes as a dry run, and for real only if none of them fails there.
// After a failed dry run the document marks the valid changes as not done.
// The dry run leaves its warnings in c.warnings, and subject is what confirms a grave one.
func (c *call) validated(subject string, apply func(d *changes) error) (document, error) {
	d := &changes{documents.Version, true, []change{}}
	err := apply(d)
	d.DryRun = c.Bool("dry-run")
	if err == nil {
		if err := c.warn(c.warnings, subject); err != nil {
			return nil, err
		}
	}
	if err == nil && !d.DryRun {
		d.Changes = []change{}
		err = apply(d)
	}
	if err != nil && len(d.Changes) == 0 {
		return nil, err
	}
	return d, err
}

// exitOfFirst returns the exit code of the first error. The document already describes each
// failure.
func exitOfFirst(errs []error) error {
	for _, err := range errs {
		if err != nil {
			return &printedError{exitOf(err), err}
		}
	}
	return nil
}

// distinctTopics refuses new topics that are valid one by one, but not together.
func distinctTopics(names []string, mayRepeat bool) error {
	seen := map[string]string{}
	for _, name := range names {
		key := strings.ReplaceAll(name, ".", "_")
		switch other, twice := seen[key]; {
		case twice && other != name:
			return wrongUsage("topics %s and %s collide: Kafka treats '.' and '_' as the same in metric names", other, name)
		case twice && !mayRepeat:
			return wrongUsage("topic %s is given twice", name)
		}
		seen[key] = name
	}
	return nil
}
