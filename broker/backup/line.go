package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/fetcher"
	"barnabas/broker/mirror"
	"barnabas/broker/mirror/sourceclient"
	"barnabas/broker/peer"
	"barnabas/internal/base/wait"
)

const (
	// lanes is the number of connections to each broker. One more copies compacted logs again.
	lanes = 2
	// All connections together ask for up to fetchBudget.
	fetchBudget   = 64 << 20
	minFetchBytes = 1 << 20
	maxFetchBytes = 8 << 20
)

// line is what the goroutine of one connection keeps. It implements sourceclient.Pacer.
type line struct {
	*mirror.Line
	s   *session
	ctx context.Context

	batches []batch
	asked   int32 // the size of the last fetch
	behind  bool  // a partition with batches in the last response has more
}

var (
	errNoLeader   = errors.New("it has no leader")
	errNoResponse = errors.New("its leader has not responded")
)

// place gives each cursor to the line of its leader, and reports whether some are left. It calls start for
// each new line. The caller holds s.mu.
func (s *session) place(m metadata, start func(*mirror.Line)) (unplaced bool) {
	now := time.Now()
	var listed []listing
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if d := m[name]; d.err == nil {
			listed = append(listed, listing{name, d.idText(), len(d.leaders)})
		}
	}
	s.tracker.observe(listed, now)
	for c, f := range s.fetches {
		if !c.wanted() || c.topic.UnlistedAt != 0 {
			s.detach(f)
		}
	}
	for c := range s.tracker.cursors() {
		if c.topic.UnlistedAt != 0 || !c.wanted() {
			continue
		}
		d, f := m[c.topic.Name], s.fetches[c]
		if int(c.partition) >= len(d.leaders) {
			continue
		}
		at := d.leaders[c.partition]
		if c.topic.ID == "" && f == nil && at.leader.ID >= 0 && at.epoch < c.latestEpoch() {
			s.tracker.truncated(c, 0, now) // it was created again
		}
		switch {
		case f != nil && (at == f.at || at.epoch < f.at.epoch || at.leader.ID < 0):
			unplaced = unplaced || c.failure != nil && !errors.Is(c.failure, errNoResponse)
		case at.leader.ID < 0:
			c.fail(errNoLeader, now)
			unplaced = true
		case at.epoch < c.latestEpoch():
			c.fail(fmt.Errorf("the source's leader epoch is %d, and the backup has records of epoch %d", at.epoch, c.latestEpoch()), now)
			unplaced = true
		default:
			unplaced = unplaced || c.failure != nil
			c.fail(cmp.Or(c.failure, errNoResponse), now)
			s.attach(&fetch{s: s, cursor: c, at: at, id: d.id, mustCompare: c.topic.ID == ""}, start)
		}
	}
	return unplaced
}

func (s *session) attach(f *fetch, start func(*mirror.Line)) {
	if old := s.fetches[f.cursor]; old != nil {
		s.detach(old)
	}
	lane := int((f.topic.hash + uint64(f.partition)) % lanes)
	if f.parent != nil {
		lane = lanes
	}
	on := s.connections.AddLocked(f.tp(), f, f.at.leader, lane, start)
	s.fetches[f.cursor], f.line = f, s.lines[on]
}

func (s *session) detach(f *fetch) {
	delete(s.fetches, f.cursor)
	if f.line.RemoveLocked(f.tp()); len(f.line.SinksLocked()) == 0 {
		delete(s.lines, f.line.Line)
	}
}

// abandon has a partition looked up again. The caller holds s.mu.
func (s *session) abandon(f *fetch, err error) {
	s.detach(f)
	f.fail(err, time.Now())
	s.loginFailed = s.loginFailed || errors.Is(err, kerr.SaslAuthenticationFailed)
	wait.Signal(s.sourceWake)
}

func (s *session) fetchConfig() fetcher.Config {
	return fetcher.Config{MaxBytes: maxFetchBytes, PartitionMax: maxFetchBytes, MinBytes: 1, MaxWait: min(s.cfg.Interval/4, time.Second),
		Backoff: time.Second, Log: s.cfg.Log, Now: time.Now}
}

// driver returns the function that sends a new line's requests. The caller holds s.mu.
func (s *session) driver(ctx context.Context, l *mirror.Line, security peer.Security) func() {
	s.lines[l] = &line{Line: l, s: s, ctx: ctx}
	return sourceclient.Driver(ctx, l, peer.Config{ClientID: clientID, Security: security, Log: s.cfg.Log}, s.lines[l])
}

// FetchBytes waits until an upload may start.
func (l *line) FetchBytes() int32 {
	s := l.s
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.uploading >= uploads && l.ctx.Err() == nil {
		s.space.Wait()
	}
	l.behind, l.asked = false, int32(min(max(fetchBudget/max(len(s.lines), 1), minFetchBytes), maxFetchBytes))
	if s.cfg.Rate > 0 {
		l.asked = int32(min(int64(l.asked), s.cfg.Rate/lanes+1))
	}
	return l.asked
}

// Fetched pauses after a small response, so that the broker does not respond to every produce request
// once more.
func (l *line) Fetched(size int64, throttled bool) {
	// A fetch session leaves out the partitions whose batches did not fit.
	s, more, now := l.s, l.behind || size > int64(l.asked/2), time.Now()
	if !more && !throttled {
		s.locked(func() {
			for _, f := range l.SinksLocked() {
				f.(*fetch).drained(now)
			}
		})
	}
	var pause time.Duration
	if size > 0 && !more {
		pause = s.connections.Fetch.MaxWait / 4
	}
	s.throttle.Take(now, size)
	wait.For(l.ctx, max(pause, s.throttle.Wait(now)))
}
