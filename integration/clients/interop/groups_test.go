package interop

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// consumedOffsets are the records that the members of a group have seen.
type consumedOffsets struct {
	mu sync.Mutex
	at map[int32]map[int64]int
}

func (s *consumedOffsets) saw(partition int32, offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.at[partition] == nil {
		s.at[partition] = map[int64]int{}
	}
	s.at[partition][offset]++
}

// missing counts the records 0 to n-1 of each partition that no member has consumed.
func (s *consumedOffsets) missing(partitions int32, n int64) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	missing := 0
	for p := range partitions {
		for o := range n {
			if s.at[p][o] == 0 {
				missing++
			}
		}
	}
	return missing
}

func (s *consumedOffsets) duplicates() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, offsets := range s.at {
		for _, times := range offsets {
			n += times - 1
		}
	}
	return n
}

// groupFixture is a topic and a group of third-party consumers that share it.
type groupFixture struct {
	t          *testing.T
	bootstrap  string
	topic      string
	group      string
	partitions int32
	produced   int64 // records produced to each partition
	seen       *consumedOffsets
}

func newGroupFixture(t *testing.T, c *cluster.Cluster, name string, partitions int32, replicas int16) *groupFixture {
	s := &groupFixture{t: t, bootstrap: c.Bootstrap(), topic: name, group: "group-" + name, partitions: partitions, seen: &consumedOffsets{at: map[int32]map[int64]int{}}}
	s.withAdmin(func(ctx context.Context, adm *kadm.Client) {
		_, err := adm.CreateTopic(ctx, partitions, replicas, nil, name)
		require.NoError(t, err)
	})
	return s
}

// withAdmin calls a function with a new admin client, which has no cached coordinator.
func (s *groupFixture) withAdmin(request func(ctx context.Context, adm *kadm.Client)) {
	s.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.bootstrap, ",")...), kgo.MetadataMinAge(20*time.Millisecond), kgo.AlwaysRetryEOF())
	require.NoError(s.t, err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	request(ctx, kadm.NewClient(cl))
}

func (s *groupFixture) describe() (g kadm.DescribedGroup) {
	s.withAdmin(func(ctx context.Context, adm *kadm.Client) {
		described, err := adm.DescribeGroups(ctx, s.group)
		if g = described[s.group]; g.Err == nil {
			g.Err = err
		}
	})
	return g
}

// produceAndAwaitConsumed produces n records to each partition and waits until the group has
// consumed them.
func (s *groupFixture) produceAndAwaitConsumed(n int64) {
	s.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(s.bootstrap, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(s.topic), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(20*time.Millisecond), kgo.AlwaysRetryEOF())
	require.NoError(s.t, err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var records []*kgo.Record
	for p := range s.partitions {
		for range n {
			records = append(records, &kgo.Record{Partition: p, Value: []byte("v")})
		}
	}
	require.NoError(s.t, cl.ProduceSync(ctx, records...).FirstErr())
	s.produced += n
	cluster.Eventually(s.t, patience, func() string {
		if m := s.seen.missing(s.partitions, s.produced); m > 0 {
			return fmt.Sprintf("%d records are not seen", m)
		}
		return ""
	})
}

// awaitStableMembers waits until the group is stable, and its n members each have at least one
// partition and together have all.
func (s *groupFixture) awaitStableMembers(n int) {
	s.t.Helper()
	cluster.Eventually(s.t, patience, func() string {
		g := s.describe()
		owners := map[int32]string{}
		var idle []string
		for _, m := range g.Members {
			assigned, _ := m.Assigned.AsConsumer()
			before := len(owners)
			if assigned != nil {
				for _, t := range assigned.Topics {
					for _, p := range t.Partitions {
						assert.Empty(s.t, owners[p], "partition %d has two owners", p)
						owners[p] = m.MemberID
					}
				}
			}
			if len(owners) == before {
				idle = append(idle, m.ClientID)
			}
		}
		if g.State == "Stable" && len(g.Members) == n && len(owners) == int(s.partitions) && len(idle) == 0 {
			return ""
		}
		return fmt.Sprintf("group %s is %s with %d members (%d wanted) that have %d partitions: %v, %v has none; %v", s.group, g.State, len(g.Members), n, len(owners), owners, idle, g.Err)
	})
}

// awaitEmptyAndCommitted waits until all members have left, and then expects everything to be
// committed.
func (s *groupFixture) awaitEmptyAndCommitted() {
	s.t.Helper()
	cluster.Eventually(s.t, patience, func() string {
		if g := s.describe(); g.Err != nil || g.State != "Empty" {
			return fmt.Sprintf("group %s is %s: %v", s.group, g.State, g.Err)
		}
		return ""
	})
	var committed kadm.OffsetResponses
	s.withAdmin(func(ctx context.Context, adm *kadm.Client) {
		var err error
		committed, err = adm.FetchOffsets(ctx, s.group)
		require.NoError(s.t, err)
	})
	for p := range s.partitions {
		o, _ := committed.Lookup(s.topic, p)
		assert.Equal(s.t, s.produced, o.At, "committed offset of partition %d", p)
	}
}

// Two members of each kind of consumer share a topic. One joins later, and one leaves earlier.
func TestGroupMembersOfEveryKindShareATopic(t *testing.T) {
	t.Parallel()
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 1, map[string]string{"group.initial.rebalance.delay.ms": "0"})
	for _, name := range slices.Sorted(maps.Keys(memberKinds)) {
		t.Run(name, func(t *testing.T) {
			kind := memberKinds[name]
			if kind.needs != nil {
				kind.needs(t)
			}
			s := newGroupFixture(t, c, "share-"+name, 4, 1)
			one := kind.start(t, s)
			s.produceAndAwaitConsumed(100)
			two := kind.start(t, s)
			s.awaitStableMembers(2)
			s.produceAndAwaitConsumed(100)
			one()
			s.awaitStableMembers(1)
			s.produceAndAwaitConsumed(100)
			two()
			s.awaitEmptyAndCommitted()
			t.Logf("%d records were seen twice", s.seen.duplicates())
		})
	}
}

// Different clients share one group, with range as their common assignor. Any member may become the
// group leader, so each must be able to parse the others' subscriptions. That excludes sarama,
// kafka-go and franz-go, which fail on each other's subscriptions or on Java's.
func TestMembersOfSeveralKindsShareOneGroup(t *testing.T) {
	zk := zktest.Embedded(t)
	c := cluster.Start(t, zk.Addr(), 3, map[string]string{"group.initial.rebalance.delay.ms": "100"})
	s := newGroupFixture(t, c, "mixed", 16, 3)
	var stops []func()
	for _, name := range slices.Sorted(maps.Keys(memberKinds)) {
		if kind := memberKinds[name]; kind.alone {
			continue
		} else if kind.needs == nil || lane.Required() || t.Run("has "+name, kind.needs) {
			stops = append(stops, kind.start(t, s))
		}
	}
	require.Greater(t, len(stops), 1)
	s.awaitStableMembers(len(stops))
	s.produceAndAwaitConsumed(50)
	for len(stops) > 1 {
		stops[0]()
		stops = stops[1:]
		s.awaitStableMembers(len(stops))
		s.produceAndAwaitConsumed(20)
	}
	stops[0]()
	s.awaitEmptyAndCommitted()
}
