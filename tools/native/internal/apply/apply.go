package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/wait"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/definitions"
)

// Command is `barnabas apply`.
func Command() *cli.Command {
	return topLevel(command.Spec{
		Name: "apply", Usage: "give the cluster the topics, ACLs and quotas of files", Arguments: "FILE...", MinArgs: 1, MaxArgs: -1,
		Alters: true, Timeout: 10 * time.Minute,
		YesUsage: "confirm deletions and harmful changes; required for those without a terminal",
		Help: `Makes the changes that 'barnabas diff' shows. ` + filesHelp + `

All changes are validated first; if one is invalid, none is made. It refuses fewer partitions, and another replication factor. It adds DENYs, adds ALLOWs, changes topics and quotas, removes ALLOWs, and then removes DENYs. It stops at the first request that fails, and the next run makes the remaining changes. It exits with 6 if the changes were made but could not be read back.

What the files lack stays. --prune removes the unlisted overrides of listed topics, and the unlisted ACLs and quotas of the principals in owned-principals. A topic is deleted only if a file has 'deleted: true' for it. A deletion, or a change that puts records or access at stake, needs a confirmation at a terminal or --yes. Without that, nothing is changed.

` + reportFields + `

    barnabas apply cluster.yaml --dry-run
    barnabas apply teams/ --prune --yes`,
		Flags: []cli.Flag{pruneFlag()},
		Run:   apply,
	})
}

// A broker's metadata, configs and ACLs follow a change after a moment.
const (
	propagationTime = 10 * time.Second
	firstPause      = 50 * time.Millisecond
)

func apply(c *command.Call) (output.Document, error) {
	files, err := readFiles(c.Args().Slice())
	if err != nil {
		return nil, err
	}
	found, err := validated(c, files)
	if err != nil {
		return nil, err
	}
	dry, warnings := c.Bool("dry-run"), found.warnings(c)
	if err := command.ExitOfFirst(errorsOf(found.Changes())); err != nil || dry || len(found.Requests) == 0 {
		return found.report(dry, warnings), err
	}
	if preview := found.report(true, warnings); preview.NeedsConfirmation && c.Asks() {
		if err := confirm(c, preview); err != nil {
			if c.String("output") == "table" {
				return nil, err
			}
			return found.report(false, warnings), err
		}
	}
	for _, request := range found.Requests {
		if err := send(c, files, request, false); err != nil {
			for _, change := range request {
				change.Err = err
			}
		}
		for _, change := range request {
			change.Done = change.Err == nil
		}
		if err := command.ExitOfFirst(errorsOf(request)); err != nil {
			return found.report(false, warnings), err
		}
	}
	d := found.report(false, warnings)
	if err := readBack(c, files); err != nil {
		d.Notes = append(d.Notes, fmt.Sprintf("The changes were made, but could not be read back: %v", err))
		return d, command.Incomplete
	}
	return d, nil
}

func errorsOf(changes []*definitions.Change) (errs []error) {
	for _, change := range changes {
		errs = append(errs, change.Err)
	}
	return errs
}

// validated compares the cluster with the files, and leaves an error in each change that would fail.
func validated(c *command.Call, files *definitions.Set) (found *comparison, err error) {
	repeatWhile(c.Ctx, func() bool {
		if found, err = compare(c, files); err != nil {
			return false
		}
		for _, request := range found.Requests {
			if err = send(c, files, request, true); err != nil {
				return false
			}
		}
		// The controller may know of an earlier run's changes that the metadata still lacks.
		return slices.ContainsFunc(found.Changes(), func(change *definitions.Change) bool {
			return errors.Is(change.Err, kerr.TopicAlreadyExists) || change.Action == definitions.SetPartitions && errors.Is(change.Err, kerr.InvalidPartitions)
		})
	})
	return found, err
}

// readBack waits until the cluster shows the changes, so that a following command finds them.
func readBack(c *command.Call, files *definitions.Set) (err error) {
	repeatWhile(c.Ctx, func() bool {
		var found *comparison
		if found, err = compare(c, files); err == nil && len(found.Changes()) > 0 {
			err = fmt.Errorf("'barnabas diff' still finds %s", phrase.Count(len(found.Changes()), "difference"))
		}
		return err != nil
	})
	return err
}

// repeatWhile calls again with growing pauses, for as long as a change can take to reach the brokers.
func repeatWhile(ctx context.Context, again func() bool) {
	for pause, waited := firstPause, time.Duration(0); again() && waited < propagationTime && wait.For(ctx, pause); pause *= 2 {
		waited += pause
	}
}

func confirm(c *command.Call, preview *report) error {
	if c.String("output") == "table" || command.IsTerminal(c.App.ErrWriter) {
		output.Show(c.App.ErrWriter, preview)
	}
	return c.ConfirmRisk("applying these files", "puts records or access at stake", "apply")
}
