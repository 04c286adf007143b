package main

// Members of the consumer protocol (KIP-848) that only send heartbeats, so that a thousand fit
// beside the broker. Like the Java client, each has its own connection, follows the broker's
// heartbeat interval, and acknowledges a new assignment at once.

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var warm = fs.Bool("warm", false, "members: take all steps without waiting for input, with frequent heartbeats")

// joinWindow is the time over which the members start. It equals the workload's heartbeat interval,
// so that their heartbeats are spread evenly.
const joinWindow = 2 * time.Second

type partitionID struct {
	topic [16]byte
	index int32
}

// lightGroup is what the members have been told.
type lightGroup struct {
	name   string
	topics []string

	mu      sync.Mutex
	owners  map[partitionID]int
	owned   map[int]map[partitionID]bool // by member
	epochs  map[int]int32
	revoked map[partitionID]bool // since the step began
	changed time.Time
}

// apply records a response. A nil assignment is unchanged.
func (g *lightGroup) apply(member int, epoch int32, a *kmsg.ConsumerGroupHeartbeatResponseAssignment) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if a == nil && g.epochs[member] == epoch {
		return
	}
	g.epochs[member], g.changed = epoch, time.Now()
	if a == nil {
		return
	}
	next := map[partitionID]bool{}
	for _, t := range a.Topics {
		for _, index := range t.Partitions {
			p := partitionID{t.TopicID, index}
			if owner, found := g.owners[p]; found && owner != member {
				die("partition %d is assigned to members %d and %d", index, owner, member)
			}
			next[p], g.owners[p] = true, member
		}
	}
	for p := range g.owned[member] {
		if !next[p] {
			delete(g.owners, p)
			g.revoked[p] = true
		}
	}
	g.owned[member] = next
}

// run is one member, which leaves when ctx ends.
func (g *lightGroup) run(ctx context.Context, member int, c *rc) {
	request := func(epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
		return &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: g.name, MemberID: fmt.Sprintf("%022x", uint64(member+1)*0x9e3779b97f4a7c15), MemberEpoch: epoch, RebalanceTimeoutMillis: -1,
		}
	}
	q := request(0)
	q.RebalanceTimeoutMillis, q.SubscribedTopicNames, q.Topics = 300_000, g.topics, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for {
		p := &kmsg.ConsumerGroupHeartbeatResponse{Version: 1}
		check(c.do(q, p))
		switch {
		case again(p.ErrorCode):
			time.Sleep(100 * time.Millisecond)
			continue
		case q.MemberEpoch < 0:
			return
		}
		q = request(p.MemberEpoch)
		if g.apply(member, p.MemberEpoch, p.Assignment); p.Assignment != nil {
			q.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
			for _, t := range p.Assignment.Topics {
				q.Topics = append(q.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
			}
			continue
		}
		interval := time.Duration(p.HeartbeatIntervalMillis) * time.Millisecond
		if *warm {
			interval /= 10
		}
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			q = request(-1)
			g.apply(member, -1, &kmsg.ConsumerGroupHeartbeatResponseAssignment{})
		}
	}
}

// stableAt returns the time of the last change, if that many members have the same epoch and an
// even share of all partitions.
func (g *lightGroup) stableAt(members int) (at time.Time, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	total := len(g.topics) * *parts
	ok = len(g.owners) == total
	for i := 0; ok && i < members; i++ {
		extra := len(g.owned[i]) - total/members
		ok = g.epochs[i] == g.epochs[0] && (extra == 0 || extra == 1)
	}
	return g.changed, ok
}

// rebalance calls join and waits until that many members are stable. Of the partitions that had an
// owner, moved have another one, and interrupted were revoked and then returned to the same one.
func (g *lightGroup) rebalance(members int, join func()) map[string]any {
	g.mu.Lock()
	before := maps.Clone(g.owners)
	clear(g.revoked)
	g.mu.Unlock()
	t0 := time.Now()
	join()
	at, ok := g.stableAt(members)
	for ; !ok; at, ok = g.stableAt(members) {
		if time.Sleep(10 * time.Millisecond); time.Since(t0) > *dur {
			die("group not stable in %v", *dur)
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	result := map[string]any{"members": members, "partitions": len(g.owners), "stable_s": at.Sub(t0).Seconds()}
	if len(before) > 0 {
		moved, interrupted := 0, 0
		for p, owner := range before {
			if g.owners[p] != owner {
				moved++
			} else if g.revoked[p] {
				interrupted++
			}
		}
		result["moved"], result["interrupted"] = moved, interrupted
	}
	return result
}

// confirmStable checks that the coordinator agrees with the members.
func (g *lightGroup) confirmStable(broker string, members int) {
	c, err := dial(broker)
	check(err)
	defer c.Close()
	p := &kmsg.ConsumerGroupDescribeResponse{Version: 1}
	check(c.do(&kmsg.ConsumerGroupDescribeRequest{Version: 1, Groups: []string{g.name}}, p))
	check(kerr.ErrorForCode(p.Groups[0].ErrorCode))
	if d := p.Groups[0]; d.State != "Stable" || len(d.Members) != members {
		die("the coordinator describes the group as %s with %d members", d.State, len(d.Members))
	}
}

// lightMembers takes four steps, each after a line of input and with a line of output: connect, -n
// members join, one more joins, all leave. -topic lists topics of -parts partitions each.
func lightMembers() {
	g := &lightGroup{
		name: fmt.Sprint("members-", os.Getpid()), topics: strings.Split(*topic, ","),
		owners: map[partitionID]int{}, owned: map[int]map[partitionID]bool{}, epochs: map[int]int32{}, revoked: map[partitionID]bool{},
	}
	input, window := bufio.NewScanner(os.Stdin), joinWindow
	if *warm {
		window /= 10
	}
	step := func(f func() map[string]any) {
		if !*warm && !input.Scan() {
			die("end of input")
		}
		used := cpu(syscall.RUSAGE_SELF)
		result := f()
		result["client_cpu_s"] = cpu(syscall.RUSAGE_SELF) - used
		check(json.NewEncoder(os.Stdout).Encode(result))
	}
	broker, conns := coordinator(0, g.name), make([]*rc, *n+1)
	ctx, leave := context.WithCancel(context.Background())
	defer leave()
	var running sync.WaitGroup
	step(func() map[string]any {
		for i := range conns {
			var err error
			conns[i], err = dial(broker)
			check(err)
		}
		return map[string]any{}
	})
	step(func() map[string]any {
		return g.rebalance(*n, func() {
			for i := range *n {
				running.Go(func() {
					time.Sleep(window * time.Duration(i) / time.Duration(*n))
					g.run(ctx, i, conns[i])
				})
			}
		})
	})
	step(func() map[string]any {
		return g.rebalance(*n+1, func() { running.Go(func() { g.run(ctx, *n, conns[*n]) }) })
	})
	step(func() map[string]any {
		g.confirmStable(broker, *n+1)
		leave()
		running.Wait()
		return map[string]any{}
	})
}
