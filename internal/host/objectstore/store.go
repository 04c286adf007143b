// Package objectstore stores immutable objects by key, in an S3 bucket or in a directory.
package objectstore

import (
	"context"
	"errors"
	"io"
)

var (
	// ErrNotFound means that the store responded and does not have the object. A missing bucket or
	// root directory is a different error.
	ErrNotFound = errors.New("the object does not exist")
	// ErrDenied means that the store knows the credentials, and its policy refuses the request.
	// Without s3:ListBucket, Amazon also responds so to a read of a missing object.
	ErrDenied = errors.New("HTTP 403 AccessDenied")
	// ErrArchived means that an object is in a storage class from which it has to be restored first.
	ErrArchived = errors.New("the object is archived, and must be restored before it can be read")
	// ErrTooShort means that an object ends before the end of the requested range.
	ErrTooShort = errors.New("the object is shorter than expected")
)

// Store is safe for concurrent use, provided that only one caller at a time writes a given key.
type Store interface {
	// Put durably stores all that r yields and returns its size. The object appears whole or not at
	// all. It may also exist after an error, because the store's response may have been lost.
	Put(ctx context.Context, key string, r io.Reader) (int64, error)
	// Get streams length bytes from position on, where length is positive. With a length of Whole it
	// streams the whole object. The stream never returns io.EOF early.
	Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error)
	// Size returns the size of an object.
	Size(ctx context.Context, key string) (int64, error)
	// Delete removes an object. A missing object is not an error.
	Delete(ctx context.Context, key string) error
	// Abort removes what interrupted calls of Put have left of an object.
	Abort(ctx context.Context, key string) error
	// List calls visit for each object and each unfinished upload whose key is prefix, which ends in
	// a slash, followed by a name without a slash.
	List(ctx context.Context, prefix string, visit func(Object)) error
	// Folders returns how the keys that begin with prefix go on, up to and including their next slash.
	Folders(ctx context.Context, prefix string) ([]string, error)
	// Close releases idle connections.
	Close()
	// String names the store for operators, without secrets.
	String() string
	// Names returns the first names of List's finished objects that sort after one, in order and
	// without the prefix. Its requests follow limit.
	Names(ctx context.Context, prefix, after string, limit int) ([]string, error)
	// KeepsVersions reports whether deleted and replaced objects may remain as versions. key is a
	// recent object.
	KeepsVersions(ctx context.Context, key string) (bool, error)
}

// Whole is the length with which Get reads a whole object.
const Whole = -1

// Object is an entry of a listing.
type Object struct {
	Key        string
	Size       int64 // The size of an unfinished upload may be reported as 0.
	Unfinished bool
}
