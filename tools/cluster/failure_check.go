package cluster

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster/requestfailure"
)

// The check first asks the addresses that the client knows, and then the brokers that they list.
const (
	failureCheckTimeout = 2 * time.Second
	firstResponseWait   = failureCheckTimeout / 2
)

// WithCause adds the state of the cluster to a timeout or a closed connection: the brokers that do
// not respond, a missing controller, ZooKeeper, or a listener that needs TLS or SASL. That takes at
// most 2 s. The result wraps err, and any other error is returned as it is.
func (c *Cluster) WithCause(err error) error {
	var explained *requestfailure.Error
	if errors.As(err, &explained) || !mayBeOutage(err) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), failureCheckTimeout)
	defer cancel()
	return requestfailure.Explain(err, c.checkFailure(ctx, err))
}

func mayBeOutage(err error) bool {
	unfinished := errors.Is(err, kerr.RequestTimedOut) || errors.Is(err, kerr.NotController) || errors.Is(err, requestfailure.ErrTimedOut)
	return unfinished || IsUnreachable(err) || isUnexplainedLackOfLeader(err)
}

// isUnexplainedLackOfLeader is true of a bare LEADER_NOT_AVAILABLE or COORDINATOR_NOT_AVAILABLE, which
// does not say which broker is down.
func isUnexplainedLackOfLeader(err error) bool {
	return slices.ContainsFunc([]*kerr.Error{kerr.LeaderNotAvailable, kerr.CoordinatorNotAvailable}, func(code *kerr.Error) bool {
		return errors.Is(err, code) && strings.HasSuffix(err.Error(), code.Description)
	})
}

func (c *Cluster) checkFailure(ctx context.Context, err error) requestfailure.Findings {
	listed, address, failures := c.askAnyForBrokers(ctx)
	if listed == nil {
		return requestfailure.Findings{Listener: c.checkListeners(ctx, failures, requestfailure.Guess(err))}
	}
	brokers := brokersOf(listed)
	found := requestfailure.Findings{Responded: true, Controller: listed.ControllerID, Brokers: make([]requestfailure.Broker, len(brokers))}
	if listed.Version == 0 {
		found.Controller = requestfailure.UnknownController
	}
	var all sync.WaitGroup
	for i, b := range brokers {
		readsZnode := i == 0 || b.ID == found.Controller
		all.Go(func() { found.Brokers[i] = c.checkBroker(ctx, b, readsZnode) })
	}
	found.Down = c.askForDownBrokers(ctx, address)
	all.Wait()
	return found
}

// askForDownBrokers returns the brokers that have replicas and are not registered. It returns none if
// the broker at the address does not list the topics in time.
func (c *Cluster) askForDownBrokers(ctx context.Context, address string) []int32 {
	resp, err := withFreshClient(ctx, c.client, address, func(ctx context.Context, via *kgo.Broker) (*kmsg.MetadataResponse, error) {
		return kmsg.NewPtrMetadataRequest().RequestWith(ctx, via)
	})
	if err != nil {
		return nil
	}
	down := map[int32]bool{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				down[id] = true
			}
		}
	}
	for _, b := range resp.Brokers {
		delete(down, b.NodeID)
	}
	return slices.Sorted(maps.Keys(down))
}

// withFreshClient sends requests on a new connection, since those of the failed request may still
// be blocked. It returns when ctx ends, even if the client is still waiting for its handshake.
func withFreshClient[T any](ctx context.Context, like *kgo.Client, address string, request func(context.Context, *kgo.Broker) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	client, err := kgo.NewClient(append(slices.Clone(like.Opts()), kgo.SeedBrokers(address), kgo.WithContext(ctx))...)
	if err != nil {
		return none, err
	}
	done := make(chan result, 1)
	go func() {
		defer client.Close()
		value, err := request(ctx, client.SeedBrokers()[0])
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		if ctx.Err() == nil || r.err == nil {
			return r.value, r.err
		}
	case <-ctx.Done():
	}
	return none, ctx.Err()
}

func listBrokers(ctx context.Context, via *kgo.Broker) (*kmsg.MetadataResponse, error) {
	return (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, via)
}

// knownAddresses returns the bootstrap addresses, and those of the brokers in earlier snapshots.
func (c *Cluster) knownAddresses() []string {
	seeds, _ := c.client.OptValue(kgo.SeedBrokers).([]string)
	addresses := slices.Clone(seeds)
	for _, b := range c.addresses.update(nil) {
		addresses = append(addresses, b.Address())
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// askAnyForBrokers returns the first Metadata response that lists brokers, or else any response,
// with its address. Without a response it returns the error of each address.
func (c *Cluster) askAnyForBrokers(ctx context.Context) (listed *kmsg.MetadataResponse, from string, failures map[string]error) {
	ctx, cancel := context.WithTimeout(ctx, firstResponseWait)
	defer cancel()
	type result struct {
		address string
		resp    *kmsg.MetadataResponse
		err     error
	}
	addresses := c.knownAddresses()
	results := make(chan result, len(addresses))
	for _, address := range addresses {
		go func() {
			resp, err := withFreshClient(ctx, c.client, address, listBrokers)
			results <- result{address, resp, err}
		}()
	}
	failures = map[string]error{}
	for range addresses {
		r := <-results
		switch {
		case r.err != nil:
			failures[r.address] = r.err
		case len(r.resp.Brokers) > 0:
			return r.resp, r.address, nil
		default:
			listed, from = r.resp, r.address
		}
	}
	return listed, from, failures
}

// isBarnabas reports whether a broker shows a failure detection report, which it serves from memory.
func isBarnabas(ctx context.Context, via *kgo.Broker) bool {
	report, _ := livenessOf(ctx, via)
	return report != nil
}

// checkBroker sends both requests at once, so that each has all the remaining time. It makes no
// broker of Apache Kafka read a znode: that would block one of its few request handler threads
// until ZooKeeper is back, and so a few failed commands would stop its producers and consumers.
func (c *Cluster) checkBroker(ctx context.Context, b Broker, readsZnode bool) requestfailure.Broker {
	znodeErr := errNotProbed
	var asked atomic.Bool
	var reading sync.WaitGroup
	if readsZnode {
		reading.Go(func() {
			_, znodeErr = withFreshClient(ctx, c.client, b.Address(), func(ctx context.Context, via *kgo.Broker) (struct{}, error) {
				if !isBarnabas(ctx, via) {
					return struct{}{}, errNotProbed
				}
				asked.Store(true)
				return struct{}{}, readZnode(ctx, via, "")
			})
		})
	}
	_, err := withFreshClient(ctx, c.client, b.Address(), listBrokers)
	reading.Wait()

	found := requestfailure.Broker{ID: b.ID, Address: b.Address()}
	switch {
	case requestfailure.Guess(err) != requestfailure.NoMismatch:
		found.Silent = "the connection was closed"
	case err != nil:
		found.Silent = Explain(err)
	case znodeErr == nil:
		found.ZooKeeper = requestfailure.ZooKeeperRead
	case !asked.Load(), errors.Is(znodeErr, errNotProbed):
	case errors.Is(znodeErr, context.DeadlineExceeded):
		found.ZooKeeper = requestfailure.ZooKeeperSilent
	default:
		found.ZooKeeper, found.ZooKeeperError = requestfailure.ZooKeeperFailed, znodeErr.Error()
	}
	return found
}
