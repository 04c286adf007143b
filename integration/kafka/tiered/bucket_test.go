package tiered

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	mathrand "math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/s3"
)

const keyPrefix = "cluster/"

// bucket is an S3 server that the brokers reach through a proxy with faults.
type bucket struct {
	t      *testing.T
	server *s3.Server
	proxy  *s3.Proxy

	mu       sync.Mutex
	choose   func() s3.Fault // nil lets all requests pass
	injected int
	hold     *hold
	refusals map[string]int // by path: how many more downloads get a 503
}

// operation describes the requests with which a broker uploads or deletes one segment.
type operation struct {
	name, method string
	requests     int
}

var upload, deletion = operation{"upload", http.MethodPut, 3}, operation{"deletion", http.MethodDelete, 3}

// hold selects a request that the proxy holds back.
type hold struct {
	method, topic     string
	skip              int
	arrived, released chan struct{}
}

func startBucket(t *testing.T) *bucket {
	b := &bucket{t: t, server: s3.Start(t), refusals: map[string]int{}}
	b.proxy = s3.NewProxy(t, b.server.URL)
	b.set(nil)
	return b
}

func (b *bucket) configs() configs {
	return merged(s3.Settings(b.proxy.URL), configs{"rsm.config.key.prefix": keyPrefix})
}

// keys lists the objects, except the one with the cluster id.
func (b *bucket) keys() []string {
	return without(b.server.Keys(b.t, ""), []string{keyPrefix + "barnabas-cluster-id"})
}

func (b *bucket) fault(r *http.Request) s3.Fault {
	b.mu.Lock()
	if h := b.hold; h != nil && r.Method == h.method && strings.Contains(r.URL.Path, keyPrefix+h.topic+"-") {
		if h.skip--; h.skip < 0 {
			b.hold = nil
			b.mu.Unlock()
			close(h.arrived)
			<-h.released
			return s3.Pass
		}
	}
	defer b.mu.Unlock()
	fault := s3.Pass
	if b.choose != nil {
		fault = b.choose()
	}
	if r.Method == http.MethodGet && b.refusals[r.URL.Path] > 0 {
		b.refusals[r.URL.Path]--
		fault = s3.Throttle
	}
	if fault != s3.Pass {
		b.injected++
	}
	return fault
}

// set replaces the choice of faults, and drops the requests that hang.
func (b *bucket) set(choose func() s3.Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.choose = choose
	b.proxy.Set(b.fault)
}

// always gives every request the same fault.
func (b *bucket) always(fault s3.Fault) { b.set(func() s3.Fault { return fault }) }

// misbehave gives one in n requests a random fault.
func (b *bucket) misbehave(n int, seed uint64) {
	random := mathrand.New(mathrand.NewPCG(seed, 1))
	faults := []s3.Fault{s3.Drop, s3.DropResponse, s3.Delay, s3.Throttle, s3.Truncate}
	b.set(func() s3.Fault {
		if i := random.IntN(n * len(faults)); i < len(faults) {
			return faults[i]
		}
		return s3.Pass
	})
}

// refuse fails more downloads of a segment than the S3 client retries, so that a read fails.
func (b *bucket) refuse(s *segment) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refusals["/"+s3.Bucket+"/"+keyPrefix+s.name()+".log"] = 4
}

// heal ends the faults, and returns how many there were so far.
func (b *bucket) heal() int {
	b.set(nil)
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.injected
}

// holdNext lets skip requests of an operation on a topic pass, and holds the next one back. Once
// released, the request reaches the server even if its sender is dead.
func (b *bucket) holdNext(op operation, topic string, skip int) (arrived <-chan struct{}, release func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	h := &hold{op.method, topic, skip, make(chan struct{}), make(chan struct{})}
	b.hold = h
	return h.arrived, sync.OnceFunc(func() { close(h.released) })
}

// compressedAndEncrypted returns the configs for both options, with a new key and several chunks in
// each segment.
func compressedAndEncrypted(t *testing.T) configs {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	dir := t.TempDir()
	file := func(name string, marshal func(any) ([]byte, error), key any) string {
		der, err := marshal(key)
		require.NoError(t, err)
		path := filepath.Join(dir, name+".pem")
		require.NoError(t, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: strings.ToUpper(name) + " KEY", Bytes: der}), 0o600))
		return path
	}
	return configs{
		"rsm.config.chunk.size":                              "5000",
		"rsm.config.compression.enabled":                     "true",
		"rsm.config.encryption.enabled":                      "true",
		"rsm.config.encryption.key.pair.id":                  "k",
		"rsm.config.encryption.key.pairs":                    "k",
		"rsm.config.encryption.key.pairs.k.public.key.file":  file("public", x509.MarshalPKIXPublicKey, &key.PublicKey),
		"rsm.config.encryption.key.pairs.k.private.key.file": file("private", x509.MarshalPKCS8PrivateKey, key),
	}
}
