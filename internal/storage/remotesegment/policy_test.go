package remotesegment

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/s3"
)

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
}

func storageAt(t *testing.T, endpoint string) *Storage {
	c, err := ParseConfig(s3.Settings(endpoint), "rsm.config.")
	require.NoError(t, err)
	s := New(c)
	t.Cleanup(s.Close)
	return s
}

func TestAProbeNeedsValidCredentialsButNoPermissionToList(t *testing.T) {
	for code, works := range map[string]bool{"AccessDenied": true, "SignatureDoesNotMatch": false, "InvalidAccessKeyId": false} {
		mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusForbidden, code) }))
		defer mock.Close()
		assert.Equal(t, works, storageAt(t, mock.URL).Probe(t.Context()) == nil, code)
	}
}

func TestDeletionsDoNotDependOnListingMultipartUploads(t *testing.T) {
	for code, status := range map[string]int{"InvalidRequest": 400, "AccessDenied": 403, "MethodNotAllowed": 405, "another document": 200} {
		deleted := make(chan string, 3)
		mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method != http.MethodDelete {
				refuse(w, status, code)
				return
			}
			deleted <- r.URL.Path
			w.WriteHeader(http.StatusNoContent)
		}))
		defer mock.Close()
		assert.NoError(t, storageAt(t, mock.URL).Delete(t.Context(), Segment{Partition: Partition{Topic: "t"}}), code)
		assert.Len(t, deleted, 3, code)
	}
}

func TestTheStoreIsVerifiedWithJavasTrustStore(t *testing.T) {
	mock := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { refuse(w, http.StatusNotFound, "NoSuchKey") }))
	defer mock.Close()
	require.ErrorContains(t, storageAt(t, mock.URL).Probe(t.Context()), "certificate")
	file := filepath.Join(t.TempDir(), "ca.pem")
	t.Setenv("KAFKA_OPTS", "-Djavax.net.ssl.trustStoreType=PEM -Djavax.net.ssl.trustStore="+file)
	_, err := ParseConfig(s3.Settings(mock.URL), "rsm.config.")
	require.ErrorContains(t, err, "-Djavax.net.ssl.trustStore")
	require.NoError(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: mock.Certificate().Raw}), 0o600))
	assert.NoError(t, storageAt(t, mock.URL).Probe(t.Context()))
}
