package sharing

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/peer"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
)

// link sends operations to one broker. Those that arrive while maxInFlight requests wait for
// replication share the next request, whatever their groups.
type link struct {
	peers  *peer.Pool
	broker int32

	mu       sync.Mutex
	ops      []sharestate.Operation    // not yet sent
	done     []func(sharestate.Result) // the callback of each
	inFlight int                       // goroutines in run
}

const maxInFlight = 4

// maxRanges ends a request at about 1 MB, far below socket.request.max.bytes. A request above that
// limit would fail, and be repeated with the same operations.
const maxRanges = 50_000

// add queues an operation for the broker, and starts a goroutine to send it unless maxInFlight are
// running. One of those goroutines calls done with the result.
func (l *link) add(op *sharestate.Operation, done func(sharestate.Result)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ops = append(l.ops, *op)
	l.done = append(l.done, done)
	if l.inFlight < maxInFlight {
		l.inFlight++
		go l.run()
	}
}

// take removes and returns the operations for the next request, with their callbacks. If there are
// none, it counts the calling goroutine as ended, under the same lock by which add starts one.
func (l *link) take() (ops []sharestate.Operation, done []func(sharestate.Result)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := operationsInOneRequest(l.ops)
	if n == 0 {
		l.inFlight--
	}
	ops = l.ops[:n]
	done = l.done[:n]
	l.ops = l.ops[n:]
	l.done = l.done[n:]
	return ops, done
}

// operationsInOneRequest returns how many of the first operations go into one request. The request
// ends after MaxOperations, or with the operation that brings it to maxRanges.
func operationsInOneRequest(ops []sharestate.Operation) int {
	ranges := 0
	for i := range ops {
		ranges += len(ops[i].State.Ranges)
		count := i + 1
		if count == sharestate.MaxOperations || ranges >= maxRanges {
			return count
		}
	}
	return len(ops)
}

// run sends the queued operations, one request at a time, and calls their callbacks. It returns when
// none is queued. If a request fails, as when the pool is closed, each of its operations gets
// NETWORK_EXCEPTION.
func (l *link) run() {
	for {
		ops, done := l.take()
		if len(ops) == 0 {
			return
		}
		results, err := l.request(ops)
		if err != nil {
			failed := sharestate.Result{Err: refusal.New(kerr.NetworkException, "%v", err)}
			results = slices.Repeat([]sharestate.Result{failed}, len(ops))
		}
		for i, r := range results {
			done[i](r)
		}
	}
}

// request sends operations to the broker in the tagged fields of one WriteShareGroupState request,
// and returns one result for each. A response without those results means that the broker has not
// authorized the request.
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
