package objectstore

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/minio/minio-go/v7"
)

// IsRefusal reports whether a policy or a lock forbids a request, so that repeating it does not help.
// Stores have no common error code for a locked object, so their messages count too.
func IsRefusal(err error) bool {
	response, ok := errors.AsType[minio.ErrorResponse](err)
	switch {
	case errors.Is(err, ErrDenied), errors.Is(err, ErrLocked):
		return true
	case !ok:
		_, opens := errors.AsType[*fs.PathError](err)
		_, renames := errors.AsType[*os.LinkError](err)
		return (opens || renames) && (errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS))
	case response.StatusCode == http.StatusMethodNotAllowed, response.StatusCode == http.StatusPreconditionFailed:
		return true
	}
	text := strings.ToLower(response.Code + " " + response.Message)
	return response.StatusCode/100 == 4 && slices.ContainsFunc([]string{"locked", "object lock", "retention", "immutab", "worm", "hold"},
		func(word string) bool { return strings.Contains(text, word) })
}

func (s *s3) KeepsVersions(ctx context.Context, key string) (keeps bool, err error) {
	err = s.call(ctx, 0, func(ctx context.Context) error {
		// A version id needs no further permission.
		info, err := s.client.StatObject(ctx, s.config.Bucket, key, minio.StatObjectOptions{})
		if keeps = err == nil && info.VersionID != "" && info.VersionID != "null"; keeps {
			return nil
		}
		versioning, err := s.client.GetBucketVersioning(ctx, s.config.Bucket)
		if keeps = versioning.Enabled() || versioning.Suspended(); minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented {
			return nil
		}
		return err
	})
	return keeps, err
}

func (Directory) KeepsVersions(context.Context, string) (bool, error) { return false, nil }
