package objectstore

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	server "barnabas/integration/s3"
)

const testPartSize = 5 << 20

func open(t *testing.T, endpoint string, c S3Config) Store {
	t.Helper()
	var err error
	c.Endpoint, err = url.Parse(endpoint)
	require.NoError(t, err)
	c.Bucket, c.Region, c.PartSize = cmp.Or(c.Bucket, server.Bucket), server.Region, testPartSize
	if c.Credentials.Keys == nil {
		c.Credentials.Keys = func() (Keys, error) { return Keys{ID: server.AccessKey, Secret: server.SecretKey}, nil }
	}
	s, err := NewS3(c)
	require.NoError(t, err)
	t.Cleanup(s.Close)
	return s
}

func TestS3(t *testing.T) {
	lane.Long(t)
	srv := server.Start(t)
	proxy := server.NewProxy(t, srv.URL)
	direct, s := open(t, srv.URL, S3Config{}), open(t, proxy.URL, S3Config{})
	large := random(testPartSize + 1000)
	always := func(f server.Fault) { proxy.Set(func(*http.Request) server.Fault { return f }) }

	t.Run("interface", func(t *testing.T) {
		checkStore(t, direct, 0, 1, 300_000, testPartSize, 2*testPartSize+1)
		assert.Empty(t, srv.Unfinished(t))
	})
	t.Run("requests are retried", func(t *testing.T) {
		for _, fault := range []server.Fault{server.Drop, server.DropResponse, server.Throttle, server.Truncate} {
			var count atomic.Int32
			proxy.Set(func(r *http.Request) server.Fault {
				if r.Method != http.MethodPost && count.Add(1)%2 == 1 {
					return fault
				}
				return server.Pass
			})
			key := fmt.Sprint("retried/", int(fault))
			put(t, s, key, large)
			got, err := get(t.Context(), s, key, 0, Whole)
			require.NoError(t, err)
			require.True(t, bytes.Equal(large, got))
		}
	})
	t.Run("the store rejects an upload that changed on the way", func(t *testing.T) {
		proxy.Set(func(r *http.Request) server.Fault {
			if r.Method == http.MethodPut {
				return server.Corrupt
			}
			return server.Pass
		})
		for _, size := range []int{100, 300_000, len(large)} {
			_, err := s.Put(t.Context(), "changed/object", bytes.NewReader(large[:size]))
			assert.Error(t, err, size)
			_, err = direct.Size(t.Context(), "changed/object")
			assert.ErrorIs(t, err, ErrNotFound, size)
		}
	})
	t.Run("a download that never completes is an error", func(t *testing.T) {
		put(t, direct, "broken/object", large[:1000])
		always(server.Truncate)
		got, err := get(t.Context(), s, "broken/object", 10, 900)
		assert.ErrorContains(t, err, "broke off at byte 909")
		assert.Equal(t, large[10:909], got)
	})
	t.Run("a silent store times out", func(t *testing.T) {
		always(server.Hang)
		impatient := open(t, proxy.URL, S3Config{CallTimeout: 50 * time.Millisecond})
		_, err := impatient.Put(t.Context(), "silent/object", strings.NewReader("x"))
		assert.ErrorIs(t, err, errTimeout)
		_, err = get(t.Context(), impatient, "silent/object", 0, 1)
		assert.ErrorIs(t, err, errTimeout)
		assert.ErrorIs(t, impatient.List(t.Context(), "silent/", func(Object) {}), errTimeout)
	})
	t.Run("a stalled download is resumed", func(t *testing.T) {
		put(t, direct, "stalled/object", large[:1000])
		var count atomic.Int32
		proxy.Set(func(*http.Request) server.Fault {
			if count.Add(1) == 1 {
				return server.Stall
			}
			return server.Pass
		})
		// Only the reads are impatient, so that a slow machine cannot fail the requests.
		stalling := open(t, proxy.URL, S3Config{})
		stalling.(*s3).config.AttemptTimeout = time.Second
		got, err := get(t.Context(), stalling, "stalled/object", 0, Whole)
		require.NoError(t, err)
		assert.Equal(t, large[:1000], got)
	})
	t.Run("unfinished uploads are listed and aborted", func(t *testing.T) {
		for _, key := range []string{"crashed/a", "crashed/ab"} {
			_, err := srv.Client.NewMultipartUpload(t.Context(), server.Bucket, key, minio.PutObjectOptions{})
			require.NoError(t, err)
		}
		assert.Subset(t, srv.Unfinished(t), []string{"crashed/a", "crashed/ab"})
		require.NoError(t, direct.Abort(t.Context(), "crashed/a"))
		assert.NotContains(t, srv.Unfinished(t), "crashed/a")
		assert.Contains(t, srv.Unfinished(t), "crashed/ab")
		if !server.IsMinIO() { // which lists uploads only by their whole key, or all of them
			assert.Equal(t, []Object{{Key: "crashed/ab", Unfinished: true}}, list(t, direct, "crashed/"))
		}
	})
	t.Run("a wrong bucket or secret is not a missing object", func(t *testing.T) {
		_, err := get(t.Context(), open(t, srv.URL, S3Config{Bucket: "absent"}), "a", 0, 1)
		assert.ErrorContains(t, err, "NoSuchBucket")
		wrong := Credentials{Keys: func() (Keys, error) { return Keys{ID: server.AccessKey, Secret: "wrong"}, nil }}
		_, err = get(t.Context(), open(t, srv.URL, S3Config{Credentials: wrong}), "a", 0, 1)
		assert.ErrorContains(t, err, "SignatureDoesNotMatch")
	})
}

func TestAResponseForAnotherRangeIsRefused(t *testing.T) {
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		_, _ = io.WriteString(w, "the whole object")
	}))
	defer mock.Close()
	_, err := get(t.Context(), open(t, mock.URL, S3Config{}), "a", 4, 5)
	assert.ErrorContains(t, err, "request from byte 4")
}

func TestCertificatesAreCheckedUnlessTurnedOff(t *testing.T) {
	mock := httptest.NewTLSServer(http.NotFoundHandler())
	defer mock.Close()
	_, err := open(t, mock.URL, S3Config{}).Size(t.Context(), "a")
	assert.ErrorContains(t, err, "certificate")
	_, err = open(t, mock.URL, S3Config{SkipCertificateCheck: true}).Size(t.Context(), "a")
	assert.ErrorIs(t, err, ErrNotFound)
}

// The URLs are only signed; no request is sent.
func TestRequestsGoToTheEndpointOfANewRegion(t *testing.T) {
	keys := Credentials{Keys: func() (Keys, error) { return Keys{ID: "id", Secret: "secret"}, nil }}
	for _, region := range []string{"us-east-1", "eu-north-1", "xx-new-1"} {
		s, err := NewS3(S3Config{Bucket: "logs", Region: region, Credentials: keys})
		require.NoError(t, err)
		u, err := s.(*s3).client.PresignedGetObject(t.Context(), "logs", "key", time.Minute, nil)
		require.NoError(t, err)
		assert.Equal(t, "logs.s3."+region+".amazonaws.com", u.Host)
	}
	_, err := NewS3(S3Config{Bucket: "my.logs", Region: "xx-new-1", Credentials: keys})
	assert.ErrorContains(t, err, "without dots")
}
