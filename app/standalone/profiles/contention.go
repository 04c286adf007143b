package profiles

import (
	"net/http"
	"net/http/pprof"
	"sync"
)

// contention serves the mutex or the block profile. Their sampling slows every wait, so it is on only
// during requests, which give their duration as ?seconds=N.
type contention struct {
	name    string
	rate    int
	setRate func(int)

	mu       sync.Mutex
	requests int
}

func (c *contention) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.addRequests(1)
	defer c.addRequests(-1)
	pprof.Handler(c.name).ServeHTTP(w, r)
}

func (c *contention) addRequests(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.requests += n; c.requests > 0 {
		c.setRate(c.rate)
	} else {
		c.setRate(0)
	}
}
