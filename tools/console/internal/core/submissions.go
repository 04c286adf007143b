package core

import (
	"context"
	"fmt"
	"net/http"
	"sync"
)

// A double click, or a reload after a slow response, sends the same form twice. The browser then drops
// the connection of the first request, and shows only the response to the second.

const (
	keptSubmissions = 1024
	keptFaultLength = 4096
)

// Outcome is the result of a submitted form.
type Outcome struct {
	Next  string // the address to go to
	Fault string // why it failed instead
	// Attempted means that the cluster or a plan may have changed. Otherwise a repetition runs again.
	Attempted bool
}

type submission struct {
	key     string
	serial  uint64 // of its token
	done    chan struct{}
	outcome Outcome // set before done is closed
}

// submissions are those that are running, and the latest that were attempted.
type submissions struct {
	mu        sync.Mutex
	byKey     map[string]*submission
	attempted []*submission // oldest first
	// forgotten is the highest serial number of a dropped submission. A form that is not newer may
	// have been submitted before.
	forgotten uint64
}

// begin returns the submission with a key, and whether it is new. It returns nil if that is unknown.
func (s *submissions) begin(key string, serial uint64) (_ *submission, isNew bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.byKey[key]; known != nil || serial <= s.forgotten {
		return known, false
	}
	if s.byKey == nil {
		s.byKey = map[string]*submission{}
	}
	s.byKey[key] = &submission{key: key, serial: serial, done: make(chan struct{})}
	return s.byKey[key], true
}

func (s *submissions) end(one *submission) {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer close(one.done)
	if !one.outcome.Attempted {
		delete(s.byKey, one.key)
		return
	}
	s.attempted = append(s.attempted, one)
	if len(s.attempted) > keptSubmissions {
		oldest := s.attempted[0]
		s.attempted, s.forgotten = s.attempted[1:], max(s.forgotten, oldest.serial)
		delete(s.byKey, oldest.key)
	}
}

// Once runs submit, unless the same rendering of the form was submitted with the same entries before.
// It then waits for the outcome of that submission. submit goes on if the client disconnects.
func (c *Console) Once(r *http.Request, submit func(ctx context.Context) Outcome) Outcome {
	all := StateOf[submissions](c)
	key := c.Guard.sign(r.URL.Path + "?" + r.PostForm.Encode()) // the entries may have a password
	for {
		one, isNew := all.begin(key, serialOf(r.PostForm.Get(tokenField)))
		switch {
		case one == nil:
			return Outcome{Fault: errStaleForm.Error()}
		case isNew:
			return c.runSubmission(all, one, submit)
		}
		<-one.done // RequestTimeout limits this
		if one.outcome.Attempted {
			return one.outcome
		}
		if err := r.Context().Err(); err != nil {
			return Outcome{Fault: Fault(err)}
		}
	}
}

func (c *Console) runSubmission(all *submissions, one *submission, submit func(ctx context.Context) Outcome) Outcome {
	ctx, cancel := context.WithTimeout(c.Running, RequestTimeout)
	defer cancel()
	defer all.end(one)
	one.outcome = Outcome{Fault: "internal error: see the console's log", Attempted: true} // stays if submit panics
	one.outcome = submit(ctx)
	one.outcome.Fault = fmt.Sprintf("%.*s", keptFaultLength, one.outcome.Fault)
	return one.outcome
}
