// Package remotesegment writes and reads log segments in an object store, in the layout of Aiven's
// tiered storage plugin for Kafka, so that Kafka and Barnabas can share a bucket.
//
// A segment is three objects, named PREFIX + TOPIC-TOPICID/PARTITION/OFFSET-SEGMENTID and a suffix:
//
//   - ".log" has the records in chunks. Each chunk may be compressed and then encrypted.
//   - ".indexes" has the indexes one after another. Each index may be encrypted.
//   - ".rsm-manifest" is JSON that locates the chunks and the indexes. It is written last.
package remotesegment

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"

	"barnabas/internal/host/objectstore"
)

var (
	// ErrNotFound means that the store responded and lacks an object of the segment.
	ErrNotFound = objectstore.ErrNotFound
	// ErrDenied means that the store's policy refuses the request. It says nothing of the object.
	ErrDenied = objectstore.ErrDenied
	// ErrArchived means that an object of the segment has to be restored before it can be read.
	ErrArchived = objectstore.ErrArchived
	// ErrCorrupt means that an object does not have the size or the content that it should have.
	ErrCorrupt = errors.New("the object is corrupt")
)

// Partition identifies a partition of one incarnation of a topic.
type Partition struct {
	Topic     string
	TopicID   [16]byte
	Partition int32
}

// Segment identifies a remote segment.
type Segment struct {
	Partition   Partition
	ID          [16]byte
	StartOffset int64
	// CustomMetadata is what Write returned, if anything. Reads use the key prefix that it records.
	CustomMetadata []byte
}

// IndexType selects one of the files that accompany a segment's records.
type IndexType int

// The index types, in the order in which they are stored.
const (
	OffsetIndex IndexType = iota
	TimeIndex
	ProducerSnapshot
	LeaderEpochs
	TransactionIndex
	indexTypes
)

const (
	logSuffix      = ".log"
	indexesSuffix  = ".indexes"
	manifestSuffix = ".rsm-manifest"
)

// Storage holds the remote segments of a cluster. It is safe for concurrent use, caches nothing and
// starts no goroutine. Its errors name the object and the store.
type Storage struct {
	config *Config
	store  objectstore.Store
	pacer  pacer
}

// New returns the storage that a config describes. It does no I/O.
func New(c *Config) *Storage { return &Storage{config: c, store: c.store} }

// Close releases idle connections.
func (s *Storage) Close() { s.store.Close() }

// String names the store for operators, without secrets.
func (s *Storage) String() string { return s.store.String() }

func idText(id [16]byte) string { return base64.RawURLEncoding.EncodeToString(id[:]) }

func (p Partition) path() string {
	return fmt.Sprintf("%s-%s/%d/", p.Topic, idText(p.TopicID), p.Partition)
}

func (s Segment) path() string {
	return fmt.Sprintf("%s%020d-%s", s.Partition.path(), s.StartOffset, idText(s.ID))
}

// check rejects a topic name that would lead to keys outside the prefix. Names come from the records
// of the metadata topic, which any client with permission can write.
func (p Partition) check() error {
	if strings.ContainsAny(p.Topic, `/\`) {
		return fmt.Errorf("%q is not a legal topic name", p.Topic)
	}
	return nil
}

// location is a key, or the part that several keys share.
type location struct{ prefix, path string }

func (l location) with(suffix string) location { return location{l.prefix, l.path + suffix} }

func (l location) key() string { return l.prefix + l.path }

type storageError struct {
	text  string
	cause error
}

func (e *storageError) Error() string { return e.text }
func (e *storageError) Unwrap() error { return e.cause }

// failed adds the action, the key and the store to an error. It returns nil for nil.
func (s *Storage) failed(action string, l location, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, objectstore.ErrTooShort) {
		err = fmt.Errorf("%w: %v", ErrCorrupt, err)
	}
	key, cause := l.key(), err.Error()
	if s.config.maskPrefix && l.prefix != "" {
		key = "<prefix>/" + l.path
		// The error of a directory may name only the beginning of the prefix, so its path is left out.
		if file, ok := errors.AsType[*fs.PathError](err); ok {
			cause = file.Op + ": " + file.Err.Error()
		}
		cause = strings.ReplaceAll(cause, l.prefix, "<prefix>/")
	}
	return &storageError{fmt.Sprintf("%s %s in %s: %s", action, key, s.store, cause), err}
}

// Delete removes a segment's objects and unfinished uploads, and succeeds if there are none. Like
// Aiven's plugin, it touches only the configured key prefix, whatever the custom metadata says.
func (s *Storage) Delete(ctx context.Context, segment Segment) error {
	if err := segment.Partition.check(); err != nil {
		return err
	}
	for _, suffix := range []string{manifestSuffix, indexesSuffix, logSuffix} {
		l := location{s.config.prefix, segment.path() + suffix}
		// The abort comes first, so that an upload cannot complete after the deletion.
		err := s.store.Abort(ctx, l.key())
		if err == nil {
			err = s.store.Delete(ctx, l.key())
		}
		if err != nil {
			return s.failed("deleting", l, err)
		}
	}
	return nil
}

// Listed is a segment of which the store has at least one object or unfinished upload.
type Listed struct {
	Segment Segment
	Bytes   int64 // Bytes is the stored size of its finished objects.
	Objects int   // Objects counts unfinished uploads too.
}

// List returns the segments of a partition under the configured key prefix, in no particular order.
// It leaves out objects that are not named like those of a segment.
func (s *Storage) List(ctx context.Context, p Partition) ([]Listed, error) {
	if err := p.check(); err != nil {
		return nil, err
	}
	var all []Listed
	indexes := map[string]int{}
	dir := location{s.config.prefix, p.path()}
	prefix := dir.key()
	err := s.store.List(ctx, prefix, func(o objectstore.Object) {
		name, suffix, _ := strings.Cut(o.Key[len(prefix):], ".")
		suffix = "." + suffix
		if suffix != logSuffix && suffix != indexesSuffix && suffix != manifestSuffix {
			return
		}
		i, known := indexes[name]
		if !known {
			segment, ok := parseName(p, name)
			if !ok {
				return
			}
			i, all = len(all), append(all, Listed{Segment: segment})
			indexes[name] = i
		}
		all[i].Objects++
		if !o.Unfinished {
			all[i].Bytes += o.Size
		}
	})
	if err != nil {
		return nil, s.failed("listing", dir, err)
	}
	return all, nil
}

func parseName(p Partition, name string) (Segment, bool) {
	offset, id, _ := strings.Cut(name, "-")
	// Errors need no check, because a malformed name differs from the name that is formatted below.
	segment := Segment{Partition: p}
	segment.StartOffset, _ = strconv.ParseInt(offset, 10, 64)
	raw, _ := base64.RawURLEncoding.DecodeString(id)
	copy(segment.ID[:], raw)
	return segment, segment.path() == p.path()+name
}

// Probe checks with one read that the store responds and accepts the credentials. Without
// s3:ListBucket, the read of a missing object is denied; wrong credentials get another error.
func (s *Storage) Probe(ctx context.Context) error {
	l := location{s.config.prefix, "probe"}
	if _, err := s.readAll(ctx, l, 0, 1); !errors.Is(err, ErrNotFound) && !errors.Is(err, ErrDenied) {
		return s.failed("reading", l, err)
	}
	return nil
}

// readAll reads a range of an object, or a whole manifest.
func (s *Storage) readAll(ctx context.Context, l location, position, length int64) ([]byte, error) {
	r, err := s.store.Get(ctx, l.key(), position, length)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	if length == objectstore.Whole {
		return io.ReadAll(io.LimitReader(r, maxManifestSize))
	}
	b := make([]byte, length) // Get has checked that the object has this many bytes.
	_, err = io.ReadFull(r, b)
	return b, err
}
