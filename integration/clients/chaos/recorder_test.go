package chaos

import (
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/history"
	"barnabas/integration/wiretap"
)

// recorder builds a history from the group and transaction requests of clients and their responses.
type recorder struct {
	tap     *wiretap.Tap
	trigger trigger
	// transactionalGroups lists the groups that commit offsets in transactions. Their OffsetFetch
	// responses are not checked.
	transactionalGroups []string

	mu               sync.Mutex
	groups           history.Groups
	epochs           []history.Epoch
	producerRequests []history.Act
}

// newRecorder returns a recorder. copying names the groups that commit offsets in transactions.
func newRecorder(copying ...string) *recorder {
	l := &recorder{transactionalGroups: copying}
	l.tap = wiretap.New(wiretap.Hooks{Sent: l.trigger.sent, Answered: l.onResponse}, kmsg.JoinGroup, kmsg.SyncGroup,
		kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.InitProducerID,
		kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn)
	return l
}

func (l *recorder) onResponse(x *wiretap.Exchange) {
	l.note(x)
	l.trigger.onResponse(x)
}

func (l *recorder) note(x *wiretap.Exchange) {
	l.mu.Lock()
	defer l.mu.Unlock()
	span := history.Span{Sent: x.Sent, Answered: x.Answered}
	switch req := x.Request.(type) {
	case *kmsg.SyncGroupRequest:
		l.recordSyncGroup(req, x.Response, span)
	case *kmsg.OffsetCommitRequest:
		l.recordOffsetCommit(req, x.Response, span)
	case *kmsg.OffsetFetchRequest:
		l.recordOffsetFetch(req, x.Response, span)
	case *kmsg.InitProducerIDRequest:
		if resp, ok := x.Response.(*kmsg.InitProducerIDResponse); ok && resp.ErrorCode == 0 && req.TransactionalID != nil {
			l.epochs = append(l.epochs, history.Epoch{ID: *req.TransactionalID, Producer: resp.ProducerID, Epoch: resp.ProducerEpoch, Span: span})
		}
	case *kmsg.EndTxnRequest:
		resp, ok := x.Response.(*kmsg.EndTxnResponse)
		l.recordProducerRequest("EndTxn", req.TransactionalID, req.ProducerID, req.ProducerEpoch, ok && resp.ErrorCode == 0, span)
	case *kmsg.TxnOffsetCommitRequest:
		resp, ok := x.Response.(*kmsg.TxnOffsetCommitResponse)
		l.recordProducerRequest("TxnOffsetCommit", req.TransactionalID, req.ProducerID, req.ProducerEpoch, ok && len(resp.Topics) > 0 &&
			resp.Topics[0].Partitions[0].ErrorCode == 0, span)
	}
}

func (l *recorder) recordProducerRequest(what, id string, producer int64, epoch int16, taken bool, span history.Span) {
	if taken {
		l.producerRequests = append(l.producerRequests, history.Act{What: what, ID: id, Producer: producer, Epoch: epoch, Fate: history.Done, Span: span})
	}
}

func stringOrEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

func (l *recorder) recordSyncGroup(req *kmsg.SyncGroupRequest, resp kmsg.Response, span history.Span) {
	r, ok := resp.(*kmsg.SyncGroupResponse)
	if !ok || r.ErrorCode != 0 {
		return
	}
	a := history.Assignment{Group: req.Group, Member: req.MemberID, Instance: stringOrEmpty(req.InstanceID), Generation: req.Generation, Span: span}
	var assignment kmsg.ConsumerMemberAssignment
	if len(r.MemberAssignment) > 0 && assignment.ReadFrom(r.MemberAssignment) == nil {
		for _, t := range assignment.Topics {
			for _, p := range t.Partitions {
				a.Places = append(a.Places, history.Place{Topic: t.Topic, Partition: p})
			}
		}
	}
	l.groups.Assignments = append(l.groups.Assignments, a)
}

// refusals are the OffsetCommit errors that mean that nothing was stored. Other errors can also
// follow an append, so their outcome is unknown.
var refusals = []int16{kerr.IllegalGeneration.Code, kerr.UnknownMemberID.Code, kerr.FencedInstanceID.Code,
	kerr.RebalanceInProgress.Code, kerr.CoordinatorLoadInProgress.Code,
	kerr.StaleMemberEpoch.Code}

func (l *recorder) recordOffsetCommit(req *kmsg.OffsetCommitRequest, resp kmsg.Response, span history.Span) {
	fates := map[history.Place]history.Fate{}
	if r, ok := resp.(*kmsg.OffsetCommitResponse); ok {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				switch at := (history.Place{Topic: t.Topic, Partition: p.Partition}); {
				case p.ErrorCode == 0:
					fates[at] = history.Done
				case slices.Contains(refusals, p.ErrorCode):
					fates[at] = history.Refused
				}
			}
		}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			at := history.Place{Topic: t.Topic, Partition: p.Partition}
			l.groups.Commits = append(l.groups.Commits, history.Commit{Group: req.Group, Member: req.MemberID,
				Instance: stringOrEmpty(req.InstanceID), Generation: req.Generation, Place: at,
				Offset: p.Offset, Fate: fates[at], Span: span})
		}
	}
}

func (l *recorder) recordOffsetFetch(req *kmsg.OffsetFetchRequest, resp kmsg.Response, span history.Span) {
	r, ok := resp.(*kmsg.OffsetFetchResponse)
	if !ok || r.ErrorCode != 0 {
		return
	}
	add := func(group, topic string, partition int32, offset int64, code int16) {
		if code == 0 && !slices.Contains(l.transactionalGroups, group) {
			l.groups.Fetches = append(l.groups.Fetches, history.Fetch{Group: group, Place: history.Place{Topic: topic,
				Partition: partition}, Offset: offset, Span: span})
		}
	}
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			add(req.Group, t.Topic, p.Partition, p.Offset, p.ErrorCode)
		}
	}
	for _, g := range r.Groups {
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				if g.ErrorCode == 0 {
					add(g.Group, t.Topic, p.Partition, p.Offset, p.ErrorCode)
				}
			}
		}
	}
}

// check returns the violations found in the recorded history.
func (l *recorder) check() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Concat(history.JudgeGroups(l.groups), history.JudgeFences(l.epochs, l.producerRequests))
}

// counts returns the size of the recorded history.
func (l *recorder) counts() (assignments, commits, fetches, epochs, acts int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.groups.Assignments), len(l.groups.Commits), len(l.groups.Fetches), len(l.epochs), len(l.producerRequests)
}

// trigger waits for a step of a client's exchange with its coordinator, and holds the client there.
type trigger struct {
	mu    sync.Mutex
	armed *breakpoint // nil unless armed
}

// breakpoint is the step that a trigger waits for.
type breakpoint struct {
	matches func(x *wiretap.Exchange, answered bool) bool
	reached chan string   // receives the broker's address when the step is reached
	release chan struct{} // closed when the client may go on
}

// maxHold is the longest time for which a trigger holds a client.
const maxHold = 10 * time.Second

func (g *trigger) arm(matches func(x *wiretap.Exchange, answered bool) bool) *breakpoint {
	s := &breakpoint{matches: matches, reached: make(chan string, 1), release: make(chan struct{})}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.armed = s
	return s
}

func (g *trigger) disarm() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.armed = nil
}

func (g *trigger) sent(broker string, req kmsg.Request) {
	g.fire(&wiretap.Exchange{Broker: broker, Request: req}, false)
}

func (g *trigger) onResponse(x *wiretap.Exchange) {
	if x.Response != nil {
		g.fire(x, true)
	}
}

func (g *trigger) fire(x *wiretap.Exchange, answered bool) {
	g.mu.Lock()
	s := g.armed
	if s == nil || !s.matches(x, answered) {
		g.mu.Unlock()
		return
	}
	g.armed = nil
	g.mu.Unlock()
	s.reached <- x.Broker
	select {
	case <-s.release:
	case <-time.After(maxHold):
	}
}
