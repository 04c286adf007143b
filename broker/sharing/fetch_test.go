package sharing

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
)

// withLeader runs a subtest in virtual time.
func withLeader(t *testing.T, name string, partitions int32, f func(*testing.T, *leader)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { f(t, newLeader(t, partitions)) })
	})
}

func TestAFetchVisitsOnlyThePartitionsThatItServesOrThatHaveChanged(t *testing.T) {
	const partitions = 200
	for name, limit := range map[string]func(*member){
		"a backlog, with a limit of records": func(*member) {},
		"a backlog, with a limit of bytes":   func(m *member) { m.MaxRecords, m.MaxBytes = 500, 100 },
	} {
		withLeader(t, name, partitions, func(t *testing.T, l *leader) {
			a := l.member("a")
			limit(a)
			a.visits.Store(0)
			for p := range int32(partitions) {
				l.produce(p)
			}
			for range partitions {
				require.Len(t, a.fetch(), 1)
			}
			require.Empty(t, a.fetch())
			assert.LessOrEqual(t, a.visits.Load(), int64(3*partitions))
		})
	}
	withLeader(t, "single records for two members", partitions, func(t *testing.T, l *leader) {
		const records = 20
		a, b := l.member("a"), l.member("b")
		require.Empty(t, a.fetch()) // a new member causes a write of each state, which wakes the others
		a.visits.Store(0)
		b.visits.Store(0)
		for p := range int32(records) {
			waiting := a.wait()
			l.produce(p)
			require.Len(t, outcome(<-waiting), 1)
			require.Empty(t, b.fetch())
		}
		assert.LessOrEqual(t, a.visits.Load()+b.visits.Load(), int64(4*records))
	})
}

// In each case, member a holds record 1:0 and the partition is at its lock limit. Member b has found
// nothing, and so has a member that then sends no further fetch.
func TestAMemberThatHasFoundNothingGetsWhatBecomesAvailable(t *testing.T) {
	acknowledge := func(kind int8) func(*leader, *member) {
		return func(l *leader, a *member) {
			a.MaxRecords = 0
			require.Empty(l.t, a.fetch(acknowledging(1, 0, kind)))
		}
	}
	for name, c := range map[string]struct {
		change func(l *leader, a *member)
		want   string
	}{
		"an append":        {func(l *leader, _ *member) { l.produce(2) }, "2:0"},
		"a release":        {acknowledge(delivery.Release), "1:0"},
		"a moved window":   {acknowledge(delivery.Accept), "1:1"},
		"an expired lock":  {func(*leader, *member) { time.Sleep(31 * time.Second) }, "1:0"},
		"a closed session": {func(_ *leader, a *member) { a.epoch = closeEpoch; a.fetch() }, "1:0"},
	} {
		for _, during := range []bool{false, true} {
			withLeader(t, fmt.Sprintf("%s, during a fetch: %t", name, during), 3, func(t *testing.T, l *leader) {
				a, b := atLockLimit(t, l)
				b.MaxWait = time.Hour
				var waiting <-chan Response
				if during {
					waiting = b.wait()
				}
				c.change(l, a)
				synctest.Wait()
				if !during {
					waiting = b.wait()
				}
				require.Len(t, waiting, 1, "the fetch is complete before its deadline")
				assert.Equal(t, []string{c.want}, outcome(<-waiting))
			})
		}
	}
	withLeader(t, "a higher lock limit", 3, func(t *testing.T, l *leader) {
		_, b := atLockLimit(t, l)
		l.configure(func(v *groupconfig.Values) { v.MaxLocks = 2 })
		assert.Equal(t, []string{"1:1"}, b.fetch())
	})
}

func atLockLimit(t *testing.T, l *leader) (a, b *member) {
	l.configure(func(v *groupconfig.Values) { v.MaxLocks = 1 })
	a, absent, b := l.member("a"), l.member("absent"), l.member("b")
	l.produce(1)
	l.produce(1)
	require.Equal(t, []string{"1:0"}, a.fetch())
	require.Empty(t, absent.fetch())
	require.Empty(t, b.fetch())
	return a, b
}

func TestAMemberThatAcknowledgesWaitsBehindTheOthers(t *testing.T) {
	withLeader(t, "release", 1, func(t *testing.T, l *leader) {
		a, b := l.member("a"), l.member("b")
		l.produce(0)
		require.Equal(t, []string{"0:0"}, a.fetch())
		require.Empty(t, a.fetch())
		waiting := b.wait()
		assert.Empty(t, a.fetch(acknowledging(0, 0, delivery.Release)))
		assert.Equal(t, []string{"0:0"}, outcome(<-waiting))
	})
}

func TestASessionNoticesChangesOfAPartitionWithoutRecords(t *testing.T) {
	withLeader(t, "ACLs", 1, func(t *testing.T, l *leader) {
		a := l.member("a")
		a.denied, a.access.ACLs = true, 1
		for range 2 {
			assert.Equal(t, []string{kerr.TopicAuthorizationFailed.Error()}, a.fetch())
		}
		l.produce(0)
		a.denied, a.access.ACLs = false, 2
		assert.Equal(t, []string{"0:0"}, a.fetch())
	})
	withLeader(t, "a closed queue", 2, func(t *testing.T, l *leader) {
		a := l.member("a")
		resign := func() {
			l.RolesChanged([]partition.Role{{TP: topicref.TopicPartition{Topic: "jobs"}}})
			synctest.Wait()
		}
		waiting := a.wait()
		resign()
		require.Len(t, waiting, 1)
		assert.Equal(t, []string{kerr.NotLeaderForPartition.Error()}, outcome(<-waiting))
		require.Empty(t, a.fetch())
		resign()
		l.produce(0)
		assert.Equal(t, []string{"0:0"}, a.fetch(), "the replica still leads, so the queue is loaded again")
	})
	withLeader(t, "forgotten and added again", 1, func(t *testing.T, l *leader) {
		a, id := l.member("a"), PartitionID{jobsID, 0}
		l.produce(0)
		a.Forgotten = []PartitionID{id}
		assert.Empty(t, a.fetch())
		a.Forgotten = nil
		assert.Equal(t, []string{"0:0"}, a.fetch(RequestPartition{PartitionID: id}))
	})
}

func TestAFetchCountsForTheStatusOfAPartitionThatItDoesNotVisit(t *testing.T) {
	withLeader(t, "idle time", 1, func(t *testing.T, l *leader) {
		status := func() *sharestate.Status {
			return l.inspect(&sharestate.Operation{Key: sharestate.Key{Group: "workers", TopicID: jobsID}}).Status
		}
		l.RolesChanged([]partition.Role{{TP: topicref.TopicPartition{Topic: "jobs"}, Leader: true}})
		a := l.member("a")
		time.Sleep(time.Minute)
		assert.EqualValues(t, 60_000, status().IdleMs)
		assert.Zero(t, status().Fetches)
		waiting := a.wait()
		assert.Zero(t, status().IdleMs)
		assert.Equal(t, 1, status().Fetches)
		<-waiting
		time.Sleep(time.Second)
		l.Disconnected(a.conn.ID)
		synctest.Wait()
		assert.EqualValues(t, 1000, status().IdleMs)
	})
}

// Members fetch, release and replace their own fetches while records arrive. No lock expires and no
// fetch times out, so a lost wake-up leaves a record undelivered.
func TestConcurrentMembersGetEveryRecord(t *testing.T) {
	const partitions, members, records = 5, 4, 300
	for seed := range uint64(10) {
		withLeader(t, fmt.Sprint(seed), partitions, func(t *testing.T, l *leader) {
			l.configure(func(v *groupconfig.Values) { v.MaxLocks, v.DeliveryLimit = 3, 1000 })
			var all []*member
			for i := range members {
				all = append(all, l.member(fmt.Sprint(i)))
			}
			var accepted atomic.Int64
			var running sync.WaitGroup
			for i, m := range all {
				running.Go(func() { m.work(rand.New(rand.NewPCG(seed, uint64(i))), &accepted) })
			}
			random := rand.New(rand.NewPCG(seed, members))
			for produced := range int64(records) {
				l.produce(random.Int32N(partitions))
				if random.IntN(10) == 0 || produced == records-1 {
					synctest.Wait()
					assert.Equal(t, produced+1, accepted.Load())
				}
			}
			l.Disconnected(0)
			running.Wait()
		})
	}
}

// work accepts or releases records until its session ends.
func (m *member) work(random *rand.Rand, accepted *atomic.Int64) {
	var acks []RequestPartition
	for {
		m.MaxRecords, m.MaxWait = 1+random.Int64N(3), time.Hour*time.Duration(random.IntN(2))
		if len(acks) > 0 {
			m.MaxWait = 0 // the member must not wait while it may hold locks
		}
		first := m.start(acks...)
		responses := []<-chan Response{first}
		if random.IntN(5) == 0 {
			m.MaxWait = 0
			responses = append(responses, m.start())
		}
		acks = nil
		for _, done := range responses {
			r := <-done
			if r.Err != nil {
				return
			}
			for _, p := range r.Partitions {
				for _, a := range p.Acquired {
					for offset := a.First; offset <= a.Last; offset++ {
						if random.IntN(4) == 0 {
							acks = append(acks, acknowledging(p.Index, offset, delivery.Release))
						} else {
							acks = append(acks, acknowledging(p.Index, offset, delivery.Accept))
							accepted.Add(1)
						}
					}
				}
			}
		}
	}
}

func TestARequestBeyondTheSessionLimitAddsNoPartition(t *testing.T) {
	withLeader(t, "limit", 2, func(t *testing.T, l *leader) {
		a := &member{leader: l, FetchOptions: FetchOptions{Request: delivery.Request{Member: "a", MaxRecords: 1}, MaxWait: time.Second, MaxBytes: 1 << 20}}
		first, second := RequestPartition{PartitionID: PartitionID{jobsID, 0}}, RequestPartition{PartitionID: PartitionID{jobsID, 1}}
		require.Empty(t, a.fetch(first))
		l.produce(1)

		tooMany := []RequestPartition{first, second}
		for index := range int32(maxSessionPartitions - 1) {
			tooMany = append(tooMany, RequestPartition{PartitionID: PartitionID{Index: index}})
		}
		require.ErrorIs(t, (<-a.start(tooMany...)).Err, kerr.InvalidRequest)
		_, partitions, _ := l.Sizes()
		assert.Equal(t, 1, partitions)
		assert.Empty(t, a.fetch())
		assert.Equal(t, []string{"1:0"}, a.fetch(second), "the session can still add the partition")
	})
}
