package brokerstate

import (
	"context"
	"errors"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/shorttopic"
)

// ShortTopics returns the topics that have the mark of package shorttopic.
func (s Store) ShortTopics(ctx context.Context) (names []string, err error) {
	topics := topicref.CoordinatorTopics()
	var ops []zkstate.Op
	for _, t := range topics {
		ops = append(ops, zkstate.Get(shorttopic.Path(t.Name)))
	}
	results, err := s.ZK.Do(ctx, ops)
	if err != nil {
		return nil, err
	}
	for i, r := range results {
		if r.Err == nil {
			names = append(names, topics[i].Name)
		} else if !errors.Is(r.Err, zkstate.ErrNoNode) {
			return nil, r.Err
		}
	}
	return names, nil
}
