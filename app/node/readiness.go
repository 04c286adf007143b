package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
)

// Ready returns nil if the broker serves clients; see broker.Broker.Ready.
func (n *Node) Ready(inSync bool) error {
	if _, generation := n.zk.Session(); !n.zk.Alive(generation) {
		return errors.New("the broker has no ZooKeeper session")
	}
	return n.broker.Ready(inSync)
}

// readyWait outlasts the default session of a controller that has died.
const readyWait = 30 * time.Second

// AwaitStarted waits until the broker is ready, logs Kafka's line for a started broker and returns
// true, unless ctx ends first. Call it once signals are handled: a script may stop the broker as soon
// as it sees the line. Without a controller, or if the ACLs deny its requests, the line still comes,
// after a warning: the next step of a script may be what the controller needs.
func (n *Node) AwaitStarted(ctx context.Context) bool {
	began := time.Now()
	for err := n.Ready(false); err != nil; err = n.Ready(false) {
		if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			n.log.Warnf("Clients cannot use this broker: %v. Add that principal to super.users or give it the ACL, and then restart the broker", err)
			break
		}
		waited := time.Since(began)
		if waited > readyWait {
			n.log.Warnf("Clients cannot use this broker %v after it registered: %v. Check that the controller can reach its advertised.listeners", readyWait, err)
			break
		}
		if !wait.For(ctx, min(time.Millisecond+waited/10, 100*time.Millisecond)) {
			return false
		}
	}
	n.logState("started")
	return true
}

// ZooKeeper returns the broker's session.
func (n *Node) ZooKeeper() *zkstate.Client { return n.zk }

// serveProbes adds the probes to the metrics listener. Liveness does not depend on ZooKeeper, or
// its outage would restart every broker.
func (n *Node) serveProbes() {
	n.metrics.Check("/healthz", func() error { return nil })
	n.metrics.Check("/readyz", func() error {
		if n.serving.Load() {
			return n.Ready(true)
		}
		return startupReason(n.recovery.Dirs())
	})
}

// startupReason says why a broker that does not serve yet is not ready.
func startupReason(loading []*commitlog.DirProgress) error {
	if len(loading) == 0 {
		return errors.New("the broker is starting")
	}
	remaining := 0
	for _, d := range loading {
		remaining += d.RemainingLogs()
	}
	return fmt.Errorf("the broker is loading its logs; logs left to recover: %d", remaining)
}
