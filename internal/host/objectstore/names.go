package objectstore

import (
	"context"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/minio/minio-go/v7"
)

// PageSize is the number of names that S3 lists in one response.
const PageSize = 1000

func (s *s3) Names(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	options := minio.ListObjectsOptions{Prefix: prefix, MaxKeys: min(limit, PageSize)}
	if after != "" {
		options.StartAfter = prefix + after
	}
	d := newDeadline(ctx, s.timeout(0))
	for object := range s.client.ListObjectsIter(d.ctx, s.config.Bucket, options) {
		if object.Err != nil {
			return nil, d.end(object.Err)
		}
		if name, ok := strings.CutPrefix(object.Key, prefix); ok && name > after && !strings.Contains(name, "/") {
			if names = append(names, name); len(names) == limit {
				break
			}
		}
		d.timer.Reset(s.timeout(0))
	}
	return names, d.end(d.ctx.Err())
}

func (d Directory) Names(ctx context.Context, prefix, after string, limit int) (names []string, err error) {
	err = d.within(ctx, func(root *os.Root) error {
		entries, err := fs.ReadDir(root.FS(), path.Clean(fileOf(prefix)))
		for _, entry := range entries {
			if name := entry.Name(); name > after && len(names) < limit && !entry.IsDir() && !strings.HasSuffix(name, unfinishedSuffix) {
				names = append(names, name)
			}
		}
		return missingAs(err, nil)
	})
	return names, err
}
