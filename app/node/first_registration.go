package node

import (
	"context"
	"time"
)

// registrationGrace is how long the first registration may go on after the node was told to stop.
// That is enough for ZooKeeper's response to a request that has already created the znode. A longer
// wait, such as for the session of a previous process to expire, is given up.
const registrationGrace = time.Second

// registerFirst creates the broker's znode for the first time. It returns context.Canceled if the
// node was told to stop and has not registered.
func (n *Node) registerFirst(ctx context.Context) error {
	if n.opts.BeforeRegistration != nil {
		returned := make(chan struct{})
		defer close(returned)
		go n.cancelAfterGrace(n.opts.BeforeRegistration(), returned)
	}
	err := n.zk.RetryOnSessionLoss(ctx, "Registering the broker", func() error {
		// A process that is killed right after the registration must not leave the znode behind.
		n.reportSession()
		return n.broker.Register(ctx)
	})
	if err != nil && ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// cancelAfterGrace cancels the node's context if the registration has not returned within
// registrationGrace after stop is closed.
func (n *Node) cancelAfterGrace(stop, returned <-chan struct{}) {
	select {
	case <-returned:
		return
	case <-stop:
	}
	select {
	case <-returned:
	case <-time.After(registrationGrace):
		n.cancel()
	}
}
