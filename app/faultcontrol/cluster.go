package faultcontrol

import (
	"context"
	"fmt"
	"sync"

	"barnabas/app/faults"
	"barnabas/app/localcluster"
)

// breaker runs the commands on a cluster in this process.
type breaker struct {
	cluster     *localcluster.Cluster
	brokerAdded func(address string)

	mu    sync.Mutex
	added []*faults.Fault // the first has id 1
}

// ForCluster returns the handler of a cluster in this process, which has all actions.
func ForCluster(cluster *localcluster.Cluster, brokerAdded func(address string)) Handler {
	s := &breaker{cluster: cluster, brokerAdded: brokerAdded}
	return func(ctx context.Context, req Request) (Result, error) {
		number, err := s.apply(ctx, req)
		return Result{Number: number}, err
	}
}

func (s *breaker) apply(ctx context.Context, req Request) (*int, error) {
	number := func(n int, err error) (*int, error) { return &n, err }
	switch c := s.cluster; req.Action {
	case AddFault:
		return number(s.add(req.Rule))
	case FaultHits:
		return number(s.hits(req.ID))
	case ClearFaults:
		c.Faults().Clear()
		return nil, nil
	case StopBroker:
		return nil, c.Stop(ctx, req.ID)
	case CrashBroker:
		return nil, c.Crash(ctx, req.ID)
	case RestartBroker:
		return nil, c.Restart(ctx, req.ID)
	case AddBroker:
		return number(s.addBroker(ctx, req.Port))
	case Leader:
		if req.MoveTo != nil {
			return req.MoveTo, c.MoveLeader(ctx, req.Name, req.Partition, *req.MoveTo)
		}
		return number(c.Leader(req.Name, req.Partition))
	case Coordinator:
		if req.MoveTo != nil {
			return req.MoveTo, c.MoveCoordinator(ctx, req.Name, *req.MoveTo)
		}
		return number(c.Coordinator(req.Name))
	}
	return nil, fmt.Errorf("this quickstart has no command %.40q", req.Action)
}

func (s *breaker) add(rule faults.Rule) (id int, err error) {
	fault, err := s.cluster.Faults().Add(rule)
	if err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.added = append(s.added, fault)
	return len(s.added), nil
}

func (s *breaker) hits(id int) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id < 1 || id > len(s.added) {
		return 0, fmt.Errorf("there is no fault %d; %s prints a fault's id", id, AddFault)
	}
	return s.added[id-1].Hits(), nil
}

func (s *breaker) addBroker(ctx context.Context, port *int) (int, error) {
	id, address, err := s.cluster.AddBroker(ctx, port)
	if err == nil {
		s.brokerAdded(address)
	}
	return id, err
}
