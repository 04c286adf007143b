// Package schemas decodes Avro, Protobuf and JSON Schema records through a schema registry's HTTP API.
package schemas

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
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
	loading chan struct{} // one schema is loaded at a time

	mu     sync.Mutex
	cache  map[uint32]cached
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
	return &Registry{cfg: cfg, now: time.Now, loading: make(chan struct{}, 1), cache: map[uint32]cached{}, client: &http.Client{
		Transport:     &http.Transport{TLSClientConfig: cfg.TLS, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// Close closes idle connections.
func (r *Registry) Close() { r.client.CloseIdleConnections() }

// Cached returns a schema that is already loaded, or nil.
func (r *Registry) Cached(id uint32) *Schema {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cache[id].schema
}

func (r *Registry) remembered(id uint32) (cached, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.cache[id]; c.schema != nil || r.now().Before(c.until) {
		return c, true
	}
	return r.outage, r.now().Before(r.outage.until)
}

// Schema returns the schema with an ID.
func (r *Registry) Schema(ctx context.Context, id uint32) (*Schema, error) {
	if c, ok := r.remembered(id); ok {
		return c.schema, c.err
	}
	select {
	case r.loading <- struct{}{}:
		defer func() { <-r.loading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c, ok := r.remembered(id); ok {
		return c.schema, c.err
	}
	l := &loader{Registry: r, left: maxSchemaBytes, seen: map[reference]bool{}}
	schema, err := l.load(ctx, id)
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
		err = fmt.Errorf("schema %d: %w", id, err)
	}
	size := maxSchemaBytes - l.left
	if r.bytes += size; len(r.cache) >= maxCached || r.bytes > maxCachedBytes {
		clear(r.cache)
		r.bytes = size
	}
	r.cache[id] = cached{schema, err, r.now().Add(retryAfter)}
	return schema, err
}

// document is the registry's response for a schema ID, and for a version of a subject.
type document struct {
	Schema     string      `json:"schema"`
	Type       string      `json:"schemaType"` // absent for Avro
	References []reference `json:"references"`
}

type reference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

// source is a referenced schema's text, with the name that it is imported by.
type source struct{ name, text string }

// loader fetches one schema and its references.
type loader struct {
	*Registry
	left        int // bytes
	seen        map[reference]bool
	sources     []source // each after its own references
	unreachable bool
}

func (l *loader) load(ctx context.Context, id uint32) (*Schema, error) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	doc, err := l.get(ctx, fmt.Sprint("/schemas/ids/", id))
	if err != nil {
		return nil, err
	}
	s := &Schema{ID: id, Text: doc.Schema}
	switch kind := cmp.Or(doc.Type, "AVRO"); kind {
	case "JSON": // the payload is JSON already, so references are not needed
		s.Type, s.decode = "JSON Schema", decodeJSON
	case "AVRO":
		if s.Type, err = "Avro", l.follow(ctx, doc.References); err == nil {
			s.decode, err = avroDecoder(doc.Schema, l.sources)
		}
	case "PROTOBUF":
		if s.Type, err = "Protobuf", l.follow(ctx, doc.References); err == nil {
			s.decode, err = protobufDecoder(ctx, doc.Schema, l.sources)
		}
	default:
		err = fmt.Errorf("the schema type %.40q is not supported", kind)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (l *loader) follow(ctx context.Context, references []reference) error {
	for _, ref := range references {
		if l.seen[ref] {
			continue
		}
		if l.seen[ref] = true; len(l.seen) > maxReferences {
			return fmt.Errorf("more than %d references", maxReferences)
		}
		if strings.Trim(ref.Subject, ".") == "" {
			return fmt.Errorf("reference %.80q has no valid subject", ref.Name)
		}
		// Old records may need a version that has been soft-deleted since.
		doc, err := l.get(ctx, fmt.Sprintf("/subjects/%s/versions/%d?deleted=true", url.PathEscape(ref.Subject), ref.Version))
		if err != nil { // not wrapped: the schema itself was found
			return fmt.Errorf("reference to subject %.80q, version %d: %v", ref.Subject, ref.Version, err)
		}
		if err := l.follow(ctx, doc.References); err != nil {
			return err
		}
		l.sources = append(l.sources, source{ref.Name, doc.Schema})
	}
	return nil
}

func (l *loader) get(ctx context.Context, path string) (doc document, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, l.cfg.URL+path, nil)
	if err != nil {
		return doc, errors.New("the schema registry's URL is invalid") // err would quote a password in it
	}
	req.Header.Set("Accept", "application/vnd.schemaregistry.v1+json, application/json")
	if l.cfg.User != "" {
		req.SetBasicAuth(l.cfg.User, l.cfg.Password)
	}
	var body []byte
	resp, err := l.client.Do(req)
	if err == nil {
		defer resp.Body.Close()
		body, err = io.ReadAll(io.LimitReader(resp.Body, int64(l.left)+1))
	}
	if l.unreachable = err != nil; l.unreachable {
		return doc, fmt.Errorf("the schema registry is unreachable: %w", cmp.Or(errors.Unwrap(err), err))
	}
	switch code := resp.StatusCode; {
	case code == http.StatusNotFound:
		return doc, ErrNotFound
	case code >= 300 && code < 400:
		return doc, fmt.Errorf("the schema registry responded with a redirect (HTTP %d), which is not followed", code)
	case code != http.StatusOK:
		return doc, fmt.Errorf("the schema registry responded with HTTP %d %s", code, http.StatusText(code))
	case len(body) > l.left:
		return doc, fmt.Errorf("larger than %d MiB with its references", maxSchemaBytes>>20)
	}
	l.left -= len(body)
	if json.Unmarshal(body, &doc) != nil || doc.Schema == "" {
		return doc, errors.New("the schema registry's response contains no schema")
	}
	return doc, nil
}
