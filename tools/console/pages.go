package console

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"html/template"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"barnabas/admin/cluster"
)

// page is one page: its path, its template, its data and its live regions.
type page struct {
	path     string
	title    string
	file     string        // its template in templates/, which defines "content" and the live regions
	under    string        // the path of the entry in the navigation that it belongs to; its own where it has one
	entry    bool          // has an entry in the navigation
	live     []string      // regions that are sent when they change
	pace     time.Duration // how often the live regions are updated; 0: never
	data     func(ctx context.Context, c *Console, q question) (any, error)
	needs    func(who user) bool // the access that it requires; nil: none
	download func(c *Console, w http.ResponseWriter, q question, data any) bool
}

// allPages is the table of pages, in the order of the navigation.
func allPages() []page {
	return []page{
		overviewPage(),
		brokersPage(), brokerPage(),
		topicsPage(), topicPage(), topicConfigPage(), topicGroupsPage(), topicMessagesPage(), topicMessagePage(),
		groupsPage(), groupPage(), historyPage(),
		movesPage(), newPlanPage(), planPreviewPage(), planPage(),
		accessPage(),
		zooKeeperPage(), znodePage(), clustersPage(),
		doctorPage(),
	}
}

// question is a request for a page.
type question struct {
	path   string
	values url.Values
	who    user
	again  bool // for the live regions of a page that is shown already
}

// key is equal for requests that get the same page.
func (q question) key() string {
	return fmt.Sprint(q.path, "?", q.values.Encode(), " ", q.who.acts, q.who.records)
}

// get is a value of the address, "" where it is not there.
func (q question) get(name string) string { return q.values.Get(name) }

// frame is what a page's template is given: the page's own data and what is around it.
type frame struct {
	Page    string
	Title   string
	Path    string
	Under   string
	Entries []entry
	Who     user
	Access  string
	Live    bool
	Version string
	Data    any
	Taken   time.Time

	Cluster   string   // its name
	Clusters  []string // the names of all
	Prefix    string   // for scripts; templates do not need it
	DataFault error    // why history and plans are not stored
}

type entry struct {
	Path, Title string
	Current     bool
}

func (c *Console) frame(p page, q question, data any) frame {
	f := frame{Page: p.file, Title: p.title, Path: q.path, Under: p.under, Who: q.who, Access: c.guard.String(), Live: p.pace > 0, Version: c.Version, Data: data, Taken: time.Now()}
	f.Cluster, f.Prefix, f.DataFault = c.Name, c.prefix, c.data.fault
	for _, other := range c.clusters {
		f.Clusters = append(f.Clusters, other.Name)
	}
	for _, other := range c.order {
		if other.entry && (other.needs == nil || other.needs(q.who)) {
			f.Entries = append(f.Entries, entry{other.path, other.title, other.path == p.under})
		}
	}
	if named, ok := data.(interface{ title() string }); ok {
		f.Title = named.title()
	}
	return f
}

// MayAct and MayReadRecords are for templates.
func (f frame) MayAct() bool { return f.Who.acts }

// MayReadRecords tells whether links to records make sense.
func (f frame) MayReadRecords() bool { return f.Who.records }

// UserName is the name of the signed-in user.
func (f frame) UserName() string { return f.Who.name }

func (c *Console) servePage(w http.ResponseWriter, r *http.Request, who user) {
	p := c.pages[r.URL.Path]
	q := question{path: r.URL.Path, values: r.URL.Query(), who: who}
	if p.needs != nil && !p.needs(who) {
		c.serveFault(w, q, http.StatusForbidden, errors.New("this page requires signing in: "+c.guard.String()))
		return
	}
	data, err := c.firstData(r.Context(), p, q)
	if err != nil {
		c.serveFault(w, q, statusOf(err), err)
		return
	}
	if p.download != nil && p.download(c, w, q, data) {
		return
	}
	c.write(w, http.StatusOK, p.file, "layout", c.frame(p, q, data))
}

// statusOf is the status of a page that cannot be shown.
func statusOf(err error) int {
	var missing *cluster.NotFoundError
	var bad *badQuestion
	switch {
	case errors.As(err, &missing):
		return http.StatusNotFound
	case errors.As(err, &bad):
		return http.StatusBadRequest
	case cluster.IsUnreachable(err):
		return http.StatusServiceUnavailable
	}
	return http.StatusBadGateway
}

// badQuestion is an invalid request parameter.
type badQuestion struct{ reason string }

func (e *badQuestion) Error() string { return e.reason }

func bad(format string, args ...any) error { return &badQuestion{fmt.Sprintf(format, args...)} }

// write renders into memory first, so that what fails half-way is not half a page.
func (c *Console) write(w http.ResponseWriter, code int, file, name string, data any) {
	var out bytes.Buffer
	if err := c.templates[file].ExecuteTemplate(&out, name, data); err != nil {
		c.Log.WithError(err).Errorf("the page %s", file)
		plain(w, http.StatusInternalServerError, "could not render the page")
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(code)
	_, _ = io.WriteString(w, c.finished(out.String())) // fails only if the client has disconnected
}

// printable shows the control characters that are left in a page as signs: names may hold them, and pages are looked at in terminals too.
func printable(page string) string {
	return strings.Map(func(r rune) rune {
		if r == '\r' {
			return r
		}
		return control(r)
	}, page)
}

// regions makes the live parts of a page.
func (c *Console) regions(ctx context.Context, p page, q question) (map[string]string, error) {
	if p.needs != nil && !p.needs(q.who) {
		return nil, errors.New("access denied")
	}
	data, err := p.data(ctx, c, q)
	if err != nil {
		return nil, err
	}
	f := c.frame(p, q, data)
	regions := map[string]string{}
	for _, name := range p.live {
		var out bytes.Buffer
		if err := c.templates[p.file].ExecuteTemplate(&out, name, f); err != nil {
			return nil, err
		}
		regions[name] = c.finished(out.String())
	}
	return regions, nil
}

// serveFault serves an error page.
func (c *Console) serveFault(w http.ResponseWriter, q question, code int, err error) {
	p := page{file: "fault.html", title: http.StatusText(code), under: c.pages[q.path].under}
	if cluster.IsUnreachable(err) {
		p.title = "Cluster unreachable"
	}
	c.write(w, code, p.file, "layout", c.frame(p, q, struct {
		Status string
		Reason string
		Down   bool
	}{http.StatusText(code), err.Error(), cluster.IsUnreachable(err)}))
}

// templates are the pages' template sets, by file.
type templates map[string]*template.Template

func parseTemplates(pages []page) (templates, error) {
	base, err := template.New("").Funcs(functions).ParseFS(files, "templates/layout.html", "templates/parts*.html")
	if err != nil {
		return nil, err
	}
	sets := templates{}
	names := []string{"fault.html", "action.html"}
	for _, p := range pages {
		names = append(names, p.file)
	}
	for _, name := range names {
		set, err := base.Clone()
		if err != nil {
			return nil, err
		}
		if sets[name], err = set.ParseFS(files, "templates/"+name); err != nil {
			return nil, err
		}
	}
	return sets, nil
}
