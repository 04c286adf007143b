package sharegroups

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// playSeededMembers compares errors, epochs and subscriptions. The assignors break ties differently,
// so of the assignments it compares which partitions are covered and which members are idle.
func playSeededMembers(s *script, r *rand.Rand) {
	x, y, partitions := s.name+"-x", s.name+"-y", 1+r.IntN(7)
	s.createTopic(x, partitions)
	s.createTopic(y, 2)
	s.initialize(s.name+"-probe", partitions+2, x, y) // the coordinator knows the topics after this
	s.initialize(s.name, partitions+2, x, y)
	members := map[string]int32{}
	beat := func(req *kmsg.ShareGroupHeartbeatRequest) {
		s.same(s.peers[kafka].format(req), func(p *peer) string {
			resp := send[*kmsg.ShareGroupHeartbeatResponse](s.t, p.conn, req)
			if resp.MemberEpoch < 0 {
				delete(members, req.MemberID)
			} else if resp.ErrorCode == 0 {
				members[req.MemberID] = resp.MemberEpoch
			}
			return p.format(resp, "Assignment")
		})
	}
	for step := 1; step <= 80 && !s.t.Failed(); step++ {
		id := fmt.Sprint("m", r.IntN(6))
		epoch := members[id]
		beat(heartbeat(s.name, id, pick(r, epoch, epoch, epoch, epoch-1, epoch+1, 0, -1), pick(r, [][]string{nil, {x, y}, {y, x}, {x}, {y, "unknown"}}...)...))
		s.request(describeGroup(s.name), "Assignment")
		if step%8 != 0 {
			continue
		}
		for _, id := range slices.Sorted(maps.Keys(members)) {
			beat(heartbeat(s.name, id, members[id]))
		}
		s.same("assignments", func(p *peer) string {
			found := map[string]bool{}
			for _, m := range send[*kmsg.ShareGroupDescribeResponse](s.t, p.conn, describeGroup(s.name)).Groups[0].Members {
				for _, t := range m.Assignment.TopicPartitions {
					assert.Contains(s.t, m.SubscribedTopicNames, t.Topic, p)
					for _, index := range t.Partitions {
						found[m.MemberID], found[fmt.Sprint(t.Topic, index)] = true, true
					}
				}
			}
			return fmt.Sprint(found)
		})
	}
}

func randomFetch(r *rand.Rand) call {
	return call{
		MaxRecords: pick[int32](r, 1, 3, 10, 25, 500), BatchSize: pick[int32](r, 0, 1, 8, 500), MaxBytes: pick[int32](r, 0, 0, 0, 1, 900),
		Mode: int8(r.IntN(2)), Version: pick[int16](r, 1, 2, 2, 2),
	}
}

// randomAcks returns valid acknowledgements for most records of a consumer, which gives them up.
func (c *consumer) randomAcks(r *rand.Rand, types ...int8) (list []ack) {
	for offsets := slices.Sorted(maps.Keys(c.held[barnabas])); len(offsets) > 0; {
		n := 1
		for most := pick(r, 1, 4, 12, 500); n < min(most, len(offsets)) && offsets[n] == offsets[n-1]+1; {
			n++
		}
		run, kinds := offsets[:n], make([]int8, pick(r, 1, 1, n))
		if offsets = offsets[n:]; r.IntN(6) == 0 {
			continue
		}
		for i := range kinds {
			kinds[i] = pick(r, types...)
		}
		for i, offset := range run {
			if kinds[i%len(kinds)] != renew {
				delete(c.held[kafka], offset)
				delete(c.held[barnabas], offset)
			}
		}
		list = append(list, acks(run[0], run[n-1], kinds...)...)
	}
	return list
}

// acknowledgeSome reports whether it has changed the state of a record.
func (c *consumer) acknowledgeSome(r *rand.Rand) (changed bool) {
	held, req := len(c.held[barnabas]), call{Acknowledge: r.IntN(2) == 0, Renews: r.IntN(4) == 0}
	types := pick(r, []int8{release}, []int8{accept, release, release}, []int8{gap, accept, release, reject})
	if req.Renews {
		types = append(types, renew)
	}
	if req.Acks = c.randomAcks(r, types...); req.Acks != nil {
		require.NotContains(c.t, c.do(req), "Error")
	}
	return len(c.held[barnabas]) < held
}

// playSeededDelivery compares every acquired range and batch of three consumers on one partition.
func playSeededDelivery(s *script, r *rand.Rand, fewLocks bool) {
	s.createQueue(1, fmt.Sprint("share.delivery.count.limit=", 2+r.IntN(7)), "share.partition.max.record.locks=4000")
	if fewLocks {
		s.configure("share.partition.max.record.locks=100")
	}
	consumers := []*consumer{s.consumer("a"), s.consumer("b"), s.consumer("c")}
	for _, c := range consumers {
		s.produce(0, 1+r.IntN(20))
		c.take(randomFetch(r))
	}
	for step := 0; step < 300 && !s.t.Failed(); step++ {
		switch c, n := pick(r, consumers...), r.IntN(20); {
		case n < 3:
			s.produce(0, pick(r, 1, 2, 5, 16, 40))
		case n < 10:
			c.fetch(randomFetch(r))
		case n < 11 && !fewLocks:
			// A release, or locks that become free, would race with the fetch of the same request.
			req := randomFetch(r)
			req.Acks = c.randomAcks(r, accept, reject)
			c.fetch(req)
		case n < 12:
			c.do(call{Acknowledge: r.IntN(2) == 0, Epoch: new(pick[int32](r, 0, 1<<30))})
		case n < 13:
			if offset := s.offset(s.peers[barnabas], 0).StartOffset + r.Int64N(60); c.held[barnabas][offset] == 0 {
				s.expect("Error", c.do(call{Acknowledge: true, Acks: acks(offset, offset+r.Int64N(5), accept)}))
			}
		default:
			before := s.offset(s.peers[barnabas], 0).StartOffset
			if c.acknowledgeSome(r) {
				s.same("offsets", func(p *peer) string {
					row := s.offset(p, 0)
					if p.index == barnabas {
						row.StartOffset = before // Kafka's start offset trails by one write
					}
					return p.format(row)
				})
			}
		}
	}
	s.expect("#2", strings.Join(s.history, "\n"))
}

// playSeededTransactions interleaves the transactions of two producers with other records.
func playSeededTransactions(s *script, r *rand.Rand, committed bool) {
	s.createQueue(1)
	if committed {
		s.configure("share.isolation.level=read_committed")
	}
	s.produce(0, 1)
	a, producers := s.consumer("a"), []*producer{s.producer("1"), s.producer("2")}
	a.take(call{MaxRecords: 1})
	for step := 0; step < 50 && !s.t.Failed(); step++ {
		switch w, n := pick(r, producers...), r.IntN(10); {
		case n < 1:
			s.produce(0, 1+r.IntN(5))
		case n < 4:
			a.drain(randomFetch(r))
			// Kafka skips aborted records a few at a time. Only a later delivery shows that it is done.
			if a.acknowledgeSome(r) && (!committed || !producers[0].open && !producers[1].open) {
				s.request(describeOffsets(s.name, s.name, 0), "StartOffset")
			}
		case n < 8 && w.open:
			w.end(r.IntN(2) == 0)
		default:
			w.write(1 + r.IntN(8))
		}
	}
}

// playSeededStartOffset loads the stored state again and again, after resets and DeleteRecords too.
func playSeededStartOffset(s *script, r *rand.Rand) {
	s.createQueue(1)
	var logStart, end int64
	for round := 0; round < 12 && !s.t.Failed(); round++ {
		size := 2 + r.IntN(12)
		s.produce(0, size)
		delivered := end
		end += int64(size)
		switch n := r.IntN(4); {
		case n == 0 && logStart < delivered: // beyond that, the brokers differ: see playDeleteRecords
			logStart += 1 + r.Int64N(delivered-logStart)
			s.deleteRecords(logStart)
		case n == 1:
			s.request(alterOffset(s.name, s.name, 0, r.Int64N(end)))
			s.request(describeOffsets(s.name, ""))
		}
		a, req := s.consumer("a"), randomFetch(r)
		s.await("AcquiredRecords", func(p *peer) string { return a.acquire(p, req) })
		// Kafka's release at the end of a session would race with its next load.
		for a.drain(req); len(a.held[barnabas]) > 0 && !s.t.Failed(); {
			a.acknowledgeSome(r)
		}
		s.request(describeOffsets(s.name, ""), "StartOffset")
		a.disconnect()
	}
}
