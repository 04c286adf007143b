package netserver

import (
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/quota"
)

// roundTrip sends a frame and waits for its echo, which proves that the server has counted the
// connection.
func (c *client) roundTrip() *client {
	c.t.Helper()
	c.send([]byte("hello"))
	require.Equal(c.t, "hello", string(c.receive()))
	return c
}

// twoListeners returns a config with an inter-broker listener and a client listener.
func twoListeners() Config {
	cfg := testConfig()
	cfg.Listeners = append(cfg.Listeners, Listener{Name: "BROKERS", Host: "127.0.0.1", Protocol: "PLAINTEXT"})
	cfg.Protected = []string{"BROKERS"}
	return cfg
}

func TestConnectionsOverTheTotalWait(t *testing.T) {
	cfg := testConfig()
	cfg.Limits.Connections = 2
	// The only listener is not protected, since no other has connections to evict.
	cfg.Protected = []string{"TEST"}
	s := start(t, cfg, handler{})
	first, second, third := dial(t, s), dial(t, s), dial(t, s)
	first.roundTrip()
	second.roundTrip()
	third.send([]byte("3"))
	require.Equal(t, 2, s.Connections())
	require.NoError(t, first.Close())
	require.Equal(t, "3", string(third.receive()))
}

func TestAListenerTellsThatItLimitsConnections(t *testing.T) {
	began := time.Now()
	cfg := twoListeners()
	cfg.Limits.OnListener, cfg.Limits.PerIP = map[string]int{"BROKERS": 1}, 2
	s := start(t, cfg, handler{})
	require.False(t, s.LimitedSince("BROKERS", began))
	dialListener(t, s, "BROKERS").roundTrip()
	require.True(t, s.LimitedSince("BROKERS", time.Now()), "it is full")

	dial(t, s).roundTrip()
	require.False(t, s.LimitedSince("TEST", began))
	dial(t, s).requireClosed()
	require.True(t, s.LimitedSince("TEST", began), "it has rejected an address")
	require.False(t, s.LimitedSince("TEST", time.Now()))
}

func TestAListenerHasItsOwnConnectionLimit(t *testing.T) {
	cfg := twoListeners()
	cfg.Limits.OnListener = map[string]int{"BROKERS": 1}
	s := start(t, cfg, handler{})
	first := dialListener(t, s, "BROKERS").roundTrip()
	second := dialListener(t, s, "BROKERS")
	second.send([]byte("2"))
	dial(t, s).roundTrip()
	dial(t, s).roundTrip()
	require.Equal(t, 3, s.Connections())
	require.NoError(t, first.Close())
	require.Equal(t, "2", string(second.receive()))
}

// awaitConnections waits until n connections are open.
func awaitConnections(t *testing.T, s *Server, n int) {
	t.Helper()
	eventually(t, "the others have left", func() bool { return s.Connections() == n })
}

func TestClientConnectionsAreEvictedForBrokers(t *testing.T) {
	cfg := twoListeners()
	cfg.Limits.Connections = 3
	s := start(t, cfg, handler{})
	// This broker connection is idle for longer than any client's, but is protected from eviction.
	brokers := []*client{dialListener(t, s, "BROKERS").roundTrip()}
	dial(t, s).roundTrip()
	dial(t, s).roundTrip()
	for range 3 {
		brokers = append(brokers, dialListener(t, s, "BROKERS").roundTrip())
		// In the end no client is left to evict, and broker connections are still accepted.
		awaitConnections(t, s, max(3, len(brokers)))
	}
	for _, b := range brokers {
		b.roundTrip()
	}
}

func TestALowerLimitClosesSomeClients(t *testing.T) {
	s := start(t, twoListeners(), handler{})
	broker := dialListener(t, s, "BROKERS").roundTrip()
	for range 5 {
		dial(t, s).roundTrip()
	}
	limits := noLimits()
	limits.Connections = 3
	s.Limit(limits)
	awaitConnections(t, s, 3)
	broker.roundTrip()
}

func TestTheLongestIdleConnectionIsEvicted(t *testing.T) {
	var all []idleConn
	for _, second := range []int64{3, 1, 4, 2} {
		all = append(all, idleConn{lastUse: time.Unix(second, 0)})
	}
	require.Equal(t, []idleConn{{lastUse: time.Unix(1, 0)}, {lastUse: time.Unix(2, 0)}}, longestIdle(all, 2))
	require.Len(t, longestIdle(all, 5), 4)
	require.Empty(t, longestIdle(all, -1))
}

func TestAHigherLimitAdmitsWaitingConnections(t *testing.T) {
	cfg := testConfig()
	cfg.Limits.Connections = 1
	s := start(t, cfg, handler{})
	dial(t, s).roundTrip()
	waiting := dial(t, s)
	waiting.send([]byte("in"))
	s.Limit(noLimits())
	require.Equal(t, "in", string(waiting.receive()))
}

func TestConnectionsOverTheLimitOfAnAddressAreRefused(t *testing.T) {
	cfg := testConfig()
	cfg.Limits.PerIP = 1
	s := start(t, cfg, handler{})
	first := dial(t, s).roundTrip()
	dial(t, s).requireClosed()
	require.NoError(t, first.Close())
	eventually(t, "the first has left", func() bool { return s.Connections() == 0 })
	dial(t, s).roundTrip()
}

func TestPerIPOverrideReplacesTheDefaultConnectionLimit(t *testing.T) {
	cfg := testConfig()
	cfg.Limits.PerIP = 0
	cfg.Limits.FromIP = map[netip.Addr]int{netip.MustParseAddr("127.0.0.1"): 2}
	s := start(t, cfg, handler{})
	dial(t, s).roundTrip()
	dial(t, s).roundTrip()
	dial(t, s).requireClosed()
	limits := noLimits()
	limits.PerIP = 0
	s.Limit(limits)
	dial(t, s).requireClosed()
}

func TestConnectionsAreCappedToReserveFileDescriptorsForLogs(t *testing.T) {
	openCount := func(listener string, limit, descriptors int) int {
		cfg := twoListeners()
		cfg.Limits.Connections = limit
		g := newConnLimiter(cfg, descriptors)
		g.setListenerCount(len(cfg.Listeners))
		for !g.full(listener) {
			require.NoError(t, g.acquire(listener, netip.IPv4Unspecified()))
		}
		return g.openCount
	}
	require.Equal(t, 750, openCount("TEST", Unlimited, 1000))
	require.Equal(t, 750, openCount("TEST", 800, 1000))
	require.Equal(t, 20, openCount("TEST", 20, 1000))
	require.Equal(t, 20, openCount("TEST", 20, 0))
	require.Equal(t, 875, openCount("BROKERS", 20, 1000), "brokers may exceed the limit, but only up to the descriptor cap")
	require.Less(t, start(t, testConfig(), handler{}).limiter.descriptorCap, Unlimited)
}

func TestConnectionsThatComeTooFastWait(t *testing.T) {
	cfg := twoListeners()
	cfg.Arrivals = quota.NewArrivals(quota.Windows{Samples: 2, Size: 100 * time.Millisecond})
	cfg.Arrivals.Limit(quota.ArrivalLimits{Broker: 20})
	s := start(t, cfg, handler{})
	began, waited := time.Now(), 0.0
	// On a busy machine, twenty connections may arrive too slowly to be throttled.
	for n := 0; n < 20 || waited == 0 && time.Since(began) < waitTimeout; n++ {
		dial(t, s).roundTrip()
		waited = max(waited, cfg.Arrivals.Rates(time.Now()).Listeners["TEST"].WaitMs)
	}
	require.Greater(t, time.Since(began), 300*time.Millisecond, "20 a second, of which the windows let some through")
	require.Positive(t, waited)
}

func TestAThrottledConnectionDoesNotDelayShutdown(t *testing.T) {
	cfg := testConfig()
	cfg.Arrivals = quota.NewArrivals(quota.Windows{Samples: 2, Size: time.Hour})
	cfg.Arrivals.Limit(quota.ArrivalLimits{})
	s := start(t, cfg, handler{})
	dial(t, s)
	eventually(t, "it waits", func() bool { return cfg.Arrivals.Rates(time.Now()).Listeners["TEST"].WaitMs > 0 })
	stop(t, s)
}

func TestAConnectionOverTheIPRateIsHeldAndThenClosed(t *testing.T) {
	const hold = 200 * time.Millisecond
	cfg := testConfig()
	cfg.Arrivals = quota.NewArrivals(quota.Windows{Samples: 2, Size: hold})
	none := 0.0
	cfg.Arrivals.LimitAddresses(quota.AddressLimits{Any: &none})
	s := start(t, cfg, handler{})
	began := time.Now()
	dial(t, s).requireClosed()
	require.GreaterOrEqual(t, time.Since(began), hold)
	cfg.Arrivals.LimitAddresses(quota.AddressLimits{})
	dial(t, s).roundTrip()
}

func TestDelayedClosesAreBoundedAndEndAtShutdown(t *testing.T) {
	require.Equal(t, 62, newDelayedCloser(1000).capacity)
	require.Equal(t, maxDelayedCloses, newDelayedCloser(1<<20).capacity)
	cfg := testConfig()
	cfg.Arrivals = quota.NewArrivals(quota.Windows{Samples: 2, Size: time.Hour})
	none := 0.0
	cfg.Arrivals.LimitAddresses(quota.AddressLimits{Any: &none})
	s := start(t, cfg, handler{})
	s.rejected.mu.Lock()
	s.rejected.capacity = 2
	s.rejected.mu.Unlock()
	first, second := dial(t, s), dial(t, s)
	eventually(t, "both wait", func() bool {
		s.rejected.mu.Lock()
		defer s.rejected.mu.Unlock()
		return len(s.rejected.mu.waiting) == 2
	})
	dial(t, s).requireClosed()
	require.Zero(t, s.Connections())
	stop(t, s)
	first.requireClosed()
	second.requireClosed()
}

func TestARejectedConnectionCountsTowardsNoLimit(t *testing.T) {
	cfg := testConfig()
	none := 0.0
	cfg.Arrivals.LimitAddresses(quota.AddressLimits{Any: &none})
	cfg.Limits.PerIP = 1
	g := newConnLimiter(cfg, 0)
	for range 3 {
		early := new(ipThrottledError)
		require.True(t, errors.As(g.acquire("TEST", netip.IPv4Unspecified()), &early))
		require.Equal(t, time.Second, early.after)
	}
	cfg.Arrivals.LimitAddresses(quota.AddressLimits{})
	require.NoError(t, g.acquire("TEST", netip.IPv4Unspecified()))
	require.Equal(t, errTooMany, g.acquire("TEST", netip.IPv4Unspecified()))
	g.release("TEST", netip.IPv4Unspecified())
	require.Empty(t, g.perIP)
	require.Zero(t, g.openCount)
}
