package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
)

// idleWorld is a fixture that leads a-0 with follower 2. It has a fake clock and one client's fetch
// session.
type idleWorld struct {
	*world
	now         time.Time
	replica     int32
	session     Session
	member      *SessionPartition
	fetchParams FetchPartition
	waiting     purgatory.List
}

const idleLag = 30 * time.Second

func newIdleWorld(t *testing.T, replica int32) *idleWorld {
	w := &idleWorld{world: newWorld(t), now: time.Unix(1000, 0), replica: replica}
	cfg := w.m.cfg
	cfg.Now, cfg.ReplicaLagTimeMax = func() time.Time { return w.now }, idleLag
	w.m.Close()
	w.m = NewDriven(cfg, w.logs, w.isr, w.fetchers).Manager
	w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}, 2: {}})
	w.lead([]int32{1, 2}, []int32{1, 2})
	w.now = w.now.Add(time.Minute) // skip the short waits at the start of a leader epoch
	w.fetchParams = FetchPartition{Topic: "a", MaxBytes: 1 << 20, CurrentLeaderEpoch: w.epoch, LastFetchedEpoch: None}
	w.member = w.session.Add(w.fetchParams)
	require.Len(t, <-w.next(0), 1)
	require.Empty(t, <-w.next(0), "it is idle")
	return w
}

// next sends the session's next fetch request. The fetch waits if minBytes is positive.
func (w *idleWorld) next(minBytes int32) <-chan []FetchResult {
	out := make(chan []FetchResult, 1)
	request, partitions := w.session.Begin(false, func(topicref.TopicID) string { return "" })
	w.m.Fetch(&FetchRequest{
		ReplicaID: w.replica, ReplicaEpoch: None, Version: 12, MinBytes: minBytes, MaxBytes: 1 << 20, MaxWait: time.Hour,
		Partitions: partitions, Session: request, Waiting: &w.waiting,
	}, func(results []FetchResult) {
		for i := range results {
			w.session.Settle(w.member, &results[i])
			results[i].Records.Release()
		}
		out <- results
	})
	return out
}

func (w *idleWorld) fetchFor(d time.Duration) {
	for end := w.now.Add(d); w.now.Before(end); {
		w.now = w.now.Add(time.Second)
		<-w.next(0)
	}
}

func (w *idleWorld) isrAfter(d time.Duration) []int32 {
	w.now = w.now.Add(d)
	w.m.shrinkISRs()
	return w.m.Partition("a", 0).Status().ISR
}

func TestAnIdleFollowerIsCaughtUpUntilItsLastFetch(t *testing.T) {
	w := newIdleWorld(t, 2)
	w.fetchFor(10 * idleLag)
	require.True(t, w.m.Partition("a", 0).LedAfter(w.now.Add(-time.Millisecond)))
	w.produceAndWait(1, batch(1, 10))
	require.Equal(t, []int32{1, 2}, w.isrAfter(idleLag))
	require.Equal(t, []int32{1}, w.isrAfter(time.Millisecond))
}

func TestASessionsFetchesCountOnlyForItsIdlePartitions(t *testing.T) {
	for name, end := range map[string]func(w *idleWorld){
		"forgotten": func(w *idleWorld) { w.session.Forget(w.member) },
		"in error": func(w *idleWorld) {
			w.fetchParams.CurrentLeaderEpoch++
			w.session.Update(w.member, w.fetchParams)
		},
		"in a new leader epoch": func(w *idleWorld) { w.lead([]int32{1, 2}, []int32{1, 2}) },
		"behind":                func(w *idleWorld) { w.produceAndWait(1, batch(1, 10)) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newIdleWorld(t, 2)
			w.fetchFor(idleLag)
			end(w)
			ended := w.now
			w.fetchFor(idleLag)
			require.Equal(t, name == "behind", w.m.Partition("a", 0).LedAfter(ended))
			w.produceAndWait(1, batch(1, 10))
			require.Equal(t, []int32{1, 2}, w.isrAfter(0))
			require.Equal(t, []int32{1}, w.isrAfter(time.Millisecond))
		})
	}
}

func TestAFetchOutsideTheSessionMakesThePartitionActive(t *testing.T) {
	w := newIdleWorld(t, 2)
	w.fetchAsFollower(2, 0)
	require.Len(t, <-w.next(0), 1)
	require.Empty(t, <-w.next(0))
}

func TestAChangeInAnIdlePartitionCompletesAWaitingSessionFetch(t *testing.T) {
	for name, change := range map[string]func(w *idleWorld){
		"records": func(w *idleWorld) {
			w.produceAndWait(1, batch(1, 10))
			w.fetchAsFollower(2, 1)
		},
		"another leader":    func(w *idleWorld) { w.follow([]int32{1, 2}) },
		"deletion":          func(w *idleWorld) { require.NoError(t, w.m.removeReplica(topicA, w.logs.Delete)) },
		"offline directory": func(w *idleWorld) { w.m.offlineDir(w.dir) },
	} {
		for _, replica := range []int32{2, ConsumerReplica} {
			w := newIdleWorld(t, replica)
			response := w.next(1)
			require.Empty(t, response, name)
			change(w)
			require.Len(t, response, 1, name)
			r := (<-response)[0]
			require.Equal(t, name == "records", r.Err == nil, name)
		}
	}
}

func TestAppendsToAnIdlePartitionAddUpToMinBytes(t *testing.T) {
	w := newIdleWorld(t, 2)
	size := int32(len(batch(1, 10)))
	response := w.next(3 * size)
	for range 3 {
		require.Empty(t, response)
		w.produceAndWait(1, batch(1, 10))
	}
	require.Len(t, response, 1)
}

func TestASupersededFetchDoesNotConsumeChangeReports(t *testing.T) {
	w := newIdleWorld(t, 2)
	overtaken, newest := w.next(1), w.next(1)
	w.produceAndWait(1, batch(1, 10))
	require.Empty(t, <-overtaken)
	require.Len(t, newest, 1)
	require.Len(t, <-newest, 1)
}

func TestAClosedSessionLeavesNoSubscriptionAndNoWait(t *testing.T) {
	w := newIdleWorld(t, 2)
	response := w.next(1)
	w.session.Close()
	require.Len(t, response, 1)
	p := w.m.Partition("a", 0)
	require.Empty(t, p.sessions.followers.parts)
	require.Nil(t, p.state.remotes[0].idleSessionFetchTime)
}

func TestTheLagCheckSkipsFullyReplicatedPartitions(t *testing.T) {
	w := newIdleWorld(t, 2)
	w.m.shrinkISRs()
	require.Empty(t, w.m.lagChecks.due)
	w.produceAndWait(1, batch(1, 10))
	w.m.shrinkISRs()
	require.Len(t, w.m.lagChecks.due, 1)
	w.fetchAsFollower(2, 1)
	w.m.shrinkISRs()
	require.Empty(t, w.m.lagChecks.due)
}

func TestFetchesOfAnIdlePartitionAreCounted(t *testing.T) {
	w := newIdleWorld(t, 2) // the setup sends two fetch requests
	w.fetchFor(5 * time.Second)
	response := w.next(1)
	w.produceAndWait(1, batch(1, 10))
	<-response
	w.fetchFor(time.Second)
	all, topics := w.m.Traffic()
	require.EqualValues(t, 9, all.Fetches)
	require.EqualValues(t, 9, topics["a"].Fetches)
}

// leaderSelector is a Selector that the package does not know.
type leaderSelector struct{}

func (leaderSelector) Select(_ Reader, leader int32, _ []ReplicaView) (int32, bool) {
	return leader, true
}

func TestAPartitionBecomesIdleOnlyIfAnotherReadWouldReturnTheSame(t *testing.T) {
	type fetch struct {
		replica int32
		rack    string
		params  FetchPartition
	}
	atEnd := FetchPartition{Topic: "a", TopicID: topicref.TopicID{1}, FetchOffset: 4, CurrentLeaderEpoch: None, LastFetchedEpoch: None}
	idles := func(f fetch, beforeSettle func(*drivenWorld, *Session, *SessionPartition)) bool {
		w := newTransactionWorld(t)
		var session Session
		member := session.Add(f.params)
		result := responseNow(t, w.fetch(func(r *FetchRequest) {
			r.ReplicaID = f.replica
			r.RackID = f.rack
			r.Session, r.Partitions = session.Begin(false, nil)
		}))
		result.Records.Release()
		result.Records = vfs.FileRange{} // as if a size limit had left them out
		if beforeSettle != nil {
			beforeSettle(w, &session, member)
		}
		session.Settle(member, &result)
		return member.idle
	}
	consumer := fetch{replica: ConsumerReplica, params: atEnd}
	require.True(t, idles(consumer, nil))
	behind, logEnd := atEnd, atEnd
	behind.FetchOffset = 3
	logEnd.FetchOffset = 5
	require.False(t, idles(fetch{replica: ConsumerReplica, params: behind}, nil), "records are left")
	require.True(t, idles(fetch{replica: 3, params: logEnd}, nil), "a follower that has joined the ISR")
	require.False(t, idles(fetch{replica: 3, params: logEnd}, func(w *drivenWorld, _ *Session, _ *SessionPartition) {
		w.replica().state.isr = []int32{1, 2}
	}), "a follower outside the ISR")

	for name, change := range map[string]func(*drivenWorld, *Session, *SessionPartition){
		"a new log start":     func(w *drivenWorld, _ *Session, _ *SessionPartition) { w.deleteBelow(1) },
		"a new leader epoch":  func(w *drivenWorld, _ *Session, _ *SessionPartition) { w.lead(everyReplica, everyReplica) },
		"another topic id":    func(_ *drivenWorld, _ *Session, p *SessionPartition) { p.params.TopicID = topicref.TopicID{2} },
		"an unknown selector": func(w *drivenWorld, _ *Session, _ *SessionPartition) { w.m.cfg.Selector = leaderSelector{} },
		"a closed session":    func(_ *drivenWorld, s *Session, _ *SessionPartition) { s.Close() },
	} {
		require.False(t, idles(consumer, change), name)
	}
	require.True(t, idles(consumer, func(w *drivenWorld, _ *Session, _ *SessionPartition) { w.m.cfg.Selector = nil }), "no selector")
	require.False(t, idles(fetch{replica: ConsumerReplica, rack: "d", params: atEnd}, func(w *drivenWorld, _ *Session, _ *SessionPartition) {
		w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}, 2: {Rack: "d"}})
	}), "a replica in its rack has come up")
}

func TestASessionEndsOnlyTheIdleStateOfItsOwnFollower(t *testing.T) {
	var p Partition
	first, second := &fetchTime{}, &fetchTime{}
	p.state.remotes = []remoteReplica{{idleSessionFetchTime: first}, {idleSessionFetchTime: second}}
	p.endIdle(first)
	require.Equal(t, []remoteReplica{{}, {idleSessionFetchTime: second}}, p.state.remotes)
}

func TestAPartitionSubscribesOnce(t *testing.T) {
	var list subscribers
	var member SessionPartition
	list.add(&member)
	list.add(&member)
	list.remove(&member)
	require.Empty(t, list.parts)
}

func TestWhichFetchesOfAFollowerMakeAnIdleConsumerReadAgain(t *testing.T) {
	for name, c := range map[string]struct {
		selector         Selector
		follower         int32
		offset, logStart int64
		reads            bool
	}{
		"nothing changes":         {selector: RackAware{}, follower: 3, offset: 1},
		"a new high watermark":    {follower: 2, offset: 5, reads: true},
		"a follower's end":        {follower: 3, offset: 2},
		"its end, for a selector": {selector: RackAware{}, follower: 3, offset: 2, reads: true},
		"its start, for one":      {selector: RackAware{}, follower: 3, offset: 1, logStart: 1, reads: true},
	} {
		w := newTransactionWorld(t)
		w.m.cfg.Selector = c.selector
		w.fetchAsFollower(3, 1)
		var session Session
		member := session.Add(FetchPartition{Topic: "a"})
		member.subscribe(w.replica(), false)
		p := w.replica()
		p.read(&partitionRead{now: w.now, client: fetchClient{bound: toLogEnd, follower: true}, first: true},
			&FetchRequest{ReplicaID: c.follower, ReplicaEpoch: None},
			&FetchPartition{FetchOffset: c.offset, LogStartOffset: c.logStart, CurrentLeaderEpoch: None, LastFetchedEpoch: None},
			&FetchResult{DivergingEpoch: None})
		require.Equal(t, c.reads, member.reported, name)
	}
}

func TestIdleConsumersOfAFollowerReadAgainWhenALeaderBecomesUnreachable(t *testing.T) {
	w := newDrivenWorld(t)
	w.follow(everyReplica)
	var session Session
	session.Add(FetchPartition{Topic: "a"}).subscribe(w.replica(), false)
	for _, step := range []struct {
		unreachable []int32
		reads       bool
	}{
		{unreachable: []int32{3}, reads: true},
		{unreachable: []int32{3}},
		{unreachable: []int32{2, 3}, reads: true},
		{},
	} {
		w.m.SetUnreachable(step.unreachable)
		require.Equal(t, step.reads, len(session.takeReported()) == 1, step.unreachable)
	}
}

// idleSession returns a consumer's session in which a-0 is idle.
func idleSession(t *testing.T) (*drivenWorld, *Session, *SessionPartition) {
	w := newTransactionWorld(t)
	session := &Session{}
	member := session.Add(FetchPartition{Topic: "a", FetchOffset: 4, MaxBytes: 1 << 20, CurrentLeaderEpoch: None, LastFetchedEpoch: None})
	result := responseNow(t, w.fetch(func(r *FetchRequest) { r.Session, r.Partitions = session.Begin(false, nil) }))
	session.Settle(member, &result)
	require.True(t, member.idle)
	return w, session, member
}

// A replica reports no change of an ACL.
func TestASessionReadsItsIdlePartitionsWhenAskedTo(t *testing.T) {
	_, session, _ := idleSession(t)
	request, toRead := session.Begin(false, nil)
	require.Empty(t, toRead)
	require.Equal(t, 1, request.Idle())
	_, toRead = session.Begin(true, nil)
	require.Len(t, toRead, 1)
}

func TestASessionListsEachPartitionOnceAndServesThoseWithRecordsLast(t *testing.T) {
	var session Session
	first := session.Add(FetchPartition{TopicID: topicref.TopicID{1}})
	session.Add(FetchPartition{Topic: "second"})
	forgotten := session.Add(FetchPartition{Topic: "forgotten"})
	order := func() (topics []string) {
		_, toRead := session.Begin(true, func(topicref.TopicID) string { return "first" })
		for _, p := range toRead {
			topics = append(topics, p.Topic)
		}
		return topics
	}
	session.Forget(forgotten)
	require.Equal(t, []string{"first", "second"}, order())
	session.Settle(first, &FetchResult{Records: vfs.FileRange{Length: 1}})
	require.Equal(t, []string{"second", "first"}, order())
}

func TestAPartitionWhoseResultSendsTheClientElsewhereStaysActive(t *testing.T) {
	for name, change := range map[string]func(*FetchResult){
		"an error":            func(r *FetchResult) { r.Err = kerr.OffsetOutOfRange },
		"a diverging epoch":   func(r *FetchResult) { r.DivergingEpoch = 0 },
		"a preferred replica": func(r *FetchResult) { r.PreferredReadReplica = 0 },
		"no replica":          func(r *FetchResult) { r.replica = nil },
	} {
		w, session, member := idleSession(t)
		result := responseNow(t, w.fetch(func(r *FetchRequest) { r.Session, r.Partitions = session.Begin(true, nil) }))
		change(&result)
		session.Settle(member, &result)
		require.False(t, member.idle, name)
	}
}

func TestASupersededRequestDoesNotCountAsAFetch(t *testing.T) {
	var session Session
	superseded, _ := session.Begin(false, nil)
	newest, _ := session.Begin(false, nil)
	follower := sessionReader{fetchClient: fetchClient{follower: true}}
	superseded.recordFetch(time.Unix(1, 0), follower)
	newest.recordFetch(time.Unix(1, 0), sessionReader{})
	require.Nil(t, session.lastFetchTime.Load())
}

func TestAWaitingFetchIgnoresPartitionsThatItDoesNotRead(t *testing.T) {
	w, session, _ := idleSession(t)
	waiting := w.fetch(func(r *FetchRequest) {
		r.MaxWait = time.Minute
		r.Session, _ = session.Begin(true, nil)
		r.Session.idle = 1
		r.Partitions = nil // an ACL has denied a-0
	})
	w.fetchAsFollower(2, 5)
	require.Empty(t, waiting)
}

func TestAWaitingFetchSeesAChangeFromBeforeItsWait(t *testing.T) {
	w, session, _ := idleSession(t)
	response := w.fetch(func(r *FetchRequest) {
		r.MaxWait = time.Minute
		r.Session, r.Partitions = session.Begin(false, nil)
		w.fetchAsFollower(2, 5)
	})
	require.EqualValues(t, 5, responseNow(t, response).HighWatermark)
}

func TestAFetchThatExpiresIncludesTheIdlePartitionsThatChanged(t *testing.T) {
	w, session, _ := idleSession(t)
	response := w.fetch(func(r *FetchRequest) {
		r.MaxWait = time.Minute
		r.Session, r.Partitions = session.Begin(false, nil)
	})
	w.deleteBelow(2)
	w.m.Close()
	require.EqualValues(t, 2, responseNow(t, response).LogStartOffset)
}

func TestRemovingOneSubscriberKeepsTheOthers(t *testing.T) {
	var list subscribers
	var session Session
	first, second, third := &SessionPartition{session: &session}, &SessionPartition{session: &session}, &SessionPartition{session: &session}
	for _, p := range []*SessionPartition{first, second, third} {
		list.add(p)
	}
	list.remove(first)
	list.remove(first)
	require.EqualValues(t, 2, list.count.Load())
	list.wake()
	require.ElementsMatch(t, []*SessionPartition{second, third}, session.takeReported())
	require.Zero(t, list.count.Load())
}

func TestWhatMakesAnIdleConsumerReadAgain(t *testing.T) {
	follow := func(w *drivenWorld) { w.follow(everyReplica) }
	move := func(w *drivenWorld) {
		require.NoError(t, w.moveTo("/b"))
		w.finishMove()
	}
	for name, c := range map[string]struct{ before, change func(*drivenWorld) }{
		"a truncation": {before: follow, change: func(w *drivenWorld) {
			_, err := w.replica().TruncateTo(w.epoch, 3)
			require.NoError(t, err)
		}},
		"a move":                {before: follow, change: move},
		"a deletion after that": {before: move, change: func(w *drivenWorld) { w.deleteBelow(1) }},
		"a deletion":            {before: follow, change: func(w *drivenWorld) { w.deleteBelow(1) }},
		"a new role":            {before: follow, change: follow},
		"a broker's restart":    {before: follow, change: func(w *drivenWorld) { w.m.SetAliveBrokers(map[int32]BrokerInfo{1: {}}) }},
		"a replaced leader":     {before: move, change: func(w *drivenWorld) { w.m.Leaderships()[0].Wake() }},
	} {
		w := newTransactionWorld(t)
		c.before(w)
		var session Session
		session.Add(FetchPartition{Topic: "a"}).subscribe(w.replica(), false)
		c.change(w)
		require.Len(t, session.takeReported(), 1, name)
	}
}

func TestASessionKeepsItsOtherPartitionsAndTheirNames(t *testing.T) {
	var session Session
	first, second := session.Add(FetchPartition{Topic: "first"}), session.Add(FetchPartition{Topic: "second"})
	third := session.Add(FetchPartition{Topic: "third"})
	session.Forget(first)
	require.ElementsMatch(t, []*SessionPartition{second, third}, session.mu.all)
	session.Update(second, FetchPartition{FetchOffset: 7})
	require.Equal(t, FetchPartition{Topic: "second", FetchOffset: 7}, second.params)
}
