package console

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"

	"barnabas/tools/console/internal/schemas"
)

const (
	savedSearches    = 64
	savedSearchBytes = 64 << 20 // besides the latest search
	tailsAtOnce      = 8
)

// searchBook keeps the latest searches, because a position in thousands of partitions does not fit
// into a URL. The parameter scan=ID continues a search, and after=ID starts its next page.
type searchBook struct {
	registry *schemas.Registry
	tails    chan struct{} // one for each live tail

	mu    sync.Mutex
	saved []*savedSearch // least recently used first
}

type savedSearch struct {
	id, form string
	size     int // guarded by searchBook.mu

	mu    sync.Mutex
	found *found
}

func (b *searchBook) init(registry SchemaRegistry) {
	b.tails = make(chan struct{}, tailsAtOnce)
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
func searchForm(q question) string {
	for _, name := range []string{"scan", "after", "shown", "format"} {
		q.values = q.with(name, "")
	}
	return q.values.Encode()
}

// find returns the search whose ID is in a parameter, locked, or nil.
func (b *searchBook) find(q question, parameter string) *savedSearch {
	var s *savedSearch
	form := searchForm(q)
	b.mu.Lock()
	if i := slices.IndexFunc(b.saved, func(s *savedSearch) bool { return s.id == q.get(parameter) && s.form == form }); i >= 0 {
		s = b.saved[i]
	}
	b.mu.Unlock()
	if s != nil {
		s.mu.Lock()
	}
	return s
}

// open continues or starts a search. The caller must release it.
func (b *searchBook) open(ctx context.Context, c Cluster, wanted scan, q question) (s *savedSearch, resumed bool, err error) {
	if s = b.find(q, "scan"); s != nil {
		return s, true, nil
	}
	s = &savedSearch{id: rand.Text(), form: searchForm(q)}
	if previous := b.find(q, "after"); previous != nil {
		s.found = previous.found.nextPage()
		s.found.filter = wanted.filter
		previous.mu.Unlock()
	} else if q.get("after") != "" || q.get("shown") != "" {
		return nil, false, bad("this search has expired: search again")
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
