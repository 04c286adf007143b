package objectstore

// A bucket with S3 Object Lock protects versions, not keys. A DELETE without a version id always
// succeeds there: it adds a delete marker, which hides the locked version from listings and reads.

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

// ErrLocked means that an object's retention period or legal hold has not ended.
var ErrLocked = errors.New("the object is locked")

// Hidden is an object whose newest versions are delete markers.
type Hidden struct {
	Key     string
	Version string   // the newest one with content
	Markers []string // the versions that hide it
}

// Versioned is a Store that may keep what is deleted.
type Versioned interface {
	// IsLocked reports whether a version is locked. The empty version is the current one. A missing
	// object is not locked, and neither is one whose lock the account may not read.
	IsLocked(ctx context.Context, key, version string) (bool, error)
	// ListHidden returns the hidden objects among those that List would visit, by key.
	ListHidden(ctx context.Context, prefix string) ([]Hidden, error)
	// Reveal deletes an object's delete markers, which no lock forbids.
	Reveal(ctx context.Context, h Hidden) error
}

var _ Versioned = (*s3)(nil)

func (s *s3) IsLocked(ctx context.Context, key, version string) (locked bool, _ error) {
	err := s.call(ctx, 0, func(ctx context.Context) error {
		info, err := s.client.StatObject(ctx, s.config.Bucket, key, minio.StatObjectOptions{VersionID: version})
		locked = err == nil && showsLock(info.Metadata, time.Now())
		return err
	})
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return locked, err
}

func showsLock(header http.Header, now time.Time) bool {
	until, err := time.Parse(time.RFC3339, header.Get("X-Amz-Object-Lock-Retain-Until-Date"))
	return err == nil && now.Before(until) || header.Get("X-Amz-Object-Lock-Legal-Hold") == "ON"
}

func (s *s3) ListHidden(ctx context.Context, prefix string) ([]Hidden, error) {
	versions := map[string][]minio.ObjectInfo{}
	d := newDeadline(ctx, s.timeout(0))
	for v := range s.client.ListObjectsIter(d.ctx, s.config.Bucket, minio.ListObjectsOptions{Prefix: prefix, WithVersions: true}) {
		if v.Err != nil {
			return nil, d.end(v.Err)
		}
		if name, ok := strings.CutPrefix(v.Key, prefix); ok && name != "" && !strings.Contains(name, "/") {
			versions[v.Key] = append(versions[v.Key], v)
		}
		d.timer.Reset(s.timeout(0))
	}
	var all []Hidden
	for _, ofKey := range versions {
		if h, found := hiddenAmong(ofKey); found {
			all = append(all, h)
		}
	}
	slices.SortFunc(all, func(a, b Hidden) int { return strings.Compare(a.Key, b.Key) })
	return all, d.end(d.ctx.Err())
}

// hiddenAmong takes the versions of one key. Stores list them newest first, but some list the markers
// apart from the others. So all markers count: deleting an older one changes nothing.
func hiddenAmong(versions []minio.ObjectInfo) (h Hidden, found bool) {
	for _, v := range versions {
		switch {
		case v.IsDeleteMarker:
			h.Markers = append(h.Markers, v.VersionID)
		case v.IsLatest:
			return Hidden{}, false
		case h.Version == "":
			h.Key = v.Key
			h.Version = v.VersionID
		}
	}
	// A request with an empty version id would add a marker.
	return h, h.Version != "" && len(h.Markers) > 0 && !slices.Contains(h.Markers, "")
}

func (s *s3) Reveal(ctx context.Context, h Hidden) error {
	for _, marker := range h.Markers {
		err := s.call(ctx, 0, func(ctx context.Context) error {
			return s.client.RemoveObject(ctx, s.config.Bucket, h.Key, minio.RemoveObjectOptions{VersionID: marker})
		})
		if err != nil {
			return err
		}
	}
	return nil
}
