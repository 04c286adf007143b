package remotesegment

import (
	"context"
	"errors"
	"strings"

	"barnabas/internal/host/objectstore"
)

// OwnersObject, after the key prefix, has the ids of the clusters that use the store, one per line.
const OwnersObject = "barnabas-cluster-id"

// Absent tells whether an error of a read may mean that the object does not exist.
func Absent(err error) bool { return errors.Is(err, ErrNotFound) || errors.Is(err, ErrDenied) }

// Owners returns the cluster ids in OwnersObject, or none if it is absent.
func (s *Storage) Owners(ctx context.Context) ([]string, error) {
	l := location{s.config.prefix, OwnersObject}
	text, err := s.readAll(ctx, l, 0, objectstore.Whole)
	if Absent(err) {
		return nil, nil
	}
	return strings.Fields(string(text)), s.failed("reading", l, err)
}

// SetOwners replaces OwnersObject.
func (s *Storage) SetOwners(ctx context.Context, ids []string) error {
	l := location{s.config.prefix, OwnersObject}
	_, err := s.store.Put(ctx, l.key(), strings.NewReader(strings.Join(ids, "\n")+"\n"))
	return s.failed("writing", l, err)
}
