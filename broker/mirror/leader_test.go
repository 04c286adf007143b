package mirror_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/mirror"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

func onMetadata(change func(*kmsg.MetadataResponse)) func(kmsg.Response) {
	return func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.MetadataResponse); ok {
			change(r)
		}
	}
}

func onFetch(change func(*kmsg.FetchResponseTopicPartition)) func(kmsg.Response) {
	return func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.FetchResponse); ok && len(r.Topics) > 0 {
			change(&r.Topics[0].Partitions[0])
		}
	}
}

func topicIsUnknown(r *kmsg.MetadataResponse) {
	r.Topics[0] = kmsg.MetadataResponseTopic{Topic: r.Topics[0].Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code}
}

func failing(key kmsg.Key) func(kmsg.Request) error {
	return func(req kmsg.Request) error {
		if req.Key() == key.Int16() {
			return errLost
		}
		return nil
	}
}

// requireLogged checks how each of the Copier's messages begins, with its level.
func (b *twoBrokers) requireLogged(want ...string) {
	b.t.Helper()
	var lines []string
	for _, e := range b.logged.AllEntries() {
		lines = append(lines, e.Level.String()+": "+e.Message)
	}
	require.Len(b.t, lines, len(want), lines)
	for i := range want {
		require.True(b.t, strings.HasPrefix(lines[i], want[i]), lines)
	}
}

func (b *twoBrokers) line() *mirror.Line { return b.requesters[len(b.requesters)-1].(*mirror.Line) }

func (b *twoBrokers) configureCopy(change func(*commitlog.Config)) {
	config := *b.copy.log().Config()
	change(&config)
	b.copy.log().SetConfig(config)
}

func TestAFailedLookupInterruptsNoFetch(t *testing.T) {
	for name, prepare := range map[string]func(*twoBrokers){
		"the request fails":    func(b *twoBrokers) { b.fail = failing(kmsg.Metadata) },
		"the topic is unknown": func(b *twoBrokers) { b.alter = onMetadata(topicIsUnknown) },
	} {
		b := newTwoBrokers(t, 13)
		b.copyOf("a")
		prepare(b)
		b.source.write("b")
		b.run()
		b.requireEqualLogs()
		assert.False(t, b.status().Absent, name)
		assert.Len(t, b.requesters, 2, name)
		b.requireLogged()
	}
}

func TestAPromotedCopyCountsRetentionFromTheArrivalAtTheSource(t *testing.T) {
	const day = 24 * time.Hour
	b := newTwoBrokers(t, 13)
	b.tellsArrivals = true
	b.source.write("from 1970")
	b.now = b.now.Add(3 * day)
	b.sendZnode()
	b.run()
	b.requireEqualLogs()
	b.promote()
	startAfter := func(d time.Duration) int64 {
		b.now = b.now.Add(d)
		b.copy.logs.Work(b.now)
		return b.copy.log().StartOffset()
	}
	assert.Zero(t, startAfter(3*day), "the default retention is 7 days")
	assert.EqualValues(t, 1, startAfter(2*day))
}

func TestAnotherClusterAtTheSourcesAddressIsNotCopied(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.alter = onMetadata(func(r *kmsg.MetadataResponse) { r.ClusterID = new("another") })
	b.source.write("a")
	b.sendZnode()
	b.run()
	assert.Zero(t, b.status().End)
	assert.Contains(t, b.status().Error, `cluster id is "another"`)
}

func TestAnErrorIsLoggedOnceIfItLasts(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.fail = failing(kmsg.Metadata)
	b.sendZnode()
	for range 4 {
		b.now = b.now.Add(time.Second)
		b.copier.Next()
		b.copier.Answer(nil, errLost)
	}
	b.requireLogged()
	b.run()
	b.sendZnode()
	b.run()
	b.requireLogged("warning: Cannot copy from the source; retrying")
}

func TestADeletedTopicIsLoggedOnceAndStaysAbsentDuringAnOutage(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.alter = onMetadata(topicIsUnknown)
	b.sendZnode()
	b.run()
	b.fail = failing(kmsg.Metadata)
	b.run()
	assert.True(t, b.status().Absent)
	b.requireLogged("info: The source no longer has the topic")
}

func TestLookupsBackOffUntilTheNextRefresh(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.sendZnode()
	var sleeps []time.Duration
	for range 8 {
		req, _ := b.copier.Next()
		require.NotNil(t, req)
		b.copier.Answer(nil, errLost)
		req, sleep := b.copier.Next()
		require.Nil(t, req)
		sleeps = append(sleeps, sleep.Truncate(time.Millisecond)/time.Millisecond)
		b.now = b.now.Add(sleep)
	}
	assert.Equal(t, []time.Duration{62, 125, 250, 500, 1000, 2000, 1062, 2000}, sleeps)
}

func TestAnIdleCopierLooksUpItsLeadersAtEachRefresh(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	assert.Equal(t, 4, b.requests[kmsg.Metadata])
	b.now = b.now.Add(time.Minute)
	req, _ := b.copier.Next()
	b.copier.Answer(b.respond(req), nil)
	b.source.deleteBelow(1)
	_, sleep := b.copier.Next()
	assert.Equal(t, 5*time.Second, sleep)
}

func TestOnlyAStopThatNeedsAnOperatorIsLoggedAsAnError(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a", "b")
	b.loseFrom(1)
	b.run()
	assert.False(t, b.status().Resolving)
	lines := len(b.requesters)
	b.run()
	assert.Len(t, b.requesters, lines, "the same leader is not asked again")
	b.source.lead(b.source.epoch+1, nil)
	b.run()
	assert.Len(t, b.requesters, lines+1, "another leader may have the records")
	b.source.id = topicref.TopicID{9}
	b.run()
	b.requireLogged("error: Stopped copying (source_truncated)", "info: Waiting for the controller (source_recreated)")

	b = newTwoBrokers(t, 13)
	b.copyOf("a")
	b.promote()
	b.source.write("late")
	b.copy.write("new")
	b.failBack()
	b.requireLogged("info: Failing back: offsets from 1 on are set aside next")
}

func TestAStopCountsAsResolvingForTwelveLookups(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	lookUp := func(times int) {
		for range times {
			b.now = b.now.Add(5 * time.Second)
			req, _ := b.copier.Next()
			resp := b.respond(req)
			b.alter(resp)
			b.copier.Answer(resp, nil)
		}
	}
	lookUp(3)
	b.source.id = topicref.TopicID{9}
	lookUp(12)
	assert.True(t, b.status().Resolving)
	lookUp(1)
	assert.False(t, b.status().Resolving)
	b.alter = onMetadata(topicIsUnknown)
	lookUp(1)
	assert.True(t, b.status().Resolving, "the count starts again with the next topic of this name")
}

func TestANewLeaderEpochKeepsTheProgressAndTheSameOneKeepsTheFetch(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.copier.Lead(b.copy.replicas.MirroredLeader(copiedTP))
	b.run()
	assert.Len(t, b.requesters, 2)

	b.copy.lead(b.copy.epoch+1, new(b.znode))
	assert.EqualValues(t, -1, b.status().SourceEnd, "the Copier has an earlier epoch")
	b.sendZnode()
	assert.EqualValues(t, 1, b.status().SourceEnd)

	epoch := b.copy.epoch
	b.copy = newReplicaHost(t, 2, b.clock)
	b.copy.epoch = epoch - 1
	b.sendZnode()
	assert.EqualValues(t, -1, b.status().SourceEnd, "another log has no progress")
	b.run()
	b.requireEqualLogs()
}

func TestAnEmptyCopyThatHadRecordsStopsForADeletionAfterARestart(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.source.deleteBelow(1)
	b.run()
	b.copier.Remove(copiedTP)
	b.source.write("missed", "b")
	b.source.deleteBelow(2)
	b.sendZnode()
	b.run()
	require.NotNil(t, b.status().Stop)
	assert.Equal(t, mirrorstate.SourceDeletedRecords, b.status().Stop.Cause)
}

func TestAFirstCopyMissesNothingAndASkipIsReportedForAnHour(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.source.write("a", "b")
	b.source.deleteBelow(1)
	b.copyOf()
	assert.Nil(t, b.status().Missed)

	b.source.write("c", "d", "e")
	b.source.deleteBelow(3)
	b.run()
	b.source.deleteBelow(4)
	b.realign()
	missed := b.status().Missed
	require.NotNil(t, missed)
	assert.EqualValues(t, 3, missed.Start)
	b.now = time.UnixMilli(missed.Time).Add(time.Hour)
	assert.Nil(t, b.status().Missed)
}

func TestNothingIsCopiedAfterARemovalOrClose(t *testing.T) {
	for name, end := range map[string]func(*mirror.Copier){
		"removed": func(c *mirror.Copier) { assert.Zero(t, c.Remove(copiedTP)) },
		"closed":  (*mirror.Copier).Close,
	} {
		b := newTwoBrokers(t, 13)
		b.copyOf("a")
		b.source.write("b")
		b.now = b.now.Add(time.Minute)
		lookup, _ := b.copier.Next()
		line := b.line()
		fetch, _ := line.Next()
		end(b.copier)
		line.Answer(b.respond(fetch), nil)
		b.copier.Answer(b.respond(lookup), nil)
		_, sleep := line.Next()
		assert.Negative(t, sleep, name)
		b.run()
		assert.EqualValues(t, 1, b.status().End, name)
		assert.Zero(t, b.copier.Remove(copiedTP), name)
	}
}

func TestAClosedCopierTakesNoPartition(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copier.Close()
	b.sendZnode()
	assert.Zero(t, b.copier.Remove(topicref.TopicPartition{Topic: "another"}))
	_, sleep := b.copier.Next()
	assert.Negative(t, sleep)
	var none *mirror.Copier
	assert.EqualValues(t, -1, none.Status(b.copy.replicas.MirroredLeader(copiedTP), b.now).SourceEnd)
}

func TestAFailedRequestEndsALineAndThePartitionGetsAnother(t *testing.T) {
	for name, prepare := range map[string]func(*twoBrokers){
		"connection lost": func(b *twoBrokers) { b.fail = failing(kmsg.Fetch) },
		"UNSUPPORTED_VERSION": func(b *twoBrokers) {
			b.alter = func(resp kmsg.Response) {
				if r, ok := resp.(*kmsg.ApiVersionsResponse); ok {
					r.ErrorCode = kerr.UnsupportedVersion.Code
				}
			}
		},
	} {
		b := newTwoBrokers(t, 13)
		b.source.write("a")
		prepare(b)
		b.sendZnode()
		b.run()
		assert.Contains(t, b.status().Error, name)
		assert.Greater(t, len(b.requesters), 2, name)
		b.fail = nil
		b.alter = func(kmsg.Response) {}
		b.run()
		b.requireEqualLogs()
	}
}

func TestPartitionsOfOneLeaderShareALineUntilTheLastLeaves(t *testing.T) {
	lines := mirror.Lines{Mu: &sync.Mutex{}}
	started, wakes := 0, 0
	start := func(l *mirror.Line) {
		started++
		l.Wake = func() { wakes++ }
	}
	first, second := topicref.TopicPartition{Topic: "a"}, topicref.TopicPartition{Topic: "b"}
	line := lines.AddLocked(first, nil, partition.Endpoint{ID: 1}, 0, start)
	assert.Same(t, line, lines.AddLocked(second, nil, partition.Endpoint{ID: 1}, 0, start))
	assert.Equal(t, 1, started)
	assert.Equal(t, 1, wakes)
	line.RemoveLocked(first)
	req, _ := line.Next()
	assert.IsType(t, &kmsg.ApiVersionsRequest{}, req)
	line.RemoveLocked(second)
	_, sleep := line.Next()
	assert.Negative(t, sleep)
}

func TestOnlyASuccessfulFetchKeepsAnIdleCopyCurrent(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.idleSessions = true
	b.copyOf("a")
	assert.Zero(t, b.status().BehindMs)
	b.alter = func(resp kmsg.Response) {
		if r, ok := resp.(*kmsg.FetchResponse); ok {
			r.ErrorCode = kerr.FetchSessionIDNotFound.Code
		}
	}
	b.run()
	assert.EqualValues(t, 20_000, b.status().BehindMs)
}

func TestACopyThatIsBehindOrFailsIsNotCurrent(t *testing.T) {
	for name, alter := range map[string]func(*kmsg.FetchResponseTopicPartition){
		"the source has more": func(p *kmsg.FetchResponseTopicPartition) { p.HighWatermark = 5 },
		"its fetches fail":    func(p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = kerr.OffsetOutOfRange.Code },
	} {
		b := newTwoBrokers(t, 13)
		b.copyOf("a")
		b.alter = onFetch(alter)
		b.run()
		assert.EqualValues(t, 20_000, b.status().BehindMs, name)
		assert.Len(t, b.requesters, 2, "%s: it stays on its line", name)
	}
}

func TestWhenACopyMayHaveMissedTombstones(t *testing.T) {
	for name, c := range map[string]struct {
		empty, notCompacted, noHole bool
		weekByDefault               bool
		behind                      time.Duration
		want                        bool
	}{
		"behind for longer than delete.retention.ms": {behind: time.Hour + time.Millisecond, want: true},
		"behind for longer than Kafka's default":     {behind: 25 * time.Hour, weekByDefault: true, want: true},
		"behind for less than any default":           {behind: 23 * time.Hour, weekByDefault: true},
		"behind for just that long":                  {behind: time.Hour},
		"no record was removed":                      {behind: 2 * time.Hour, noHole: true},
		"the topic is not compacted":                 {behind: 2 * time.Hour, notCompacted: true},
		"it has no older value":                      {behind: 2 * time.Hour, empty: true},
	} {
		b := newTwoBrokers(t, 13)
		b.copyOf()
		if !c.empty {
			b.source.write("old")
			b.run()
		}
		b.configureCopy(func(config *commitlog.Config) {
			config.CleanupCompact = !c.notCompacted
			config.DeleteRetentionMs = time.Hour.Milliseconds()
			if c.weekByDefault {
				config.DeleteRetentionMs, config.DeleteRetentionUnset = 7*commitlog.KafkaDeleteRetentionMs, true
			}
		})
		b.source.write("tombstone", "later")
		b.now = b.now.Add(c.behind)
		req, _ := b.line().Next()
		resp := b.respond(req)
		if !c.noHole {
			onFetch(func(p *kmsg.FetchResponseTopicPartition) { _, p.RecordBatches, _ = record.Next(p.RecordBatches) })(resp)
		}
		b.line().Answer(resp, nil)
		require.Equal(t, b.source.log().EndOffset(), b.status().End, name)
		assert.Equal(t, c.want, b.status().MissedTombstones, name)
	}
}

func TestADamagedOrPartialBatchIsNoSignOfARecreation(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"damaged": func(batches []byte) []byte { return append(batches[:len(batches)-1], 0xff) },
		"partial": func(batches []byte) []byte { return batches[:20] },
	} {
		b := newTwoBrokers(t, 11)
		b.copyOf("a", "b")
		b.alter = onFetch(func(p *kmsg.FetchResponseTopicPartition) {
			if len(p.RecordBatches) > 0 {
				p.RecordBatches = damage(p.RecordBatches)
			}
			p.LogStartOffset = 1
		})
		b.sendZnode()
		b.run()
		assert.Nil(t, b.status().Stop, name)
		assert.Zero(t, b.status().Start, "%s: nothing is deleted for a topic that was not compared", name)
		b.alter = func(kmsg.Response) {}
		b.run()
		b.requireEqualLogs()
	}
}

func TestTheLastBatchIsComparedUnlessFetchesNameTheStoredTopicID(t *testing.T) {
	for stored, wantCompared := range map[bool]bool{true: false, false: true} {
		b := newTwoBrokers(t, 13)
		if !stored {
			b.znode.SourceID = ""
		}
		b.copyOf("a")
		compared := false
		b.alter = onFetch(func(p *kmsg.FetchResponseTopicPartition) { compared = compared || len(p.RecordBatches) > 0 })
		b.sendZnode()
		b.run()
		assert.Equal(t, wantCompared, compared)
		b.requireEqualLogs()
	}
}

func TestTheSourceMayDeleteTheBatchThatIsAboutToBeCompared(t *testing.T) {
	b := newTwoBrokers(t, 11)
	b.copyOf("a")
	b.source.write("b")
	b.alter = onFetch(func(*kmsg.FetchResponseTopicPartition) { b.source.deleteBelow(1) })
	b.sendZnode()
	b.run()
	b.requireEqualLogs()
	b.requireLogged()
}

func TestALateStartOffsetIsRetriedSoon(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.source.write("a", "b")
	b.sendZnode(2)
	b.run()
	b.wakes = 0
	b.source.deleteBelow(1)
	req, _ := b.line().Next()
	b.line().Answer(b.respond(req), nil)
	assert.Equal(t, 1, b.wakes)
	b.now = b.now.Add(time.Minute)
	req, _ = b.copier.Next()
	b.copier.Answer(b.respond(req), nil)
	_, sleep := b.copier.Next()
	assert.Equal(t, time.Second, sleep)
	assert.Equal(t, 1, b.wakes, "the Copier does not wake itself")
	b.copy.followerHas(2)
	_, sleep = b.copier.Next()
	assert.Equal(t, 5*time.Second, sleep)
}

func TestOnlyOpenTransactionsAreCounted(t *testing.T) {
	b := newTwoBrokers(t, 13)
	require.NoError(t, b.source.produce(&record.Producer{ID: 8, Transactional: true}, "open").Err)
	require.NoError(t, b.source.produce(&record.Producer{ID: 7}, "idempotent").Err)
	b.copyOf()
	assert.Equal(t, 1, b.status().OpenTransactions)
}

func TestALeaderIsNotFetchedFromWhileItsEpochIsTooHighOrTooOld(t *testing.T) {
	for epoch, want := range map[int32]string{
		1000: "waiting for the controller to raise the leader epoch above the source's 1000",
		4:    "the source's leader epoch is 4, and the copy has records of epoch 5",
	} {
		b := newTwoBrokers(t, 13)
		b.source.lead(5, nil)
		b.copyOf("a")
		b.copier.Remove(copiedTP)
		b.copier.Lead(b.copy.replicas.MirroredLeader(copiedTP))
		b.alter = onMetadata(func(r *kmsg.MetadataResponse) { r.Topics[0].Partitions[0].LeaderEpoch = epoch })
		b.run()
		assert.Contains(t, b.status().Error, want)
		assert.Len(t, b.requesters, 2)
	}
}

func TestABatchWithTheCopysOwnEpochIsReported(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.source.write("b")
	b.alter = onFetch(func(p *kmsg.FetchResponseTopicPartition) { record.Batch(p.RecordBatches).SetPartitionLeaderEpoch(1000) })
	b.run()
	assert.Contains(t, b.status().Error, "waiting for the controller to raise the leader epoch")
}

// lookUpAtOnce requires that the Copier was woken, and has a request without any time passing.
func (b *twoBrokers) lookUpAtOnce() {
	b.t.Helper()
	require.Equal(b.t, 1, b.wakes)
	b.wakes = 0
	req, _ := b.copier.Next()
	require.NotNil(b.t, req)
	b.copier.Answer(b.respond(req), nil)
}

func TestAPartitionIsLookedUpWithoutWaitingForTheRefresh(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	old := b.line()
	b.wakes = 0
	b.sendZnode()
	_, sleep := old.Next()
	assert.Negative(t, sleep, "the line of the earlier leader epoch has ended")
	b.lookUpAtOnce()

	for range 2 {
		b.run()
		b.wakes = 0
		b.line().Next()
		b.line().Answer(nil, errLost)
		b.now = b.now.Add(time.Second / 16) // a successful fetch has reset the backoff
		b.lookUpAtOnce()
	}
	b.copier.Close()
	assert.Equal(t, 1, b.wakes)
}

func TestAPartitionLeavesTheLineOfAReplacedLeaderThatStillResponds(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	old := b.line()
	b.alter = onMetadata(func(r *kmsg.MetadataResponse) { r.Brokers[0].Host = "moved" })
	b.run()
	_, sleep := old.Next()
	assert.Negative(t, sleep)
	assert.Equal(t, "moved", b.line().Leader.Host)
}

func TestAnIdleCopyIsBehindOnlySinceItsLastFetch(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.idleSessions = true
	b.copyOf("a")
	b.fail = failing(kmsg.Fetch)
	b.run()
	assert.EqualValues(t, 20_000, b.status().BehindMs)

	b = newTwoBrokers(t, 13)
	b.idleSessions = true
	b.copyOf("a")
	b.idleSessions = false
	b.alter = onFetch(func(p *kmsg.FetchResponseTopicPartition) { p.HighWatermark = 5 })
	b.source.write("b")
	b.run()
	assert.EqualValues(t, 19_500, b.status().BehindMs, "the session's last fetch had no news")
}

func TestAStopEndsIfAnotherLeaderHasTheRecords(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a", "b")
	b.alter = onFetch(func(p *kmsg.FetchResponseTopicPartition) { p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = 0, 1 })
	b.run()
	require.NotNil(t, b.status().Stop)
	assert.Equal(t, "the source no longer has offsets 1 to 1", b.status().Error)
	b.alter = func(kmsg.Response) {}
	b.source.lead(1, nil)
	b.run()
	b.requireEqualLogs()
}

func TestTheLastBatchIsComparedOnlyOnce(t *testing.T) {
	b := newTwoBrokers(t, 11)
	b.copyOf("a")
	fetched := 0
	b.alter = onFetch(func(p *kmsg.FetchResponseTopicPartition) {
		if len(p.RecordBatches) > 0 {
			fetched++
		}
	})
	b.sendZnode()
	b.run()
	assert.Equal(t, 1, fetched)
}

func TestAComparisonIsGivenUpIfTheCopyDeletesItsLastBatch(t *testing.T) {
	b := newTwoBrokers(t, 11)
	b.copyOf("a")
	b.source.write("b")
	b.alter = onFetch(func(p *kmsg.FetchResponseTopicPartition) {
		if first, _, err := record.Next(p.RecordBatches); err == nil && first.BaseOffset() == 0 {
			b.copy.deleteBelow(1)
		}
	})
	b.sendZnode()
	b.run()
	assert.Nil(t, b.status().Stop)
	assert.EqualValues(t, 2, b.status().End)
}

func TestAResponseIsNotAppendedAtAnotherOffsetThanItWasFetchedFrom(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a", "b")
	b.source.write("c")
	req, _ := b.line().Next()
	require.NoError(t, b.copy.log().TruncateTo(1))
	b.line().Answer(b.respond(req), nil)
	assert.EqualValues(t, 1, b.status().End)
	assert.Equal(t, "fetched from offset 2, but the log end offset is 1", b.status().Error)
}

func TestAnErrorForAPartitionThatHasLeftItsLineIsIgnored(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	line := b.line()
	req, _ := line.Next()
	resp := b.respond(req)
	onFetch(func(p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = kerr.NotLeaderForPartition.Code })(resp)
	b.sendZnode()
	line.Answer(resp, nil)
	assert.Empty(t, b.status().Error)
}

func TestALineStopsFetchingAPartitionThatHasLeft(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	line := b.line()
	line.SinksLocked()[topicref.TopicPartition{Topic: "keeps the line open"}] = nil
	b.copier.Remove(copiedTP)
	req, sleep := line.Next()
	assert.Nil(t, req)
	assert.Equal(t, time.Second, sleep)
}

func TestSuccessiveSkipsAreReportedAsOne(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.source.write("b", "c", "d", "e", "f")
	b.source.deleteBelow(2)
	b.run()
	b.source.deleteBelow(3)
	b.alter = func(resp kmsg.Response) {
		if r, listed := resp.(*kmsg.ListOffsetsResponse); listed && r.Topics[0].Partitions[0].Offset == 3 {
			b.source.deleteBelow(5)
		}
	}
	b.realign()
	b.requireEqualLogs()
	missed := b.status().Missed
	assert.Equal(t, mirrorstate.Missed{Start: 2, From: 2, To: 5, BehindMs: missed.BehindMs, Time: missed.Time}, *missed)
}

func TestAFailbackFollowsADeletionOfRecordsThatItHasCopied(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.promote()
	b.copy.write("new")
	b.failBack()
	b.requireEqualLogs()
	b.source.deleteBelow(b.source.log().EndOffset())
	b.run()
	b.requireEqualLogs()
}

func TestAPausedCopyIsBehindSinceItsLastWrite(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	leader := b.copy.replicas.MirroredLeader(copiedTP)
	assert.EqualValues(t, 60_000, mirror.LogStatus(leader, leader.Log.LastModified().Add(time.Minute)).BehindMs)
}

func TestAnOffsetOutOfRangeIsShownWhileItIsRetried(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	req, _ := b.line().Next()
	resp := b.respond(req)
	onFetch(func(p *kmsg.FetchResponseTopicPartition) { p.ErrorCode = kerr.OffsetOutOfRange.Code })(resp)
	b.line().Answer(resp, nil)
	assert.Contains(t, b.status().Error, "OFFSET_OUT_OF_RANGE")
}

func TestALineWithARequestDoesNotSleep(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	req, sleep := b.line().Next()
	assert.NotNil(t, req)
	assert.Zero(t, sleep)
}

func TestARemovedPartitionIsNotLookedUp(t *testing.T) {
	b := newTwoBrokers(t, 13)
	b.copyOf("a")
	b.copier.Remove(copiedTP)
	req, _ := b.copier.Next()
	assert.Nil(t, req)
}
