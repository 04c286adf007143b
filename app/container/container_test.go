package container

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"software.sslmate.com/src/go-pkcs12"

	"barnabas/internal/security/ssl"
)

func TestWhichContainersRunAServer(t *testing.T) {
	t.Setenv(socketVariable, "/dev/shm/probe")
	for command, want := range map[string]bool{
		"sleep infinity":                             false,
		"/barnabas console":                          false,
		"init -- /docker-entrypoint.sh sleep 1000":   false,
		"bash /topics.sh":                            false,
		"bash /app/run.sh":                           false,
		"/opt/kafka/bin/barnabas container start":    true,
		"bash -c sleep 9; /etc/confluent/docker/run": true,
		"init -- /docker-entrypoint.sh start":        true,
		"bash /wait.sh":                              true,
		"bash ./wait.sh":                             true,
	} {
		root := fstest.MapFS{
			"proc/1/cmdline":       {Data: []byte(strings.ReplaceAll(command, " ", "\x00"))},
			"docker-entrypoint.sh": {Data: []byte("exec /etc/confluent/docker/run")},
			"topics.sh":            {Data: []byte("kafka-topics --list; sleep 1000")},
			"wait.sh":              {Data: []byte("sleep 9; exec /entrypoint.sh /run.sh")},
			"proc/1/cwd/wait.sh":   {Data: []byte("sleep 9; start-kafka.sh")},
		}
		assert.Equal(t, want, RunsServer(root), command)
		root["dev/shm/probe"+expectedSuffix] = &fstest.MapFile{}
		assert.True(t, RunsServer(root), "%s, after a server has exited", command)
	}
}

func TestKeytool(t *testing.T) {
	t.Chdir(t.TempDir())
	var chain []byte
	for _, name := range []string{"a", "b"} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		template := &x509.Certificate{Subject: pkix.Name{CommonName: name}}
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		store, err := pkcs12.Modern2023.Encode(key, cert, nil, "old")
		require.NoError(t, err)
		chain = append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), chain...)
		require.NoError(t, os.WriteFile(name+".p12", store, 0o600))
		require.NoError(t, os.WriteFile(name+".crt", chain, 0o600))
	}
	keytool := func(args string) error { return Keytool(strings.Fields(args)) }
	load := func(path string) *ssl.Store {
		store, err := ssl.Load("JKS", path, "hidden", "")
		require.NoError(t, err)
		return store
	}
	const trust, keys = "-keystore trust -noprompt -storepass hidden ", "-importkeystore -destkeystore keys -deststorepass hidden "
	require.NoError(t, keytool(trust+"-import -file b.crt"))
	require.Len(t, load("trust").Trusted, 1, "only the first of a file")
	assert.Equal(t, "b", load("trust").Trusted[0].Subject.CommonName)
	require.NoError(t, keytool(trust+"-importcert -file a.crt"))
	for range 2 {
		require.NoError(t, keytool(keys+"-srckeystore a.p12 -srcstorepass old"))
	}
	for args, want := range map[string]string{
		"-genkeypair -storepass hidden":               "has no Java",
		"-list":                                       "has no Java",
		trust + "-import":                             "needs -file",
		trust + "-import -file a.p12":                 "not an X.509 certificate",
		trust + "-import -file a.crt -keystore keys":  "has a key",
		trust + "-import -file a.crt -keypass hidden": "does not support -keypass",
		keys + "-srckeystore b.p12 -srcstorepass old": "has other entries",
		keys + "-srckeystore a.p12 -srcstorepass bad": "a.p12",
	} {
		err := keytool(args)
		require.ErrorContains(t, err, want, args)
		assert.NotContains(t, err.Error(), "hidden")
	}
	assert.Len(t, load("trust").Trusted, 2)
	assert.Equal(t, "a", load("keys").Keys[0].Chain[0].Subject.CommonName)
}
