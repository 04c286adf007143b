package s3

import (
	"bytes"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Fault is what a Proxy does to one request.
type Fault int

const (
	Pass         Fault = iota
	Drop               // Drop closes the connection and does not forward the request.
	DropResponse       // DropResponse forwards the request and then closes the connection.
	Delay              // Delay forwards the request up to 500 ms late, even if the client has gone.
	Throttle           // Throttle responds with 503 SlowDown.
	Truncate           // Truncate breaks off halfway through the body of a PUT, or else of the response.
	Hang               // Hang does not respond until the client gives up or Set is called.
	Corrupt            // Corrupt flips a bit in the body of a PUT, or else of the response.
	Stall              // Stall sends half of the response's body and then behaves like Hang.
	Garble             // Garble is like Corrupt for a random bit, so that two attempts differ.
)

// Proxy forwards HTTP requests to a server and injects faults.
type Proxy struct {
	URL       string
	target    string
	transport *http.Transport
	rule      atomic.Pointer[rule]
	active    atomic.Int64
}

type rule struct {
	choose   func(*http.Request) Fault
	replaced chan struct{}
}

// NewProxy starts a proxy for the server at a URL. It passes all requests until Set is called.
func NewProxy(t testing.TB, url string) *Proxy {
	p := &Proxy{target: strings.TrimPrefix(url, "http://"), transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64}}
	p.Set(nil)
	server := httptest.NewServer(http.HandlerFunc(p.serve))
	p.URL = server.URL
	t.Cleanup(func() {
		p.Set(nil)
		server.CloseClientConnections()
		server.Close()
		p.transport.CloseIdleConnections()
	})
	return p
}

// Set replaces the function that chooses the fault of each request, and drops the requests that hang.
// The function is called concurrently, after the request's body has arrived. With nil, all pass.
func (p *Proxy) Set(choose func(*http.Request) Fault) {
	if old := p.rule.Swap(&rule{choose, make(chan struct{})}); old != nil {
		close(old.replaced)
	}
}

// Drain waits until no request is on its way.
func (p *Proxy) Drain() {
	for p.active.Load() > 0 {
		time.Sleep(10 * time.Millisecond)
	}
}

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	p.active.Add(1)
	defer p.active.Add(-1)
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	rule, fault := p.rule.Load(), Pass
	if rule.choose != nil {
		fault = rule.choose(r)
	}
	hang := func() {
		select {
		case <-r.Context().Done():
		case <-rule.replaced:
		}
		panic(http.ErrAbortHandler)
	}
	size := len(body)
	switch upload := r.Method == http.MethodPut && size > 0; {
	case fault == Drop:
		panic(http.ErrAbortHandler)
	case fault == Hang:
		hang()
	case fault == Throttle:
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = io.WriteString(w, "<Error><Code>SlowDown</Code><Message>The proxy throttles this request.</Message></Error>")
		return
	case fault == Delay:
		time.Sleep(rand.N(500 * time.Millisecond))
	case fault == Truncate && upload:
		body = body[:size/2]
	case (fault == Corrupt || fault == Garble) && upload:
		flip(body, fault)
		fault = Pass
	}

	// The Host header is kept because it is signed. The client's context is not used, so that a
	// request takes effect even after its sender was killed.
	out, err := http.NewRequest(r.Method, "http://"+p.target+r.URL.RequestURI(), bytes.NewReader(body))
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	out.Host, out.Header, out.ContentLength = r.Host, r.Header, int64(size)
	response, err := p.transport.RoundTrip(out)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer response.Body.Close()
	if fault == DropResponse {
		panic(http.ErrAbortHandler)
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	if fault == Pass || fault == Delay {
		if _, err := io.Copy(w, response.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
		return
	}
	body, _ = io.ReadAll(response.Body)
	if fault == Corrupt || fault == Garble {
		flip(body, fault)
		_, _ = w.Write(body)
		return
	}
	_, _ = w.Write(body[:len(body)/2])
	_ = http.NewResponseController(w).Flush()
	if fault == Stall {
		hang()
	}
	panic(http.ErrAbortHandler)
}

func flip(body []byte, fault Fault) {
	switch {
	case len(body) == 0:
	case fault == Garble:
		body[rand.N(len(body))] ^= 1 << rand.N(8)
	default:
		body[len(body)/2] ^= 1
	}
}
