package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/commitlog"
	"barnabas/broker/fetcher"
	"barnabas/broker/partition"
	"barnabas/internal/base/freeze"
	"barnabas/internal/mirrors"
)

// Requester has one request to the source in flight at a time. One goroutine calls it.
type Requester interface {
	// Next returns the next request. Without one, call it again after sleep or a wake-up. A negative
	// sleep means that the Requester has ended.
	Next() (req kmsg.Request, sleep time.Duration)
	// Answer delivers the response to the last request, or its error.
	Answer(resp kmsg.Response, err error)
}

// Config configures a Copier.
type Config struct {
	ClusterID string // of the source; another cluster at its address is not copied
	Lines     int    // connections to each of the source's brokers
	// Refresh is how often all leaders are looked up, since a replaced leader may go on responding.
	Refresh time.Duration
	// Fetch has the sizes and times of fetches, the logger and the clock. All of them must be set.
	Fetch fetcher.Config
	// Wake makes the caller call Copier.Next soon. OnLine makes it drive a new Line. Both run under the
	// Copier's lock, and must not block or call it.
	Wake   func()
	OnLine func(*Line)
}

// Copier copies the partitions of one mirror that this broker leads. As a Requester it sends Metadata
// requests, which may go to any broker of the source, in a version from 7 on that the caller sets.
type Copier struct {
	cfg Config

	// mu guards the fields below, those of all lines, and the progress of all replicas. It is not held
	// during disk I/O.
	mu        sync.Mutex
	replicas  map[commitlog.TopicPartition]*replica
	unlocated map[commitlog.TopicPartition]*replica // on no line
	lateStart map[commitlog.TopicPartition]*replica // the log start offset is below the source's
	lines     Lines
	requested []*replica // by the Metadata request in flight
	refreshAt time.Time
	loggedErr string
	closed    bool
}

// NewCopier returns a Copier without partitions.
func NewCopier(cfg Config) *Copier {
	type set = map[commitlog.TopicPartition]*replica
	c := &Copier{cfg: cfg, replicas: set{}, unlocated: set{}, lateStart: set{}}
	c.lines = Lines{Mu: &c.mu, Fetch: cfg.Fetch}
	return c
}

func (c *Copier) now() time.Time     { return c.cfg.Fetch.Now() }
func (c *Copier) log() *logrus.Entry { return c.cfg.Fetch.Log }

// Lead starts copying a partition whose topic is mirrors.Following in the leader's epoch.
func (c *Copier) Lead(l *partition.MirroredLeader) {
	r := &replica{tp: l.Log.TP(), leader: l, progress: progress{sourceEnd: -1, currentAt: l.Log.LastModified()}}
	r.begun = l.Log.EndOffset() > 0
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.replicas[r.tp]; old != nil {
		if old.leader.Epoch == l.Epoch && old.leader.Log == l.Log {
			return
		}
		c.removeLocked(old)
		if old.leader.Log == l.Log {
			r.progress = old.progress
		}
	}
	if !c.closed {
		c.replicas[r.tp], c.unlocated[r.tp] = r, r
		c.cfg.Wake()
	}
}

// Remove stops copying a partition, and returns how many are left.
func (c *Copier) Remove(tp commitlog.TopicPartition) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r := c.replicas[tp]; r != nil {
		c.removeLocked(r)
	}
	return len(c.replicas)
}

func (c *Copier) removeLocked(r *replica) {
	c.detachLocked(r)
	delete(c.replicas, r.tp)
	delete(c.unlocated, r.tp)
	delete(c.lateStart, r.tp)
}

// Close ends the Copier and its lines.
func (c *Copier) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	for _, r := range sorted(c.replicas) {
		c.removeLocked(r)
	}
	c.cfg.Wake()
}

func sorted(set map[commitlog.TopicPartition]*replica) []*replica {
	return slices.SortedFunc(maps.Values(set), func(a, b *replica) int { return a.tp.Compare(b.tp) })
}

// Next implements Requester.
func (c *Copier) Next() (kmsg.Request, time.Duration) {
	c.advanceStarts()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, -1
	}
	now, due := c.now(), c.unlocated
	refresh := !now.Before(c.refreshAt)
	if refresh {
		due, c.refreshAt = c.replicas, now.Add(c.cfg.Refresh)
	}
	sleep := c.refreshAt.Sub(now)
	if len(c.lateStart) > 0 {
		sleep = min(sleep, c.cfg.Fetch.MaxWait)
	}
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	c.requested = nil
	for _, r := range sorted(due) {
		if !refresh && r.retryAt.After(now) {
			sleep = min(sleep, r.retryAt.Sub(now))
			continue
		}
		if n := len(c.requested); n == 0 || c.requested[n-1].tp.Topic != r.tp.Topic {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &r.tp.Topic})
		}
		c.requested = append(c.requested, r)
	}
	if len(c.requested) == 0 {
		return nil, sleep
	}
	return req, 0
}

// advanceStarts follows log start offsets that were above the high watermark when they arrived. An
// idle partition gets no further response that would repeat them.
func (c *Copier) advanceStarts() {
	c.mu.Lock()
	late := sorted(c.lateStart)
	clear(c.lateStart)
	c.mu.Unlock()
	for _, r := range late {
		r.changing.Lock()
		c.followStart(r, false)
		r.changing.Unlock()
	}
}

// followStart raises a log's start offset, or has Next try again. The caller holds r.changing.
func (c *Copier) followStart(r *replica, wake bool) {
	log := r.leader.Log
	start := min(r.sourceStart, log.EndOffset())
	if start <= log.StartOffset() {
		return
	}
	err := r.leader.AdvanceStart(start)
	if errors.Is(err, partition.ErrStale) || start <= log.StartOffset() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.replicas[r.tp] != r {
		return
	}
	c.lateStart[r.tp] = r
	if len(c.lateStart) == 1 && wake {
		c.cfg.Wake()
	}
}

// Answer implements Requester.
func (c *Copier) Answer(response kmsg.Response, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var m metadata
	if resp, ok := response.(*kmsg.MetadataResponse); err == nil && ok {
		m, err = readMetadata(resp, c.cfg.ClusterID)
	}
	for _, r := range c.requested {
		if c.replicas[r.tp] != r {
			continue
		}
		at, notFound := m.locate(r.tp)
		if id := m.ids[r.tp.Topic]; r.isOtherTopic(id) {
			at, notFound = location{topicID: id}, nil // it may have fewer partitions
		}
		if err == nil {
			c.noteLookupLocked(r, m)
		}
		if failure := cmp.Or(err, notFound); failure == nil {
			c.placeLocked(r, at)
		} else if r.fetch == nil {
			c.retryLocked(r, failure)
		}
	}
	c.requested = nil
}

// noteLookupLocked notes whether the source has a partition's topic. A topic that the account may not
// describe has another error. A broker that has just started lists neither topics nor brokers.
func (c *Copier) noteLookupLocked(r *replica, m metadata) {
	absent := r.fetch == nil && m.hasBrokers && errors.Is(m.errors[r.tp.Topic], kerr.UnknownTopicOrPartition)
	if absent && !r.absent {
		c.log().WithField("partition", r.tp.String()).Info("The source no longer has the topic. The copy is kept")
	}
	r.absent = absent
	freeze.SetSourceDeleted(r.leader.Log, absent)
	if absent {
		r.stoppedLookups = 0
	} else if r.stop != nil {
		r.stoppedLookups++
	}
}

// placeLocked gives a partition to the line of its leader at the source, unless it must not be copied.
func (c *Copier) placeLocked(r *replica, at location) {
	latest, _ := r.leader.Log.LatestEpoch()
	switch id := r.leader.Topic.SourceID; {
	case r.isOtherTopic(at.topicID):
		c.stopLocked(r, at, mirrors.Stop{Cause: mirrors.SourceRecreated}, fmt.Sprintf("its topic id is %s, and was %s", at.topicID, id))
	case r.fetch != nil && (at == r.fetch.at || at.epoch < r.fetch.at.epoch):
	case r.stop != nil && at == r.stoppedAt:
		// Only another leader can have the records after all.
		r.retryAt = c.refreshAt
	case at.epoch >= r.leader.Epoch:
		c.retryLocked(r, errEpochTooHigh(at.epoch))
	case at.epoch < latest:
		c.retryLocked(r, fmt.Errorf("the source's leader epoch is %d, and the copy has records of epoch %d: its metadata is stale, "+
			"or the topic was recreated", at.epoch, latest))
	default:
		c.detachLocked(r)
		delete(c.unlocated, r.tp)
		lane := (crc32.ChecksumIEEE([]byte(r.tp.Topic)) + uint32(r.tp.Partition)) % uint32(c.cfg.Lines)
		r.fetch = &fetch{replica: r, copier: c, at: at}
		r.fetch.line = c.lines.AddLocked(r.tp, r.fetch, at.leader, int(lane), c.cfg.OnLine)
	}
}

func (r *replica) isOtherTopic(id commitlog.TopicID) bool {
	return r.leader.Topic.SourceID != "" && !id.IsZero() && id.String() != r.leader.Topic.SourceID
}

func errEpochTooHigh(epoch int32) error {
	return fmt.Errorf("waiting for the controller to raise the leader epoch above the source's %d", epoch)
}

// detachLocked takes a partition off its line.
func (c *Copier) detachLocked(r *replica) {
	if f := r.fetch; f != nil {
		r.currentAt, r.fetch = r.lastCurrent(), nil
		f.line.RemoveLocked(r.tp)
	}
	c.unlocated[r.tp] = r
}

// maxDoublings limits the backoff, which starts at a 16th of Fetch.Backoff, to twice that.
const maxDoublings = 5

// retryLocked looks a partition up again after a backoff. So no fetch follows an error unless the
// source's cluster id and the topic's id have been checked since.
func (c *Copier) retryLocked(r *replica, err error) {
	c.detachLocked(r)
	r.retryAt = c.now().Add(c.cfg.Fetch.Backoff >> 4 << min(r.failures, maxDoublings))
	r.failures++
	r.err = err.Error()
	c.cfg.Wake()
	// The first errors accompany every election at the source.
	if r.failures == maxDoublings && r.err != c.loggedErr && !r.absent {
		c.loggedErr = r.err
		c.log().WithField("partition", r.tp.String()).WithError(err).Warn("Cannot copy from the source; retrying")
	}
}

func (c *Copier) stopLocked(r *replica, at location, stop mirrors.Stop, detail string) {
	switch log := c.log().WithField("partition", r.tp.String()); {
	case r.stop != nil && r.stop.Cause == stop.Cause:
	case isFailbackTruncation(r.leader.Topic, &stop):
		log.Infof("Failing back: offsets from %d on are set aside next", stop.Realignment.To)
	case skips(&stop), stop.Cause == mirrors.SourceRecreated && r.leader.Topic.SourceID != "":
		log.Infof("Waiting for the controller (%s): %s", stop.Cause, detail)
	default:
		log.Errorf("Stopped copying (%s): %s. The copy is kept", stop.Cause, detail)
	}
	c.detachLocked(r)
	r.stop, r.stoppedAt, r.err, r.retryAt = &stop, at, detail, c.refreshAt
}

// location is where the source has a partition.
type location struct {
	topicID commitlog.TopicID
	leader  partition.Endpoint
	epoch   int32
}

// metadata is a Metadata response of the source, indexed.
type metadata struct {
	locations  map[commitlog.TopicPartition]location
	errors     map[string]error // by topic
	ids        map[string]commitlog.TopicID
	hasBrokers bool
}

func readMetadata(resp *kmsg.MetadataResponse, clusterID string) (metadata, error) {
	m := metadata{locations: map[commitlog.TopicPartition]location{}, errors: map[string]error{}, ids: map[string]commitlog.TopicID{},
		hasBrokers: len(resp.Brokers) > 0}
	if id := cmp.Or(resp.ClusterID, new("")); *id != clusterID {
		return m, fmt.Errorf("the source's cluster id is %q, and was %q when the mirror was created", *id, clusterID)
	}
	brokers := map[int32]partition.Endpoint{}
	for _, b := range resp.Brokers {
		brokers[b.NodeID] = partition.Endpoint{ID: b.NodeID, Host: b.Host, Port: b.Port}
	}
	for _, t := range resp.Topics {
		name := *cmp.Or(t.Topic, new(""))
		m.errors[name], m.ids[name] = kerr.ErrorForCode(t.ErrorCode), t.TopicID
		for _, p := range t.Partitions {
			if leader, live := brokers[p.Leader]; live {
				m.locations[commitlog.TopicPartition{Topic: name, Partition: p.Partition}] = location{t.TopicID, leader, p.LeaderEpoch}
			}
		}
	}
	return m, nil
}

var errNoLeader = errors.New("the partition has no leader at the source")

// locate returns an error for a missing topic too: absence does not show that it was deleted.
func (m metadata) locate(tp commitlog.TopicPartition) (location, error) {
	if at, found := m.locations[tp]; found {
		return at, nil
	}
	return location{}, cmp.Or(m.errors[tp.Topic], errNoLeader)
}
