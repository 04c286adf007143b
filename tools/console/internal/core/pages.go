package core

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"html/template"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/printable"
	"barnabas/tools/cluster"
	"barnabas/tools/decode"
)

// Page is one page: its path, its template, its data and its live regions.
type Page struct {
	Path     string
	Title    string
	File     string                         // its template in templates/, which defines "content" and the live regions
	Under    string                         // the path of its navigation entry, which may be its own
	Entry    bool                           // has an entry in the navigation
	InUse    func(s *cluster.Snapshot) bool // whether the entry is shown; nil: always
	Live     []string                       // regions that are sent when they change
	Pace     time.Duration                  // how often the live regions are updated; 0: never
	Data     func(ctx context.Context, c *Console, req Request) (any, error)
	Needs    func(user User) bool // the access that it requires; nil: none
	Download func(c *Console, w http.ResponseWriter, req Request, data any) bool
}

// regions are the page's live regions, and that of the layout.
func (p Page) regions() []string { return append(slices.Clip(p.Live), "notice") }

// Request is a request for a page.
type Request struct {
	Path    string
	Values  url.Values
	User    User
	Refresh bool // for the live regions of a page that is shown already
}

// key is equal for requests that get the same page.
func (req Request) key() string {
	return fmt.Sprint(req.Path, "?", req.Values.Encode(), " ", req.User.Acts, req.User.Records)
}

// Get returns a query parameter, or "".
func (req Request) Get(name string) string { return req.Values.Get(name) }

// frame is the data of a page's template: the page's own data and that of the layout.
type frame struct {
	Page    string
	Title   string
	Path    string
	Under   string
	Entries []entry
	User    User
	Access  string
	Live    bool
	Version string
	Data    any
	Taken   time.Time

	Token   string // for the page's form, if the user may act
	Address string // of the same page by GET, if this is the response to a POST

	Cluster   string   // its name
	Clusters  []string // the names of all
	Prefix    string   // for scripts; templates do not need it
	DataFault error    // why history and plans are not stored

	UsersProblem string // of the users file, for operators only

	Trouble string    // what does not respond
	AsOf    time.Time // of the oldest value that is shown in place of a current one; zero: none
	Reload  bool      // the page lacks something that a reload may bring
}

type entry struct {
	Path, Title string
	Current     bool
}

func (c *Console) Frame(p Page, req Request, data any) frame {
	f := frame{Page: p.File, Title: p.Title, Path: req.Path, Under: p.Under, User: req.User, Access: c.Guard.String(), Live: p.Pace > 0, Version: c.Version, Data: data, Taken: time.Now()}
	f.Cluster, f.Prefix, f.DataFault = c.Name, c.Prefix, c.Data.Fault
	if req.User.Acts {
		f.Token = c.Guard.Token(req.User)
		f.UsersProblem = c.Guard.users.problem()
	}
	if req.Path != "/" && req.Path != "/doctor" { // their findings say more
		f.Trouble = c.Tracker.trouble()
	}
	for _, other := range c.Clusters {
		f.Clusters = append(f.Clusters, other.Name)
	}
	for _, other := range c.site.Pages {
		if other.Entry && (other.Needs == nil || other.Needs(req.User)) && (other.InUse == nil || other.Path == p.Under || c.Tracker.lastSnapshotHas(other.InUse)) {
			f.Entries = append(f.Entries, entry{other.Path, other.Title, other.Path == p.Under})
		}
	}
	if named, ok := data.(interface{ PageTitle() string }); ok {
		f.Title = named.PageTitle()
	}
	return f
}

// MayAct and MayReadRecords are for templates.
func (f frame) MayAct() bool { return f.User.Acts }

// MayReadRecords reports whether to show links to records.
func (f frame) MayReadRecords() bool { return f.User.Records }

// UserName is the name of the signed-in user.
func (f frame) UserName() string { return f.User.Name }

func (c *Console) servePage(w http.ResponseWriter, r *http.Request, user User) {
	p := c.Pages[r.URL.Path]
	req := Request{Path: r.URL.Path, Values: r.URL.Query(), User: user}
	if p.Needs != nil && !p.Needs(user) {
		c.ServeFault(w, req, http.StatusForbidden, errors.New("this page requires signing in: "+c.Guard.String()))
		return
	}
	var data any
	var waited *waiting
	var err error
	if p.Download != nil && req.Get("format")+req.Get("scan") != "" { // a file, or a script's next step of a search
		data, err = p.Data(r.Context(), c, req)
	} else {
		data, waited, err = c.collect(r.Context(), req, func(ctx context.Context) (any, error) { return c.firstData(ctx, p, req) })
	}
	if err != nil {
		c.ServeFault(w, req, StatusOf(err), err)
		return
	}
	if p.Download != nil && p.Download(c, w, req, data) {
		return
	}
	f := c.Frame(p, req, data)
	f.AsOf, f.Reload = waited.result()
	f.Reload = f.Reload && !f.Live
	code := http.StatusOK
	if form, ok := data.(interface{ Refused() bool }); ok && form.Refused() { // it shows its entries with the cause
		code = http.StatusBadRequest
	}
	c.Write(w, code, p.File, "layout", f)
}

// WriteForm responds with a page that has a form. After a POST, address is where GET finds that page,
// or "" if there is no such address.
func (c *Console) WriteForm(w http.ResponseWriter, code int, p Page, user User, address string, data any) {
	f := c.Frame(p, Request{Path: p.Path, User: user}, data)
	f.Address = address
	c.Write(w, code, p.File, "layout", f)
}

// StatusOf is the status of a page that cannot be shown.
func StatusOf(err error) int {
	var missing *cluster.NotFoundError
	var bad *badRequest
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

// badRequest is an invalid request parameter.
type badRequest struct{ reason string }

func (e *badRequest) Error() string { return e.reason }

func BadRequest(format string, args ...any) error { return &badRequest{fmt.Sprintf(format, args...)} }

// Write renders into memory first, so that a template error does not send a partial page.
func (c *Console) Write(w http.ResponseWriter, code int, file, name string, data any) {
	var out bytes.Buffer
	if err := c.Templates[file].ExecuteTemplate(&out, name, data); err != nil {
		c.Log.WithError(err).Errorf("the page %s", file)
		Plain(w, http.StatusInternalServerError, "could not render the page")
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(code)
	_, _ = io.WriteString(w, c.Finished(out.String())) // fails only if the client has disconnected
}

// formField matches an input or a text area. Templates escape every other angle bracket.
var formField = regexp.MustCompile(`<input [^>]*>|<textarea[^>]*>[^<]*`)

// printablePage replaces a page's hidden characters, which names may contain. A form field keeps
// those above ASCII: the browser sends its value back, and they do not act beyond the field.
func printablePage(page string) string {
	const spacing = "\t\r\n"
	if printable.Except(page, spacing) == page {
		return page
	}
	var out strings.Builder
	done := 0
	for _, field := range formField.FindAllStringIndex(page, -1) {
		out.WriteString(printable.Except(page[done:field[0]], spacing))
		for _, r := range page[field[0]:field[1]] {
			if decode.IsBinary(r) {
				r = printable.Rune(r)
			}
			out.WriteRune(r)
		}
		done = field[1]
	}
	return out.String() + printable.Except(page[done:], spacing)
}

// Regions renders the live regions of a page.
func (c *Console) Regions(ctx context.Context, p Page, req Request) (map[string]string, error) {
	if p.Needs != nil && !p.Needs(req.User) {
		return nil, errors.New("access denied")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx, waited := withWaiting(ctx, viewWait, viewWait)
	data, err := p.Data(ctx, c, req)
	if err != nil {
		return nil, err
	}
	f := c.Frame(p, req, data)
	f.AsOf, _ = waited.result()
	regions := map[string]string{}
	for _, name := range p.regions() {
		var out bytes.Buffer
		if err := c.Templates[p.File].ExecuteTemplate(&out, name, f); err != nil {
			return nil, err
		}
		regions[name] = c.Finished(out.String())
	}
	return regions, nil
}

// ServeFault serves an error page.
func (c *Console) ServeFault(w http.ResponseWriter, req Request, code int, err error) {
	p := Page{File: "fault.html", Title: http.StatusText(code), Under: c.Pages[req.Path].Under}
	d := struct {
		Reason        string
		Down, Waiting bool
	}{Reason: Fault(err), Waiting: errors.Is(err, ErrPending)}
	switch {
	case d.Waiting:
		code, p.Title = http.StatusOK, cmp.Or(c.Pages[req.Path].Title, c.actions[req.Path].Title)
	case cluster.IsUnreachable(err) && c.clusterDown():
		d.Down, p.Title = true, "Cluster unreachable"
	case cluster.IsUnreachable(err), errors.Is(err, ErrZooKeeperUnavailable):
		code, p.Title = http.StatusServiceUnavailable, "No response"
	}
	f := c.Frame(p, req, d)
	_, isPage := c.Pages[req.Path] // reloading the response to a form would send it again
	f.Reload = d.Waiting || d.Down && isPage
	c.Write(w, code, p.File, "layout", f)
}

// templates are the pages' template sets, by file.
type templates map[string]*template.Template

func parseTemplates(files fs.FS, pages []Page) (templates, error) {
	base, err := template.New("").Funcs(functions).ParseFS(files, "templates/layout.html", "templates/parts*.html")
	if err != nil {
		return nil, err
	}
	sets := templates{}
	names := []string{"fault.html", "action.html"}
	for _, p := range pages {
		names = append(names, p.File)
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
