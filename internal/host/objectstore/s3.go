package objectstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// S3Config describes a bucket. Only Bucket is required.
type S3Config struct {
	Bucket       string
	Endpoint     *url.URL // The default is Amazon's endpoint for the region.
	Region       string   // The default is $AWS_REGION, and otherwise the store is asked.
	PathStyle    *bool    // The default depends on the endpoint.
	StorageClass string
	Credentials  Credentials
	// Trusted are certificate authorities in addition to the system's.
	Trusted []*x509.Certificate
	// SkipCertificateCheck accepts any TLS certificate from the store.
	SkipCertificateCheck bool
	// PartSize is the size of the parts of a multipart upload. Each upload buffers one part.
	PartSize int
	// CallTimeout limits a request with its retries, and AttemptTimeout the store's silence in one
	// attempt. A download may take any time as long as it makes progress.
	CallTimeout, AttemptTimeout time.Duration
}

// DefaultPartSize is the default of S3Config.PartSize.
const DefaultPartSize = 8 << 20

const (
	defaultCallTimeout    = time.Minute
	defaultAttemptTimeout = 20 * time.Second
	// slowestUpload, in bytes per second, extends the default timeout of a request with a body.
	slowestUpload = 128 << 10
	// attempts is small because the callers retry too, and they report the failure meanwhile.
	attempts = 3
)

type s3 struct {
	config    S3Config
	client    *minio.Core
	transport *http.Transport
	parts     sync.Pool
}

// ErrBucketName is the error of NewS3 for a name that no bucket can have.
var ErrBucketName = errors.New("not the name of a bucket")

// NewS3 returns a Store for a bucket. It sends no request.
func NewS3(c S3Config) (Store, error) {
	if err := s3utils.CheckValidBucketName(c.Bucket); err != nil {
		return nil, fmt.Errorf("%q is %w: %v", c.Bucket, ErrBucketName, err)
	}
	if s3utils.IsS3ExpressBucket(c.Bucket) {
		return nil, fmt.Errorf("%q is %w for general purposes; use one, since directory buckets lack Content-MD5", c.Bucket, ErrBucketName)
	}
	c.Region = cmp.Or(c.Region, os.Getenv("AWS_REGION"))
	c.PartSize = cmp.Or(c.PartSize, DefaultPartSize)
	c.AttemptTimeout = cmp.Or(c.AttemptTimeout, defaultAttemptTimeout)
	if c.Endpoint == nil {
		c.Endpoint = &url.URL{Scheme: "https", Host: "s3.amazonaws.com"}
		if strings.HasPrefix(c.Region, "cn-") {
			c.Endpoint.Host = "s3." + c.Region + ".amazonaws.com.cn"
		} else if c.Region != "" {
			c.Endpoint.Host = "s3." + c.Region + ".amazonaws.com"
		}
	}
	transport, err := minio.DefaultTransport(false)
	if err != nil {
		return nil, err
	}
	transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: c.SkipCertificateCheck}
	if len(c.Trusted) > 0 {
		roots, err := x509.SystemCertPool()
		if err != nil {
			roots = x509.NewCertPool()
		}
		for _, certificate := range c.Trusted {
			roots.AddCert(certificate)
		}
		transport.TLSClientConfig.RootCAs = roots
	}
	transport.ResponseHeaderTimeout = c.AttemptTimeout
	transport.MaxIdleConnsPerHost = 64
	options := &minio.Options{
		Creds: credentials.New(&provider{Credentials: c.Credentials, region: c.Region}), Region: c.Region,
		Secure: c.Endpoint.Scheme == "https", Transport: transport, MaxRetries: attempts,
	}
	if c.PathStyle != nil {
		options.BucketLookup = minio.BucketLookupDNS
		if *c.PathStyle {
			options.BucketLookup = minio.BucketLookupPath
		}
	}
	client, err := minio.NewCore(c.Endpoint.Host, options)
	if err != nil {
		return nil, fmt.Errorf("endpoint %s: %w", c.Endpoint, err)
	}
	// Amazon's own SDKs do not use the dual-stack endpoints by default, and private networks rely on that.
	client.SetS3EnableDualstack(false)
	if isSentToVirginia(c) {
		if strings.Contains(c.Bucket, ".") {
			return nil, fmt.Errorf("%q is %w that can be used in region %s: use one without dots", c.Bucket, ErrBucketName, c.Region)
		}
		client.SetS3TransferAccelerate(c.Endpoint.Host) // This only replaces the host of each request.
	}
	return &s3{config: c, client: client, transport: transport, parts: sync.Pool{New: func() any { return new([]byte) }}}, nil
}

// isSentToVirginia reports whether the library would replace the endpoint by that of us-east-1, as
// it does for Amazon's regions that are newer than its table. Signing a URL sends no request.
func isSentToVirginia(c S3Config) bool {
	region := cmp.Or(c.Region, s3utils.GetRegionFromURL(*c.Endpoint))
	if region == "" || region == "us-east-1" || !s3utils.IsAmazonEndpoint(*c.Endpoint) {
		return false
	}
	client, err := minio.New(c.Endpoint.Host, &minio.Options{Creds: credentials.NewStaticV4("id", "secret", ""), Region: region})
	if err != nil {
		return false
	}
	u, err := client.PresignedGetObject(context.Background(), "bucket", "key", time.Minute, nil)
	return err == nil && strings.HasSuffix(u.Host, ".us-east-1.amazonaws.com")
}

func (s *s3) String() string {
	return fmt.Sprintf("bucket %s at %s", s.config.Bucket, s.config.Endpoint)
}

func (s *s3) Close() { s.transport.CloseIdleConnections() }

// deadline is a context that is cancelled when its timer fires. The timer can be stopped and reset.
type deadline struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

var errTimeout = errors.New("the store did not respond in time")

func newDeadline(ctx context.Context, timeout time.Duration) deadline {
	ctx, cancel := context.WithCancelCause(ctx)
	return deadline{ctx, cancel, time.AfterFunc(timeout, func() { cancel(errTimeout) })}
}

// end releases the deadline, and returns the result of its request in this package's terms.
func (d deadline) end(err error) error {
	defer d.cancel(nil)
	d.timer.Stop()
	if err == nil {
		return nil
	}
	if d.ctx.Err() != nil {
		return context.Cause(d.ctx)
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		return request.Err // The URL would repeat the key, whose prefix may have to be masked.
	}
	switch response := minio.ToErrorResponse(err); {
	case response.Code == minio.NoSuchKey:
		return ErrNotFound
	case response.Code == "InvalidObjectState":
		return ErrArchived
	case response.Code == minio.AccessDenied && response.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%w: %w", ErrDenied, err)
	case response.StatusCode == http.StatusRequestedRangeNotSatisfiable:
		return ErrTooShort
	case response.StatusCode != 0:
		return fmt.Errorf("HTTP %d %s: %w", response.StatusCode, response.Code, err)
	}
	return err
}

func (s *s3) timeout(bodySize int) time.Duration {
	return cmp.Or(s.config.CallTimeout, defaultCallTimeout+time.Duration(bodySize/slowestUpload)*time.Second)
}

func (s *s3) call(ctx context.Context, bodySize int, request func(context.Context) error) error {
	d := newDeadline(ctx, s.timeout(bodySize))
	return d.end(request(d.ctx))
}

// Put sends each part with Content-MD5, the one checksum that S3 and compatible stores all know.
func (s *s3) Put(ctx context.Context, key string, r io.Reader) (size int64, err error) {
	part := s.parts.Get().(*[]byte)
	defer func() {
		// After a failed request, the HTTP transport may still be reading the buffer.
		if err == nil {
			s.parts.Put(part)
		}
	}()
	if err := s.fill(part, r); err != nil {
		return 0, err
	}
	options := minio.PutObjectOptions{StorageClass: s.config.StorageClass, DisableContentSha256: true}
	if len(*part) < s.config.PartSize {
		return int64(len(*part)), s.call(ctx, len(*part), func(ctx context.Context) error {
			_, err := s.client.PutObject(ctx, s.config.Bucket, key, bytes.NewReader(*part), int64(len(*part)), md5Of(*part), "", options)
			return err
		})
	}
	var upload string
	if err := s.call(ctx, 0, func(ctx context.Context) (err error) {
		upload, err = s.client.NewMultipartUpload(ctx, s.config.Bucket, key, options)
		return err
	}); err != nil {
		return 0, err
	}
	if size, err = s.putParts(ctx, key, upload, part, r); err != nil {
		// The abort is brief so that it does not delay a shutdown. If it fails, List reports the upload.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		_ = s.client.AbortMultipartUpload(ctx, s.config.Bucket, key, upload)
	}
	return size, err
}

// putParts uploads the part that is already in the buffer and the rest of r, and completes the upload.
func (s *s3) putParts(ctx context.Context, key, upload string, part *[]byte, r io.Reader) (size int64, err error) {
	var parts []minio.CompletePart
	for len(*part) > 0 {
		options := minio.PutObjectPartOptions{Md5Base64: md5Of(*part), DisableContentSha256: true}
		if err := s.call(ctx, len(*part), func(ctx context.Context) error {
			number, body := len(parts)+1, bytes.NewReader(*part)
			stored, err := s.client.PutObjectPart(ctx, s.config.Bucket, key, upload, number, body, body.Size(), options)
			parts = append(parts, minio.CompletePart{PartNumber: number, ETag: stored.ETag})
			return err
		}); err != nil {
			return 0, err
		}
		size += int64(len(*part))
		if err := s.fill(part, r); err != nil {
			return 0, err
		}
	}
	return size, s.call(ctx, 0, func(ctx context.Context) error {
		_, err := s.client.CompleteMultipartUpload(ctx, s.config.Bucket, key, upload, parts, minio.PutObjectOptions{})
		return err
	})
}

// fill reads the next part, which is short only at the end of r. The buffer grows as needed, so that
// a small object does not cost a whole part.
func (s *s3) fill(part *[]byte, r io.Reader) (err error) {
	b := (*part)[:0]
	for len(b) < s.config.PartSize && err == nil {
		if len(b) == cap(b) {
			b = append(make([]byte, 0, min(max(8*len(b), 128<<10), s.config.PartSize)), b...)
		}
		var n int
		n, err = r.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
	}
	*part = b
	if err == io.EOF {
		return nil
	}
	return err
}

func md5Of(b []byte) string {
	sum := md5.Sum(b)
	return base64.StdEncoding.EncodeToString(sum[:])
}

func (s *s3) Size(ctx context.Context, key string) (size int64, err error) {
	err = s.call(ctx, 0, func(ctx context.Context) error {
		info, err := s.client.StatObject(ctx, s.config.Bucket, key, minio.StatObjectOptions{})
		size = info.Size
		return err
	})
	return size, err
}

func (s *s3) Delete(ctx context.Context, key string) error {
	err := s.call(ctx, 0, func(ctx context.Context) error {
		return s.client.RemoveObject(ctx, s.config.Bucket, key, minio.RemoveObjectOptions{})
	})
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

func (s *s3) Abort(ctx context.Context, key string) error {
	uploads, err := s.uploads(ctx, key)
	for _, upload := range uploads {
		if upload.Key == key && err == nil {
			err = s.call(ctx, 0, func(ctx context.Context) error {
				err := s.client.AbortMultipartUpload(ctx, s.config.Bucket, key, upload.UploadID)
				if code := minio.ToErrorResponse(err).Code; code == minio.NoSuchUpload || code == minio.AccessDenied {
					return nil
				}
				return err
			})
		}
	}
	return err
}

// uploads lists the unfinished multipart uploads. Some stores lack this request or restrict its
// prefixes, and policies may not allow it. Whatever error the store responds with, the result is
// what was listed so far, so that deletions still succeed.
func (s *s3) uploads(ctx context.Context, prefix string) (all []minio.ObjectMultipartInfo, err error) {
	for page := (minio.ListMultipartUploadsResult{IsTruncated: true}); page.IsTruncated && err == nil; {
		err = s.call(ctx, 0, func(ctx context.Context) (err error) {
			key, upload := page.NextKeyMarker, page.NextUploadIDMarker
			page, err = s.client.ListMultipartUploads(ctx, s.config.Bucket, prefix, key, upload, "", 1000)
			if _, unreachable := errors.AsType[*url.Error](err); unreachable || ctx.Err() != nil {
				return cmp.Or(err, ctx.Err())
			}
			page.IsTruncated = page.IsTruncated && err == nil && (page.NextKeyMarker != key || page.NextUploadIDMarker != upload)
			return nil
		})
		all = append(all, page.Uploads...)
	}
	return all, err
}

func (s *s3) List(ctx context.Context, prefix string, visit func(Object)) error {
	report := func(o Object) {
		if name, ok := strings.CutPrefix(o.Key, prefix); ok && name != "" && !strings.Contains(name, "/") {
			visit(o)
		}
	}
	// Uploads are listed first, so that one that completes meanwhile is in at least one listing.
	uploads, err := s.uploads(ctx, prefix)
	if err != nil {
		return err
	}
	for _, upload := range uploads {
		report(Object{Key: upload.Key, Unfinished: true})
	}
	d := newDeadline(ctx, s.timeout(0))
	for object := range s.client.ListObjectsIter(d.ctx, s.config.Bucket, minio.ListObjectsOptions{Prefix: prefix}) {
		if object.Err != nil {
			return d.end(object.Err)
		}
		report(Object{Key: object.Key, Size: object.Size})
		d.timer.Reset(s.timeout(0))
	}
	return d.end(d.ctx.Err()) // The iterator ends without an error when its context is cancelled.
}
