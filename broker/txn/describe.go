package txn

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
)

// Describe describes one transactional id. It fails with INVALID_REQUEST if the id is empty, and
// with TRANSACTIONAL_ID_NOT_FOUND if it is unknown.
func (c *Core) Describe(id string) Description {
	d := Description{ID: id}
	t := c.ids[id]
	switch {
	case id == "":
		d.Err = kerr.InvalidRequest
	case t == nil:
		d.Err = kerr.TransactionalIDNotFound
	default:
		d.Producer, d.State, d.TimeoutMs = t.current.producer, t.current.state, t.current.timeoutMs
		d.StartMs, d.Partitions = t.current.startMs, t.current.partitions
		if t.pendingMarkers != nil {
			d.Partitions = slices.Clone(t.current.partitions)
			d.Partitions = slices.DeleteFunc(d.Partitions, func(tp topicref.TopicPartition) bool { _, left := t.pendingMarkers[tp]; return !left })
		}
	}
	return d
}

// List returns the transactional ids that pass the filters, sorted.
func (c *Core) List(nowMs int64, req *ListRequest) []Listed {
	if req.NoState && len(req.States) == 0 {
		return nil
	}
	var list []Listed
	producers := lists.Set(req.ProducerIDs)
	for _, t := range c.filterTransactions(func(t *transaction) bool { return req.matches(nowMs, producers, &t.current) }) {
		list = append(list, Listed{ID: t.id, ProducerID: t.current.producer.ID, State: t.current.state})
	}
	return list
}

func (req *ListRequest) matches(nowMs int64, producers map[int64]bool, s *status) bool {
	switch {
	case len(producers) > 0 && !producers[s.producer.ID]:
		return false
	case len(req.States) > 0 && !slices.Contains(req.States, s.state):
		return false
	}
	return req.LongerMs < 0 || nowMs-s.startMs > req.LongerMs
}
