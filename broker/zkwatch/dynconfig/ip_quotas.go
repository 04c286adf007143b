package dynconfig

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/quota"
	"barnabas/zkstate"
)

// ipQuotas loads connection_creation_rate (KIP-612) from ZooKeeper into the limiter.
type ipQuotas struct {
	zk      *zkstate.Client
	log     *logrus.Entry
	limiter *quota.Arrivals

	mu struct {
		sync.Mutex
		defaultLimit *float64
		byName       map[string]ipQuota // by znode name
	}
}

type ipQuota struct {
	addr  netip.Addr
	limit float64
}

func newIPQuotas(zk *zkstate.Client, limiter *quota.Arrivals, log *logrus.Entry) *ipQuotas {
	q := &ipQuotas{zk: zk, log: log, limiter: limiter}
	q.mu.byName = map[string]ipQuota{}
	return q
}

// load reads all IP quotas.
func (q *ipQuotas) load(ctx context.Context) error {
	listed, err := q.zk.One(ctx, zkstate.Children(zkstate.EntityTypePath(zkstate.IPEntity)))
	if err != nil && !errors.Is(err, zkstate.ErrNoNode) { // the znode is missing before Kafka 2.7
		return err
	}
	reads := make([]zkstate.Op, len(listed.Children))
	for i, name := range listed.Children {
		reads[i] = zkstate.Get(zkstate.EntityPath(zkstate.IPEntity, name))
	}
	results, err := q.zk.Do(ctx, reads)
	if err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.defaultLimit, q.mu.byName = nil, map[string]ipQuota{}
	for i, r := range results {
		if r.Err != nil {
			continue // the znode was deleted after it was listed
		}
		c, err := zkstate.DecodeEntityConfig(r.Data)
		if err == nil {
			err = q.putLocked(ctx, listed.Children[i], c)
		}
		if err != nil {
			q.log.WithError(err).Warnf("Ignoring the invalid connection quota of IP %s", listed.Children[i])
		}
	}
	q.enforceLocked()
	return nil
}

// applyChange applies the new configs of one IP entity.
func (q *ipQuotas) applyChange(ctx context.Context, name string, c zkstate.EntityConfig) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err := q.putLocked(ctx, name, c); err != nil {
		q.log.WithError(err).Warnf("Ignoring the invalid connection quota of IP %s; the previous quota stays in effect", name)
		return
	}
	q.enforceLocked()
	q.log.Infof("IP %s: %s", name, describe("quotas", c, func(key string) bool { return key == "connection_creation_rate" }))
}

func (q *ipQuotas) putLocked(ctx context.Context, name string, c zkstate.EntityConfig) error {
	text, set := c["connection_creation_rate"]
	limit := math.Inf(1)
	if set {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil || n < 0 {
			return fmt.Errorf("connection_creation_rate=%s is not a non-negative 32-bit integer", text)
		}
		if n < math.MaxInt32 { // Kafka writes MaxInt32 for no limit
			limit = float64(n)
		}
	}
	switch {
	case name == zkstate.DefaultEntity && set:
		q.mu.defaultLimit = &limit
	case name == zkstate.DefaultEntity:
		q.mu.defaultLimit = nil
	case set:
		from, err := ResolveHost(ctx, name)
		if err != nil {
			return err
		}
		q.mu.byName[name] = ipQuota{from, limit}
	default:
		delete(q.mu.byName, name)
	}
	return nil
}

// enforceLocked rebuilds all limits, since there are few, and passes them to the limiter.
func (q *ipQuotas) enforceLocked() {
	limits := quota.AddressLimits{Any: q.mu.defaultLimit, Own: map[netip.Addr]float64{}}
	for _, ip := range q.mu.byName {
		limits.Own[ip.addr] = ip.limit
	}
	q.limiter.LimitAddresses(limits)
}

// lookupTimeout bounds one call of ResolveHost.
const lookupTimeout = 5 * time.Second

// ResolveHost returns the address that a connection limit applies to. Kafka also accepts host
// names, and uses the first address in Java's order.
func ResolveHost(ctx context.Context, host string) (netip.Addr, error) {
	if a, err := netip.ParseAddr(host); err == nil {
		return a.Unmap(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip4", host)
	if err != nil || len(found) == 0 {
		found, err = net.DefaultResolver.LookupNetIP(ctx, "ip6", host)
	}
	if err == nil && len(found) == 0 {
		err = errors.New("no address found")
	}
	if err != nil {
		return netip.Addr{}, fmt.Errorf("cannot resolve host %q of a connection limit: %w", host, err)
	}
	return found[0].Unmap(), nil
}
