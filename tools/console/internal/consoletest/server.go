package consoletest

import (
	"bufio"
	"context"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"barnabas/tools/console/internal/core"
)

// Served is a console over a fake cluster, in a server on a loopback address.
type Served struct {
	t       *testing.T
	Console *core.Console
	Server  *httptest.Server
	Fake    *Fake
}

func Serve(t *testing.T, f *Fake, users *core.Users) *Served {
	t.Helper()
	log := logrus.New()
	log.SetOutput(io.Discard)
	c, err := core.NewConsole(Site, core.Config{Cluster: f, Bootstrap: "kafka:9091", Users: users, Version: "test", Log: logrus.NewEntry(log)})
	require.NoError(t, err)
	c.Guard.Local = true
	c.StartExtensions()
	s := &Served{t, c, httptest.NewServer(c.Handler()), f}
	t.Cleanup(func() {
		c.Stop()
		s.Server.Close()
		c.Close()
		http.DefaultClient.CloseIdleConnections()
	})
	return s
}

// Response is an HTTP response with its body read.
type Response struct {
	Code   int
	Header http.Header
	Body   string
}

func (s *Served) Do(method, path string, form url.Values, change func(r *http.Request)) Response {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, s.Server.URL+path, strings.NewReader(form.Encode()))
	require.NoError(s.t, err)
	if form != nil {
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if change != nil {
		change(r)
	}
	resp, err := http.DefaultTransport.RoundTrip(r) // does not follow redirects
	require.NoError(s.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	return Response{resp.StatusCode, resp.Header, string(body)}
}

func (s *Served) Get(path string) Response {
	s.t.Helper()
	return s.Do(http.MethodGet, path, nil, nil)
}

// Page returns the body of a page, and requires status 200.
func (s *Served) Page(path string) string {
	s.t.Helper()
	a := s.Get(path)
	require.Equal(s.t, http.StatusOK, a.Code, "%s: %s", path, a.Body)
	return a.Body
}

var TokenField = regexp.MustCompile(`name="token" value="([^"]+)"`)

// Post fills in a form's token and sends it.
func (s *Served) Post(path string, form url.Values) Response {
	s.t.Helper()
	found := TokenField.FindStringSubmatch(s.Page("/do/create-topic"))
	require.NotNil(s.t, found)
	form.Set("token", found[1])
	return s.Do(http.MethodPost, path, form, nil)
}

// Site is set by Main, since package site imports the packages under test.
var Site core.Site

// Main runs a package's tests, and fails if they leave goroutines behind.
func Main(m *testing.M, site core.Site) {
	Site = site
	goleak.VerifyTestMain(m)
}

// stream is a client of /events.
type stream struct {
	t     *testing.T
	lines *bufio.Scanner
	Close func()
}

func (s *Served) Watch(view string) *stream {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Server.URL+"/events?view="+view, nil)
	require.NoError(s.t, err)
	resp, err := http.DefaultTransport.RoundTrip(r)
	require.NoError(s.t, err)
	require.Equal(s.t, http.StatusOK, resp.StatusCode)
	assert.Equal(s.t, "no", resp.Header.Get("X-Accel-Buffering"))
	assert.Equal(s.t, "text/event-stream; charset=utf-8", resp.Header.Get("Content-Type"))
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 1<<20)
	return &stream{s.t, lines, func() { cancel(); resp.Body.Close() }}
}

// Until returns the next line that contains text.
func (s *stream) Until(text string) string {
	s.t.Helper()
	for s.lines.Scan() {
		if strings.Contains(s.lines.Text(), text) {
			return s.lines.Text()
		}
	}
	s.t.Fatalf("the stream ended without %q: %v", text, s.lines.Err())
	return ""
}

func QuietLog() *logrus.Entry {
	log := logrus.New()
	log.SetOutput(io.Discard)
	return logrus.NewEntry(log)
}

// ServeTwo serves the clusters "first" and "second". The result's console is the second's.
func ServeTwo(t *testing.T, first, second core.Cluster) *Served {
	t.Helper()
	return ServeTwoUnder(t, "", first, second)
}

func ServeTwoUnder(t *testing.T, prefix string, first, second core.Cluster) *Served {
	t.Helper()
	consoles, err := core.NewConsoles(Site,
		core.Config{Name: "first", PathPrefix: prefix, Cluster: first, Bootstrap: "one:9092", Log: QuietLog()},
		[]core.Config{{Name: "second", Cluster: second, Bootstrap: "two:9092", Log: QuietLog()}}, true)
	require.NoError(t, err)
	s := &Served{t: t, Console: consoles[1], Server: httptest.NewServer(core.Mount(consoles))}
	t.Cleanup(func() {
		for _, c := range consoles {
			c.Stop()
		}
		s.Server.Close()
		for _, c := range consoles {
			c.Close()
		}
		http.DefaultClient.CloseIdleConnections()
	})
	return s
}

// AnyAddress matches every attribute with an absolute path, not only those that are rewritten.
var AnyAddress = regexp.MustCompile(`\s([\w-]+)=["'](/[^"']*)["']`)

// Crawl calls visit for the pages that can be reached from start: for one address per path and set
// of parameter names.
func (s *Served) Crawl(start string, visit func(address string, a Response)) {
	seen := map[string]bool{}
	for queue := []string{start}; len(queue) > 0; queue = queue[1:] {
		a := s.Get(queue[0])
		visit(queue[0], a)
		if a.Header.Get("Location") != "" || !strings.HasPrefix(a.Header.Get("Content-Type"), "text/html") {
			continue
		}
		for _, found := range AnyAddress.FindAllStringSubmatch(a.Body, -1) {
			address := html.UnescapeString(found[2])
			kind := parameterValue.ReplaceAllString(address, "")
			if (found[1] == "href" || found[1] == "src") && !seen[kind] {
				seen[kind] = true
				queue = append(queue, address)
			}
		}
	}
}

var parameterValue = regexp.MustCompile(`=[^&]*`)

const Hostile = `<script>alert(1)</script>"><img src=x onerror=alert(2)>` + "\x1b[31m\x00"
