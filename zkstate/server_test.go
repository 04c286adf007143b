package zkstate_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"

	. "barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// Every behaviour is tested on the embedded server and on Apache ZooKeeper, each in its own chroot.
// Ticks are short, so that a session can expire within a test.
func TestClientOnEmbeddedAndApacheZooKeeper(t *testing.T) {
	zktest.Each(t, func(t *testing.T, srv zktest.Server) {
		for _, b := range behaviours {
			t.Run(b.name, func(t *testing.T) {
				t.Parallel()
				b.run(t, srv.Addr())
			})
		}
	})
}

var behaviours = []struct {
	name string
	run  func(t *testing.T, addr string)
}{
	{"EachOperationGetsItsOwnResultInOrder", eachOperationGetsItsOwnResultInOrder},
	{"TheChrootIsMadeWhenItIsMissing", theChrootIsMadeWhenItIsMissing},
	{"AChrootNeedsNoPermissionOnItsParent", aChrootNeedsNoPermissionOnItsParent},
	{"AMultiIsAtomic", aMultiIsAtomic},
	{"ThousandsOfOperationsArePipelinedAndThoseOnOneNodeKeepTheirOrder", thousandsOfOperationsArePipelinedAndThoseOnOneNodeKeepTheirOrder},
	{"AnOperationTooLargeForAServerIsNotSent", anOperationTooLargeForAServerIsNotSent},
	{"InvalidPathsAreRejectedByTheClient", invalidPathsAreRejectedByTheClient},
	{"AWatchFiresOnceForEveryChangeThatIsReadAgain", aWatchFiresOnceForEveryChangeThatIsReadAgain},
	{"ASessionOutlivesABrokenConnectionWithItsNodesAndWatches", aSessionOutlivesABrokenConnectionWithItsNodesAndWatches},
	{"OperationsOfAnExpiredSessionNeverRunInTheNext", operationsOfAnExpiredSessionNeverRunInTheNext},
	{"AWriteWithALostResponseIsReportedAsUnknown", aWriteWithALostResponseIsReportedAsUnknown},
	{"OperationsWaitForAnUnreachableServer", operationsWaitForAnUnreachableServer},
	{"AnotherServerIsTriedWhenTheFirstHangsOrIsNotZooKeeper", anotherServerIsTriedWhenTheFirstHangsOrIsNotZooKeeper},
	{"ASessionLeavesASilentServerForOneThatServes", aSessionLeavesASilentServerForOneThatServes},
	{"CloseEndsTheSessionAtOnceAndEverythingThatWaits", closeEndsTheSessionAtOnceAndEverythingThatWaits},
	{"CloseDoesNotWaitForAnUnreachableServer", closeDoesNotWaitForAnUnreachableServer},
	{"WithSecureACLsOnlyTheCreatorMayWriteAndSecretsAreHidden", withSecureACLsOnlyTheCreatorMayWriteAndSecretsAreHidden},
	{"CredentialsHoldAfterAReconnectionAndInTheNextSession", credentialsHoldAfterAReconnectionAndInTheNextSession},
	{"RegistrationReturnsTheBrokerEpoch", registrationReturnsTheBrokerEpoch},
	{"RegistrationSucceedsAfterALostResponse", registrationSucceedsAfterALostResponse},
	{"TheNodeOfAnotherLiveSessionIsNotTakenAndTheErrorNamesIt", theNodeOfAnotherLiveSessionIsNotTakenAndTheErrorNamesIt},
	{"RegistrationWaitsForADeadSessionToExpire", registrationWaitsForADeadSessionToExpire},
	{"EndSessionClosesADeadProcessesSessionAtOnce", endSessionClosesADeadProcessesSessionAtOnce},
	{"ASessionIsNotEndedWithoutItsPassword", aSessionIsNotEndedWithoutItsPassword},
	{"EndSessionUsesAnyServerThatResponds", endSessionUsesAnyServerThatResponds},
	{"RegistrationFailsAtOnceOnAPersistentNode", registrationFailsAtOnceOnAPersistentNode},
	{"RegisteringAgainChangesTheDataAndKeepsTheBrokerEpoch", registeringAgainChangesTheDataAndKeepsTheBrokerEpoch},
	{"TheRegistrationOfThisClientsEarlierSessionIsReplaced", theRegistrationOfThisClientsEarlierSessionIsReplaced},
	{"RegistrationBelongsToTheSessionThatAskedForIt", registrationBelongsToTheSessionThatAskedForIt},
	{"EveryWayOfWritingChecksTheControllerEpoch", everyWayOfWritingChecksTheControllerEpoch},
	{"AConnectionThatFailsItsCheckRunsNoOperation", aConnectionThatFailsItsCheckRunsNoOperation},
	{"ResetACLsSecuresExistingZnodesAndOpensThemAgain", resetACLsSecuresExistingZnodesAndOpensThemAgain},
	{"ASessionMayBeEncryptedAndTheServerIsAuthenticated", aSessionMayBeEncryptedAndTheServerIsAuthenticated},
	{"SessionsExpireAgainAndAgainUnderLoad", sessionsExpireAgainAndAgainUnderLoad},
	{"StartupStepsAreRetriedAfterSessionExpiry", startupStepsAreRetriedAfterSessionExpiry},
	{"AliveTurnsFalseBeforeTheSessionExpires", aliveTurnsFalseBeforeTheSessionExpires},
	{"ABatchThatIsRefusedIsTriedOneByOne", aBatchThatIsRefusedIsTriedOneByOne},
	{"H23ADeposedControllerCanChangeNothing", h23ADeposedControllerCanChangeNothing},
	{"AProducerIDBlockIsKeptAfterALostResponse", aProducerIDBlockIsKeptAfterALostResponse},
	{"H52ProducerIDBlocksAreDisjointUnderConnectionLoss", h52ProducerIDBlocksAreDisjointUnderConnectionLoss},
	{"ProducerIDsEndWithAnErrorInsteadOfWrappingAround", producerIDsEndWithAnErrorInsteadOfWrappingAround},
	{"ABrokerMakesTheDirectoriesOfAFreshTree", aBrokerCreatesTheBaseZnodesOfANewCluster},
	{"BrokersThatStartTogetherAgreeOnTheCluster", brokersThatStartTogetherAgreeOnTheCluster},
	{"AConfigurationIsWrittenBeforeItsNotification", aConfigurationIsWrittenBeforeItsNotification},
}

func sendFourLetterWord(addr, word string) (string, error) {
	conn, err := net.DialTimeout("tcp", addr, 20*time.Second)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := conn.Write([]byte(word)); err != nil {
		return "", err
	}
	_ = conn.SetReadDeadline(time.Now().Add(20 * time.Second))
	b, err := io.ReadAll(conn)
	return string(b), err
}

func quietLog() *logrus.Entry {
	l := logrus.New()
	l.SetOutput(io.Discard)
	return logrus.NewEntry(l)
}

func chroot(t *testing.T) string {
	return "/" + strings.Map(func(r rune) rune {
		if r == '/' || r < '0' {
			return '_'
		}
		return r
	}, t.Name())
}

func connect(t *testing.T, addr string, change func(*Config)) *Client {
	t.Helper()
	cfg := Config{Servers: addr + chroot(t), SessionTimeout: 20 * time.Second, ConnectTimeout: time.Minute, Log: quietLog()}
	if change != nil {
		change(&cfg)
	}
	c, err := Connect(cfg)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// shortSession is the timeout of sessions that tests let expire. A client disconnects if it gets no
// response for two thirds of the timeout, so that time must be longer than a server's stalls on a
// busy machine.
const shortSession = 4 * time.Second

func contextWithTimeout(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

// expect waits for an event of that kind and drops those before it.
func expect(t *testing.T, s *Subscription, kind EventKind) Event {
	t.Helper()
	timeout := time.After(time.Minute)
	for {
		select {
		case e, ok := <-s.C():
			require.True(t, ok, "events ended before %v", kind)
			if e.Kind == kind {
				return e
			}
		case <-timeout:
			require.Fail(t, "no event", "%v", kind)
		}
	}
}

// proxy stands between a client and the server.
type proxy struct {
	target    string
	listener  net.Listener
	wg        sync.WaitGroup
	mu        sync.Mutex
	conns     map[net.Conn]bool
	refusing  bool
	muted     bool   // responses are dropped; requests still arrive
	frozen    bool   // requests are dropped too
	trigger   []byte // a request that contains these bytes sets muted
	triggered chan struct{}
}

func newProxy(t *testing.T, target string) *proxy {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &proxy{target: target, listener: l, conns: map[net.Conn]bool{}}
	p.wg.Add(1)
	go p.accept()
	t.Cleanup(func() {
		_ = l.Close()
		p.cut()
		p.wg.Wait()
	})
	return p
}

func (p *proxy) addr() string { return p.listener.Addr().String() }

func (p *proxy) accept() {
	defer p.wg.Done()
	for {
		in, err := p.listener.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		refusing := p.refusing
		p.mu.Unlock()
		if refusing {
			_ = in.Close()
			continue
		}
		out, err := net.Dial("tcp", p.target)
		if err != nil {
			_ = in.Close()
			continue
		}
		p.mu.Lock()
		p.conns[in], p.conns[out] = true, true
		if p.refusing { // refusing may have been set since the check above
			p.cutLocked()
		}
		p.mu.Unlock()
		p.wg.Add(2)
		go p.copy(out, in, false)
		go p.copy(in, out, true)
	}
}

func (p *proxy) copy(to, from net.Conn, responses bool) {
	defer p.wg.Done()
	defer to.Close()
	defer from.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := from.Read(buf)
		if err != nil {
			return
		}
		p.mu.Lock()
		if !responses && p.trigger != nil && bytes.Contains(buf[:n], p.trigger) {
			p.muted, p.trigger = true, nil
			close(p.triggered)
		}
		muted := p.frozen || p.muted && responses
		p.mu.Unlock()
		if muted {
			continue
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return
		}
	}
}

// dropResponseTo runs f, and withholds the response to the request that contains the given bytes.
// Once the callback happened reports that the request took effect, it breaks the connection.
func (p *proxy) dropResponseTo(t *testing.T, request string, happened func() bool, f func()) {
	t.Helper()
	triggered := make(chan struct{})
	p.mu.Lock()
	p.trigger, p.triggered = []byte(request), triggered
	p.mu.Unlock()
	done := make(chan struct{})
	go func() { defer close(done); f() }()
	<-triggered
	waitFor(t, happened)
	p.cutAndUnmute()
	<-done
}

// cut closes every connection. Unlike after refuse, the proxy still accepts new connections.
func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cutLocked()
}

// cutAndUnmute closes all connections and stops dropping responses, under one lock. In two steps, a
// late response could pass, or the next connection's ConnectResponse could be dropped.
func (p *proxy) cutAndUnmute() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cutLocked()
	p.muted = false
}

func (p *proxy) cutLocked() {
	for c := range p.conns {
		_ = c.Close()
	}
	p.conns = map[net.Conn]bool{}
}

func (p *proxy) refuse() {
	p.mu.Lock()
	p.refusing = true
	p.mu.Unlock()
	p.cut()
}

func (p *proxy) mute() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.muted = true
}

func (p *proxy) freeze() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.frozen = true
}

func (p *proxy) heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refusing, p.muted = false, false
}
