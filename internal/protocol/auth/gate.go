package auth

import (
	"context"
	"errors"
	"strings"
	"time"

	"barnabas/internal/protocol/wire"
)

// Gate is a wire.Handler that passes requests to Next once the client has authenticated, or at once
// on listeners without SASL.
type Gate struct {
	Next wire.Handler
	// Offers returns the SASL mechanisms that a listener enables.
	Offers func(listener string) []Offer
	// MaxFrame is the largest frame of an unauthenticated client [sasl.server.max.receive.size].
	MaxFrame int32
	// FailureDelay is how long the broker waits after a failed authentication before it responds
	// and closes the connection, so that the client does not retry at once
	// [connection.failed.authentication.delay.ms].
	FailureDelay time.Duration
}

// Connected implements wire.Handler.
func (g *Gate) Connected(c *wire.Conn) {
	if strings.HasPrefix(c.SecurityProtocol, "SASL_") {
		c.Attachment = NewSession(g.Offers(c.Listener))
		c.FrameLimit, c.Authenticating = g.MaxFrame, true
	}
	g.Next.Connected(c)
}

// Disconnected implements wire.Handler.
func (g *Gate) Disconnected(c *wire.Conn) {
	if s, usesSASL := c.Attachment.(*Session); usesSASL && s.stopWatching != nil {
		s.stopWatching()
	}
	g.Next.Disconnected(c)
}

// closeOnDeletion ends a connection when the credential of its last authentication is deleted.
func closeOnDeletion(c *wire.Conn, s *Session) {
	if s.stopWatching != nil {
		s.stopWatching()
	}
	if s.deleted != nil {
		s.stopWatching = context.AfterFunc(s.deleted, c.CloseAfterResponses)
	}
}

// Handle implements wire.Handler.
func (g *Gate) Handle(r *wire.Request) {
	s, usesSASL := r.Conn.Attachment.(*Session)
	if !usesSASL {
		g.Next.Handle(r)
		return
	}
	failedBefore := s.stage == failed
	v := s.Take(r.Frame, r.Received)
	if v.Pass {
		g.Next.Handle(r)
		return
	}
	if counts := r.Conn.Counts; counts != nil && !failedBefore {
		countAuthResult(counts, v, s.reauth)
	}
	if key, _ := apiKey(r.Frame); key == wire.KeySaslHandshake {
		// Parse the header to learn the client id, in case the client sent no ApiVersions request.
		_, _, _ = r.Conn.ParseHeader(r.Frame)
	}
	if v.Failure != nil && !failedBefore && !errors.Is(v.Failure, errExpired) {
		r.Conn.LoginFailure = v.Failure.Error()
		if s.claimed != "" {
			r.Conn.LoginFailure = "user " + s.claimed + ": " + r.Conn.LoginFailure
		}
	}
	if v.Proven != nil {
		r.Conn.FrameLimit, r.Conn.Authenticating = 0, false
		// Write the principal only if it changes: during a re-authentication, waiting requests may
		// be reading it.
		if r.Conn.Principal != *v.Proven {
			r.Conn.Principal = *v.Proven
		}
		r.Conn.PublishPrincipal()
		r.Conn.ByToken = v.ByToken
		r.Conn.TokenID = v.TokenID
		closeOnDeletion(r.Conn, s)
	}
	response := wire.Response{}
	if v.Answer != nil {
		response.Parts = []wire.Part{{Bytes: v.Answer}}
	}
	if v.Failure == nil {
		r.Reply(response)
		return
	}
	r.FreeFrame()
	time.AfterFunc(g.FailureDelay, func() { r.ReplyLast(response, failure{v.Failure}) })
}

// countAuthResult records the result of an authentication. again means that it was a
// re-authentication.
func countAuthResult(counts *wire.ListenerCounts, v Action, again bool) {
	switch {
	case errors.Is(v.Failure, errExpired):
		counts.Expired.Add(1)
	case v.Failure != nil && again:
		counts.FailedReauthentications.Add(1)
	case v.Failure != nil:
		counts.FailedAuthentications.Add(1)
	case v.Proven != nil && again:
		counts.Reauthentications.Add(1)
	case v.Proven != nil:
		counts.Authentications.Add(1)
	}
}

// failure marks an error for the network server, which logs it as a failed authentication.
type failure struct{ error }

func (f failure) Unwrap() error { return f.error }

func (failure) FailedAuthentication() {}
