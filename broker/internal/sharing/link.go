package sharing

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/refusal"
	"barnabas/internal/engine/peerclient"
	"barnabas/internal/sharestate"
)

// link sends operations to one broker. Those that arrive while maxInFlight requests wait for
// replication share the next request, whatever their groups.
type link struct {
	peers  *peerclient.Pool
	broker int32

	mu       sync.Mutex
	ops      []sharestate.Operation
	done     []func(sharestate.Result)
	inFlight int
}

const maxInFlight = 4

// maxRanges ends a request at about 1 MB, far below socket.request.max.bytes. A request above that
// limit would fail, and be repeated with the same operations.
const maxRanges = 50_000

func (l *link) add(op *sharestate.Operation, done func(sharestate.Result)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ops, l.done = append(l.ops, *op), append(l.done, done)
	if l.inFlight < maxInFlight {
		l.inFlight++
		go l.run()
	}
}

func (l *link) take() (ops []sharestate.Operation, done []func(sharestate.Result)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := 0
	for ranges := 0; n < min(len(l.ops), sharestate.MaxOperations) && ranges < maxRanges; n++ {
		ranges += len(l.ops[n].State.Ranges)
	}
	if n == 0 {
		l.inFlight--
	}
	ops, done = l.ops[:n], l.done[:n]
	l.ops, l.done = l.ops[n:], l.done[n:]
	return ops, done
}

// run ends when nothing waits. Closing the pool fails its requests.
func (l *link) run() {
	for ops, done := l.take(); len(ops) > 0; ops, done = l.take() {
		results, err := l.request(ops)
		if err != nil {
			results = slices.Repeat([]sharestate.Result{{Err: refusal.New(kerr.NetworkException, "%v", err)}}, len(ops))
		}
		for i, r := range results {
			done[i](r)
		}
	}
}

func (l *link) request(ops []sharestate.Operation) ([]sharestate.Result, error) {
	req := kmsg.NewPtrWriteShareGroupStateRequest()
	sharestate.PutOperations(&req.UnknownTags, ops)
	resp, err := l.peers.Request(context.Background(), l.broker, req, 1)
	if err != nil {
		return nil, err
	}
	results, err := sharestate.Results(&resp.(*kmsg.WriteShareGroupStateResponse).UnknownTags)
	if err != nil || len(results) != len(ops) {
		return nil, fmt.Errorf("broker %d has refused a WriteShareGroupState request, which needs ClusterAction on the cluster", l.broker)
	}
	return results, nil
}
