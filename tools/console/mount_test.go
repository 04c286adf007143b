package console

import (
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func quietLog() *logrus.Entry {
	log := logrus.New()
	log.SetOutput(io.Discard)
	return logrus.NewEntry(log)
}

// serveTwo serves the clusters "first" and "second". The result's console is the second's.
func serveTwo(t *testing.T, first, second Cluster) *served {
	t.Helper()
	consoles, err := newConsoles(
		Config{Name: "first", Cluster: first, Bootstrap: "one:9092", Log: quietLog()},
		[]Config{{Name: "second", Cluster: second, Bootstrap: "two:9092", Log: quietLog()}}, true)
	require.NoError(t, err)
	s := &served{t: t, console: consoles[1], server: httptest.NewServer(mount(consoles))}
	t.Cleanup(func() {
		for _, c := range consoles {
			c.stop()
		}
		s.server.Close()
		for _, c := range consoles {
			c.close()
		}
		http.DefaultClient.CloseIdleConnections()
	})
	return s
}

// anyAddress matches every attribute with an absolute path, not only those that are rewritten.
var anyAddress = regexp.MustCompile(`\s([\w-]+)=["'](/[^"']*)["']`)

// crawl calls visit for the pages that can be reached from start: for one address per path and set
// of parameter names.
func (s *served) crawl(start string, visit func(address string, a answer)) {
	seen := map[string]bool{}
	for queue := []string{start}; len(queue) > 0; queue = queue[1:] {
		a := s.get(queue[0])
		visit(queue[0], a)
		if a.header.Get("Location") != "" || !strings.HasPrefix(a.header.Get("Content-Type"), "text/html") {
			continue
		}
		for _, found := range anyAddress.FindAllStringSubmatch(a.body, -1) {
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

func TestNoLinkLeavesItsCluster(t *testing.T) {
	s := serveTwo(t, newFake(), newFake())
	visited := map[string]bool{}
	s.crawl("/c/second/", func(address string, a answer) {
		path, _, _ := strings.Cut(strings.TrimPrefix(address, "/c/second"), "?")
		visited[path] = true
		assert.NotContains(t, []int{http.StatusNotFound, http.StatusInternalServerError}, a.code, address)
		if path == "/switch" || !strings.HasPrefix(a.header.Get("Content-Type"), "text/html") {
			return
		}
		if a.code == http.StatusOK {
			assert.Contains(t, a.body, " · second · ", "%s names its cluster", address)
		}
		for _, found := range anyAddress.FindAllStringSubmatch(a.body, -1) {
			switch found[1] {
			case "data-prefix", "data-key", "value", "id", "title", "placeholder":
			default:
				assert.True(t, strings.HasPrefix(found[2], "/c/second/"), "%s has %s", address, found[0])
			}
		}
	})
	for _, path := range []string{"/topic/config", "/broker", "/group", "/do/delete-topic", "/static/console.js"} {
		assert.True(t, visited[path], path)
	}
	regions, err := s.console.regions(t.Context(), s.console.pages["/topics"], question{path: "/topics"})
	require.NoError(t, err)
	assert.Contains(t, regions["topics"], `href="/c/second/topic?name=orders"`)
}

func TestActionsStayInTheirCluster(t *testing.T) {
	first, second := newFake(), newFake()
	s := serveTwo(t, first, second)
	form := url.Values{"topic": {"orders"}, "step": {"do"}, "typed": {"orders"}}
	assert.Equal(t, http.StatusForbidden, s.post("/c/second/do/delete-topic", form).code, "with the first cluster's token")
	form.Set("token", s.console.guard.token(user{}))
	a := s.ask(http.MethodPost, "/c/second/do/delete-topic", form, nil)
	assert.True(t, strings.HasPrefix(a.header.Get("Location"), "/c/second/"), a.header.Get("Location"))
	assert.Equal(t, []string{"delete [orders]"}, second.deeds())
	assert.Empty(t, first.deeds())
}

func TestRedirectsBetweenClusters(t *testing.T) {
	s := serveTwo(t, newFake(), newFake())
	for from, to := range map[string]string{
		"/switch?cluster=second&page=/topics":         "/c/second/topics",
		"/c/second/switch?cluster=first&page=/groups": "/groups",
		"/switch?cluster=first&page=//example.test":   "/",
		"/c/first/topic?name=orders":                  "/topic?name=orders",
		"/c/first/%2Fexample.test":                    "/example.test",
		"/c/second":                                   "/c/second/",
	} {
		assert.Equal(t, to, s.get(from).header.Get("Location"), from)
	}
	assert.Equal(t, http.StatusNotFound, s.get("/switch?cluster=third").code)
	assert.Equal(t, http.StatusNotFound, s.get("/c/third/").code)
}

func TestUnusableDataDirectory(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	holder, err := openDataDir(Config{DataDir: dir})
	require.NoError(t, err)
	for path, cause := range map[string]string{dir: "is in use by another console", filepath.Join(file, "below"): "cannot create"} {
		_, err := openDataDir(Config{DataDir: path})
		assert.ErrorContains(t, err, cause)
		optional, err := openDataDir(Config{DataDir: path, DataDirOptional: true, Log: quietLog()})
		require.NoError(t, err)
		assert.Empty(t, optional.path)
		assert.ErrorContains(t, optional.fault, cause)
	}
	holder.close()
	next, err := openDataDir(Config{DataDir: dir})
	require.NoError(t, err)
	next.close()
}
