package mirror

// This file has the connections to a source's leaders, for mirrors and for backups.

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/fetcher"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/apis"
)

// Sink takes the batches of a partition from one leader of the source.
type Sink interface {
	fetcher.Replica
	// Begin precedes the first fetch, and returns the source's topic id and leader epoch. byID tells whether
	// fetches name the topic by that id.
	Begin(byID bool) (topicref.TopicID, int32)
	// FailLocked gets each error. Unless the line retries it, the Sink must leave the line.
	FailLocked(err error, retried bool)
}

// Lines is the connections of one mirror or backup.
type Lines struct {
	// Mu is the owner's lock. It guards all lines, and is held for the methods whose names end in Locked.
	Mu    sync.Locker
	Fetch fetcher.Config
	open  map[lineKey]*Line
}

type lineKey struct {
	leader partition.Endpoint
	index  int // among the lines to that leader
}

// AddLocked puts a partition on the line (connection) with an index among those to a leader, and
// returns that line. If there is none yet, it creates one and passes it to start.
func (ls *Lines) AddLocked(tp topicref.TopicPartition, to Sink, leader partition.Endpoint, index int, start func(*Line)) *Line {
	key := lineKey{leader, index}
	if ls.open == nil {
		ls.open = map[lineKey]*Line{}
	}
	l := ls.open[key]
	if l == nil {
		l = &Line{Leader: leader, all: ls, key: key, sinks: map[topicref.TopicPartition]Sink{}}
		ls.open[key] = l
		start(l)
	}
	l.sinks[tp] = to
	l.noteChangeLocked(tp)
	return l
}

// Line is the Requester for one connection to one broker of the source. It sets its requests'
// versions. It ends at the first failed request, and when it has no partitions left.
type Line struct {
	// Leader is the broker to connect to.
	Leader partition.Endpoint
	// Wake, if set, makes the caller call Next soon. Set it when the line starts. It must not block.
	Wake func()

	all      *Lines
	key      lineKey
	consumer *fetcher.Consumer // nil before the ApiVersions response; used without the lock
	// sentAt is the time of the last request, and is used without the lock. A response shows the
	// source as of that time at least. Its arrival shows nothing, since the link may have stalled.
	sentAt time.Time

	sinks   map[topicref.TopicPartition]Sink
	changed []topicref.TopicPartition // added to or removed from sinks since the last Next
	// confirmedAt is the sentAt of the last fetch without a top-level error.
	confirmedAt time.Time
}

// RemoveLocked takes a partition off the line. A line without partitions ends at its next call of Next.
func (l *Line) RemoveLocked(tp topicref.TopicPartition) {
	delete(l.sinks, tp)
	if len(l.sinks) == 0 {
		delete(l.all.open, l.key)
	}
	l.noteChangeLocked(tp)
}

// SinksLocked returns the line's partitions. The caller must not change the map.
func (l *Line) SinksLocked() map[topicref.TopicPartition]Sink { return l.sinks }

// noteChangeLocked records that a partition was added or removed, for Next to apply. The first change
// since the last Next wakes the line's caller.
func (l *Line) noteChangeLocked(tp topicref.TopicPartition) {
	l.changed = append(l.changed, tp)
	if len(l.changed) == 1 && l.Wake != nil {
		l.Wake()
	}
}

// Next implements Requester. A line's first request is ApiVersions. Afterwards it tells its consumer
// of the partitions that were added or removed, and returns the consumer's next request. It returns
// a negative sleep once the line has no partitions left.
func (l *Line) Next() (kmsg.Request, time.Duration) {
	l.all.Mu.Lock()
	if l.all.open[l.key] != l {
		l.all.Mu.Unlock()
		return nil, -1
	}
	if l.consumer == nil {
		l.all.Mu.Unlock()
		return kmsg.NewPtrApiVersionsRequest(), 0
	}
	changed := l.changed
	sinks := make([]Sink, len(changed)) // nil for a partition that was removed
	for i, tp := range changed {
		sinks[i] = l.sinks[tp]
	}
	l.changed = nil
	l.all.Mu.Unlock()
	for i, tp := range changed {
		l.consumer.Remove(tp)
		if sinks[i] != nil {
			id, epoch := sinks[i].Begin(l.consumer.NamesTopicsByID())
			l.consumer.Add(sinks[i], tp, id, epoch)
		}
	}
	l.sentAt = l.all.Fetch.Now()
	req, sleep := l.consumer.Next()
	if sleep < 0 { // the consumer has nothing to wait for, but the line has not ended
		sleep = l.all.Fetch.MaxWait
	}
	return req, sleep
}

// Answer implements Requester. It passes the fetched batches to the sinks, and keeps no reference to
// them. A failed request fails all of the line's partitions, which then leave it.
func (l *Line) Answer(response kmsg.Response, err error) {
	if err == nil {
		err = l.deliver(response)
	}
	l.all.Mu.Lock()
	defer l.all.Mu.Unlock()
	if err != nil {
		for _, tp := range slices.SortedFunc(maps.Keys(l.sinks), topicref.TopicPartition.Compare) {
			l.sinks[tp].FailLocked(err, false)
		}
		return
	}
	if fetched, ok := response.(*kmsg.FetchResponse); ok && fetched.ErrorCode == 0 {
		l.confirmedAt = l.sentAt
	}
}

// deliver creates the line's consumer from an ApiVersions response, and passes any other response to
// that consumer. It fails only for ApiVersions, if that has an error or no usable versions.
func (l *Line) deliver(response kmsg.Response) error {
	versions, isAPIVersions := response.(*kmsg.ApiVersionsResponse)
	if !isAPIVersions {
		l.consumer.Answer(response, l.partitionFailed)
		return nil
	}
	err := kerr.ErrorForCode(versions.ErrorCode)
	if err != nil {
		return err
	}
	l.consumer, err = fetcher.NewConsumer(l.all.Fetch, l.Leader, apis.ServedBy(versions))
	return err
}

// partitionFailed passes the error of one partition to its sink, if that is still on the line. Only
// OFFSET_OUT_OF_RANGE is retried on the line, where the fetcher asks for the source's offsets next.
func (l *Line) partitionFailed(tp topicref.TopicPartition, err error) {
	l.all.Mu.Lock()
	defer l.all.Mu.Unlock()
	if sink := l.sinks[tp]; sink != nil {
		retried := errors.Is(err, kerr.OffsetOutOfRange)
		sink.FailLocked(err, retried)
	}
}
