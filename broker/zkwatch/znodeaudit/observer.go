// Package znodeaudit adds the changes that were made directly in ZooKeeper to the audit log of the
// controller's broker. It sets no watches: it sees the reads by which the broker and the controller
// learn of a change. See docs/design/audit.md.
package znodeaudit

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/broker/metadata"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
	"barnabas/zkstate/admin/audit"
)

const (
	askTimeout   = 5 * time.Second
	writesPerAsk = 1000
	forgetEvery  = 5 * time.Minute
)

// Config is what an Observer needs of the running broker.
type Config struct {
	BrokerID     int32
	Cluster      *metadata.Cache
	IsController func() bool
	// Ask returns nil if the broker does not respond, or does not know the query.
	Ask func(ctx context.Context, broker int32, q extension.WritesQuery) *extension.OwnWrites
	Log *audit.Log
}

// Observer sees every request of a broker to ZooKeeper.
type Observer struct {
	zk   *zkstate.Client
	wake chan struct{}

	mu     sync.Mutex
	cfg    *Config // nil before Start
	ledger *ledger
	queue  []queued
}

type queued struct {
	change
	cluster *metadata.Snapshot
}

// Observe must precede the broker's first reading of configs and ACLs, which gives the old values.
func Observe(zk *zkstate.Client) *Observer {
	o := &Observer{zk: zk, wake: make(chan struct{}, 1), ledger: newLedger()}
	zk.Observe(o.begin)
	return o
}

func (o *Observer) begin(ops []zkstate.Op) func([]zkstate.Result) {
	if !slices.ContainsFunc(ops, isAudited) {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.ledger.begin(ops)
	return func(results []zkstate.Result) { o.end(r, results) }
}

func (o *Observer) end(r request, results []zkstate.Result) {
	session, _ := o.zk.Session()
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ledger.session = session
	found := o.ledger.end(r, results, time.Now())
	if len(found) == 0 || o.cfg == nil {
		return
	}
	if !o.cfg.IsController() {
		found = slices.DeleteFunc(found, func(c change) bool { return c.Path != zkstate.ControllerPath })
	}
	cluster := o.cfg.Cluster.Load()
	for _, c := range found {
		o.queue = append(o.queue, queued{c, cluster})
	}
	wait.Signal(o.wake)
}

// Claim returns those of the writes that this broker made.
func (o *Observer) Claim(writes []extension.ZnodeWrite) *extension.OwnWrites {
	o.mu.Lock()
	defer o.mu.Unlock()
	own := []extension.ZnodeWrite{}
	for _, w := range writes {
		if o.ledger.claim(w, false) {
			own = append(own, w)
		}
	}
	return &extension.OwnWrites{Own: own}
}

// Start logs changes until ctx ends.
func (o *Observer) Start(ctx context.Context, cfg Config, spawn func(func())) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.cfg = &cfg
	spawn(func() { o.run(ctx) })
}

func (o *Observer) run(ctx context.Context) {
	forget := time.NewTicker(forgetEvery)
	defer forget.Stop()
	var tick uint64
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-o.wake:
		case now := <-forget.C:
			cluster := o.cfg.Cluster.Load()
			o.mu.Lock()
			o.ledger.forget(now.Add(-forgetEvery), tick, func(topic string) bool { return cluster.Topic(topic) != nil })
			tick = o.ledger.tick
			o.mu.Unlock()
		}
		o.mu.Lock()
		queue := o.queue
		o.queue = nil
		o.mu.Unlock()
		for some := range slices.Chunk(o.sinceElection(ctx, queue), writesPerAsk) {
			o.log(ctx, some)
		}
	}
}

// sinceElection leaves out what was written under an earlier controller, which has logged it.
func (o *Observer) sinceElection(ctx context.Context, queue []queued) []queued {
	if len(queue) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	election, err := o.zk.One(ctx, zkstate.Exists(zkstate.ControllerPath))
	return slices.DeleteFunc(queue, func(q queued) bool {
		if err != nil {
			return q.firstRead
		}
		return q.mzxid != 0 && q.mzxid < election.Stat.Mzxid
	})
}

func (o *Observer) log(ctx context.Context, queue []queued) {
	var writes []extension.ZnodeWrite
	var lines [][]audit.Entry
	var newConfigs []zkstate.Op
	for _, q := range queue {
		described := describe(q.change, q.cluster)
		if lines = append(lines, described); len(described) > 0 {
			writes = append(writes, q.ZnodeWrite)
		}
		if kind, name := classify(q.Path); kind == topicZnode && q.firstRead {
			newConfigs = append(newConfigs, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, name)))
		}
	}
	if len(writes) == 0 {
		return
	}
	// No notification announces a new topic's configs. The ledger sees this read like any other.
	_, _ = o.zk.Do(ctx, newConfigs)
	claims, silent := o.askBrokers(ctx, writes)
	for i, q := range queue {
		if len(lines[i]) > 0 && claims[q.ZnodeWrite] > 0 {
			claims[q.ZnodeWrite]--
			continue
		}
		for _, e := range lines[i] {
			e.TimeMs, e.Via = q.timeMs, audit.ViaZnode
			if len(silent) > 0 {
				e.Reason = strings.TrimPrefix(fmt.Sprintf("%s; it may have been a request to broker %s", e.Reason, audit.List(silent)), "; ")
			}
			o.cfg.Log.Add(e)
		}
	}
}

// askBrokers counts the writes of the other brokers, and returns the brokers that did not say.
func (o *Observer) askBrokers(ctx context.Context, writes []extension.ZnodeWrite) (claims map[extension.ZnodeWrite]int, silent []int32) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	ids := slices.DeleteFunc(slices.Sorted(maps.Keys(o.cfg.Cluster.Load().Brokers)), func(id int32) bool { return id == o.cfg.BrokerID })
	responses := make([]*extension.OwnWrites, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() { responses[i] = o.cfg.Ask(ctx, id, extension.WritesQuery{Writes: writes}) })
	}
	all.Wait()
	claims = map[extension.ZnodeWrite]int{}
	for i, r := range responses {
		if r == nil {
			silent = append(silent, ids[i])
			continue
		}
		for _, w := range r.Own {
			claims[w]++
		}
	}
	return claims, silent
}
