package webconsole

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/integration/pki"
	"barnabas/tools/console"
	"barnabas/tools/input/clusterfile"
)

func quietLog() *logrus.Entry {
	log := logrus.New()
	log.SetOutput(io.Discard)
	return logrus.NewEntry(log)
}

func TestServesTLSWhileItsClustersAreDown(t *testing.T) {
	root := pki.Root(t, "root")
	pem := root.Issue(t, "console", pki.Loopback).KeyStore(t)
	base := console.Config{Listener: "127.0.0.1:0", Log: quietLog()}
	var err error
	base.TLS, err = ServerTLS(pem, pem, base.Log)
	require.NoError(t, err)
	down, dir := fmt.Sprintf("127.0.0.1:%d", lane.Port(t)), t.TempDir()
	clusters := []clusterfile.Cluster{{Name: "a", Bootstrap: down}, {Name: "b", Bootstrap: down}}
	s, err := ServeClusters(base, clusters, dir)
	require.NoError(t, err)
	defer s.Close()
	assert.DirExists(t, filepath.Join(dir, "b"))

	trusted := x509.NewCertPool()
	trusted.AddCert(root.Chain[0])
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted}, DisableKeepAlives: true}}
	for address, want := range map[string]int{s.URL() + "c/b/clusters": http.StatusOK, "http://" + s.Addr().String() + "/healthz": http.StatusBadRequest} {
		resp, err := client.Get(address)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		assert.Equal(t, want, resp.StatusCode, address)
	}
	_, err = ServeClusters(base, clusters, dir)
	assert.ErrorContains(t, err, "is in use by another console")
}

func TestARenewedCertificateIsUsedAndADamagedOneIsNot(t *testing.T) {
	root := pki.Root(t, "root")
	path := root.Issue(t, "first").KeyStore(t)
	r, now := &reloader{certFile: path, keyFile: path, log: quietLog()}, time.Now()
	name := func() string {
		now = now.Add(certificateReloadInterval)
		return r.certificate(now).Leaf.Subject.CommonName
	}
	assert.Equal(t, "first", name())
	require.NoError(t, os.WriteFile(path, []byte("half written"), 0o600))
	assert.Equal(t, "first", name())
	_, err := ServerTLS(path, path, quietLog())
	assert.ErrorContains(t, err, "are not a PEM certificate and its unencrypted key")
	require.NoError(t, os.Rename(root.Issue(t, "second").KeyStore(t), path))
	assert.Equal(t, "second", name())
}

func TestDataDirectories(t *testing.T) {
	state := t.TempDir()
	t.Setenv("XDG_STATE_HOME", state)
	cfg := console.Config{Name: "production"}
	setDataDir(&cfg, "")
	assert.Equal(t, filepath.Join(state, "barnabas", "console", "production"), cfg.DataDir)
	assert.True(t, cfg.DataDirOptional)
	assert.Regexp(t, `^a_9092_b_9092-[0-9a-f]{8}$`, directoryName("a:9092,b:9092"))
	assert.True(t, filepath.IsLocal(directoryName("../..")))
	assert.NotEqual(t, directoryName("a:1"), directoryName("a,1"))
}

func TestSchemaRegistryFiles(t *testing.T) {
	root := pki.Root(t, "root")
	password, pem := pki.Write(t, "password", []byte("\ufeffsesame\r\n")), root.KeyStore(t)
	r, err := clusterfile.SchemaRegistry{User: "u", PasswordFile: password, CAFile: pem, CertFile: pem, KeyFile: pem}.Access()
	require.NoError(t, err)
	assert.Equal(t, "sesame", r.Password)
	assert.Len(t, r.TLS.Certificates, 1)
	_, err = clusterfile.SchemaRegistry{CAFile: password}.Access()
	assert.ErrorContains(t, err, "contains no PEM certificate")
}
