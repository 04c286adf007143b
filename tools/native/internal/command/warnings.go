package command

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"barnabas/tools/diagnose/warning"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/output"
)

type warningsDocument struct {
	Version  int          `json:"version"`
	Warnings warning.List `json:"warnings"`
}

func (d warningsDocument) Show(w io.Writer) {
	for _, one := range d.Warnings {
		label := "Warning"
		if one.Level == warning.Note {
			label = "Note"
		}
		output.SafeLine(w, "%s: %s", label, one.Text)
	}
}

// ShowWarnings prints warnings to standard error, as a document where an error would be one. Notes
// are only for a preview or a terminal, so that a script's harmless change stays silent.
func (c *Call) ShowWarnings(list warning.List) {
	format := c.String("output")
	if IsTerminal(c.App.ErrWriter) {
		format = "table"
	} else if !c.Bool("dry-run") {
		list = slices.DeleteFunc(slices.Clone(list), func(w warning.Warning) bool { return w.Level == warning.Note })
	}
	if len(list) > 0 {
		_ = output.Render(c.App.ErrWriter, format, warningsDocument{documents.Version, list}, true)
	}
}

// Warn shows the warnings of a valid change. If records or access are at stake, it asks a user who
// typed the command whether to go on. For a grave change the answer is word. A script goes on, unless
// it would delete records for what looks like a forgotten unit.
func (c *Call) Warn(list warning.List, word string) error {
	c.ShowWarnings(list)
	unitIsMissing := list.DeletesForAMissingUnit() && c.hasRetentionWithoutUnit()
	if unitIsMissing {
		if err := c.Confirmable("a retention without a unit", "would delete records"); err != nil {
			return err
		}
	}
	switch {
	case !list.NeedsConfirmation() || !c.Asks():
	case !c.typedByUser() && !unitIsMissing:
	case list.Has(warning.Grave):
		return c.ask(fmt.Sprintf("Type %s to make this change%s: ", word, c.onCluster()), func(answer string) bool { return answer == word })
	default:
		return c.ask("Make this change"+c.onCluster()+"? [y/N] ", func(answer string) bool {
			return strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes")
		})
	}
	return nil
}

var retentionWithoutUnit = regexp.MustCompile(`retention\.(ms|bytes)\s*=[^a-zA-Z]*$`)

// hasRetentionWithoutUnit looks at the command line, since the warnings see only converted values.
func (c *Call) hasRetentionWithoutUnit() bool {
	words := c.Args().Slice()
	if configs, has := c.Generic("config").(*Repeated); has {
		words = slices.Concat(words, *configs)
	}
	return slices.ContainsFunc(words, retentionWithoutUnit.MatchString)
}

// ControllerID is -1 if the controller is unknown.
func (c *Call) ControllerID(ctx context.Context) int32 {
	_, id, err := c.Cluster.Brokers(ctx)
	if err != nil {
		return -1
	}
	return id
}
