package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Metadata is served from memory and looks fine long after ZooKeeper has failed. ZooKeeper is
// therefore checked by a request that a broker, Apache Kafka's too, can only serve by reading a
// znode.

// ZooKeeperState is the result of the ZooKeeper check; "" is a check that was not run.
type ZooKeeperState string

// The results of the ZooKeeper check.
const (
	ZooKeeperAvailable   ZooKeeperState = "available"
	ZooKeeperUnavailable ZooKeeperState = "unavailable" // at least one broker cannot reach ZooKeeper
	ZooKeeperUnknown     ZooKeeperState = "unknown"
	ZooKeeperNotUsed     ZooKeeperState = "not_used" // a KRaft cluster
)

// ZooKeeper is what the brokers and the ensemble's servers report about ZooKeeper.
type ZooKeeper struct {
	State   ZooKeeperState
	Reached []int32         // the brokers that succeeded in reading a znode
	Failed  map[int32]error // the brokers that failed to read a znode, with the errors
	Servers []ZooKeeperServer
}

// Count is the number of servers in one of the given states.
func (z ZooKeeper) Count(states ...ServerState) (n int) {
	for _, s := range z.Servers {
		if slices.Contains(states, s.State) {
			n++
		}
	}
	return n
}

// readZooKeeper checks ZooKeeper in two ways at the same time: it makes the brokers read a znode,
// and it connects to the ZooKeeper servers itself.
func (c *Cluster) readZooKeeper(ctx context.Context, s *Snapshot, static staticConfig) {
	if static.kraft {
		s.ZooKeeper.State = ZooKeeperNotUsed
		return
	}
	servers := make(chan []ZooKeeperServer, 1)
	go func() { servers <- c.ensemble.check(ctx, static.zooKeeperServers, false) }()
	z := ZooKeeper{Failed: map[int32]error{}}
	skipped := c.probeBrokers(ctx, s, &z)
	z.Servers = <-servers
	if len(z.Failed) > 0 {
		z.Servers = c.ensemble.check(ctx, static.zooKeeperServers, true)
	}
	switch {
	case len(z.Failed) > 0:
		z.State = ZooKeeperUnavailable
	case len(z.Reached) > 0, z.Count(ServerServing) > 0:
		z.State = ZooKeeperAvailable
	case z.Count(ServerNoQuorum) > 0:
		z.State = ZooKeeperUnavailable
	default:
		z.State = ZooKeeperUnknown
		s.recordSkippedCheck(OtherCheck, "ZooKeeper's state", skipped, false)
	}
	s.ZooKeeper = z
}

// probeBrokers fills in Reached and Failed, and returns why no broker could be probed. The first
// broker is probed alone: on Apache Kafka each probe occupies a request handler thread until
// ZooKeeper is back, which must not happen to the whole cluster.
func (c *Cluster) probeBrokers(ctx context.Context, s *Snapshot, z *ZooKeeper) (skipped error) {
	c.zkProbes.retain(s.Brokers)
	ids, topic := s.Answering(), ""
	if len(ids) == 0 {
		return errNoBroker
	}
	// Use the last topic: internal topics sort early, and ACLs rarely allow access to them.
	if len(s.Topics) > 0 {
		topic = s.Topics[len(s.Topics)-1].Name
	}
	for _, some := range [][]int32{ids[:1], ids[1:]} {
		_, failures := requestEachBroker(ctx, some, func(ctx context.Context, id int32) (struct{}, error) {
			at := slices.IndexFunc(s.Brokers, func(b Broker) bool { return b.ID == id })
			return struct{}{}, c.zkProbes.run(ctx, c.client, s.Brokers[at], topic)
		})
		for _, id := range some {
			switch err := failures[id]; {
			case err == nil:
				z.Reached = append(z.Reached, id)
			case errors.Is(err, errNotProbed):
				skipped = err
			default:
				z.Failed[id] = err
			}
		}
		if len(z.Failed) > 0 {
			break
		}
	}
	return skipped
}

var (
	errNotProbed    = errors.New("no request that reads ZooKeeper was served")
	errProbeTimeout = fmt.Errorf("a request that reads a znode got no response in %v", brokerTimeout)
)

// znodeReadProbes tracks the requests that make a broker read a znode. It keeps at most one in
// flight per broker, however often the console or --watch takes a snapshot. Each broker has its own
// client, so that a blocked probe delays no other request.
type znodeReadProbes struct {
	mu       sync.Mutex
	byBroker map[Broker]*prober
}

type prober struct {
	client *kgo.Client
	close  func()
	last   *probe
}

type probe struct {
	began time.Time
	done  chan struct{}
	err   error // set before done is closed
}

// longestProbe is the longest read timeout that kgo accepts.
const longestProbe = 15 * time.Minute

// run makes a broker read a znode and waits for the result. If such a probe is already in flight
// for that broker, it waits for that one instead.
func (p *znodeReadProbes) run(ctx context.Context, like *kgo.Client, b Broker, topic string) error {
	current, err := p.start(like, b, topic)
	if err != nil {
		return fmt.Errorf("%w: %w", errNotProbed, err)
	}
	select {
	case <-current.done:
		return current.err
	case <-time.After(brokerTimeout - time.Since(current.began)):
	case <-ctx.Done():
	}
	return errProbeTimeout
}

// failing reports whether a broker's latest probe has failed or is overdue.
func (p *znodeReadProbes) failing() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	failing := false
	for _, of := range p.byBroker {
		select {
		case <-of.last.done:
			failing = failing || of.last.err != nil && !errors.Is(of.last.err, errNotProbed)
		default:
			failing = failing || time.Since(of.last.began) > brokerTimeout/2
		}
	}
	return failing
}

func (p *znodeReadProbes) start(like *kgo.Client, b Broker, topic string) (*probe, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	of := p.byBroker[b]
	if of == nil {
		client, err := kgo.NewClient(append(slices.Clone(like.Opts()), kgo.SeedBrokers(b.Address()), kgo.RequestTimeoutOverhead(longestProbe))...)
		if err != nil {
			return nil, err
		}
		cancel := context.AfterFunc(like.Context(), client.Close)
		of = &prober{client: client, close: func() {
			if cancel() {
				go client.Close()
			}
		}}
		if p.byBroker == nil {
			p.byBroker = map[Broker]*prober{}
		}
		p.byBroker[b] = of
	}
	if of.last != nil {
		select {
		case <-of.last.done:
		default:
			return of.last, nil
		}
	}
	next := &probe{began: time.Now(), done: make(chan struct{})}
	of.last = next
	go func() {
		defer close(next.done)
		next.err = readZnode(like.Context(), of.client.SeedBrokers()[0], topic)
	}()
	return next, nil
}

// retain closes the clients of all brokers but the given ones.
func (p *znodeReadProbes) retain(brokers []Broker) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for b, of := range p.byBroker {
		if !slices.Contains(brokers, b) {
			of.close()
			delete(p.byBroker, b)
		}
	}
}

// readZnode makes a broker read from ZooKeeper. Each of the requests needs another ACL or broker
// version, so the next is tried when one is refused.
func readZnode(ctx context.Context, via *kgo.Broker, topic string) error {
	const user = "barnabas-health-check" // the probe works whether or not this user exists
	requests := []func() error{
		func() error {
			req := kmsg.NewPtrDescribeClientQuotasRequest()
			req.Strict = true
			req.Components = []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user",
				MatchType: kmsg.QuotasMatchTypeExact, Match: kmsg.StringPtr(user)}}
			resp, err := req.RequestWith(ctx, retryOnceRequestor{via})
			if err != nil {
				return err
			}
			return ErrorOf(resp.ErrorCode, resp.ErrorMessage)
		},
		func() error {
			req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
			req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: user}}
			resp, err := req.RequestWith(ctx, retryOnceRequestor{via})
			if err != nil {
				return err
			}
			if len(resp.Results) == 0 || resp.ErrorCode != 0 {
				return ErrorOf(resp.ErrorCode, resp.ErrorMessage)
			}
			if r := resp.Results[0]; r.ErrorCode != kerr.ResourceNotFound.Code {
				return ErrorOf(r.ErrorCode, r.ErrorMessage)
			}
			return nil
		},
	}
	if topic != "" {
		requests = slices.Insert(requests, 0, func() error {
			err := addConfigs(ctx, retryOnceRequestor{via}, []Topic{{Name: topic}}, []string{"min.insync.replicas"})
			if isUnsupported(err) {
				return readLegacyOffset(ctx, retryOnceRequestor{via}, user, topic)
			}
			return err
		})
	}
	var refusal error
	for _, request := range requests {
		err := request()
		var response *kerr.Error
		switch {
		case err == nil:
			return nil
		case isDenied(err), errors.Is(err, kerr.UnknownTopicOrPartition), isUnsupported(err):
			if !isDenied(refusal) {
				refusal = err
			}
		case errors.As(err, &response):
			return err
		default: // the connection to the broker failed, which says nothing about ZooKeeper
			return fmt.Errorf("%w: %w", errNotProbed, err)
		}
	}
	return fmt.Errorf("%w: %w", errNotProbed, refusal)
}

// offsetFetchV0 forces OffsetFetch version 0, for which the broker reads the offset from ZooKeeper.
// Later versions read __consumer_offsets.
type offsetFetchV0 struct{ *kmsg.OffsetFetchRequest }

func (offsetFetchV0) MaxVersion() int16 { return 0 }

// readLegacyOffset is the probe for brokers before 0.11, which have no DescribeConfigs.
func readLegacyOffset(ctx context.Context, via kmsg.Requestor, group, topic string) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.Topics = group, []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	resp, err := via.Request(ctx, offsetFetchV0{req})
	if err != nil {
		return err
	}
	for _, t := range resp.(*kmsg.OffsetFetchResponse).Topics {
		for _, p := range t.Partitions {
			// UNKNOWN_TOPIC_OR_PARTITION is also returned if the offset's znode does not exist,
			// which shows that the broker could read from ZooKeeper.
			if p.ErrorCode != kerr.UnknownTopicOrPartition.Code {
				return ErrorOf(p.ErrorCode, nil)
			}
		}
	}
	return nil
}

// retryOnceRequestor repeats a request once when its connection was closed, as after a broker's
// restart.
type retryOnceRequestor struct{ broker *kgo.Broker }

func (r retryOnceRequestor) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := r.broker.Request(ctx, req)
	if err != nil && ctx.Err() == nil && !isTimeout(err) {
		return r.broker.Request(ctx, req)
	}
	return resp, err
}

func isTimeout(err error) bool {
	var network net.Error
	return errors.As(err, &network) && network.Timeout()
}

// Address is the advertised address as host:port, or "" if it is not known.
func (b Broker) Address() string {
	if b.Host == "" {
		return ""
	}
	return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
}
