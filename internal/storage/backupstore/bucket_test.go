package backupstore

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func mockBucket(t *testing.T, serve http.HandlerFunc) *Store {
	server := httptest.NewServer(serve)
	t.Cleanup(server.Close)
	s, err := Open(map[string]string{"storage.s3.endpoint.url": server.URL, "storage.s3.bucket.name": "backups", "storage.s3.region": "us-east-1",
		"storage.s3.path.style.access.enabled": "true", "storage.aws.access.key.id": "id", "storage.aws.secret.access.key": "secret"})
	require.NoError(t, err)
	s.RetryDelay = 0
	return s
}

func refuse(w http.ResponseWriter, status int, code, message string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
}

func TestALockIsToldFromOtherFailures(t *testing.T) {
	for _, c := range []struct {
		status        int
		code, message string
		refusal       bool
	}{
		{403, "AccessDenied", "", true}, {403, "RetentionPolicyNotMet", "", true}, {409, "ObjectLockedByBucketPolicy", "", true},
		{400, "InvalidRequest", "WORM protected", true}, {405, "MethodNotAllowed", "", true},
		{403, "InvalidAccessKeyId", "", false}, {403, "SignatureDoesNotMatch", "", false}, {404, "NoSuchBucket", "", false},
	} {
		s := mockBucket(t, func(w http.ResponseWriter, _ *http.Request) { refuse(w, c.status, c.code, c.message) })
		assert.Equal(t, c.refusal, IsRefusal(s.Delete(t.Context(), Entry{Key: "key"})), c.code)
		assert.Equal(t, c.refusal, IsRefusal(s.Put(t.Context(), "key", 1)), c.code)
	}
}

func TestARefusedRepetitionOfAWriteThatArrivedSucceeds(t *testing.T) {
	var stored atomic.Pointer[[]byte]
	s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); r.Method != http.MethodPut {
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(*stored.Load()))
		} else if stored.CompareAndSwap(nil, &body) {
			panic(http.ErrAbortHandler)
		} else {
			refuse(w, 403, "AccessDenied", "")
		}
	})
	assert.NoError(t, s.Put(t.Context(), "key", 1))
	assert.True(t, IsRefusal(s.Put(t.Context(), "key", 2)))
}

func TestVersionsAreFoundOrUnknown(t *testing.T) {
	for _, c := range []struct {
		id, status     string
		keeps, unknown bool
	}{{"", "", false, false}, {"v1", "denied", true, false}, {"null", "Suspended", true, false}, {"", "denied", false, true}} {
		s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
			if w.Header().Set("X-Amz-Version-Id", c.id); r.Method == http.MethodHead {
				http.ServeContent(w, r, "", time.Now(), bytes.NewReader(nil))
			} else if c.status == "denied" {
				refuse(w, 403, "AccessDenied", "")
			} else {
				fmt.Fprintf(w, "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>", c.status)
			}
		})
		keeps, err := s.KeepsVersions(t.Context(), "key")
		assert.Equal(t, []bool{c.keeps, c.unknown}, []bool{keeps, err != nil}, c)
	}
}

// Like Amazon's, this bucket accepts every DELETE without a version id.
func TestALockedPointIsNotHiddenByADeleteMarker(t *testing.T) {
	in := func(d time.Duration) string { return time.Now().Add(d).UTC().Format(time.RFC3339) }
	for name, c := range map[string]struct {
		key, until, hold string
		refused          bool
	}{
		"a locked point":    {key: PointsFolder + "p", until: in(time.Hour), refused: true},
		"data on hold":      {key: DataFolder + "d", hold: "ON", refused: true},
		"the lock is over":  {key: DataFolder + "d", until: in(-time.Hour), hold: "OFF"},
		"no lock":           {key: DataFolder + "d"},
		"a lease, outdated": {key: WritersFolder + "w", until: in(time.Hour)},
	} {
		var hidden atomic.Bool
		s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodDelete {
				hidden.Store(true)
				w.WriteHeader(http.StatusNoContent)
				return
			}
			w.Header().Set("X-Amz-Object-Lock-Retain-Until-Date", c.until)
			w.Header().Set("X-Amz-Object-Lock-Legal-Hold", c.hold)
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(nil))
		})
		assert.Equal(t, c.refused, IsRefusal(s.Delete(t.Context(), Entry{Key: c.key})), name)
		assert.Equal(t, !c.refused, hidden.Load(), name)
	}
}
