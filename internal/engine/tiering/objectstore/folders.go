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
		entries, err := fs.ReadDir(root.FS(), path.Clean(dir))
		for _, entry := range entries {
			if name, ok := strings.CutPrefix(entry.Name(), start); ok && entry.IsDir() {
				names = append(names, name+"/")
			}
		}
		return missingAs(err, nil)
	})
	return names, err
}
