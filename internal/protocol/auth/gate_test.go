package auth

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/wire"
)

// countingHandler counts the connections and requests that a Gate passes on.
type countingHandler struct{ connected, handled, disconnected int }

func (b *countingHandler) Connected(*wire.Conn)    { b.connected++ }
func (b *countingHandler) Disconnected(*wire.Conn) { b.disconnected++ }
func (b *countingHandler) Handle(r *wire.Request) {
	b.handled++
	r.NoReply()
}

// outcome records how a request ended.
type outcome struct {
	size  int64
	err   error
	after time.Duration
	from  time.Time
	ended chan struct{} // closed once the other fields are set
}

func (o *outcome) Answered(_ *wire.Request, answer wire.Response, err error) {
	o.size, o.err, o.after = answer.Size(), err, time.Since(o.from)
	close(o.ended)
}

func send(g *Gate, c *wire.Conn, frame []byte) *outcome {
	o := &outcome{from: time.Now(), ended: make(chan struct{})}
	g.Handle(wire.NewRequest(c, frame, time.Now(), o))
	return o
}

func TestOnlySASLListenersAuthenticate(t *testing.T) {
	next := &countingHandler{}
	g := &Gate{Next: next, MaxFrame: 100}
	for _, protocol := range []string{"PLAINTEXT", "SSL"} {
		c := &wire.Conn{SecurityProtocol: protocol}
		g.Connected(c)
		assert.Zero(t, c.FrameLimit)
		send(g, c, metadata())
		g.Disconnected(c)
	}
	assert.Equal(t, countingHandler{2, 2, 2}, *next)
}

// offering returns a Gate.Offers function that enables the mechanisms on the listener named IN.
func offering(mechanisms ...Mechanism) func(string) []Offer {
	return func(listener string) (offers []Offer) {
		for _, m := range mechanisms {
			if listener == "IN" {
				offers = append(offers, Offer{Mechanism: m})
			}
		}
		return offers
	}
}

func TestRequestsPassTheGateAfterAuthentication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := &countingHandler{}
		g := &Gate{Next: next, MaxFrame: 100, Offers: offering(&Plain{Passwords: passwords})}
		c := &wire.Conn{SecurityProtocol: "SASL_SSL", Listener: "IN"}
		g.Connected(c)
		assert.EqualValues(t, 100, c.FrameLimit)
		for _, frame := range [][]byte{apiVersions(3), handshake(1, "PLAIN"), token(2, asAlice), metadata()} {
			o := send(g, c, frame)
			<-o.ended
			require.NoError(t, o.err)
		}
		assert.Equal(t, "User:alice", c.Principal.String())
		assert.Zero(t, c.FrameLimit)
		assert.Equal(t, countingHandler{1, 2, 0}, *next)
	})
}

func TestAConnectionRecordsTokenAuthentication(t *testing.T) {
	g := &Gate{Next: &countingHandler{}, MaxFrame: 100, Offers: offering(&tokenMechanism{expires: time.Now().Add(time.Hour)}, &Plain{Passwords: passwords})}
	for mechanism, by := range map[string]bool{"TOKEN": true, "PLAIN": false} {
		c := &wire.Conn{SecurityProtocol: "SASL_SSL", Listener: "IN"}
		g.Connected(c)
		<-send(g, c, handshake(1, mechanism)).ended
		<-send(g, c, token(2, asAlice)).ended
		assert.Equal(t, "User:alice", c.Principal.String())
		assert.Equal(t, by, c.ByToken, mechanism)
	}
}

func TestAFailedAuthenticationResponseIsDelayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := &countingHandler{}
		g := &Gate{Next: next, FailureDelay: 100 * time.Millisecond, Offers: offering(&Plain{Passwords: passwords})}
		c := &wire.Conn{SecurityProtocol: "SASL_PLAINTEXT", Listener: "IN"}
		g.Connected(c)
		<-send(g, c, handshake(1, "PLAIN")).ended
		o := send(g, c, token(2, asAlice+"x"))
		<-o.ended
		assert.Equal(t, 100*time.Millisecond, o.after)
		assert.Error(t, o.err)
		assert.Positive(t, o.size)
		assert.Equal(t, wire.Principal{}, c.Principal)
		assert.Zero(t, next.handled)
	})
}

func TestReauthenticationsAndExpiredSessionsAreCountedApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n wire.ListenerCounts
		g := &Gate{Next: &countingHandler{}, Offers: func(string) []Offer { return []Offer{{Mechanism: &Plain{Passwords: passwords}, Lifetime: time.Minute}} }}
		for _, later := range [][][]byte{
			{handshake(1, "PLAIN"), token(2, asAlice)},
			{handshake(1, "PLAIN"), token(2, asAlice+"x"), metadata()},
			{metadata()},
		} {
			c := &wire.Conn{SecurityProtocol: "SASL_SSL", Listener: "IN", Counts: &n}
			g.Connected(c)
			<-send(g, c, handshake(1, "PLAIN")).ended
			<-send(g, c, token(2, asAlice)).ended
			time.Sleep(2 * time.Minute)
			for _, frame := range later {
				<-send(g, c, frame).ended
			}
		}
		assert.Equal(t, []int64{3, 0, 1, 1, 1},
			[]int64{n.Authentications.Load(), n.FailedAuthentications.Load(), n.Reauthentications.Load(), n.FailedReauthentications.Load(), n.Expired.Load()})
	})
}

// deletable admits alice with a credential that its context stands for.
type deletable struct{ ctx context.Context }

func (deletable) Name() string      { return "DELETABLE" }
func (m deletable) Begin() Exchange { return m }
func (m deletable) Step([]byte) ([]byte, Identity, error) {
	return nil, Identity{User: "alice", Deleted: m.ctx}, nil
}

func TestAConnectionIsClosedWhenItsCredentialIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, deleteCredential := context.WithCancel(t.Context())
		g := &Gate{Next: &countingHandler{}, Offers: offering(deletable{ctx})}
		closed := make(chan string, 3)
		logIn := func(name string) *wire.Conn {
			c := &wire.Conn{SecurityProtocol: "SASL_SSL", Listener: "IN", CloseAfterResponses: func() { closed <- name }}
			g.Connected(c)
			<-send(g, c, handshake(1, "DELETABLE")).ended
			<-send(g, c, token(2, asAlice)).ended
			return c
		}
		logIn("open")
		g.Disconnected(logIn("gone"))
		synctest.Wait()
		assert.Empty(t, closed)
		deleteCredential()
		assert.Equal(t, "open", <-closed)
		logIn("late") // its credential was looked up before the deletion
		assert.Equal(t, "late", <-closed)
		synctest.Wait()
		assert.Empty(t, closed)
	})
}
