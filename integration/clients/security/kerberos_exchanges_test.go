package security

import (
	"encoding/binary"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/security/kerberos"
)

// sendToken sends a token, with or without a request header, and returns the broker's token.
func sendToken(s rawClient, headers bool, token []byte) (back []byte, description string) {
	if !headers {
		description = s.sendFrame(token, func(body []byte) string { back = body; return "raw" })
		return back, description
	}
	req := kmsg.NewPtrSASLAuthenticateRequest()
	req.SASLAuthBytes = token
	req.SetVersion(2)
	description = s.sendFrame(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)[4:], func(body []byte) string {
		resp := kmsg.NewPtrSASLAuthenticateResponse()
		resp.SetVersion(2)
		require.NoError(s.t, resp.ReadFrom(body[5:]))
		back = resp.SASLAuthBytes
		return describeResponse(resp)
	})
	return back, description
}

// kerberosExchange returns a step that authenticates with a ticket. change, if not nil, may replace
// the client's token in each round trip (turn). If headers is false, tokens are sent without a
// request header, and the last one gets no response.
func kerberosExchange(headers bool, ticket kerberos.Ticket, change func(turn int, token []byte) []byte) step {
	return func(s rawClient) string {
		x, token, err := kerberos.Initiate(ticket)
		require.NoError(s.t, err)
		for turn, done := 0, false; ; turn++ {
			if change != nil {
				token = change(turn, token)
			}
			if done && !headers {
				_, err := s.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(token))), token...))
				require.NoError(s.t, err)
				return "known"
			}
			back, description := sendToken(s, headers, token)
			if description != "raw" && description != `authenticated 0 "" for 0 ms` || done {
				return fmt.Sprintf("%d: %s", turn, description)
			}
			done, token, err = x.Step(back)
			require.NoError(s.t, err)
		}
	}
}

// corruptToken returns a function for kerberosExchange that changes the last byte of the client's
// token in the given round trip.
func corruptToken(which int) func(int, []byte) []byte {
	return func(turn int, token []byte) []byte {
		if turn == which {
			token[len(token)-1] ^= 1
		}
		return token
	}
}

const refusedTicket = `authenticated 58 "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI" for 0 ms`

// checkKerberosResponses checks that a broker responds to clients with and without tickets as
// Apache Kafka 3.9.1 does.
//
// replayResponse is the expected response to a replayed token, which should reveal nothing to the
// client. Kafka's mechanism for hiding that failure does not work since Java 16, so Kafka refuses
// the client instead.
func checkKerberosResponses(t *testing.T, addr string, ticket kerberos.Ticket, replayResponse string) {
	const handshakeOK = "shaken 0, 1 mechanisms"
	var request []byte // a valid client's token, kept for the replay
	captured := func(turn int, token []byte) []byte {
		if turn == 0 {
			request = token
		}
		return token
	}
	again := func(headers bool) step {
		return func(s rawClient) string {
			_, description := sendToken(s, headers, request)
			return description
		}
	}
	for _, c := range []struct {
		name  string
		steps []step
		want  []string
	}{
		{"with headers", []step{handshake(1, "GSSAPI"), kerberosExchange(true, ticket, captured), metadata}, []string{handshakeOK, fmt.Sprintf(`2: authenticated 0 "" for %d ms`, reauthMs), "3 brokers"}},
		{"a request that was overheard", []step{handshake(1, "GSSAPI"), again(true)}, []string{handshakeOK, replayResponse}},
		{"without headers", []step{handshake(0, "GSSAPI"), kerberosExchange(false, ticket, nil), metadata}, []string{handshakeOK, "known", "3 brokers"}},
		{"a request that was overheard, without headers", []step{handshake(0, "GSSAPI"), again(false)}, []string{handshakeOK, "closed"}},
		{"again, by itself", []step{handshake(1, "GSSAPI"), kerberosExchange(true, ticket, nil), handshake(1, "GSSAPI"), kerberosExchange(true, ticket, nil), metadata},
			[]string{handshakeOK, fmt.Sprintf(`2: authenticated 0 "" for %d ms`, reauthMs), handshakeOK, fmt.Sprintf(`2: authenticated 0 "" for %d ms`, reauthMs), "3 brokers"}},
		{"a request that was changed", []step{handshake(1, "GSSAPI"), kerberosExchange(true, ticket, corruptToken(0))}, []string{handshakeOK, "0: " + refusedTicket}},
		{"something in the place of nothing", []step{handshake(1, "GSSAPI"), kerberosExchange(true, ticket, func(turn int, token []byte) []byte {
			if turn == 1 {
				return []byte{1}
			}
			return token
		})}, []string{handshakeOK, "1: " + refusedTicket}},
		{"a choice that was changed", []step{handshake(1, "GSSAPI"), kerberosExchange(true, ticket, corruptToken(2)), metadata}, []string{handshakeOK, "2: " + refusedTicket, "closed"}},
		{"without a handshake", []step{kerberosExchange(false, ticket, nil), metadata}, []string{"known", "3 brokers"}},
		{"nonsense without a handshake", []step{rawTokenStep("\x60nonsense")}, []string{"closed"}},
		{"a token in the place of the handshake", []step{apiVersionsStep(3), rawTokenStep("\x60nonsense")}, []string{saslVersionsResponse, "closed"}},
		{"nonsense", []step{handshake(1, "GSSAPI"), authenticate(2, "nonsense")}, []string{handshakeOK, refusedTicket}},
		{"nothing", []step{handshake(1, "GSSAPI"), authenticate(2, "")}, []string{handshakeOK, refusedTicket}},
		{"nonsense without headers", []step{handshake(0, "GSSAPI"), rawTokenStep("nonsense")}, []string{handshakeOK, "closed"}},
	} {
		assert.Equal(t, c.want, runSteps(t, addr, c.steps), "%s at %s", c.name, addr)
	}
}
