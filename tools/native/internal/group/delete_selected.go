package group

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/coordinatorretry"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
)

// This file is `group delete` with --prefix or --match. It is for the groups that an application has
// leaked, so it works for hundreds of thousands, on a broker that is short of memory.

const (
	groupsPerDelete = 1000
	groupsShown     = 10 // in a table; JSON and YAML have all
)

func groupSelectionFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "prefix", Usage: "all groups without members whose name begins with `TEXT`"},
		command.RepeatedFlag("match", "all groups without members whose whole name matches the regular `EXPRESSION` (repeatable)"),
	}
}

func selectsGroups(c *command.Call) bool { return c.IsSet("prefix") || c.IsSet("match") }

// groupSelection returns the test for a group's name, and its text for messages.
func groupSelection(c *command.Call) (selects func(name string) bool, text string, _ error) {
	prefix := c.String("prefix")
	switch {
	case c.NArg() > 0 || c.IsSet("prefix") && c.IsSet("match"):
		return nil, "", command.UsageErrorf("give only one of GROUP, --prefix and --match")
	case c.IsSet("prefix") && prefix == "":
		// An unset variable of a script must not delete the offsets of every stopped application.
		return nil, "", command.UsageErrorf("--prefix is empty")
	case c.IsSet("prefix"):
		return func(name string) bool { return strings.HasPrefix(name, prefix) }, "beginning with " + prefix, nil
	}
	pattern, err := input.TopicPattern(c)
	if err != nil {
		return nil, "", err
	}
	return pattern.MatchString, "matching " + strings.Join(c.Values("match"), " or "), nil
}

// selectedDeletion is the result of deleting the selected groups.
type selectedDeletion struct {
	Version    int              `json:"version"`
	DryRun     bool             `json:"dry_run"`
	Changes    []command.Change `json:"changes"`
	Kept       []string         `json:"kept"` // the selected groups that have members
	Incomplete *string          `json:"incomplete"`
}

func (d *selectedDeletion) Show(w io.Writer) {
	var failed, others []command.Change
	done := 0
	for _, one := range d.Changes {
		if one.Done {
			done++
		}
		if one.Error != nil {
			failed = append(failed, one)
		} else {
			others = append(others, one)
		}
	}
	shown := slices.Concat(failed, others)[:min(len(d.Changes), groupsShown)]
	if len(shown) > 0 {
		(&command.Changes{DryRun: d.DryRun, Changes: shown}).Show(w)
	}
	if more := len(d.Changes) - len(shown); more > 0 {
		fmt.Fprintf(w, "... and %d more; -o json lists all.\n", more)
	}
	if d.DryRun {
		fmt.Fprintf(w, "Would delete %s without members.", phrase.Count(len(d.Changes), "group"))
	} else {
		fmt.Fprintf(w, "Deleted %d of %s without members.", done, phrase.Count(len(d.Changes), "group"))
	}
	if len(d.Kept) > 0 {
		fmt.Fprintf(w, " Not selected: %s with members.", phrase.Count(len(d.Kept), "group"))
	}
	fmt.Fprintln(w)
	output.ShowIncomplete(w, d.Incomplete)
}

func deleteSelectedGroups(c *command.Call) (output.Document, error) {
	selects, text, err := groupSelection(c)
	if err != nil {
		return nil, err
	}
	if err := c.Confirmable("deleting the groups "+text, command.Irreversible); err != nil {
		return nil, err
	}
	d, err := planGroupDeletion(c, selects)
	if err != nil {
		return nil, err
	}
	if len(d.Changes)+len(d.Kept) == 0 && d.Incomplete == nil {
		return nil, &cluster.NotFoundError{Kind: "group", Name: text}
	}
	if c.Bool("dry-run") || len(d.Changes) == 0 {
		d.DryRun = c.Bool("dry-run")
		return d, command.ExitIncomplete(d.Incomplete)
	}
	if c.Asks() {
		what := fmt.Sprintf("deleting %s with the committed offsets", phrase.Count(len(d.Changes), "group"))
		if err := c.ConfirmPreview(d, what, strconv.Itoa(len(d.Changes))); err != nil {
			return nil, err
		}
	}
	d.DryRun = false
	if err := deleteInPortions(c, d); err != nil {
		return d, err
	}
	return d, command.ExitIncomplete(d.Incomplete)
}

// planGroupDeletion returns the preview. It needs one ListGroups request for each broker.
func planGroupDeletion(c *command.Call, selects func(name string) bool) (*selectedDeletion, error) {
	listed, err := c.Cluster.Groups(c.Ctx)
	if err != nil {
		return nil, err
	}
	offline, err := c.Cluster.OfflineCoordinators(c.Ctx)
	if err != nil {
		return nil, err
	}
	d := &selectedDeletion{Version: documents.Version, DryRun: true, Changes: []command.Change{}, Kept: []string{}}
	if offline > 0 {
		d.Incomplete = output.Textf("%v", cluster.ErrGroupsMissing)
	}
	// Two brokers may list a group while its coordinator changes.
	for _, g := range slices.CompactFunc(listed, func(a, b cluster.ListedGroup) bool { return a.Name == b.Name }) {
		switch {
		case !selects(g.Name):
		case g.State == "Empty":
			d.Changes = append(d.Changes, command.Change{Kind: "group", Name: g.Name, Action: "delete", What: "all offsets"})
		default:
			d.Kept = append(d.Kept, g.Name)
		}
	}
	return d, nil
}

// deleteInPortions deletes the groups of a preview, and records the results in it. The coordinator
// refuses a group that has got a member since the preview.
func deleteInPortions(c *command.Call, d *selectedDeletion) error {
	planned := d.Changes
	d.Changes = make([]command.Change, 0, len(planned))
	var failures []error
	for len(planned) > 0 {
		portion := planned[:min(len(planned), groupsPerDelete)]
		if !c.IsSet("timeout") {
			c.RestartTimeout() // the default limits each portion, so that any number can be deleted
		}
		names := make([]string, len(portion))
		for i, one := range portion {
			names[i] = one.Name
		}
		results, requestErr := coordinatorretry.Retry(c.Client, func() (kadm.DeleteGroupResponses, error) {
			return kadm.NewClient(c.Client).DeleteGroups(c.Ctx, names...)
		})
		for _, one := range portion {
			result, responded := results[one.Name]
			switch {
			case !responded:
			case errors.Is(result.Err, kerr.NonEmptyGroup):
				d.Kept = append(d.Kept, one.Name)
				continue
			case result.Err == nil, errors.Is(result.Err, kerr.GroupIDNotFound): // it may have expired
				one.Done = true
			default:
				one.Error = output.Textf("%v", result.Err)
				failures = append(failures, result.Err)
			}
			d.Changes = append(d.Changes, one)
		}
		planned = planned[len(portion):]
		if requestErr != nil {
			d.Changes = append(d.Changes, planned...)
			if failed, ok := errors.AsType[*kadm.ShardErrors](requestErr); ok && len(failed.Errs) > 0 {
				return failed.Errs[0].Err // the broker's error rather than kadm's wrapper
			}
			return requestErr
		}
	}
	return command.ExitOfFirst(failures)
}
