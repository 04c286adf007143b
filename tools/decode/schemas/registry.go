// Package schemas decodes Avro, Protobuf and JSON Schema records through a schema registry's HTTP
// API.
package schemas

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	loadTimeout    = 5 * time.Second  // for a schema with all its references
	retryAfter     = 10 * time.Second // how long a failure is remembered
	maxSchemaBytes = 4 << 20          // of a schema with all its references
	maxReferences  = 100
	maxCached      = 1000
	maxCachedBytes = 16 << 20 // of schema text
)

// ErrNotFound means that the registry has no schema with a record's ID.
var ErrNotFound = errors.New("not found in the schema registry")

// Config is the address and the credentials of a registry.
type Config struct {
	URL            string
	User, Password string
	TLS            *tls.Config
}

// Registry is a caching client. It contacts only the configured address: it uses no proxy, follows
// no redirect, and resolves references by subject and version.
type Registry struct {
	cfg     Config
	client  *http.Client
	now     func() time.Time
	timeout time.Duration
	loading chan struct{} // one schema is loaded at a time

	mu     sync.Mutex
	cache  map[Ref]cached
	bytes  int
	outage cached // the last failure to get any response
}

type cached struct {
	schema *Schema
	err    error
	until  time.Time // when err expires
}

// New makes no request.
func New(cfg Config) *Registry {
	cfg.URL = strings.TrimRight(cfg.URL, "/")
	return &Registry{cfg: cfg, now: time.Now, timeout: loadTimeout, loading: make(chan struct{}, 1), cache: map[Ref]cached{}, client: &http.Client{
		Transport:     &http.Transport{TLSClientConfig: cfg.TLS, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Close closes idle connections.
func (r *Registry) Close() { r.client.CloseIdleConnections() }

// Cached returns a schema that is already loaded, or nil.
func (r *Registry) Cached(ref Ref) *Schema {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cache[ref].schema
}

func (r *Registry) remembered(ref Ref) (cached, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.cache[ref]; c.schema != nil || r.now().Before(c.until) {
		return c, true
	}
	return r.outage, r.now().Before(r.outage.until)
}

// Schema returns the schema of a key or value.
func (r *Registry) Schema(ctx context.Context, ref Ref) (*Schema, error) {
	if c, ok := r.remembered(ref); ok {
		return c.schema, c.err
	}
	select {
	case r.loading <- struct{}{}:
		defer func() { <-r.loading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c, ok := r.remembered(ref); ok {
		return c.schema, c.err
	}
	l := &loader{Registry: r, left: maxSchemaBytes, seen: map[string]bool{}}
	schema, err := l.load(ctx, ref)
	if ctx.Err() != nil {
		return nil, ctx.Err() // says nothing about the registry
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if l.unreachable {
		r.outage = cached{err: err, until: r.now().Add(retryAfter)}
		return nil, err
	}
	if err != nil {
		err = fmt.Errorf("schema %s: %w", ref, err)
	}
	size := maxSchemaBytes - l.left
	r.bytes += size
	if len(r.cache) >= maxCached || r.bytes > maxCachedBytes {
		clear(r.cache)
		r.bytes = size
	}
	r.cache[ref] = cached{schema, err, r.now().Add(retryAfter)}
	return schema, err
}
