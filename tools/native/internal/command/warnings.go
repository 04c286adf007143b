package command

import (
	"context"
	"fmt"
	"io"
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
// typed the command whether to go on. For a grave change the answer is word.
func (c *Call) Warn(list warning.List, word string) error {
	c.ShowWarnings(list)
	switch {
	case !list.NeedsConfirmation() || !c.Asks() || !c.typedByUser():
	case list.Has(warning.Grave):
		return c.ask(fmt.Sprintf("Type %s to make this change%s: ", word, c.onCluster()), func(answer string) bool { return answer == word })
	default:
		return c.ask("Make this change"+c.onCluster()+"? [y/N] ", func(answer string) bool {
			return strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes")
		})
	}
	return nil
}

// ControllerID is -1 if the controller is unknown.
func (c *Call) ControllerID(ctx context.Context) int32 {
	_, id, err := c.Cluster.Brokers(ctx)
	if err != nil {
		return -1
	}
	return id
}
