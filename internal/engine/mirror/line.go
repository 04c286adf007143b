package mirror

import (
	"errors"
	"hash/crc32"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/commitlog"
	"barnabas/broker/fetcher"
	"barnabas/broker/partition"
	"barnabas/internal/base/ibp"
)

type lineKey struct {
	leader partition.Endpoint
	number int
}

// Line is the Requester for one connection to one broker of the source. It sets its requests'
// versions. It ends at the first failed request, and when it has no partitions left.
type Line struct {
	// Leader is the broker to connect to.
	Leader partition.Endpoint
	// Wake, if set, makes the caller call Next soon. Set it in Config.OnLine; the same rules apply.
	Wake func()

	c        *Copier
	key      lineKey
	consumer *fetcher.Consumer // nil before the ApiVersions response; used without the lock

	fetches     map[commitlog.TopicPartition]*fetch
	changed     []commitlog.TopicPartition // added to or removed from fetches since the last Next
	respondedAt time.Time                  // of the last fetch without a top-level error
}

func (c *Copier) lineLocked(tp commitlog.TopicPartition, leader partition.Endpoint) *Line {
	k := lineKey{leader, int((crc32.ChecksumIEEE([]byte(tp.Topic)) + uint32(tp.Partition)) % uint32(c.cfg.Lines))}
	if c.lines[k] == nil {
		c.lines[k] = &Line{Leader: leader, c: c, key: k, fetches: map[commitlog.TopicPartition]*fetch{}}
		c.cfg.OnLine(c.lines[k])
	}
	return c.lines[k]
}

func (l *Line) addLocked(r *replica, at location) {
	r.fetch = &fetch{replica: r, line: l, at: at}
	l.fetches[r.tp] = r.fetch
	l.noteChangeLocked(r.tp)
}

func (l *Line) removeLocked(tp commitlog.TopicPartition) {
	if delete(l.fetches, tp); len(l.fetches) == 0 {
		delete(l.c.lines, l.key)
	}
	l.noteChangeLocked(tp)
}

func (l *Line) noteChangeLocked(tp commitlog.TopicPartition) {
	if l.changed = append(l.changed, tp); len(l.changed) == 1 && l.Wake != nil {
		l.Wake()
	}
}

// Next implements Requester.
func (l *Line) Next() (kmsg.Request, time.Duration) {
	l.c.mu.Lock()
	if l.c.lines[l.key] != l {
		l.c.mu.Unlock()
		return nil, -1
	}
	if l.consumer == nil {
		l.c.mu.Unlock()
		return kmsg.NewPtrApiVersionsRequest(), 0
	}
	changed, fetches := l.changed, make([]*fetch, len(l.changed))
	for i, tp := range changed {
		fetches[i] = l.fetches[tp]
	}
	l.changed = nil
	l.c.mu.Unlock()
	for i, tp := range changed {
		l.consumer.Remove(tp)
		if f := fetches[i]; f != nil {
			f.mustCompare = f.leader.Topic.SourceID == "" || !l.consumer.NamesTopicsByID()
			l.consumer.Add(f, tp, f.at.topicID, f.at.epoch)
		}
	}
	req, sleep := l.consumer.Next()
	if sleep < 0 {
		sleep = l.c.cfg.Fetch.MaxWait
	}
	return req, sleep
}

// Answer implements Requester. It appends the fetched batches, and keeps no reference to them.
func (l *Line) Answer(response kmsg.Response, err error) {
	c := l.c
	if apis, ok := response.(*kmsg.ApiVersionsResponse); ok && err == nil {
		if err = kerr.ErrorForCode(apis.ErrorCode); err == nil {
			l.consumer, err = fetcher.NewConsumer(c.cfg.Fetch, l.Leader, ibp.Served(apis))
		}
	} else if err == nil {
		l.consumer.Answer(response, l.partitionFailed)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if fetched, ok := response.(*kmsg.FetchResponse); ok && err == nil && fetched.ErrorCode == 0 {
		l.respondedAt = c.now()
	}
	if err != nil {
		for _, tp := range slices.SortedFunc(maps.Keys(l.fetches), commitlog.TopicPartition.Compare) {
			c.retryLocked(l.fetches[tp].replica, err)
		}
	}
}

func (l *Line) partitionFailed(tp commitlog.TopicPartition, err error) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	switch f := l.fetches[tp]; {
	case f == nil:
	case errors.Is(err, kerr.OffsetOutOfRange): // the fetcher asks for the source's offsets next
		f.err, f.responded = err.Error(), false
	default:
		l.c.retryLocked(f.replica, err)
	}
}
