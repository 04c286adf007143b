package chaos

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/wiretap"
)

// faultPoint is a step of a client's exchange with its coordinator at which a fault is injected
// into the coordinator.
type faultPoint struct {
	name    string
	matches func(x *wiretap.Exchange, responded bool) bool
	wait    time.Duration // the maximum delay before the fault
	// provoke causes the step. It is nil if the step occurs regularly anyway.
	provoke func(s *coordinatorCluster, t testing.TB, pick int)
	// unreachableBrokers is the number of other brokers that the coordinator's markers cannot
	// reach.
	unreachableBrokers int
	needsFirewall      bool
}

// received matches the moment just after a request was sent, so the fault races with its handling.
func received(key kmsg.Key) func(*wiretap.Exchange, bool) bool {
	return func(x *wiretap.Exchange, responded bool) bool { return !responded && x.Request.Key() == key.Int16() }
}

// succeeded matches the moment when a successful response has arrived and the client has not
// seen it.
func succeeded(key kmsg.Key) func(*wiretap.Exchange, bool) bool {
	return func(x *wiretap.Exchange, responded bool) bool {
		return responded && x.Request.Key() == key.Int16() && isSuccess(x.Response)
	}
}

func isSuccess(resp kmsg.Response) bool {
	switch r := resp.(type) {
	case *kmsg.JoinGroupResponse:
		return r.ErrorCode == 0
	case *kmsg.SyncGroupResponse:
		return r.ErrorCode == 0
	case *kmsg.OffsetCommitResponse:
		return len(r.Topics) > 0 && r.Topics[0].Partitions[0].ErrorCode == 0
	case *kmsg.InitProducerIDResponse:
		return r.ErrorCode == 0
	case *kmsg.AddPartitionsToTxnResponse:
		return len(r.Topics) > 0 && r.Topics[0].Partitions[0].ErrorCode == 0 || len(r.Transactions) > 0
	case *kmsg.AddOffsetsToTxnResponse:
		return r.ErrorCode == 0
	case *kmsg.TxnOffsetCommitResponse:
		return len(r.Topics) > 0 && r.Topics[0].Partitions[0].ErrorCode == 0
	case *kmsg.EndTxnResponse:
		return r.ErrorCode == 0
	}
	return false
}

// faultPoints lists the steps of a group and of a transaction.
var faultPoints = []faultPoint{
	{name: "JoinGroup received", matches: received(kmsg.JoinGroup), wait: 3 * time.Millisecond, provoke: (*coordinatorCluster).rebalance},
	{name: "joined, not synced", matches: succeeded(kmsg.JoinGroup), provoke: (*coordinatorCluster).rebalance},
	{name: "SyncGroup received", matches: received(kmsg.SyncGroup), wait: 3 * time.Millisecond, provoke: (*coordinatorCluster).rebalance},
	{name: "synced", matches: succeeded(kmsg.SyncGroup), wait: 5 * time.Millisecond, provoke: (*coordinatorCluster).rebalance},
	{name: "OffsetCommit received", matches: received(kmsg.OffsetCommit), wait: 3 * time.Millisecond},
	{name: "OffsetCommit answered", matches: succeeded(kmsg.OffsetCommit)},
	{name: "InitProducerID received", matches: received(kmsg.InitProducerID), wait: 3 * time.Millisecond, provoke: (*coordinatorCluster).abandonCopierSession},
	{name: "InitProducerID answered", matches: succeeded(kmsg.InitProducerID), provoke: (*coordinatorCluster).abandonCopierSession},
	{name: "AddPartitionsToTxn received", matches: received(kmsg.AddPartitionsToTxn), wait: 3 * time.Millisecond},
	{name: "AddPartitionsToTxn answered", matches: succeeded(kmsg.AddPartitionsToTxn)},
	{name: "AddOffsetsToTxn received", matches: received(kmsg.AddOffsetsToTxn), wait: 3 * time.Millisecond},
	{name: "TxnOffsetCommit received", matches: received(kmsg.TxnOffsetCommit), wait: 3 * time.Millisecond},
	{name: "TxnOffsetCommit answered", matches: succeeded(kmsg.TxnOffsetCommit)},
	{name: "EndTxn received", matches: received(kmsg.EndTxn), wait: 5 * time.Millisecond},
	{name: "EndTxn answered, markers underway", matches: succeeded(kmsg.EndTxn), wait: 2 * time.Millisecond},
	{name: "EndTxn answered, CompleteCommit underway", matches: succeeded(kmsg.EndTxn), wait: 20 * time.Millisecond},
	{name: "decided, no markers to others", unreachableBrokers: 2, needsFirewall: true},
	{name: "decided, some markers sent", unreachableBrokers: 1, needsFirewall: true},
}

// rebalance makes one of the groups rebalance.
func (s *coordinatorCluster) rebalance(t testing.TB, pick int) {
	c := s.consumers[pick%len(s.consumers)]
	c.replace(t, s.testCluster, s.recorder, pick/len(s.consumers)%c.members)
}

// abandonCopierSession makes a copier abandon its session. A new session starts with the same
// transactional id.
func (s *coordinatorCluster) abandonCopierSession(t testing.TB, _ int) {
	select {
	case s.copiers.abandon <- struct{}{}:
	case <-time.After(stepTimeout):
		t.Log("no copier is in a transaction")
	}
}

// faultsFor returns the faults to inject into a coordinator. kill is the most frequent.
func (s *coordinatorCluster) faultsFor(b *cluster.Broker) []func(*cluster.Broker, string) fault {
	everybody := func(*cluster.Broker, string) fault { return s.killAll() }
	list := []func(*cluster.Broker, string) fault{s.kill, s.kill, s.kill, s.kill, s.freeze, s.shutDown, everybody}
	if s.firewall != nil {
		list = append(list, s.cutOff, s.cutFromZooKeeper)
	}
	switch {
	case b == s.smallDiskBroker:
		list = append(list, func(*cluster.Broker, string) fault { return s.fillDisk() })
	case canTrace():
		list = append(list, s.failWrites)
	}
	return list
}

// shutDown stops a broker with a controlled shutdown.
func (w *testCluster) shutDown(b *cluster.Broker, name string) fault {
	return fault{"controlled shutdown", name,
		func(t testing.TB) { require.NoError(t, syscall.Kill(b.PID(), syscall.SIGTERM)) },
		func(t testing.TB) {
			b.ExitCode(t, recoveryTimeout)
			b.Launch(t)
		}}
}

// blockRequestsTo keeps a broker from sending markers to others. They keep fetching from it, so its
// writes are still committed.
func (f *firewall) blockRequestsTo(t testing.TB, uid int, others []string) {
	t.Helper()
	f.drop(t, fmt.Sprintf("out meta skuid %d tcp dport %s", uid, ports(t, others...)))
}

// injectAt injects a fault into the coordinator at a step, and returns the fault for healing. It
// returns false if the step did not occur in time.
func (s *coordinatorCluster) injectAt(t testing.TB, a faultPoint) (fault, bool) {
	if a.unreachableBrokers > 0 {
		return s.injectAfterDecision(t, a)
	}
	point := s.recorder.trigger.arm(a.matches)
	defer close(point.release)
	if a.provoke != nil {
		pick := s.rng.IntN(1 << 20)
		// Provoke the step in the background, because the trigger may block the client that provoke
		// starts.
		s.provoking.Go(func() { a.provoke(s, t, pick) })
	}
	var addr string
	select {
	case addr = <-point.reached:
	case <-time.After(stepTimeout):
		s.recorder.trigger.disarm()
		return fault{}, false
	}
	b := s.brokerAt(addr)
	if b == nil {
		return fault{}, false // the address belongs to no known broker
	}
	kinds := s.faultsFor(b)
	f := kinds[s.rng.IntN(len(kinds))](b, "broker "+fmt.Sprint(b.ID))
	if a.wait > 0 {
		s.pause(0, a.wait)
	}
	f.inject(t)
	return f, true
}

func (s *coordinatorCluster) brokerAt(addr string) *cluster.Broker {
	for _, b := range s.Brokers {
		if slices.Contains(s.addrs(b), addr) {
			return b
		}
	}
	return nil
}

// injectAfterDecision kills a coordinator after it has logged a transaction's outcome, while some
// or all other leaders lack their markers. It watches all transactional ids. Otherwise an unwatched
// transaction could get stuck on its markers, and the watched ones would wait for its pending
// offsets and never reach their own commit.
func (s *coordinatorCluster) injectAfterDecision(t testing.TB, a faultPoint) (fault, bool) {
	var ids []string
	for number := range uint32(copierCount) {
		ids = append(ids, s.copiers.id(1+number))
	}
	id := ids[s.rng.IntN(len(ids))]
	ctx, cancel := context.WithTimeout(context.Background(), stepTimeout)
	defer cancel()
	found := s.admin.FindTxnCoordinators(ctx, id)
	if found[id].Err != nil {
		return fault{}, false
	}
	b := s.Brokers[found[id].NodeID-1]
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	require.NoError(t, err)
	defer client.Close()
	var others []string
	for left, o := a.unreachableBrokers, s.nextBroker(b); left > 0; left, o = left-1, s.nextBroker(o) {
		others = append(others, s.addrs(o)...)
	}
	s.firewall.blockRequestsTo(t, s.uidOf(b), others)
	defer s.firewall.clearRules(t)
	for ctx.Err() == nil {
		decided, moved := anyTxnPrepared(ctx, client, ids)
		if decided {
			f := s.kill(b, "broker "+fmt.Sprint(b.ID))
			f.inject(t)
			return f, true
		}
		if moved {
			break
		}
		time.Sleep(time.Millisecond) // poll interval
	}
	return fault{}, false
}

// anyTxnPrepared asks the client's seed broker whether one of the transactions is in PrepareCommit
// or PrepareAbort. moved is true if the broker coordinates none of them.
func anyTxnPrepared(ctx context.Context, client *kgo.Client, ids []string) (decided, moved bool) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = ids
	resp, err := client.SeedBrokers()[0].Request(ctx, req)
	if err != nil {
		return false, false
	}
	moved = true
	for _, s := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
		decided = decided || strings.HasPrefix(s.State, "Prepare")
		moved = moved && s.ErrorCode == kerr.NotCoordinator.Code
	}
	return decided, moved
}

// watchProgress samples the last stable offsets and end offsets until ctx is done.
func (s *coordinatorCluster) watchProgress(ctx context.Context, topics ...string) {
	for ctx.Err() == nil {
		limited, cancel := context.WithTimeout(ctx, 2*time.Second)
		stable, err := s.admin.ListCommittedOffsets(limited, topics...)
		ends, endErr := s.admin.ListEndOffsets(limited, topics...)
		cancel()
		if err == nil && endErr == nil {
			s.recordProgress(stable, ends)
		}
		select {
		case <-ctx.Done():
		case <-time.After(300 * time.Millisecond):
		}
	}
}

func (s *coordinatorCluster) recordProgress(stable, ends kadm.ListedOffsets) {
	at := s.recorder.tap.Now()
	stable.Each(func(o kadm.ListedOffset) {
		if end, found := ends.Lookup(o.Topic, o.Partition); found && o.Err == nil && end.Err == nil {
			s.progress = append(s.progress, progressOf(o, end, at))
		}
	})
}
