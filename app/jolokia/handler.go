// Package jolokia serves a table of MBeans by Jolokia's protocol, JSON over HTTP: read, search,
// list and version, by GET and as single or bulk POST requests. Nothing can be written or executed.
package jolokia

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"barnabas/broker/metrics/mbean"
	"barnabas/config/textfile"
)

const (
	maxBody        = 256 << 10
	maxBulk        = 1000
	requestsAtOnce = 4
)

type handler struct {
	settings Settings
	beans    func() *mbean.Table
	running  chan struct{}
}

// Handler responds to Jolokia's requests. It calls beans once for each HTTP request.
func Handler(settings Settings, beans func() *mbean.Table) http.Handler {
	return &handler{settings: settings, beans: beans, running: make(chan struct{}, requestsAtOnce)}
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	path, found := strings.CutPrefix(r.URL.Path, h.settings.Context)
	if !found || path != "" && path[0] != '/' {
		http.NotFound(w, r)
		return
	}
	if !h.authenticated(r) {
		w.Header().Set("WWW-Authenticate", `Basic realm="jolokia"`)
		http.Error(w, "a user and a password are required", http.StatusUnauthorized)
		return
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("Cache-Control", "no-cache")
	out := bufio.NewWriter(w)
	defer out.Flush()
	requests, bulk, err := readRequests(w, r, path)
	if err != nil {
		status := http.StatusBadRequest
		if errors.As(err, new(*http.MaxBytesError)) {
			status, err = http.StatusRequestEntityTooLarge, fmt.Errorf("a request may have %d bytes", maxBody)
		}
		w.WriteHeader(status)
		_ = writeJSON(out, badRequest("%v", err).response(nil), -1) // the client has gone
		return
	}
	select {
	case h.running <- struct{}{}:
		defer func() { <-h.running }()
	case <-r.Context().Done():
		return
	}
	table, now := h.beans(), time.Now()
	if !bulk {
		_ = writeJSON(out, requests[0].respond(table, now), -1)
		return
	}
	_ = writeJSON(out, list(func(yield func(any) bool) {
		for _, request := range requests {
			if r.Context().Err() != nil || !yield(request.respond(table, now)) {
				return
			}
		}
	}), -1)
}

func (h *handler) authenticated(r *http.Request) bool {
	if h.settings.User == "" {
		return true
	}
	user, password, _ := r.BasicAuth()
	given, wanted := sha256.Sum256([]byte(user+":"+password)), sha256.Sum256([]byte(h.settings.User+":"+h.settings.Password))
	return subtle.ConstantTimeCompare(given[:], wanted[:]) == 1
}

func readRequests(w http.ResponseWriter, r *http.Request, path string) (requests []request, bulk bool, err error) {
	parameters := r.URL.Query()
	switch r.Method {
	case http.MethodGet:
		requests = []request{requestOfPath(cmp.Or(parameters.Get("p"), path))}
	case http.MethodPost:
		if r.ContentLength > maxBody {
			return nil, false, &http.MaxBytesError{Limit: maxBody}
		}
		var body []byte
		if body, err = io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody)); err == nil {
			requests, bulk, err = requestsOfBody(bytes.TrimSpace(body))
		}
	default:
		err = errors.New("the method must be GET or POST")
	}
	for i := range requests {
		requests[i].parameters = parameters
	}
	return requests, bulk, err
}

func requestsOfBody(body textfile.JSON) (requests []request, bulk bool, err error) {
	if err := textfile.CheckDepth(body); err != nil {
		return nil, false, err
	}
	if !json.Valid(body) {
		return nil, false, errors.New("the request is not valid JSON")
	}
	if !body.IsList() {
		requests = make([]request, 1)
		return requests, false, json.Unmarshal(body, &requests[0])
	}
	for item := range body.Items() {
		if len(requests) == maxBulk {
			return nil, true, fmt.Errorf("a bulk request may have %d requests", maxBulk)
		}
		requests = append(requests, request{})
		if err := json.Unmarshal(item, &requests[len(requests)-1]); err != nil {
			return nil, true, err
		}
	}
	return requests, true, nil
}

// request is one of Jolokia's requests. Its response repeats it.
type request struct {
	Type      string          `json:"type"`
	MBean     string          `json:"mbean,omitempty"`
	Attribute json.RawMessage `json:"attribute,omitempty"` // a name or a list of names
	Path      string          `json:"path,omitempty"`
	Target    json.RawMessage `json:"target,omitempty"`
	Config    json.RawMessage `json:"config,omitempty"`

	parameters url.Values
}

// option returns a processing parameter, from the request's config or else from the URL.
func (r *request) option(name string) string {
	if config := textfile.JSON(r.Config); len(config) > 0 {
		for key, value := range config.Fields() {
			if key == name {
				return strings.Trim(string(value), `"`)
			}
		}
	}
	return r.parameters.Get(name)
}

// requestOfPath parses /TYPE/MBEAN/ATTRIBUTES/PATH, or /list/PATH.
func requestOfPath(path string) request {
	parts := splitPath(path)
	next := func() (part string) {
		if len(parts) > 0 {
			part, parts = parts[0], parts[1:]
		}
		return part
	}
	r := request{Type: cmp.Or(next(), "version")}
	if !strings.EqualFold(r.Type, "list") {
		r.MBean = next()
		if attribute := next(); strings.Contains(attribute, ",") {
			r.Attribute, _ = json.Marshal(strings.Split(attribute, ",")) // strings always marshal
		} else if attribute != "" && attribute != "*" {
			r.Attribute, _ = json.Marshal(attribute)
		}
	}
	for i, part := range parts {
		parts[i] = pathEscapes.Replace(part)
	}
	r.Path = strings.Join(parts, "/")
	return r
}

var pathEscapes = strings.NewReplacer("!", "!!", "/", "!/")

// splitPath splits at slashes. An exclamation mark escapes the next character.
func splitPath(path string) (parts []string) {
	path = strings.TrimLeft(path, "/")
	var part []byte
	for i := 0; i < len(path); i++ {
		switch {
		case path[i] == '!' && i+1 < len(path):
			i++
			part = append(part, path[i])
		case path[i] == '/':
			parts, part = append(parts, string(part)), part[:0]
		default:
			part = append(part, path[i])
		}
	}
	if len(part) > 0 {
		parts = append(parts, string(part))
	}
	return parts
}
