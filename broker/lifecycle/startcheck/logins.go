package startcheck

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"barnabas/broker/peer"
	"barnabas/broker/security"
	"barnabas/config"
	"barnabas/internal/base/preflight"
	"barnabas/zkstate"
)

// loginTimeout is longer than probeTimeout, since no start waits for it.
const loginTimeout = 15 * time.Second

// checkLogins connects to every live broker as this one would as a follower and as the controller.
// A broker with a wrong password or an untrusted certificate starts, but never joins an ISR.
func checkLogins(ctx context.Context, zk *zkstate.Client, v *config.Values, secured *security.Manager, r *preflight.Report) {
	live, err := zk.LiveBrokers(ctx)
	if err != nil {
		r.Add(preflight.ZooKeeper, preflight.Unknown, fmt.Sprintf("cannot read the broker registrations: %v", err))
		return
	}
	listeners := map[string]peer.Security{v.ControlListener(): secured.ControlPlane()}
	listeners[v.InterBrokerListener()] = secured.InterBroker()
	for _, name := range slices.Sorted(maps.Keys(listeners)) {
		// What the connections log is repeated by their errors.
		cfg := peer.Config{ClientID: "barnabas-check", Timeout: loginTimeout, Security: listeners[name], Log: new(preflight.Report).Log(preflight.Peers)}
		for _, p := range probeBrokers(ctx, live, name, cfg) {
			if p.err == nil {
				continue
			}
			level := preflight.Warning
			if failed := (*net.OpError)(nil); errors.As(p.err, &failed) && failed.Op == "dial" || errors.Is(p.err, context.DeadlineExceeded) {
				level = preflight.Unknown // it may be reachable only from the broker's host
			}
			r.Add(preflight.Peers, level, fmt.Sprintf("cannot connect to listener %s of broker %d with this config: %v", name, p.broker, p.err))
		}
	}
}
