package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"barnabas/broker/metadata"
	"barnabas/broker/peer"
	"barnabas/internal/base/clusterclock"
	"barnabas/internal/base/wait"
)

const (
	// clockCheckInterval is how soon a jump of this broker's clock is compared with the other clocks.
	clockCheckInterval = time.Second
	clockTimeout       = 3 * time.Second
)

func newClusterClock() *clusterclock.Clock {
	started := time.Now()
	return clusterclock.New(func() time.Duration { return time.Since(started) })
}

// Clock returns the clock by which stored data expires.
func (b *Broker) Clock() *clusterclock.Clock { return b.clock }

func (b *Broker) metadataChanged() {
	b.zkGuard.Changed()
	wait.Signal(b.compareClocksNow)
}

// compareClocks keeps b.clock current.
func (b *Broker) compareClocks() {
	others := b.newInterBrokerPool() // a slow response must not delay ISR changes
	defer others.Close()
	var examined *metadata.Snapshot
	for wasWrong := false; wait.OrSignal(b.ctx, wait.UntilNext(clockCheckInterval), b.compareClocksNow); {
		cluster := b.cluster.Load()
		live := slices.DeleteFunc(slices.Clone(cluster.BrokerIDs()), func(id int32) bool { return id == b.brokerID })
		responses := b.askForTimes(others, b.clock.Due(time.Now().UnixMilli(), live))
		ownMs := time.Now().UnixMilli()
		b.clock.Record(ownMs, responses)
		if b.clock.Waiting() && cluster.Brokers[b.brokerID] != nil {
			if b.space.AnyFull() || cluster != examined && b.isOnlyBroker(cluster) {
				b.clock.StopWaiting()
			}
			examined = cluster
		}
		wasWrong = b.logClockChange(ownMs, wasWrong)
	}
}

// askForTimes returns the responses that come in time.
func (b *Broker) askForTimes(others *peer.Pool, ids []int32) map[int32]clusterclock.Response {
	if len(ids) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(b.ctx, clockTimeout)
	defer cancel()
	var mu sync.Mutex
	var requests sync.WaitGroup
	responses := map[int32]clusterclock.Response{}
	for _, id := range ids {
		requests.Go(func() {
			if ms, known, err := others.Time(ctx, id); err == nil {
				mu.Lock()
				defer mu.Unlock()
				responses[id] = clusterclock.Response{Ms: ms, HasTime: known}
			}
		})
	}
	requests.Wait()
	return responses
}

// isOnlyBroker reports whether no other broker is live or has a replica. A controller's first update has
// no topics, so their absence shows nothing to a broker that has logs.
func (b *Broker) isOnlyBroker(cluster *metadata.Snapshot) bool {
	if len(cluster.Brokers) > 1 || cluster.TopicCount() == 0 && len(b.logs.All()) > 0 {
		return false
	}
	for t := range cluster.Topics() {
		for _, p := range t.Partitions {
			if slices.ContainsFunc(p.Replicas, func(id int32) bool { return id != b.brokerID }) {
				return false
			}
		}
	}
	return true
}

// logClockChange logs when this broker's clock begins or ceases to be corrected, and returns whether it is.
func (b *Broker) logClockChange(ownMs int64, wasWrong bool) bool {
	if b.clock.Waiting() {
		return false
	}
	aheadMs := ownMs - b.clock.Expiry(ownMs)
	if aheadMs == 0 {
		aheadMs = ownMs - b.clock.Stamp(ownMs)
	}
	switch ahead := (time.Duration(aheadMs) * time.Millisecond).Round(time.Second); {
	case aheadMs != 0 && !wasWrong:
		b.log.Warnf("This broker's clock differs from the other brokers' by %s; stored data expires by the majority's clock, or else by the slower one", ahead)
	case aheadMs == 0 && wasWrong:
		b.log.Info("This broker's clock no longer differs from the other brokers'")
	}
	return aheadMs != 0
}
