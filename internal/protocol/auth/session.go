package auth

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/loginfailure"
	"barnabas/internal/protocol/wire"
)

// Offer is a SASL mechanism that a listener enables, with the lifetime of its sessions
// [connections.max.reauth.ms]. With a lifetime of 0, a session lasts as long as its connection.
type Offer struct {
	Mechanism
	Lifetime time.Duration
}

// Action says how the Gate handles a client's frame. With Pass it goes to the request handler.
// Otherwise Answer, if not nil, is sent as the response, and a Failure closes the connection.
type Action struct {
	Pass    bool
	Answer  []byte // the response frame, including its length prefix
	Failure error
	// Proven is the client's principal if this frame completed the authentication, and otherwise
	// nil. ByToken is set if the client used a delegation token.
	Proven  *wire.Principal
	ByToken bool
	TokenID string // of that token
}

// minReauthInterval is the shortest time allowed between two re-authentications of a connection.
const minReauthInterval = time.Second

var (
	errExpired      = errors.New("the SASL session " + loginfailure.Expired + " and the client did not re-authenticate")
	errTokenExpired = errors.New("the delegation token has " + loginfailure.Expired)
)

type stage int8

// A client may send one ApiVersions request before the handshake.
const (
	expectAny stage = iota
	expectHandshake
	expectToken
	authenticated
	failed
)

// Session is the authentication of one connection. An unexpected request closes the connection, as
// in Kafka's SaslServerAuthenticator: nothing but ApiVersions, SaslHandshake and SaslAuthenticate
// is even read before the client is authenticated.
//
// After SaslHandshake version 0 tokens are frames without a header (KIP-43), after version 1 they
// are SaslAuthenticate (KIP-152). A session that has a lifetime may be re-authenticated on the same
// connection, by the same principal and mechanism (KIP-368). A session authenticated by a token
// expires no later than the token. It expires at once if a mechanism accepts an expired token to
// allow for clock skew.
type Session struct {
	offers         []Offer
	stage          stage
	mechanism      Offer
	exchange       Exchange
	headers        bool // SASL tokens come in SaslAuthenticate requests, not bare frames
	pendingFailure error
	claimed        string // the user that a failed client claimed to be; see claimant

	principal  wire.Principal
	byToken    bool
	tokenID    string
	reauth     bool
	expires    time.Time // zero: never
	lastReauth time.Time

	deleted      context.Context // see Identity.Deleted
	stopWatching func() bool     // ends the Gate's wait for deleted; nil if there is none
}

// NewSession returns the session of a new connection.
func NewSession(offers []Offer) *Session { return &Session{offers: offers} }

// Take handles one client frame, which arrived at now. It does not retain the frame.
func (s *Session) Take(frame []byte, now time.Time) Action {
	v := s.handleFrame(frame, now)
	if v.Failure != nil {
		s.stage = failed
	}
	return v
}

func (s *Session) handleFrame(frame []byte, now time.Time) Action {
	switch s.stage {
	case authenticated:
		return s.handleAuthenticatedFrame(frame, now)
	case expectToken:
		return s.handleSASLToken(frame, now)
	case failed:
		return Action{Failure: errors.New("authentication has already failed")}
	}
	key, known := apiKey(frame)
	switch {
	case known && key == wire.KeyApiVersions && s.stage == expectAny:
		if _, _, err := wire.ParseHeader(frame); err == nil {
			// Advance only if the header is valid. A client that used an unsupported version gets
			// an error response and sends ApiVersions again.
			s.stage = expectHandshake
		}
		return Action{Pass: true}
	case known && key == wire.KeySaslHandshake:
		return s.handshake(frame)
	case s.stage == expectAny && len(frame) > 0 && frame[0] == gssapiTag && s.beginWithoutHandshake():
		return s.handleSASLToken(frame, now)
	}
	return Action{Failure: errors.New(loginfailure.MissingSASL + ": the client may be configured for another security protocol, or is not a Kafka client")}
}

// gssapiTag is the first byte of the first GSSAPI token. No request starts with it.
const gssapiTag = 0x60

// beginWithoutHandshake starts GSSAPI, if it is enabled, for a client that sends its token without
// a handshake. All clients did so before KIP-43, and sarama still does by default.
func (s *Session) beginWithoutHandshake() bool {
	at := slices.IndexFunc(s.offers, func(o Offer) bool { return o.Name() == gssapi })
	if at >= 0 {
		s.mechanism, s.exchange, s.stage = s.offers[at], s.offers[at].Begin(), expectToken
	}
	return at >= 0
}

func apiKey(frame []byte) (int16, bool) {
	if len(frame) < 2 {
		return 0, false
	}
	return int16(binary.BigEndian.Uint16(frame)), true
}

// handleAuthenticatedFrame passes requests on until the session expires, and lets the client
// re-authenticate.
func (s *Session) handleAuthenticatedFrame(frame []byte, now time.Time) Action {
	if s.expires.IsZero() {
		return Action{Pass: true}
	}
	if key, _ := apiKey(frame); key == wire.KeySaslHandshake && now.Sub(s.lastReauth) >= minReauthInterval {
		s.reauth, s.lastReauth = true, now
		return s.handshake(frame)
	}
	if now.After(s.expires) {
		return Action{Failure: errExpired}
	}
	return Action{Pass: true}
}

func (s *Session) handshake(frame []byte) Action {
	h, body, err := wire.ParseHeader(frame)
	if err != nil {
		return Action{Failure: err}
	}
	decoded, err := wire.DecodeRequest(h, body)
	if err != nil {
		return Action{Failure: err}
	}
	requested := decoded.(*kmsg.SASLHandshakeRequest).Mechanism
	resp := kmsg.NewPtrSASLHandshakeResponse()
	var chosen *Offer
	for i := range s.offers {
		resp.SupportedMechanisms = append(resp.SupportedMechanisms, s.offers[i].Name())
		if s.offers[i].Name() == requested {
			chosen = &s.offers[i]
		}
	}
	if chosen == nil {
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return Action{Answer: wire.AppendResponse(nil, h, resp), Failure: fmt.Errorf("%s %q", loginfailure.UnsupportedMechanism, requested)}
	}
	if s.reauth && chosen.Name() != s.mechanism.Name() {
		// As in Kafka, the handshake succeeds and the client's next message fails.
		s.pendingFailure = fmt.Errorf("the client requested SASL mechanism %s for re-authentication, but authenticated with %s", requested, s.mechanism.Name())
	}
	s.mechanism, s.exchange, s.headers, s.stage = *chosen, chosen.Begin(), h.Version >= 1, expectToken
	return Action{Answer: wire.AppendResponse(nil, h, resp)}
}

// handleSASLToken handles one SASL token of the exchange.
func (s *Session) handleSASLToken(frame []byte, now time.Time) Action {
	if s.pendingFailure != nil {
		return Action{Failure: s.pendingFailure}
	}
	if !s.headers {
		reply, p, err := s.step(frame, now)
		if err != nil {
			return Action{Failure: s.failure(err)}
		}
		v := Action{Proven: p, ByToken: s.byToken, TokenID: s.tokenID}
		if reply != nil { // a GSSAPI client expects no response to its last message
			v.Answer = append(binary.BigEndian.AppendUint32(nil, uint32(len(reply))), reply...)
		}
		return v
	}
	h, body, err := wire.ParseHeader(frame)
	if err != nil {
		return Action{Failure: err}
	}
	if h.Key != wire.KeySaslAuthenticate {
		return Action{Answer: illegalStateResponse(h), Failure: fmt.Errorf("unexpected request with API key %d during SASL authentication", h.Key)}
	}
	decoded, err := wire.DecodeRequest(h, body)
	if err != nil {
		return Action{Failure: err}
	}
	resp := kmsg.NewPtrSASLAuthenticateResponse()
	reply, p, err := s.step(decoded.(*kmsg.SASLAuthenticateRequest).SASLAuthBytes, now)
	if transient := (Transient{}); errors.As(err, &transient) {
		return Action{Failure: s.failure(err)}
	}
	if err != nil {
		resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
		resp.ErrorMessage = new(s.clientMessage(err))
		return Action{Answer: wire.AppendResponse(nil, h, resp), Failure: s.failure(err)}
	}
	resp.SASLAuthBytes = append([]byte{}, reply...)
	if p != nil && !s.expires.IsZero() {
		resp.SessionLifetimeMillis = max(0, s.expires.Sub(now).Milliseconds())
	}
	return Action{Answer: wire.AppendResponse(nil, h, resp), Proven: p, ByToken: s.byToken, TokenID: s.tokenID}
}

// illegalStateResponse refuses a request that belongs before the SASL tokens. Other requests get no
// response, since that would take decoding them for an unauthenticated client.
func illegalStateResponse(h wire.Header) []byte {
	switch h.Key {
	case wire.KeyApiVersions:
		resp := kmsg.NewPtrApiVersionsResponse()
		resp.ErrorCode = kerr.IllegalSaslState.Code
		return wire.AppendResponse(nil, h, resp)
	case wire.KeySaslHandshake:
		return wire.AppendResponse(nil, h, &kmsg.SASLHandshakeResponse{ErrorCode: kerr.IllegalSaslState.Code})
	}
	return nil
}

// step passes a token to the mechanism, and sets the principal if that completes the exchange.
func (s *Session) step(token []byte, now time.Time) ([]byte, *wire.Principal, error) {
	reply, identity, err := s.exchange.Step(token)
	if named, ok := s.exchange.(claimedUserReporter); ok && err != nil {
		s.claimed = named.claimed(token)
	}
	if err != nil || identity.User == "" {
		return reply, nil, err
	}
	if identity.ByToken && !now.Before(identity.Expires) {
		return nil, nil, errTokenExpired
	}
	p := wire.Principal{Type: wire.Anonymous.Type, Name: identity.User}
	if s.reauth && p != s.principal {
		return nil, nil, Refusal(fmt.Sprintf(
			"Cannot change principals during re-authentication from %s.%s: %s.%s",
			s.principal.Type, s.principal.Name, p.Type, p.Name))
	}
	s.principal, s.byToken, s.stage, s.exchange = p, identity.ByToken, authenticated, nil
	s.tokenID = identity.TokenID
	s.deleted = identity.Deleted
	s.expires = identity.Expires
	if limit := now.Add(s.mechanism.Lifetime); s.mechanism.Lifetime > 0 && (identity.Expires.IsZero() || limit.Before(identity.Expires)) {
		s.expires = limit
	}
	return reply, &p, nil
}

func (s *Session) authOrReauthText() string {
	if s.reauth {
		return "re-authentication"
	}
	return "authentication"
}

// clientMessage returns the error message for the client, in Kafka's wording.
func (s *Session) clientMessage(err error) string {
	if refusal, ok := errors.AsType[Refusal](err); ok {
		return refusal.Error()
	}
	return fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL mechanism %s", s.authOrReauthText(), s.mechanism.Name())
}

// failure returns the error for the log.
func (s *Session) failure(err error) error {
	return fmt.Errorf("%s with SASL mechanism %s failed: %w", s.authOrReauthText(), s.mechanism.Name(), err)
}
