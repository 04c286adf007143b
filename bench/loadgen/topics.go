package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Topics made and moved, and waiting until a cluster has them as they were asked for.

func replicas() (r []int32) {
	for _, s := range strings.Split(*assign, ",") {
		i, err := strconv.Atoi(s)
		check(err)
		r = append(r, int32(i))
	}
	return r
}

// create makes a topic and waits until every partition has a leader and a full ISR.
func create() {
	q := kmsg.NewPtrCreateTopicsRequest()
	q.TimeoutMillis = 120000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = *topic, int32(*parts), int16(*rf)
	if *assign != "" {
		t.NumPartitions, t.ReplicationFactor = -1, -1
		for i := 0; i < *parts; i++ {
			t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: replicas()})
		}
		*rf = len(replicas())
	}
	for name, value := range settings() {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	q.Topics = append(q.Topics, t)
	cl := client(kgo.RequestTimeoutOverhead(150 * time.Second))
	defer cl.Close()
	t0 := time.Now()
	p, err := q.RequestWith(context.Background(), cl)
	check(err)
	check(kerr.ErrorForCode(p.Topics[0].ErrorCode))
	answered := time.Since(t0)
	m := await()
	m["create_s"], m["ready_s"] = answered.Seconds(), time.Since(t0).Seconds()
	out(m)
}

// await polls Metadata until the cluster is as asked for, in the view of every broker.
func await() map[string]any {
	for end := time.Now().Add(*dur); time.Now().Before(end); time.Sleep(3 * time.Millisecond) {
		m, err := metadata(*addr, *topic)
		if err != nil || len(m.Brokers) < *nb || m.ControllerID < 0 || !whole(m) {
			continue
		}
		ok, led := true, map[int32]int{}
		for _, b := range m.Brokers {
			if a := fmt.Sprintf("%s:%d", b.Host, b.Port); ok && *topic != "" && a != *addr {
				m2, err := metadata(a, *topic)
				ok = err == nil && whole(m2)
			}
		}
		if ok && *probe {
			l := leaders(*addr, *topic)
			for _, i := range []int{0, len(l) / 2, len(l) - 1} {
				ok = ok && acknowledges(l[i], int32(i), 1)
			}
		}
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				led[p.Leader]++
			}
		}
		if ok {
			return map[string]any{"wait_s": time.Since(start).Seconds(), "controller": m.ControllerID, "leads": led}
		}
	}
	die("cluster not ready in %v", *dur)
	return nil
}

// whole tells whether each partition of the topic has a leader and a full ISR.
func whole(m *kmsg.MetadataResponse) bool {
	if *topic == "" {
		return true
	}
	ok := len(m.Topics) == 1 && m.Topics[0].ErrorCode == 0 && len(m.Topics[0].Partitions) == *parts
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			ok = ok && p.Leader >= 0 && p.ErrorCode == 0 && len(p.ISR) >= *rf
		}
	}
	return ok
}

// reassign moves every partition of the topic to -assign and waits until Metadata shows exactly
// those replicas, all in the ISR. (An empty ListPartitionReassignments is no proof: asked with no
// topics it is empty at once.)
func reassign() {
	adm := kadm.NewClient(client())
	adm.SetTimeoutMillis(int32(dur.Milliseconds())) // a retry would repeat the controller's work
	var q kadm.AlterPartitionAssignmentsReq
	want := replicas()
	for i := 0; i < *parts; i++ {
		q.Assign(*topic, int32(i), want)
	}
	t0 := time.Now()
	p, err := adm.AlterPartitionAssignments(context.Background(), q)
	check(err)
	check(p.Error())
	// A response costs the broker time for each partition, so a large topic is polled less often.
	pause := max(20*time.Millisecond, time.Duration(*parts)*50*time.Microsecond)
	for end := t0.Add(*dur); ; time.Sleep(pause) {
		m, err := metadata(*addr, *topic)
		check(err)
		done := 0
		for _, p := range m.Topics[0].Partitions {
			if fmt.Sprint(p.Replicas) == fmt.Sprint(want) && len(p.ISR) == len(want) && p.ISR[0] == want[0] && p.Leader == want[0] {
				done++
			}
		}
		if done == *parts {
			break
		}
		if time.Now().After(end) {
			die("reassignment: %d of %d partitions done in %v", done, *parts, *dur)
		}
	}
	out(map[string]any{"seconds": time.Since(t0).Seconds()})
}

// awaitLeader waits until the bootstrap broker acknowledges a record for the topic's first partition.
func awaitLeader() {
	for end := time.Now().Add(*dur); !acknowledges(*addr, 0, 1); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			die("%s does not lead %s-0 after %v", *addr, *topic, *dur)
		}
	}
	out(map[string]any{})
}

// throttle names all replicas of the topic as throttled, as a reassignment of it does. No rate is
// set.
func throttle() {
	m, err := metadata(*addr, *topic)
	check(err)
	var names []string
	for _, p := range m.Topics[0].Partitions {
		for _, broker := range p.Replicas {
			names = append(names, fmt.Sprintf("%d:%d", p.Partition, broker))
		}
	}
	list := strings.Join(names, ",")
	alterTo(map[string]string{"leader.replication.throttled.replicas": list, "follower.replication.throttled.replicas": list})
}

// elect hands partition 0 on to the next of -assign, -n times, and measures from the asking for the
// election to the new leader's first answer to acks=all.
func elect() {
	ctx, adm, order := context.Background(), kadm.NewClient(client()), replicas()
	var waits []time.Duration
	for range *n {
		order = append(order[1:], order[0])
		var q kadm.AlterPartitionAssignmentsReq
		q.Assign(*topic, 0, order)
		p, err := adm.AlterPartitionAssignments(ctx, q)
		check(err)
		check(p.Error())
		time.Sleep(time.Second + rand.N(500*time.Millisecond)) // anywhere in the wait of the followers' fetches
		former, t0 := leaders(*addr, *topic)[0], time.Now()
		_, err = adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{*topic: {0: {}}})
		check(err)
		for l := former; l == former || !acknowledges(l, 0, -1); l = leaders(*addr, *topic)[0] {
			time.Sleep(time.Millisecond)
		}
		waits = append(waits, time.Since(t0))
	}
	out(dists(waits))
}

// acknowledges tells whether a broker takes a record for a partition of the topic.
func acknowledges(broker string, partition int32, acks int16) bool {
	c, err := dial(broker)
	if err != nil {
		return false
	}
	defer c.Close()
	return c.send(produceReq(*topic, partition, acks, batch(1, 10, "none", 1))) == nil && c.produced() == nil
}
