package auth

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

var began = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// plainSession returns a session of a listener that offers PLAIN under two mechanism names.
func plainSession(lifetime time.Duration) *Session {
	m := &Plain{Passwords: passwords}
	return NewSession([]Offer{{m, lifetime}, {otherMechanism{m}, lifetime}})
}

type otherMechanism struct{ *Plain }

func (otherMechanism) Name() string { return "OTHER" }

// frame encodes a request as the server reads it, without the length prefix.
func frame(req kmsg.Request, version int16) []byte {
	req.SetVersion(version)
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 7)[4:]
}

func apiVersions(version int16) []byte {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
	return frame(req, version)
}

func handshake(version int16, mechanism string) []byte {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Mechanism = mechanism
	return frame(req, version)
}

func token(version int16, text string) []byte {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.SASLAuthBytes = []byte(text)
	return frame(req, version)
}

func metadata() []byte { return frame(kmsg.NewPtrMetadataRequest(), 9) }

const (
	asAlice = "\x00alice\x00alice's secret"
	asBob   = "\x00bob\x00b=o,b"
)

// read checks the length prefix and correlation id of a response, and decodes it.
func read[R kmsg.Response](t *testing.T, v Action, resp R, version int16) R {
	t.Helper()
	require.Greater(t, len(v.Answer), 8)
	require.EqualValues(t, len(v.Answer)-4, binary.BigEndian.Uint32(v.Answer))
	require.EqualValues(t, 7, binary.BigEndian.Uint32(v.Answer[4:]))
	body := v.Answer[8:]
	resp.SetVersion(version)
	if resp.IsFlexible() {
		body = body[1:]
	}
	require.NoError(t, resp.ReadFrom(body))
	return resp
}

func handshakeResponse(t *testing.T, v Action, version int16) *kmsg.SASLHandshakeResponse {
	t.Helper()
	return read(t, v, kmsg.NewPtrSASLHandshakeResponse(), version)
}

func authenticateResponse(t *testing.T, v Action, version int16) *kmsg.SASLAuthenticateResponse {
	t.Helper()
	return read(t, v, kmsg.NewPtrSASLAuthenticateResponse(), version)
}

// authenticate goes through a whole exchange, at the time now.
func authenticate(t *testing.T, s *Session, now time.Time, mechanism, text string) Action {
	t.Helper()
	v := s.Take(handshake(1, mechanism), now)
	require.NoError(t, v.Failure)
	require.Zero(t, handshakeResponse(t, v, 1).ErrorCode)
	return s.Take(token(2, text), now)
}

func TestRequestsAreRejectedBeforeAuthentication(t *testing.T) {
	for name, first := range map[string][]byte{"a request": metadata(), "a token": token(2, asAlice), "nothing": {}, "a byte": {1}, "HTTP": []byte("GET / HTTP/1.1\r\n"), "an unknown handshake": handshake(2, "PLAIN"), "half a handshake": handshake(1, "PLAIN")[:12]} {
		s := plainSession(0)
		v := s.Take(first, began)
		assert.False(t, v.Pass, name)
		assert.Nil(t, v.Answer, name)
		assert.Error(t, v.Failure, name)
		assert.Error(t, s.Take(handshake(1, "PLAIN"), began).Failure, "%s: what failed stays so", name)
	}
	s := plainSession(0)
	require.NoError(t, s.Take(handshake(1, "PLAIN"), began).Failure)
	assert.Error(t, s.Take(metadata(), began).Failure)
}

func TestOneApiVersionsRequestIsAllowedBeforeTheHandshake(t *testing.T) {
	s := plainSession(0)
	assert.True(t, s.Take(apiVersions(3), began).Pass)
	assert.Error(t, s.Take(apiVersions(3), began).Failure)

	s = plainSession(0)
	tooNew := apiVersions(3)
	binary.BigEndian.PutUint16(tooNew[2:], 99)
	assert.True(t, s.Take(tooNew, began).Pass, "the client is told the supported versions")
	assert.True(t, s.Take(apiVersions(3), began).Pass, "the client may then send ApiVersions again")
	assert.NoError(t, s.Take(handshake(1, "PLAIN"), began).Failure)
}

func TestAnAuthenticatedClientsRequestsArePassedOn(t *testing.T) {
	s := plainSession(0)
	v := s.Take(handshake(1, "PLAIN"), began)
	assert.Equal(t, []string{"PLAIN", "OTHER"}, handshakeResponse(t, v, 1).SupportedMechanisms)
	for version := int16(0); version <= 2; version++ {
		s := plainSession(0)
		require.NoError(t, s.Take(handshake(1, "PLAIN"), began).Failure)
		v := s.Take(token(version, asAlice), began)
		require.NoError(t, v.Failure)
		assert.Equal(t, &wire.Principal{Type: "User", Name: "alice"}, v.Proven)
		resp := authenticateResponse(t, v, version)
		assert.Zero(t, resp.ErrorCode)
		assert.Empty(t, resp.SASLAuthBytes)
		assert.Zero(t, resp.SessionLifetimeMillis)
		for _, later := range [][]byte{metadata(), apiVersions(3), handshake(1, "PLAIN"), token(2, asAlice)} {
			assert.True(t, s.Take(later, began.Add(1000*time.Hour)).Pass)
		}
	}
}

func TestTokensHaveNoHeaderAfterHandshakeV0(t *testing.T) {
	s := plainSession(0)
	require.NoError(t, s.Take(handshake(0, "PLAIN"), began).Failure)
	v := s.Take([]byte(asAlice), began)
	require.NoError(t, v.Failure)
	assert.Equal(t, []byte{0, 0, 0, 0}, v.Answer)
	assert.Equal(t, "alice", v.Proven.Name)
	assert.True(t, s.Take(metadata(), began).Pass)

	s = plainSession(0)
	require.NoError(t, s.Take(handshake(0, "PLAIN"), began).Failure)
	v = s.Take([]byte(asAlice+"x"), began)
	assert.Error(t, v.Failure)
	assert.Nil(t, v.Answer, "there is no way of telling")
}

func TestAnUnsupportedMechanismGetsTheListOfEnabledOnes(t *testing.T) {
	for version := int16(0); version <= 1; version++ {
		v := plainSession(0).Take(handshake(version, "GSSAPI"), began)
		assert.Error(t, v.Failure)
		resp := handshakeResponse(t, v, version)
		assert.Equal(t, kerr.UnsupportedSaslMechanism.Code, resp.ErrorCode)
		assert.Equal(t, []string{"PLAIN", "OTHER"}, resp.SupportedMechanisms)
	}
}

func TestAuthenticationErrorMessagesMatchKafka(t *testing.T) {
	s := plainSession(0)
	v := authenticate(t, s, began, "PLAIN", asAlice+"x")
	assert.ErrorContains(t, v.Failure, "authentication with SASL mechanism PLAIN failed")
	assert.Nil(t, v.Proven)
	resp := authenticateResponse(t, v, 2)
	assert.Equal(t, kerr.SaslAuthenticationFailed.Code, resp.ErrorCode)
	assert.Equal(t, "Authentication failed: Invalid username or password", *resp.ErrorMessage)
	assert.Error(t, s.Take(token(2, asAlice), began).Failure)

	s = NewSession([]Offer{{Mechanism: NewScram512(Known{User: func(string) (Credential, bool) { return Credential{}, false }}, nonce)}})
	v = authenticate(t, s, began, "SCRAM-SHA-512", "n,,n=eve,r=x")
	assert.Equal(t, "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-512", *authenticateResponse(t, v, 2).ErrorMessage)
}

func TestASessionEndsUnlessTheClientAuthenticatesAgain(t *testing.T) {
	s := plainSession(10 * time.Second)
	v := authenticate(t, s, began, "PLAIN", asAlice)
	assert.EqualValues(t, 10000, authenticateResponse(t, v, 2).SessionLifetimeMillis)
	assert.True(t, s.Take(metadata(), began.Add(10*time.Second)).Pass)

	again := authenticate(t, s, began.Add(9*time.Second), "PLAIN", asAlice)
	assert.Equal(t, "alice", again.Proven.Name)
	assert.True(t, s.Take(metadata(), began.Add(19*time.Second)).Pass)
	assert.True(t, s.Take(handshake(1, "PLAIN"), began.Add(9500*time.Millisecond)).Pass, "twice within a second is not taken up")

	v = s.Take(metadata(), began.Add(19*time.Second+1))
	assert.ErrorIs(t, v.Failure, errExpired)
	assert.Nil(t, v.Answer)
}

func TestAnotherUserOrMechanismCannotTakeAConnectionOver(t *testing.T) {
	s := plainSession(10 * time.Second)
	authenticate(t, s, began, "PLAIN", asAlice)
	v := authenticate(t, s, began.Add(5*time.Second), "PLAIN", asBob)
	assert.Error(t, v.Failure)
	assert.Equal(t, "Cannot change principals during re-authentication from User.alice: User.bob", *authenticateResponse(t, v, 2).ErrorMessage)

	s = plainSession(10 * time.Second)
	authenticate(t, s, began, "PLAIN", asAlice)
	v = authenticate(t, s, began.Add(5*time.Second), "PLAIN", asAlice+"x")
	assert.ErrorContains(t, v.Failure, "re-authentication")

	s = plainSession(10 * time.Second)
	authenticate(t, s, began, "PLAIN", asAlice)
	v = authenticate(t, s, began.Add(5*time.Second), "OTHER", asAlice)
	assert.ErrorContains(t, v.Failure, "requested SASL mechanism OTHER for re-authentication")
	assert.Nil(t, v.Answer)
}

// FuzzSession sends two arbitrary frames, and then a request that needs authentication.
func FuzzSession(f *testing.F) {
	f.Add(handshake(1, "PLAIN"), token(2, asAlice+"x"))
	f.Add(apiVersions(3), handshake(0, "PLAIN"))
	f.Add(handshake(0, "PLAIN"), []byte(asAlice+"x"))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		s := NewSession([]Offer{{Mechanism: &Plain{Passwords: map[string]string{}}}})
		for _, frame := range [][]byte{first, second} {
			v := s.Take(frame, began)
			require.Nil(t, v.Proven)
			if v.Pass {
				key, _ := apiKey(frame)
				require.EqualValues(t, wire.KeyApiVersions, key)
			}
		}
		require.Error(t, s.Take(metadata(), began).Failure)
	})
}

// tokenMechanism is a mechanism that accepts any message as alice's delegation token, valid until
// expires.
type tokenMechanism struct{ expires time.Time }

func (m *tokenMechanism) Name() string    { return "TOKEN" }
func (m *tokenMechanism) Begin() Exchange { return m }
func (m *tokenMechanism) Step([]byte) ([]byte, Identity, error) {
	return nil, Identity{User: "alice", ByToken: true, TokenID: "id", Expires: m.expires}, nil
}

func TestASessionEndsWithItsTokenAtTheLatest(t *testing.T) {
	for lifetime, want := range map[time.Duration]time.Duration{0: time.Minute, 2 * time.Minute: time.Minute, 10 * time.Second: 10 * time.Second} {
		m := &tokenMechanism{expires: began.Add(time.Minute)}
		s := NewSession([]Offer{{m, lifetime}})
		v := authenticate(t, s, began, "TOKEN", "x")
		assert.True(t, v.ByToken)
		assert.Equal(t, "id", v.TokenID)
		assert.EqualValues(t, want.Milliseconds(), authenticateResponse(t, v, 2).SessionLifetimeMillis)
		assert.True(t, s.Take(metadata(), began.Add(want)).Pass)

		m.expires = began.Add(time.Hour)
		again := authenticate(t, s, began.Add(want-5*time.Second), "TOKEN", "x")
		require.NoError(t, again.Failure)
		assert.True(t, s.Take(metadata(), began.Add(want+time.Second)).Pass, "it was renewed")
		assert.ErrorIs(t, s.Take(metadata(), began.Add(time.Hour+time.Millisecond)).Failure, errExpired)
	}
}

func TestAnExpiredTokenIsRejected(t *testing.T) {
	s := NewSession([]Offer{{&tokenMechanism{expires: began}, 0}})
	v := authenticate(t, s, began, "TOKEN", "x")
	assert.ErrorIs(t, v.Failure, errTokenExpired)
	assert.Nil(t, v.Proven)
	assert.Equal(t, kerr.SaslAuthenticationFailed.Code, authenticateResponse(t, v, 2).ErrorCode)
}

// silentMechanism never replies. After wants messages it fails with err or authenticates alice.
type silentMechanism struct {
	wants int
	err   error
}

func (m *silentMechanism) Name() string    { return "WORDLESS" }
func (m *silentMechanism) Begin() Exchange { return &silentMechanism{m.wants, m.err} }
func (m *silentMechanism) Step([]byte) ([]byte, Identity, error) {
	if m.wants--; m.wants > 0 {
		return []byte{}, Identity{}, nil
	}
	if m.err != nil {
		return nil, Identity{}, m.err
	}
	return nil, Identity{User: "alice"}, nil
}

func TestTheLastMessageMayHaveNoResponse(t *testing.T) {
	s := NewSession([]Offer{{&silentMechanism{wants: 2}, 0}})
	require.NoError(t, s.Take(handshake(0, "WORDLESS"), began).Failure)
	v := s.Take(nil, began)
	require.NoError(t, v.Failure)
	assert.Equal(t, []byte{0, 0, 0, 0}, v.Answer)
	v = s.Take([]byte{1}, began)
	require.NoError(t, v.Failure)
	assert.Nil(t, v.Answer)
	assert.Equal(t, "alice", v.Proven.Name)

	s = NewSession([]Offer{{&silentMechanism{wants: 2}, 0}})
	authenticate(t, s, began, "WORDLESS", "")
	v = s.Take(token(2, ""), began)
	assert.Empty(t, authenticateResponse(t, v, 2).SASLAuthBytes, "a SaslAuthenticate request gets a response, even an empty one")
	assert.Equal(t, "alice", v.Proven.Name)
}

// noHandshakeMechanism is a mechanism that a client may start without a handshake.
type noHandshakeMechanism struct{ silentMechanism }

func (*noHandshakeMechanism) Name() string { return gssapi }

func TestGSSAPIMayStartWithoutAHandshake(t *testing.T) {
	s := NewSession([]Offer{{&Plain{}, 0}, {&noHandshakeMechanism{silentMechanism{wants: 2}}, 0}})
	v := s.Take([]byte{gssapiTag, 0x82}, began)
	require.NoError(t, v.Failure)
	assert.Equal(t, []byte{0, 0, 0, 0}, v.Answer)
	v = s.Take([]byte{1}, began)
	require.NoError(t, v.Failure)
	assert.Equal(t, "alice", v.Proven.Name)
	assert.True(t, s.Take(metadata(), began).Pass)

	s = NewSession([]Offer{{&noHandshakeMechanism{silentMechanism{wants: 2}}, 0}})
	require.True(t, s.Take(apiVersions(3), began).Pass)
	assert.Error(t, s.Take([]byte{gssapiTag, 0x82}, began).Failure, "a client that sent ApiVersions must also send the handshake")
	assert.Error(t, plainSession(0).Take([]byte{gssapiTag, 0x82}, began).Failure)
}

func TestATransientFailureGetsNoResponse(t *testing.T) {
	s := NewSession([]Offer{{&silentMechanism{err: Transient{errTokenExpired}}, 0}})
	v := authenticate(t, s, began, "WORDLESS", "x")
	assert.ErrorIs(t, v.Failure, errTokenExpired)
	assert.Nil(t, v.Answer)
}
