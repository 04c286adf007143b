package controller

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/zkio"
	"barnabas/zkstate"
)

// These tests call the shell's methods in place of its event loop, and read its inbox.

func idleShell(t *testing.T, sender Sender) *Controller {
	c, err := New(Config{BrokerID: 1, IBP: "3.9", Log: quietLog()}, nil, sender)
	require.NoError(t, err)
	t.Cleanup(c.shutDown)
	return c
}

func (c *Controller) takeEvents() (events []Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, it := range c.mu.inbox {
		events = append(events, it.event)
	}
	c.mu.inbox = nil
	return events
}

// manualSender leaves the responses to the test.
type manualSender struct {
	sent      chan sentRequest
	forgotten []Endpoint
}

type sentRequest struct {
	to   Endpoint
	req  kmsg.Request
	done func(kmsg.Response, error)
}

func newManualSender() *manualSender { return &manualSender{sent: make(chan sentRequest, 10)} }

func (m *manualSender) Send(to Endpoint, req kmsg.Request, done func(kmsg.Response, error)) {
	m.sent <- sentRequest{to, req, done}
}

func (m *manualSender) Forget(to Endpoint) { m.forgotten = append(m.forgotten, to) }

func TestRequestsGoOnlyToTheRegistrationThatTheyWereMadeFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender := newManualSender()
		c := idleShell(t, sender)
		before, restarted := Endpoint{BrokerID: 2, BrokerEpoch: 10}, Endpoint{BrokerID: 2, BrokerEpoch: 11}
		forOld, forNew := &kmsg.StopReplicaRequest{BrokerEpoch: 10}, &kmsg.StopReplicaRequest{BrokerEpoch: 11}
		c.carryOut(Send{BrokerID: 2, BrokerEpoch: 10, Request: forOld}) // a broker without the listener has no connection
		c.carryOut(Disconnect{BrokerID: 2, BrokerEpoch: 10})
		c.carryOut(Connect{To: before})
		c.carryOut(Connect{To: restarted})
		c.carryOut(Send{BrokerID: 2, BrokerEpoch: 10, Request: forOld})
		c.carryOut(Disconnect{BrokerID: 2, BrokerEpoch: 10})
		c.carryOut(Send{BrokerID: 2, BrokerEpoch: 11, Request: forNew})
		assert.Equal(t, []Endpoint{before}, sender.forgotten)

		sent := <-sender.sent
		assert.Equal(t, restarted, sent.to)
		sent.done(nil, nil)
		synctest.Wait()
		assert.Equal(t, []Event{BrokerAnswered{BrokerID: 2, BrokerEpoch: 11, Request: forNew}}, c.takeEvents())

		c.carryOut(Disconnect{BrokerID: 2, BrokerEpoch: 11})
		assert.Equal(t, []Endpoint{before, restarted}, sender.forgotten)
	})
}

func TestARequestIsRetriedAtTheNewAddressBeforeTheNextIsSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender := newManualSender()
		c := idleShell(t, sender)
		old, moved := Endpoint{BrokerID: 2, Port: 1}, Endpoint{BrokerID: 2, Port: 2}
		first, second := &kmsg.LeaderAndISRRequest{}, &kmsg.StopReplicaRequest{}
		c.carryOut(Connect{To: old})
		c.carryOut(Send{BrokerID: 2, Request: first})
		c.carryOut(Send{BrokerID: 2, Request: second})
		sent := <-sender.sent
		c.carryOut(Connect{To: old})
		c.carryOut(Connect{To: moved})
		assert.Equal(t, []Endpoint{old}, sender.forgotten)

		for _, backoff := range []time.Duration{100, 200, 400, 800, 1000} {
			failedAt := time.Now()
			sent.done(nil, errors.New("unreachable"))
			sent = <-sender.sent
			assert.Equal(t, backoff*time.Millisecond, time.Since(failedAt))
			assert.Equal(t, moved, sent.to)
			assert.Same(t, first, sent.req)
		}
		sent.done(nil, nil)
		assert.Same(t, second, (<-sender.sent).req)
	})
}

func TestATimerIsReplacedByItsNextSettingAndStoppedByAResignation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := idleShell(t, nil)
		c.carryOut(SetTimer{ID: TimerElect, After: time.Second})
		c.carryOut(SetTimer{ID: TimerElect, After: 2 * time.Second})
		c.carryOut(SetTimer{ID: TimerRebalance, After: time.Minute})
		time.Sleep(3 * time.Second) // of the bubble's clock
		c.carryOut(StopTimers{})
		time.Sleep(time.Hour)
		assert.Equal(t, []Event{TimerFired{ID: TimerElect}}, c.takeEvents())
	})
}

func TestALapsedSessionCountsAsExpiredUntilItReconnects(t *testing.T) {
	c := idleShell(t, nil)
	forward := func(kinds ...zkstate.EventKind) []Event {
		events := make(chan zkstate.Event, len(kinds))
		for _, kind := range kinds {
			events <- zkstate.Event{Kind: kind, Session: 7, Generation: 2, Path: "/a"}
		}
		close(events)
		c.forwardZooKeeperEvents(events)
		return c.takeEvents()
	}
	assert.Equal(t, []Event{Reconnected{}}, forward(zkstate.Disconnected, zkstate.Connected))
	assert.Equal(t, []Event{SessionExpired{Session: 7}, NodeChanged{Path: "/a"}, SessionReady{Session: 7, Generation: 2}, Reconnected{}},
		forward(zkstate.NodeDeleted, zkstate.SessionLapsed, zkstate.Connected, zkstate.Connected), "the expiry overtakes the queue")
	assert.Equal(t, []Event{SessionExpired{Session: 7}, SessionExpired{Session: 7}, Reconnected{}},
		forward(zkstate.SessionLapsed, zkstate.SessionExpired, zkstate.Connected), "a new session needs a registration first")
}

func TestOnlyTurningUncleanElectionsOnRetriesElections(t *testing.T) {
	c := idleShell(t, nil)
	c.SetUncleanElection(false)
	assert.Empty(t, c.takeEvents())
	c.SetUncleanElection(true)
	assert.Equal(t, []Event{UncleanElectionEnabled{}}, c.takeEvents())
	assert.True(t, c.core.cfg.UncleanElection())
	c.SetUncleanElection(true)
	c.SetUncleanElection(false)
	assert.Empty(t, c.takeEvents())
	assert.False(t, c.core.cfg.UncleanElection())
}

func TestEveryRequestGetsAResponseWhenTheControllerStops(t *testing.T) {
	c := idleShell(t, nil)
	var responses []string
	ask := func() {
		c.Do(kmsg.NewPtrControlledShutdownRequest(), func(r kmsg.Response) { responses = append(responses, describeResponse(r)) })
	}
	ask()
	c.UncleanElectionEnabled("t")
	c.Stop()
	c.shutDown()
	ask()
	assert.Equal(t, []string{"NOT_CONTROLLER", "NOT_CONTROLLER"}, responses)
}

type fixedMinISR int

func (n fixedMinISR) DefaultMinISR() int { return int(n) }

func TestTheCoreGetsTheConfigsOrTheirDefaults(t *testing.T) {
	byDefault := idleShell(t, nil).core.cfg
	assert.Equal(t, 300*time.Second, byDefault.RebalanceInterval)
	assert.False(t, byDefault.Fencing)

	c, err := New(Config{IBP: "3.9", RebalanceInterval: time.Second, Fencing: fixedMinISR(2), Log: quietLog()}, nil, nil)
	require.NoError(t, err)
	assert.Equal(t, time.Second, c.core.cfg.RebalanceInterval)
	assert.True(t, c.core.cfg.Fencing)
	assert.Equal(t, 2, c.core.cfg.MinISR())
}

func TestLogLinesKeepTheirLevel(t *testing.T) {
	c := idleShell(t, nil)
	assert.False(t, c.core.debugging())
	c.log.Logger.SetLevel(logrus.DebugLevel)
	assert.True(t, c.core.debugging())
	hook := logtest.NewLocal(c.log.Logger)
	for level, want := range map[LogLevel]logrus.Level{
		LogDebug: logrus.DebugLevel, LogInfo: logrus.InfoLevel, LogWarn: logrus.WarnLevel, LogError: logrus.ErrorLevel,
	} {
		c.carryOut(Log{Level: level})
		assert.Equal(t, want, hook.LastEntry().Level)
	}
}

func TestBatchesAreFencedAndAtomicAsTheCoreAsks(t *testing.T) {
	n := startCluster(t, 1).controller()
	_, generation := n.zk.Session()
	const current, stale = 1, 0 // versions of /controller_epoch
	for name, c := range map[string]struct {
		fence int32
		multi bool
		want  error // of a valid write that is followed by one that fails
	}{
		"unfenced":       {fence: zkio.NoFence},
		"unfenced-multi": {fence: zkio.NoFence, multi: true, want: zkstate.ErrRolledBack},
		"current":        {fence: current},
		"current-multi":  {fence: current, multi: true, want: zkstate.ErrRolledBack},
		"stale":          {fence: stale, want: zkstate.ErrFenced},
	} {
		ops := []zkstate.Op{zkstate.Create("/"+name, nil), zkstate.Delete("/missing", zkstate.AnyVersion)}
		results, _ := n.execute(context.Background(), ZKBatch{Ops: ops, Multi: c.multi, Fence: c.fence, Generation: generation})
		assert.ErrorIs(t, results[0].Err, c.want, name)
	}
	create := []zkstate.Op{zkstate.Create("/late", nil)}
	_, err := n.execute(context.Background(), ZKBatch{Ops: create, Multi: true, Fence: stale, Generation: generation})
	assert.ErrorIs(t, err, zkstate.ErrFenced)
	_, err = n.execute(context.Background(), ZKBatch{Ops: create, Fence: zkio.NoFence, Generation: generation + 1})
	assert.ErrorIs(t, err, zkstate.ErrSessionExpired)
}

func TestOnlyTheCurrentSessionsExpiryCancelsTheRunningBatch(t *testing.T) {
	s := newHarness(t)
	s.runLine("broker 1; topic t 1; session")
	c := idleShell(t, nil)
	c.core = s.core
	cancelled := false
	c.batch.cancel = func() { cancelled = true }
	c.step(item{event: SessionExpired{Session: 7}})
	assert.False(t, cancelled)
	assert.NotNil(t, c.core.cluster)
	c.step(item{event: SessionExpired{Session: 101}})
	assert.True(t, cancelled)
	assert.Nil(t, c.core.cluster)
}

func TestStatsHaveTheCountsAndTheTimeOfBrokerChanges(t *testing.T) {
	tc := startCluster(t, 0)
	zk, err := zkstate.Connect(zkstate.Config{Servers: tc.server.Addr(), SessionTimeout: time.Minute, Log: quietLog()})
	require.NoError(t, err)
	defer zk.Close()
	require.NoError(t, zk.MakePersistentPaths(context.Background()))
	c, err := New(Config{BrokerID: 1, IBP: "3.9", Listener: "PLAINTEXT", Log: quietLog()}, zk, tc.brokers)
	require.NoError(t, err)
	defer c.shutDown()
	handle := func(events ...Event) {
		for ; len(events) > 0; events = c.takeEvents() {
			for _, ev := range events {
				c.step(item{event: ev})
			}
			c.finished.Wait() // for the batch
		}
	}
	c.SessionReady()
	handle(c.takeEvents()...)
	handle(NodeChanged{Path: zkstate.BrokerIDsPath})
	changes := 0
	c.OnBrokerChange(func(time.Duration) { changes++ })
	tc.register(&node{id: 1, zk: zk})
	began := time.Now()
	c.busy = 0
	handle(NodeChanged{Path: zkstate.TopicsPath})
	assert.Zero(t, changes)
	handle(NodeChanged{Path: zkstate.BrokerIDsPath})
	assert.Equal(t, 1, changes)

	c.updateStats()
	stats := c.Stats()
	assert.Equal(t, Counts{Brokers: 1}, stats.Counts)
	assert.Positive(t, stats.Busy)
	assert.LessOrEqual(t, stats.Busy, time.Since(began))
	handle(TimerFired{ID: timerGatherWait})
	c.updateStats()
	assert.Equal(t, stats.Busy, c.Stats().Busy, "only time in a procedure counts")
}

func TestStartAndStopMayBeRepeated(t *testing.T) {
	n := startCluster(t, 1).controller()
	n.Start()
	assert.EqualValues(t, 1, n.ControllerID())
	n.Stop()
	n.Stop()
	assert.False(t, n.IsActive())
}
