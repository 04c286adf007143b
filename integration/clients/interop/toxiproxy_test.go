package interop

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"barnabas/integration/cluster"
)

// toxiproxy implements the part of Toxiproxy's API that sarama's tests use. Connections to each
// broker go through it, and can be delayed, reset or refused.
type toxiproxy struct {
	mu      sync.Mutex
	proxies map[string]*proxied
	http    *httptest.Server
}

// proxied is one broker behind the proxy, with the field names of Toxiproxy's API.
type proxied struct {
	Name     string  `json:"name"`
	Listen   string  `json:"listen"`
	Upstream string  `json:"upstream"`
	Enabled  bool    `json:"enabled"`
	Toxics   []toxic `json:"toxics"`

	proxy *cluster.Proxy
}

type toxic struct {
	Name       string         `json:"name"`
	Type       string         `json:"type"`
	Stream     string         `json:"stream"`
	Toxicity   float32        `json:"toxicity"`
	Attributes map[string]int `json:"attributes"`
}

// startToxiproxy listens at each name's listen address, and forwards connections to its upstream
// address.
func startToxiproxy(t *testing.T, listen, upstream map[string]string) *toxiproxy {
	t.Helper()
	x := &toxiproxy{proxies: map[string]*proxied{}}
	for name, addr := range listen {
		p := &proxied{Name: name, Listen: addr, Upstream: upstream[name], Enabled: true, Toxics: []toxic{}}
		x.proxies[name] = p
		p.proxy = cluster.StartProxy(t, addr, p.Upstream, func(c *cluster.ProxyConn) {
			var both sync.WaitGroup
			both.Go(func() { x.forward(p, c.Server, c.Client, "upstream") })
			both.Go(func() { x.forward(p, c.Client, c.Server, "downstream") })
			both.Wait()
		})
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /proxies/{name}", x.onProxy(func(*proxied, *http.Request) (any, error) { return nil, nil }))
	mux.HandleFunc("POST /proxies/{name}", x.onProxy(func(p *proxied, r *http.Request) (any, error) {
		var want proxied
		if err := json.NewDecoder(r.Body).Decode(&want); err != nil {
			return nil, err
		}
		return nil, p.enable(want.Enabled)
	}))
	mux.HandleFunc("POST /proxies/{name}/toxics", x.onProxy(func(p *proxied, r *http.Request) (any, error) {
		var add toxic
		if err := json.NewDecoder(r.Body).Decode(&add); err != nil {
			return nil, err
		}
		p.Toxics = append(p.Toxics, add)
		return add, nil
	}))
	mux.HandleFunc("POST /reset", func(w http.ResponseWriter, _ *http.Request) {
		x.mu.Lock()
		defer x.mu.Unlock()
		for _, p := range x.proxies {
			p.Toxics = []toxic{}
			if err := p.enable(true); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
		}
		w.WriteHeader(http.StatusNoContent)
	})
	x.http = httptest.NewServer(mux)
	t.Cleanup(x.http.Close)
	return x
}

// onProxy handles a request about one proxy. It responds with do's result, or with the proxy
// itself.
func (x *toxiproxy) onProxy(do func(*proxied, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		x.mu.Lock()
		defer x.mu.Unlock()
		p, ok := x.proxies[r.PathValue("name")]
		if !ok {
			http.Error(w, `{"error":"proxy not found","status":404}`, http.StatusNotFound)
			return
		}
		response, err := do(p, r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		if response == nil {
			response = p
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(response)
	}
}

// enable starts or stops listening. The caller holds the toxiproxy's mu.
func (p *proxied) enable(on bool) error {
	p.Enabled = on
	if on {
		return p.proxy.Restore()
	}
	p.proxy.Stop()
	return nil
}

// forward copies one direction of a connection, applying the current toxics (injected faults).
// As in Toxiproxy, they apply to each read, not to each frame.
func (x *toxiproxy) forward(p *proxied, to, from net.Conn, stream string) {
	defer to.Close()
	defer from.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if n > 0 {
			delay, reset := x.activeToxics(p, stream)
			if reset {
				_ = to.(*net.TCPConn).SetLinger(0)
				return
			}
			if delay > 0 {
				<-time.After(delay)
			}
			if _, err := to.Write(buf[:n]); err != nil {
				return
			}
		}
		if err != nil {
			if err == io.EOF {
				_ = to.(*net.TCPConn).CloseWrite()
			}
			return
		}
	}
}

func (x *toxiproxy) activeToxics(p *proxied, stream string) (delay time.Duration, reset bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, t := range p.Toxics {
		if t.Stream != "" && t.Stream != stream {
			continue
		}
		switch t.Type {
		case "latency":
			delay += time.Duration(t.Attributes["latency"]) * time.Millisecond
		case "reset_peer":
			reset = true
		}
	}
	return delay, reset
}
