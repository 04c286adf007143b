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
	ISRs         int // how many ISRs this broker is in
	// These two only grow.
	FollowerFetches, ZooKeeperResponses int64
}

// progress decides, without I/O, whether a controlled shutdown can still succeed. That takes
// ZooKeeper, and either a controller that works on the request or a follower that could lead. A
// follower in its own controlled shutdown does not fetch, so brokers that stop together do not wait
// for each other.
type progress struct {
	patience time.Duration
	last     Observation

	withoutZooKeeper, withoutSuccessor time.Duration
}

// observe takes the next observation, and returns why the current request or backoff should end.
func (p *progress) observe(now Observation, elapsed time.Duration, requesting bool) error {
	before := p.last
	p.last = now
	p.withoutZooKeeper += elapsed
	moved := now.ISRs < before.ISRs
	if moved || now.ZooKeeperResponses > before.ZooKeeperResponses {
		p.withoutZooKeeper = 0
	}
	if moved || now.FollowerFetches > before.FollowerFetches {
		p.withoutSuccessor = 0
	} else if !requesting {
		p.withoutSuccessor += elapsed
	}
	switch {
	case p.withoutZooKeeper >= p.patience:
		return ErrNoZooKeeper
	case now.ControllerID != before.ControllerID && now.ControllerID >= 0:
		return errControllerChanged
	case p.withoutSuccessor >= p.patience:
		return ErrNoSuccessor
	}
	return nil
}
