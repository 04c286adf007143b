package backup

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/backups"
)

func backupUndelete() *cli.Command {
	return onPlace(command.Spec{
		Name: "undelete", Usage: "bring back the objects that were deleted in a versioned or locked bucket", Backend: command.LocalFiles, Alters: true,
		Help: `A deletion in a versioned bucket only hides an object behind a delete marker, even if the object is locked. This removes the markers of all restore points and their data, as far as the bucket still has a version. Stop the writer first, and run 'barnabas backup verify' afterwards. Expired and erased objects come back too, until the writer's next start. It may be interrupted and repeated. It needs s3:ListBucketVersions and s3:DeleteObjectVersion.

` + command.ChangeFields + `

    barnabas backup undelete s3://backups/east --dry-run`,
	}, func(c *command.Call, place *backups.Place) (output.Document, error) {
		hidden, err := place.HiddenObjects(c.Ctx)
		if err != nil {
			return nil, place.Failure(fmt.Errorf("cannot list the versions of objects: %w", err))
		}
		d := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
		if len(hidden) == 0 {
			c.Note("No delete marker hides an object of a backup in %s.", place.Location)
			return d, nil
		}
		if !d.DryRun {
			if err := place.Reveal(c.Ctx, hidden); err != nil {
				return nil, place.Failure(err)
			}
		}
		objects := map[string]int{}
		for _, h := range hidden {
			objects[path.Dir(h.Key)]++
		}
		for _, folder := range slices.Sorted(maps.Keys(objects)) {
			_ = d.Result(command.Change{Kind: "folder", Name: folder, Action: "undelete", What: phrase.Count(objects[folder], "object")}, nil)
		}
		return d, nil
	})
}
