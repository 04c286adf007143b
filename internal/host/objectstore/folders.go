package objectstore

import (
	"context"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
)

func (s *s3) Folders(ctx context.Context, prefix string) (names []string, err error) {
	d := newDeadline(ctx, s.timeout(0))
	for object := range s.client.ListObjectsIter(d.ctx, s.config.Bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if object.Err != nil {
			return nil, d.end(object.Err)
		}
		if name, ok := strings.CutPrefix(object.Key, prefix); ok && strings.HasSuffix(name, "/") {
			names = append(names, name)
		}
		d.timer.Reset(s.timeout(0))
	}
	return names, d.end(d.ctx.Err())
}

func (d Directory) Folders(ctx context.Context, prefix string) (names []string, err error) {
	dir, start := path.Split(prefix)
	err = d.within(ctx, func(root *os.Root) error {
		all, err := folderNames(root, fileOf(dir))
		for _, name := range all {
			if name, ok := strings.CutPrefix(name, start); ok {
				names = append(names, name)
			}
		}
		return err
	})
	return names, err
}

// folderNames lists the directories in dir, and joins the names that fileOf has split.
func folderNames(root *os.Root, dir string) (names []string, err error) {
	entries, err := fs.ReadDir(root.FS(), path.Clean(dir))
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		name := entry.Name() + "/"
		first, split := strings.CutSuffix(name, continued)
		if !split {
			names = append(names, name)
			continue
		}
		rests, err := folderNames(root, dir+name)
		if err != nil {
			return nil, err
		}
		for _, rest := range rests {
			names = append(names, first+rest)
		}
	}
	return names, missingAs(err, nil)
}
