package console

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"barnabas/internal/clusterfile"
)

// Every cluster has its own Console. The first is served at the root, the others under /c/NAME.
// Handlers and templates write addresses as if their cluster were at the root; this file adds the
// prefix to pages, live regions and redirects.

func prefixOf(name string) string { return "/c/" + name }

// mount serves all clusters. The first one's prefix redirects to the root, so that a bookmark with
// the cluster's name works in any order of the clusters.
func mount(consoles []*Console) http.Handler {
	first := consoles[0]
	paths := http.NewServeMux()
	paths.Handle("/", first.handler())
	if clusterfile.CheckName(first.Name) == nil {
		prefix := prefixOf(first.Name)
		paths.Handle("GET "+prefix+"/", protected(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			target := url.URL{Path: "/" + strings.TrimLeft(strings.TrimPrefix(r.URL.Path, prefix), "/"), RawQuery: r.URL.RawQuery}
			http.Redirect(w, r, target.String(), http.StatusTemporaryRedirect)
		})))
	}
	for _, c := range consoles[1:] {
		inner := http.StripPrefix(c.prefix, c.handler())
		paths.HandleFunc(c.prefix+"/", func(w http.ResponseWriter, r *http.Request) {
			inner.ServeHTTP(&prefixedRedirects{w, c.prefix}, r)
		})
	}
	return paths
}

// prefixedRedirects keeps redirects inside a cluster.
type prefixedRedirects struct {
	http.ResponseWriter
	prefix string
}

func (w *prefixedRedirects) WriteHeader(code int) {
	if to := w.Header().Get("Location"); strings.HasPrefix(to, "/") {
		w.Header().Set("Location", w.prefix+to)
	}
	w.ResponseWriter.WriteHeader(code)
}

// Unwrap is for http.ResponseController.
func (w *prefixedRedirects) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// addressAttributes hold the addresses that get the prefix. Names and values from a cluster cannot
// match, because html/template escapes their quotation marks.
var addressAttributes = []string{"href", "src", "action", "formaction", "data-url"}

func addressRewriter(prefix string) *strings.Replacer {
	var pairs []string
	for _, name := range addressAttributes {
		pairs = append(pairs, " "+name+`="/`, " "+name+`="`+prefix+"/")
	}
	return strings.NewReplacer(pairs...)
}

// finished prepares rendered HTML for the browser.
func (c *Console) finished(html string) string {
	if c.prefix != "" {
		html = c.rewriter.Replace(html)
	}
	return printable(html)
}

// serveSwitch redirects to another cluster: to the same section of the navigation, if one is given.
func (c *Console) serveSwitch(w http.ResponseWriter, r *http.Request, who user) {
	q := question{path: r.URL.Path, values: r.URL.Query(), who: who}
	for _, other := range c.clusters {
		if other.Name != q.get("cluster") {
			continue
		}
		path := q.get("page")
		if !other.pages[path].entry {
			path = "/"
		}
		if inner, ok := w.(*prefixedRedirects); ok {
			w = inner.ResponseWriter
		}
		http.Redirect(w, r, other.prefix+path, http.StatusSeeOther)
		return
	}
	c.serveFault(w, q, http.StatusNotFound, fmt.Errorf("there is no cluster named %.80q", q.get("cluster")))
}
