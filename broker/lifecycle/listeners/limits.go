package listeners

import (
	"context"
	"net/netip"

	"barnabas/broker/netserver"
	"barnabas/broker/quota"
	"barnabas/broker/security"
	"barnabas/broker/zkwatch/dynconfig"
	"barnabas/config"
)

// ConnectionLimits returns the connection limits in v. max.connections is also the limit of each
// listener that has no override.
func ConnectionLimits(ctx context.Context, v *config.Values, listeners []*security.Listener) (netserver.Limits, error) {
	limits := netserver.Limits{
		Connections: int(v.Int("max.connections")),
		OnListener:  map[string]int{},
		PerIP:       int(v.Int("max.connections.per.ip")),
		FromIP:      map[netip.Addr]int{},
	}
	for _, l := range listeners {
		limits.OnListener[l.Name] = int(v.IntForListener(l.Name, "max.connections"))
	}
	overrides, err := v.MaxConnectionsOverrides()
	if err != nil {
		return limits, err
	}
	for host, most := range overrides {
		from, err := dynconfig.ResolveHost(ctx, host)
		if err != nil {
			return limits, err
		}
		limits.FromIP[from] = most
	}
	return limits, nil
}

// connectionRateLimits returns the connection creation rate limits in v.
func connectionRateLimits(v *config.Values, listeners []*security.Listener) quota.ArrivalLimits {
	const name = "max.connection.creation.rate"
	limits := quota.ArrivalLimits{Broker: float64(v.Int(name)), Listeners: map[string]float64{}}
	for _, l := range listeners {
		limits.Listeners[l.Name] = float64(v.IntForListener(l.Name, name))
	}
	return limits
}

// Limit applies the connection limits in v.
func (s *Set) Limit(ctx context.Context, v *config.Values) {
	s.cfg.Arrivals.Limit(connectionRateLimits(v, s.cfg.Security.Listeners()))
	limits, err := ConnectionLimits(ctx, v, s.cfg.Security.Listeners())
	if err != nil {
		s.cfg.Log.WithError(err).Error("Could not update the connection limits; the previous limits stay in effect")
		return
	}
	s.Server.Limit(limits)
}
