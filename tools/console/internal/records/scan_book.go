package records

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"sync"

	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/schemas"
)

const (
	savedSearches    = 64
	savedSearchBytes = 64 << 20 // besides the latest search
	tailsAtOnce      = 8
	scansAtOnce      = 2 // each holds up to resultBytes
)

// searchBook keeps the latest searches, because a position in thousands of partitions does not fit
// into a URL. The parameter scan=ID continues a search, and after=ID starts its next page.
type searchBook struct {
	registry *schemas.Registry
	tails    chan struct{} // one for each live tail
	scans    chan struct{} // one for each scan in progress

	mu    sync.Mutex
	saved []*savedSearch // least recently used first
}

type savedSearch struct {
	id, form string
	size     int // guarded by searchBook.mu

	mu    sync.Mutex
	found *found
}

func searchBookOf(c *core.Console) *searchBook { return core.StateOf[searchBook](c) }

// Extension has the live tail's route and the saved searches.
func Extension() core.Extension {
	return core.Extension{
		Routes: func(c *core.Console, paths *http.ServeMux) {
			paths.Handle("GET "+tailPath, c.Guard.Reading(func(w http.ResponseWriter, r *http.Request, who core.User) { serveTail(c, w, r, who) }))
		},
		Start: func(c *core.Console) { searchBookOf(c).init(c.SchemaRegistry) },
		Close: func(c *core.Console) { searchBookOf(c).close() },
	}
}

func (b *searchBook) init(registry core.SchemaRegistry) {
	b.tails, b.scans = make(chan struct{}, tailsAtOnce), make(chan struct{}, scansAtOnce)
	if registry.URL != "" {
		b.registry = schemas.New(schemas.Config(registry))
	}
}

func (b *searchBook) close() {
	if b.registry != nil {
		b.registry.Close()
	}
}

// searchForm identifies what is searched for, so that an ID continues only its own search.
func searchForm(q core.Question) string {
	for _, name := range []string{"scan", "after", "shown", "format"} {
		q.Values = q.With(name, "")
	}
	return q.Values.Encode()
}

// find returns the search whose ID is in a parameter, locked, or nil.
func (b *searchBook) find(q core.Question, parameter string) *savedSearch {
	var s *savedSearch
	form := searchForm(q)
	b.mu.Lock()
	if i := slices.IndexFunc(b.saved, func(s *savedSearch) bool { return s.id == q.Get(parameter) && s.form == form }); i >= 0 {
		s = b.saved[i]
	}
	b.mu.Unlock()
	if s != nil {
		s.mu.Lock()
	}
	return s
}

// open continues or starts a search. The caller must release it.
func (b *searchBook) open(ctx context.Context, c core.Cluster, wanted scan, q core.Question) (s *savedSearch, resumed bool, err error) {
	if s = b.find(q, "scan"); s != nil {
		return s, true, nil
	}
	s = &savedSearch{id: rand.Text(), form: searchForm(q)}
	if previous := b.find(q, "after"); previous != nil {
		s.found = previous.found.nextPage()
		s.found.filter = wanted.filter
		previous.mu.Unlock()
	} else if q.Get("after") != "" || q.Get("shown") != "" {
		return nil, false, core.Bad("this search has expired: search again")
	} else if s.found, err = wanted.start(ctx, c); err != nil {
		return nil, false, err
	}
	s.mu.Lock()
	return s, false, nil
}

// release unlocks and saves a search, and drops the oldest ones beyond the limits.
func (b *searchBook) release(s *savedSearch) {
	const perReader = 256
	size := s.found.size + s.found.held + perReader*len(s.found.readers)
	s.mu.Unlock()
	b.mu.Lock()
	defer b.mu.Unlock()
	s.size = size
	b.saved = slices.DeleteFunc(b.saved, func(other *savedSearch) bool { return other == s })
	total := 0
	for i, other := range slices.Backward(b.saved) {
		if total += other.size; total > savedSearchBytes || len(b.saved)-i >= savedSearches {
			b.saved = slices.Delete(b.saved, 0, i+1)
			break
		}
	}
	b.saved = append(b.saved, s)
}
