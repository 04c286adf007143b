package remotesegment

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/s3"
	"barnabas/internal/host/objectstore"
)

func TestOneKeySelectsTheBackEnd(t *testing.T) {
	for want, properties := range map[string]map[string]string{
		"directory testdata": {"rsm.config.storage.root": "testdata "},
		"bucket logs at https://s3.eu-north-1.amazonaws.com": {
			"rsm.config.storage.s3.bucket.name": "logs", "rsm.config.storage.s3.region": "eu-north-1",
		},
		"bucket tier at http://127.0.0.1:1": s3.Settings("http://127.0.0.1:1/"),
	} {
		c, err := ParseConfig(properties, "rsm.config.")
		require.NoError(t, err)
		assert.Equal(t, want, New(c).String())
		assert.Empty(t, c.Ignored)
	}
}

func TestKeysWithoutEffectAreReported(t *testing.T) {
	ignored := []string{
		"aws.checksum.check.enabled",
		"fetch.chunk.cache.class", "metrics.num.samples", "storage.aws.checksum.check.enabled", "storage.s3.legacy.md5.plugin.enabled",
	}
	properties := map[string]string{"storage.s3.bucket.name": "logs"}
	for _, name := range ignored {
		properties[name] = "x"
	}
	c, err := ParseConfig(properties, "")
	require.NoError(t, err)
	assert.Equal(t, ignored, c.Ignored)
}

func TestBadConfigsAreRefusedByName(t *testing.T) {
	other, err := rsa.GenerateKey(rand.Reader, 1024)
	require.NoError(t, err)
	der, err := x509.MarshalPKIXPublicKey(&other.PublicKey)
	require.NoError(t, err)
	otherFile := filepath.Join(t.TempDir(), "other.pem")
	require.NoError(t, os.WriteFile(otherFile, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), 0o600))

	directory, bucket := settings("testdata", "encrypted"), map[string]string{"storage.s3.bucket.name": "logs"}
	for _, c := range []struct {
		base       map[string]string
		line, want string
	}{
		{directory, "segment.format=iceberg", `"iceberg" is not supported`},
		{directory, "storage.backend.class=io.aiven.kafka.tieredstorage.storage.gcs.GcsStorage", "GcsStorage is not supported"},
		{directory, "storage.root=", "set it to a directory"},
		{directory, "storage.root=testdata/absent", "create or mount"},
		{directory, "storage.root=testdata/public.pem", "not a directory"},
		{directory, "key.prefix=../", "relative path"},
		{directory, "key.prefix=/abs/", "relative path"},
		{directory, "chunk.size=4MB", "whole number"},
		{directory, "chunk.size=0", "from 1"},
		{directory, "compression.enabled=yes", "neither true nor false"},
		{directory, "compression.heuristic.enabled=true", "needs compression.enabled"},
		{directory, "custom.metadata.fields.include=SIZE", "REMOTE_SIZE"},
		{directory, "encryption.enabled=", "neither true nor false"},
		{directory, "encryption.key.pairs=", "active key pair"},
		{directory, "encryption.key.pairs.k1.private.key.file=testdata/public.pem", "PRIVATE KEY"},
		{directory, "encryption.key.pairs.k1.public.key.file=" + otherFile, "does not belong"},
		{bucket, "encryption.enable=true", "not supported"},
		{bucket, "storage.s3.sse.kms.key.id=hunter2", "not supported"},
		{bucket, "storage.proxy.host=127.0.0.1", "not supported"},
		{bucket, "storage.s3.endpoint=http://127.0.0.1:1", "not supported"},
		{bucket, "storage.key.prefix=prod/", "or rename it to key.prefix"},
		{bucket, "s3.endpoint.url=http://127.0.0.1:1", "or rename it to storage.s3.endpoint.url"},
		{bucket, "storage.s3.acl=private", "remove it"},
		{bucket, "storage.s3.storage.class=EXPRESS_ONEZONE", "use a general purpose bucket"},
		{bucket, "storage.s3.bucket.name=logs--use1-az4--x-s3", "directory buckets"},
		{bucket, "storage.s3.bucket.name=", "required"},
		{bucket, "storage.s3.bucket.name=s3://logs", "Bucket name"},
		{bucket, "storage.s3.endpoint.url=127.0.0.1:9000", "http://HOST"},
		{bucket, "storage.s3.endpoint.url=", "http://HOST"},
		{bucket, "storage.s3.endpoint.url=http://user:hunter2@127.0.0.1", "without a user"},
		{bucket, "storage.s3.storage.class=DEEP_ARCHIVE", "without a restore"},
		{bucket, "storage.s3.multipart.upload.part.size=1024", "from 5242880"},
		{bucket, "storage.aws.access.key.id=hunter2", "must both have a value"},
		{bucket, "storage.aws.access.key.id=", "must both have a value"},
		{bucket, "storage.aws.credentials.file=testdata/README.md", "lacks aws.access.key.id"},
		{bucket, "storage.aws.credentials.provider.class=com.example.Vault", "com.example.Vault is not supported"},
	} {
		name, value, _ := strings.Cut(c.line, "=")
		properties := maps.Clone(c.base)
		properties[name] = value
		_, err := ParseConfig(properties, "")
		if assert.ErrorContains(t, err, c.want, c.line) {
			assert.True(t, strings.HasPrefix(err.Error(), name+": "), err)
			assert.NotContains(t, err.Error(), "hunter2")
		}
	}
}

func TestACredentialsFileMayUseEitherFormOfTheNames(t *testing.T) {
	path := filepath.Join(t.TempDir(), "credentials")
	require.NoError(t, os.WriteFile(path, []byte("aws.access.key.id = id \r\nrsm.config.storage.aws.secret.access.key=secret\r\n"), 0o600))
	keys, err := readCredentials(path)
	require.NoError(t, err)
	assert.Equal(t, objectstore.Keys{ID: "id", Secret: "secret"}, keys)

	require.NoError(t, os.WriteFile(path, []byte("aws.access.key.id=id\naws.secret.access.key=\"hunter2\"\n"), 0o600))
	_, err = readCredentials(path)
	require.ErrorContains(t, err, "in quotes")
	assert.NotContains(t, err.Error(), "hunter2")
}

func TestTheEndpointComesFromTheEnvironmentUnlessItIsConfigured(t *testing.T) {
	properties := map[string]string{"storage.s3.bucket.name": "logs", "storage.s3.region": "eu-north-1"}
	store := func() string {
		c, err := ParseConfig(properties, "")
		if err != nil {
			return err.Error()
		}
		return New(c).String()
	}
	t.Setenv("AWS_ENDPOINT_URL", "127.0.0.1:1")
	assert.Contains(t, store(), "$AWS_ENDPOINT_URL must be http://HOST")
	t.Setenv("AWS_ENDPOINT_URL_S3", "http://127.0.0.1:2/")
	assert.Equal(t, "bucket logs at http://127.0.0.1:2", store())
	t.Setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true")
	assert.Equal(t, "bucket logs at https://s3.eu-north-1.amazonaws.com", store())
	t.Setenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "")
	properties["storage.s3.endpoint.url"] = "http://127.0.0.1:3"
	assert.Equal(t, "bucket logs at http://127.0.0.1:3", store())
}
