package shutdown

import (
	"errors"
	"time"
)

// minPatience outlasts a leader election in ZooKeeper, and leaves most of Docker's 10 s for closing
// the logs.
const minPatience = 3 * time.Second

// The reasons to give up a controlled shutdown early.
var (
	ErrNoZooKeeper = errors.New("ZooKeeper is unreachable or the session has ended")
	ErrNoSuccessor = errors.New("no other broker fetches from this one")
)

// Observation is what a stopping broker sees of the cluster at one moment.
type Observation struct {
	ControllerID int32
	ISRs         int  // how many ISRs this broker is in
	SessionEnded bool // its ZooKeeper session has expired, or has gone unconfirmed for its timeout
	// These only grow. RunningPeerResponses are from brokers that share an ISR with this one, and are
	// not shutting down.
	FollowerFetches, ZooKeeperResponses, RunningPeerResponses int64
}

// progress decides, without I/O, whether a controlled shutdown should go on.
//
// It goes on while another ISR member keeps running: this broker's exit would stop their partition's
// writes until the controller notices. Otherwise it goes on while it can still succeed. That takes
// ZooKeeper, and either a controller that works on the request or a follower that could lead. A
// follower in its own controlled shutdown does not fetch, so brokers that stop together do not wait
// for each other.
type progress struct {
	patience time.Duration
	last     Observation

	withoutZooKeeper, withoutSuccessor, withoutRunningPeer time.Duration
}

// observe takes the next observation, and returns why the current request or backoff should end.
func (p *progress) observe(now Observation, elapsed time.Duration, requesting bool) error {
	controllerChanged := now.ControllerID != p.last.ControllerID && now.ControllerID >= 0
	p.record(now, elapsed, requesting)
	peersStop := p.withoutRunningPeer >= p.patience
	switch {
	case now.SessionEnded && (peersStop || !requesting):
		// No further request can succeed. One in flight can, if a restarted ZooKeeper still has the session.
		return ErrNoZooKeeper
	case peersStop && p.lacksZooKeeper():
		return ErrNoZooKeeper
	case controllerChanged:
		return errControllerChanged
	case peersStop && p.withoutSuccessor >= p.patience:
		return ErrNoSuccessor
	}
	return nil
}

func (p *progress) lacksZooKeeper() bool { return p.withoutZooKeeper >= p.patience }

func (p *progress) record(now Observation, elapsed time.Duration, requesting bool) {
	before := p.last
	p.last = now
	leftISR := now.ISRs < before.ISRs
	p.withoutZooKeeper += elapsed
	if leftISR || now.ZooKeeperResponses > before.ZooKeeperResponses {
		p.withoutZooKeeper = 0
	}
	p.withoutRunningPeer += elapsed
	if now.RunningPeerResponses > before.RunningPeerResponses {
		p.withoutRunningPeer = 0
	}
	if leftISR || now.FollowerFetches > before.FollowerFetches {
		p.withoutSuccessor = 0
	} else if !requesting {
		p.withoutSuccessor += elapsed
	}
}
