package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/commitlog"
	"barnabas/broker/fetcher"
	"barnabas/broker/partition"
	"barnabas/broker/peer"
)

const (
	// lanes is the number of connections to each broker. One more copies compacted logs again.
	lanes = 2
	// All connections together ask for up to fetchBudget.
	fetchBudget   = 64 << 20
	minFetchBytes = 1 << 20
	maxFetchBytes = 8 << 20
	fetchTimeout  = time.Minute
)

type lineKey struct {
	leader partition.Endpoint
	lane   int
}

// line is one connection to one broker. session.mu guards fetches and changed. It ends at its first failed
// request, and when it has no partitions.
type line struct {
	lineKey
	fetches map[commitlog.TopicPartition]*fetch
	changed []commitlog.TopicPartition
	wake    chan struct{}

	// These are for its goroutine alone.
	batches []batch
	behind  bool // a partition with batches in the last response has more
}

var (
	errNoLeader   = errors.New("it has no leader")
	errNoResponse = errors.New("its leader has not responded")
)

// place gives each cursor to the line of its leader, and reports whether some are left. It calls start for
// each new line. The caller holds s.mu.
func (s *session) place(m metadata, start func(*line)) (unplaced bool) {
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

func (s *session) attach(f *fetch, start func(*line)) {
	if old := s.fetches[f.cursor]; old != nil {
		s.detach(old)
	}
	key := lineKey{f.at.leader, int((f.topic.hash + uint64(f.partition)) % lanes)}
	if f.parent != nil {
		key.lane = lanes
	}
	if f.line = s.lines[key]; f.line == nil {
		f.line = &line{lineKey: key, fetches: map[commitlog.TopicPartition]*fetch{}, wake: make(chan struct{}, 1)}
		s.lines[key] = f.line
		start(f.line)
	}
	s.fetches[f.cursor], f.line.fetches[f.tp()], f.line.changed = f, f, append(f.line.changed, f.tp())
	signal(f.line.wake)
}

func (s *session) detach(f *fetch) {
	l := f.line
	delete(s.fetches, f.cursor)
	if delete(l.fetches, f.tp()); len(l.fetches) == 0 {
		delete(s.lines, l.lineKey)
	}
	l.changed = append(l.changed, f.tp())
	signal(l.wake)
}

// abandon has a partition looked up again. The caller holds s.mu.
func (s *session) abandon(f *fetch, err error) {
	s.detach(f)
	f.fail(err, time.Now())
	signal(s.sourceWake)
}

// drive sends a line's requests.
func (s *session) drive(ctx context.Context, l *line, security peer.Security) {
	conn := peer.NewLine(peer.Config{ID: l.leader.ID, Addr: net.JoinHostPort(l.leader.Host, strconv.Itoa(int(l.leader.Port))), ClientID: clientID,
		Timeout: fetchTimeout, Security: security, Log: s.cfg.Log})
	defer conn.Close()
	wait := min(s.cfg.Interval/4, time.Second)
	var consumer *fetcher.Consumer
	apis, err := conn.APIs(ctx)
	if err == nil {
		consumer, err = fetcher.NewConsumer(fetcher.Config{MaxBytes: maxFetchBytes, PartitionMax: maxFetchBytes, MinBytes: 1, MaxWait: wait,
			Backoff: time.Second, Log: s.cfg.Log, Now: time.Now}, l.leader, apis)
	}
	for err == nil {
		size, alive := s.prepare(ctx, l, consumer)
		if !alive {
			return
		}
		next, idle := consumer.Next()
		var resp kmsg.Response
		switch req := next.(type) {
		case nil:
			if idle < 0 {
				idle = wait
			}
			sleep(ctx, idle, l.wake)
		case *kmsg.FetchRequest:
			req.MaxBytes = size
			err = s.fetch(ctx, l, conn, consumer, req, wait/4)
		default:
			if resp, err = conn.Do(ctx, req); err == nil {
				consumer.Answer(resp, s.partitionFailed(l))
			}
		}
	}
	s.locked(func() {
		for _, f := range l.fetches {
			s.abandon(f, err)
		}
	})
}

// prepare waits until more may be fetched, applies the line's changes, and returns the size of its next fetch.
func (s *session) prepare(ctx context.Context, l *line, consumer *fetcher.Consumer) (size int32, alive bool) {
	s.mu.Lock()
	for s.uploading >= uploads && ctx.Err() == nil {
		s.space.Wait()
	}
	alive, size = s.lines[l.lineKey] == l && ctx.Err() == nil, int32(min(max(fetchBudget/max(len(s.lines), 1), minFetchBytes), maxFetchBytes))
	changed, fetches := l.changed, make([]*fetch, len(l.changed))
	for i, tp := range changed {
		fetches[i] = l.fetches[tp]
	}
	l.changed = nil
	s.mu.Unlock()
	for i, tp := range changed {
		if consumer.Remove(tp); fetches[i] != nil {
			consumer.Add(fetches[i], tp, commitlog.TopicID(fetches[i].id), fetches[i].at.epoch)
		}
	}
	if s.cfg.Rate > 0 {
		size = int32(min(int64(size), s.cfg.Rate/lanes+1))
	}
	return size, alive
}

// fetch sends one Fetch request. After a small response it pauses, so that the broker does not respond to
// every produce request once more.
func (s *session) fetch(ctx context.Context, l *line, conn *peer.Line, consumer *fetcher.Consumer, req *kmsg.FetchRequest, pause time.Duration) error {
	resp, release, err := conn.Fetch(ctx, req)
	if err != nil {
		return err
	}
	size := 0
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			size += len(resp.Topics[i].Partitions[j].RecordBatches)
		}
	}
	l.behind = false
	consumer.Answer(resp, s.partitionFailed(l))
	release()
	// A fetch session leaves out the partitions whose batches did not fit.
	more, now := l.behind || size > int(req.MaxBytes/2), time.Now()
	if !more && resp.ThrottleMillis == 0 {
		s.locked(func() {
			for _, f := range l.fetches {
				f.drained(now)
			}
		})
	}
	if size == 0 || more {
		pause = 0
	}
	s.throttle.Take(now, int64(size))
	// The source's quotas expect a client to wait by itself (KIP-219).
	sleep(ctx, max(pause, s.throttle.Wait(now), min(time.Duration(resp.ThrottleMillis)*time.Millisecond, fetchTimeout)), nil)
	return nil
}

func (s *session) partitionFailed(l *line) func(commitlog.TopicPartition, error) {
	return func(tp commitlog.TopicPartition, err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch f := l.fetches[tp]; {
		case f == nil:
		case errors.Is(err, kerr.OffsetOutOfRange): // the fetcher asks for the source's offsets next
			f.fail(err, time.Now())
		default:
			s.abandon(f, err)
		}
	}
}
