package controller

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate"
)

// Event is something that happened outside of the core.
type Event interface{ event() }

// SessionReady says that the broker is registered in this ZooKeeper session: the core runs for
// controller.
type SessionReady struct {
	Session int64
	// Generation numbers this process's ZooKeeper sessions. Each ZKBatch carries it, so that a
	// batch never runs in a later session.
	Generation int
}

// SessionExpired says that the session is over. It is handled before all queued events: the
// controller resigns, a running procedure is abandoned, and pending requests get NOT_CONTROLLER.
type SessionExpired struct {
	// Session is the id of the expired session; 0 means the current session.
	Session int64
}

// NodeChanged says that the ZooKeeper watch on Path fired.
type NodeChanged struct{ Path string }

// Reconnected says that the session continues on a new connection. Watches may have missed what
// changed during the gap.
type Reconnected struct{}

// ZKDone carries the results of the ZKBatch with the same Tag.
type ZKDone struct {
	Tag     uint64
	Results []zkstate.Result
	// Err is set if the batch failed as a whole: the session expired, or a multi failed.
	Err error
}

// BrokerAnswered carries the response to a control request.
type BrokerAnswered struct {
	BrokerID    int32
	BrokerEpoch int64
	Request     kmsg.Request
	Response    kmsg.Response
}

// TimerFired says that the timer set under this id has run out.
type TimerFired struct{ ID TimerID }

// Requested is a request from a broker or an admin client. It gets exactly one Respond with this
// id.
type Requested struct {
	ID      uint64
	Request kmsg.Request
}

// UncleanElectionEnabled says that unclean.leader.election.enable became true: for one topic, or
// for the cluster's default when Topic is empty.
type UncleanElectionEnabled struct{ Topic string }

func (SessionReady) event()           {}
func (SessionExpired) event()         {}
func (NodeChanged) event()            {}
func (Reconnected) event()            {}
func (ZKDone) event()                 {}
func (BrokerAnswered) event()         {}
func (TimerFired) event()             {}
func (Requested) event()              {}
func (UncleanElectionEnabled) event() {}

// Effect is an action that the core asks its caller to perform.
type Effect interface{ effect() }

// ZKBatch asks for ZooKeeper operations. There is at most one batch outstanding, and its ZKDone
// resumes the core.
type ZKBatch struct {
	Tag uint64
	Ops []zkstate.Op
	// Multi makes the batch all or nothing; otherwise each operation succeeds or fails on its own.
	Multi bool
	// Fence is the version that /controller_epoch must still have for the writes to succeed. -1
	// skips the check, for reads and for the controller election.
	Fence int32
	// Generation is the SessionReady.Generation of the session in which the batch must run.
	Generation int
}

// Connect gives the endpoint of a broker. It precedes every Send to that broker.
type Connect struct{ To Endpoint }

// Disconnect says that this registration of a broker has ended. Its queued requests are dropped.
type Disconnect struct {
	BrokerID    int32
	BrokerEpoch int64
}

// Send queues a controller request for a broker. It is retried until the broker responds or is
// disconnected.
type Send struct {
	BrokerID    int32
	BrokerEpoch int64
	Request     kmsg.Request
}

// Respond is the response to the Requested event with this id.
type Respond struct {
	ID       uint64
	Response kmsg.Response
}

// SetTimer schedules a TimerFired event. It replaces a running timer with the same id.
type SetTimer struct {
	ID    TimerID
	After time.Duration
}

// StopTimers drops every timer.
type StopTimers struct{}

// StatusChanged reports the current controller, as far as this broker knows.
type StatusChanged struct {
	// ControllerID is the broker that owns /controller, or -1 if there is none.
	ControllerID int32
	// Active is true while this broker is the controller and holds the whole state.
	Active bool
	// Epoch is the controller epoch; 0 unless Active.
	Epoch int32
}

// Log is a log line. It is an effect so that it keeps its order among the other effects.
type Log struct {
	Level   LogLevel
	Message string

	stateChange bool // the line belongs in state-change.log
}

// LogLevel is the severity of a log line.
type LogLevel int8

// The levels that the core uses.
const (
	LogDebug LogLevel = iota
	LogInfo
	LogWarn
	LogError
)

func (ZKBatch) effect()       {}
func (Connect) effect()       {}
func (Disconnect) effect()    {}
func (Send) effect()          {}
func (Respond) effect()       {}
func (SetTimer) effect()      {}
func (StopTimers) effect()    {}
func (StatusChanged) effect() {}
func (Log) effect()           {}

// TimerID names a timer.
type TimerID int8

// The timers of the core.
const (
	// TimerRebalance starts a round of automatic preferred-leader election.
	TimerRebalance TimerID = iota + 1
	// TimerElect retries the controller election after a resignation, or after a failure other than
	// losing to another broker.
	TimerElect
	// TimerDeletion retries topic deletion after a broker refused to delete a replica.
	TimerDeletion
	// TimerReports ends the time for which a leader election waits for online brokers to report on
	// their logs.
	TimerReports
	// TimerFencing checks the partitions again while a broker is fenced or recovering.
	TimerFencing
	// timerElectionWait ends the time for which a leader election waits for offline replicas.
	timerElectionWait
	// timerExpiry removes the records of deleted topics whose time is over.
	timerExpiry
	// timerUndeletion advances the running undeletes and purges.
	timerUndeletion
	// timerLosses removes the losses that have expired.
	timerLosses
	// timerBrokerWait ends the time for which a batch of reassignments waits for brokers' responses.
	timerBrokerWait
	// timerGatherWait ends the time for which the steps of reassignments wait to fill a batch.
	timerGatherWait
	// timerRefusals tries the brokers that have refused a request again.
	timerRefusals
	// timerHandovers reviews the planned elections that wait for their successors.
	timerHandovers
	// timerShortTopics takes the next step in raising the short topics.
	timerShortTopics
)

// Endpoint is the address of one registration of a broker, which the broker epoch identifies.
type Endpoint struct {
	BrokerID    int32
	BrokerEpoch int64
	Listener    string
	Protocol    string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Host        string
	Port        int32
}
