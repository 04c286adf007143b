package node

import (
	"context"
	"errors"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/wait"
	"barnabas/zkstate"
)

const registerBackoff = time.Second

// watchSession passes session events on to the broker and the controller. registered is the
// generation of the session in which the broker is registered.
func (n *Node) watchSession(ctx context.Context, events <-chan zkstate.Event, registered int) {
	for {
		select {
		case <-ctx.Done():
			return
		case e, open := <-events:
			if !open {
				return
			}
			switch e.Kind {
			case zkstate.SessionExpired, zkstate.SessionLapsed:
				n.logSessionLoss(e.Kind)
				n.controller.SessionExpired()
				n.broker.SessionExpired()
			case zkstate.SessionStarted:
				if e.Generation > registered && n.register(ctx) {
					registered = e.Generation
				}
			case zkstate.Connected:
				// A session that seemed to have timed out may be alive. Its znode and watches
				// then still exist, and the registration is read back.
				if n.register(ctx) {
					registered = e.Generation
				}
			}
		}
	}
}

func (n *Node) logSessionLoss(kind zkstate.EventKind) {
	event, hint := "ZooKeeper session expired", ""
	if kind == zkstate.SessionLapsed {
		event = "ZooKeeper has been unreachable for the session timeout"
		// Such a server closes the connection without a response, so the client cannot tell.
		hint = ". A ZooKeeper that was emptied or restored from a backup refuses running brokers; in that case, stop them and run 'barnabas recover'"
	}
	n.log.Warnf("%s; broker %d cannot change ISRs or be the controller until it reconnects%s", event, n.broker.ID(), hint)
}

// watchSessionDuringShutdown tells a stopping broker that its session has ended: without a
// registration there is no controlled shutdown to wait for.
func (n *Node) watchSessionDuringShutdown(events <-chan zkstate.Event) {
	for e := range events {
		if e.Kind == zkstate.SessionExpired || e.Kind == zkstate.SessionLapsed {
			n.broker.SessionExpired()
		}
	}
}

// register creates the broker's znode and reports whether it exists. It retries until the session
// ends, after which another event follows.
func (n *Node) register(ctx context.Context) bool {
	_, generation := n.zk.Session()
	ok := registration{
		brokerID: n.broker.ID(),
		backoff:  registerBackoff,
		log:      n.log,
		attempt:  n.broker.Register,
		sessionChanged: func() bool {
			_, current := n.zk.Session()
			return current != generation
		},
	}.run(ctx)
	if ok {
		n.onRegistered()
	}
	return ok
}

// onRegistered starts what depends on the broker's znode.
func (n *Node) onRegistered() {
	n.controller.SessionReady()
	n.reportSession()
}

func (n *Node) reportSession() {
	if n.opts.OnSession == nil {
		return
	}
	id, _ := n.zk.Session()
	if key, known := n.zk.SessionKey(id); known {
		n.opts.OnSession(key)
	}
}

// registration is the attempts to register a broker within one session.
type registration struct {
	brokerID       int32
	backoff        time.Duration
	log            *logrus.Entry
	attempt        func(context.Context) error
	sessionChanged func() bool
}

// run reports whether an attempt succeeded. It logs a failure only when the cause changes, since
// some causes last until an operator acts.
func (r registration) run(ctx context.Context) bool {
	var logged string
	for {
		err := r.attempt(ctx)
		if err == nil {
			return true
		}
		if r.sessionChanged() || errors.Is(err, zkstate.ErrSessionExpired) || ctx.Err() != nil {
			return false
		}
		if cause := err.Error(); cause != logged {
			logged = cause
			r.log.WithError(err).Errorf("Cannot register broker %d in ZooKeeper; retrying every %v", r.brokerID, r.backoff)
		}
		if !wait.For(ctx, r.backoff) {
			return false
		}
	}
}
