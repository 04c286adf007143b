package native

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/urfave/cli/v2"

	"barnabas/internal/diagnose/backups"
	"barnabas/internal/documents"
)

func backupUndelete() *cli.Command {
	return onPlace(command{
		name: "undelete", usage: "bring back the objects that were deleted in a versioned or locked bucket", backend: localFiles, alters: true,
		help: `A deletion in a versioned bucket only hides an object behind a delete marker, even if the object is locked. This removes the markers of all restore points and their data, as far as the bucket still has a version. Stop the writer first, and run 'barnabas backup verify' afterwards. Expired and erased objects come back too, until the writer's next start. It may be interrupted and repeated. It needs s3:ListBucketVersions and s3:DeleteObjectVersion.

` + changeFields + `

    barnabas backup undelete s3://backups/east --dry-run`,
	}, func(c *call, place *backups.Place) (document, error) {
		hidden, err := place.HiddenObjects(c.ctx)
		if err != nil {
			return nil, place.Failure(fmt.Errorf("cannot list the versions of objects: %w", err))
		}
		d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
		if len(hidden) == 0 {
			c.note("No delete marker hides an object of a backup in %s.", place.Location)
			return d, nil
		}
		if !d.DryRun {
			if err := place.Reveal(c.ctx, hidden); err != nil {
				return nil, place.Failure(err)
			}
		}
		objects := map[string]int{}
		for _, h := range hidden {
			objects[path.Dir(h.Key)]++
		}
		for _, folder := range slices.Sorted(maps.Keys(objects)) {
			_ = d.result(change{Kind: "folder", Name: folder, Action: "undelete", What: count(objects[folder], "object")}, nil)
		}
		return d, nil
	})
}
