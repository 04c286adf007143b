package objectstore

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/minio/minio-go/v7"
)

// download streams a range of an object. When a response breaks off or stalls, it requests the rest.
type download struct {
	store         *s3
	ctx           context.Context
	key           string
	position, end int64 // The end is Whole until the first response gives the object's size.
	body          io.ReadCloser
	deadline      deadline // It belongs to body, and runs only while Read waits for the store.
	failures      int      // The count restarts whenever bytes arrive.
	err           error
}

func (s *s3) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	d := &download{store: s, ctx: ctx, key: key, position: position, end: position + length}
	if length == Whole {
		d.position, d.end = 0, Whole
	}
	if err := d.request(); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *download) request() error {
	var options minio.GetObjectOptions
	if d.end != Whole {
		if err := options.SetRange(d.position, d.end-1); err != nil {
			return err
		}
	}
	d.deadline = newDeadline(d.ctx, d.store.timeout(0))
	body, info, header, err := d.store.client.GetObject(d.deadline.ctx, d.store.config.Bucket, d.key, options)
	if err != nil {
		return d.deadline.end(err)
	}
	d.deadline.timer.Stop()
	d.body = body
	first, last := int64(0), info.Size-1
	text := header.Get("Content-Range")
	if text != "" {
		_, err = fmt.Sscanf(text, "bytes %d-%d", &first, &last)
	} else if info.Size < 0 {
		return d.release(errors.New("the store's response has no length"))
	}
	switch {
	case err != nil || first != d.position:
		return d.release(fmt.Errorf("the store responded with range %q to a request from byte %d", text, d.position))
	case d.end == Whole:
		d.end = last + 1
	case last+1 < d.end:
		return d.release(ErrTooShort)
	}
	return nil
}

func (d *download) Read(p []byte) (int, error) {
	for d.err == nil {
		if d.position == d.end {
			return 0, io.EOF
		}
		if d.body == nil {
			d.err = d.request()
			continue
		}
		d.deadline.timer.Reset(d.store.config.AttemptTimeout)
		n, err := d.body.Read(p[:min(int64(len(p)), d.end-d.position)])
		d.deadline.timer.Stop()
		d.position += int64(n)
		if n > 0 {
			d.failures = 0
		}
		if err != nil && d.position < d.end {
			err = d.release(err)
			d.failures++
			if d.ctx.Err() != nil {
				d.err = context.Cause(d.ctx)
			} else if d.failures == attempts {
				// The cause is not wrapped, because a caller must not take it for the end of the range.
				d.err = fmt.Errorf("the download broke off at byte %d: %v", d.position, err)
			}
		}
		if n > 0 || len(p) == 0 {
			return n, nil
		}
	}
	return 0, d.err
}

// release closes the current response, and returns err in this package's terms.
func (d *download) release(err error) error {
	if d.body != nil {
		_ = d.body.Close()
		d.body = nil
	}
	return d.deadline.end(err)
}

func (d *download) Close() error {
	d.err = io.ErrClosedPipe
	return d.release(nil)
}
