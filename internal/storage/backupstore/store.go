// Package backupstore reads and writes the objects of a backup. FORMAT.md describes them.
package backupstore

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/wait"
	"barnabas/internal/host/objectstore"
	"barnabas/internal/storage/remotesegment"
)

// The folders of a backup.
const (
	DataFolder     = "data/"
	PointsFolder   = "points/"
	StateFolder    = "state/"
	WritersFolder  = "writers/"
	ErasuresFolder = "erasures/"
	OutcomesFolder = "outcomes/"
	LocatorsFolder = "locators/"
	HoldsFolder    = "holds/"
)

var (
	// ErrNotFound means that the store responded, and does not have an object.
	ErrNotFound = objectstore.ErrNotFound
	// ErrDamaged means that an object fails its checksum, or is cut short.
	ErrDamaged = errors.New("the object is damaged")
	// ErrUnusable means that an intact object needs other keys, or a later release.
	ErrUnusable = errors.New("the backup cannot be read")
)

// IsRefusal reports whether a lock or a policy of the store has refused a request.
func IsRefusal(err error) bool { return objectstore.IsRefusal(err) }

// Store is the place of one backup. Its keys are relative to the prefix. It is safe for concurrent use.
type Store struct {
	// Objects may be wrapped before the first call.
	Objects objectstore.Store
	// RetryDelay is the wait before the first repetition of a failed read.
	RetryDelay time.Duration

	keys   *remotesegment.Store
	prefix string
}

// Open takes the keys of tiered storage's store, without "rsm.config.". It sends no request.
func Open(properties map[string]string) (*Store, error) {
	s, err := remotesegment.ParseStore(properties)
	if err != nil {
		return nil, err
	}
	prefix := strings.TrimPrefix(s.Prefix, "./")
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	return &Store{Objects: s.Store, RetryDelay: 50 * time.Millisecond, keys: s, prefix: prefix}, nil
}

// Close releases idle connections.
func (s *Store) Close() { s.Objects.Close() }

func (s *Store) String() string {
	if s.prefix == "" {
		return s.Objects.String()
	}
	return fmt.Sprintf("%s, prefix %s", s.Objects, s.prefix)
}

// attempts is how often a read is tried. Damage may have happened on the way, so it is repeated too.
const attempts = 6

func (s *Store) retry(ctx context.Context, key string, try func() error) (err error) {
	for i := range attempts {
		if i > 0 {
			if !wait.For(ctx, s.RetryDelay<<(i-1)) {
				return context.Cause(ctx)
			}
		}
		if err = try(); errors.Is(err, objectstore.ErrTooShort) {
			err = fmt.Errorf("%w: it is cut short", ErrDamaged)
		}
		if err == nil || errors.Is(err, ErrNotFound) || errors.Is(err, ErrUnusable) || IsRefusal(err) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

// Entry is an object in a listing.
type Entry = objectstore.Object

// List returns a folder's objects and unfinished uploads, by key.
func (s *Store) List(ctx context.Context, folder string) (all []Entry, err error) {
	err = s.retry(ctx, folder, func() error {
		all = nil
		return s.Objects.List(ctx, s.prefix+folder, func(e Entry) {
			if key, found := strings.CutPrefix(e.Key, s.prefix+folder); found {
				e.Key = folder + key
				all = append(all, e)
			}
		})
	})
	slices.SortStableFunc(all, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	return all, err
}

// Size returns the size of an object.
func (s *Store) Size(ctx context.Context, key string) (size int64, err error) {
	err = s.retry(ctx, key, func() (err error) {
		size, err = s.Objects.Size(ctx, s.prefix+key)
		return err
	})
	return size, err
}

// Delete removes an object, or an unfinished upload. A missing one is no error, and a locked one that a
// restore may read is a refusal.
func (s *Store) Delete(ctx context.Context, e Entry) error {
	return s.retry(ctx, e.Key, func() error {
		if e.Unfinished {
			return s.Objects.Abort(ctx, s.prefix+e.Key)
		}
		if err := s.checkLock(ctx, e.Key); err != nil {
			return err
		}
		return s.Objects.Delete(ctx, s.prefix+e.Key)
	})
}

// Put stores a document, as compressed JSON.
func (s *Store) Put(ctx context.Context, key string, document any) error {
	text, err := json.Marshal(document)
	if err != nil {
		return err
	}
	h, err := s.newHeader(key)
	if err != nil {
		return err
	}
	object := h.encode(encoder().EncodeAll(text, nil))
	_, err = s.put(ctx, key, object, func() io.Reader { return bytes.NewReader(object) })
	return err
}

// put stores an object that begins with head. A locked bucket refuses the repetition of a request whose
// response was lost, so after a refusal it checks whether this very object is there.
func (s *Store) put(ctx context.Context, key string, head []byte, content func() io.Reader) (size int64, err error) {
	err = s.retry(ctx, key, func() (err error) {
		size, err = s.Objects.Put(ctx, s.prefix+key, content())
		return err
	})
	if stored := make([]byte, prefixSize); IsRefusal(err) && s.readRange(ctx, key, 0, stored) == nil && bytes.HasPrefix(head, stored) {
		return s.Size(ctx, key)
	}
	return size, err
}

// Get reads a document.
func (s *Store) Get(ctx context.Context, key string, document any) error {
	return s.retry(ctx, key, func() error {
		body, err := s.Objects.Get(ctx, s.prefix+key, 0, objectstore.Whole)
		if err != nil {
			return err
		}
		defer body.Close()
		_, content, err := s.readHeader(key, body)
		if err == nil {
			err = expectEnd(body)
		}
		if err != nil {
			return err
		}
		text, err := decoder().DecodeAll(content, nil)
		if err == nil {
			err = json.Unmarshal(text, document)
		}
		if err != nil {
			return fmt.Errorf("%w: %v", ErrDamaged, err)
		}
		return nil
	})
}

// fill reads len(b) bytes. The stores never end a stream early, so an object that does is damaged.
func fill(r io.Reader, b []byte) error {
	for len(b) > 0 {
		n, err := r.Read(b)
		if b = b[n:]; err == io.EOF && len(b) > 0 {
			return objectstore.ErrTooShort
		} else if err != nil && len(b) > 0 {
			return err
		}
	}
	return nil
}

func expectEnd(r io.Reader) error {
	switch err := fill(r, make([]byte, 1)); err {
	case objectstore.ErrTooShort:
		return nil
	case nil:
		return fmt.Errorf("%w: it has bytes after its end", ErrDamaged)
	default:
		return err
	}
}
