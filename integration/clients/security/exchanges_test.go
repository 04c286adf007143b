package security

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

// rawClient sends arbitrary frames, ignoring the protocol's rules.
type rawClient struct {
	t    *testing.T
	conn net.Conn
}

const waitTimeout = time.Minute

// sendFrame sends a frame and describes the response.
func (s rawClient) sendFrame(frame []byte, read func(body []byte) string) string {
	require.NoError(s.t, s.conn.SetDeadline(time.Now().Add(waitTimeout)))
	if _, err := s.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)); err != nil {
		return "closed"
	}
	var size [4]byte
	if _, err := io.ReadFull(s.conn, size[:]); err != nil {
		require.NotErrorIs(s.t, err, net.ErrClosed)
		timeout, ok := err.(net.Error)
		require.False(s.t, ok && timeout.Timeout(), "the broker neither responded nor closed the connection")
		return "closed"
	}
	body := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(s.conn, body)
	require.NoError(s.t, err)
	return read(body)
}

// sendRequest sends a request at a version.
func (s rawClient) sendRequest(req kmsg.Request, version int16) string {
	req.SetVersion(min(version, req.MaxVersion()))
	frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("stranger")).AppendRequest(nil, req, 1)[4:]
	binary.BigEndian.PutUint16(frame[2:], uint16(version))
	return s.sendFrame(frame, func(body []byte) string {
		resp := req.ResponseKind()
		body = body[4:]
		if version > req.MaxVersion() {
			// Only ApiVersions gets a response at an unsupported version, and that response is in
			// version 0.
			resp.SetVersion(0)
		} else if resp.IsFlexible() && req.Key() != 18 {
			body = body[1:]
		}
		require.NoError(s.t, resp.ReadFrom(body))
		return describeResponse(resp)
	})
}

func describeResponse(resp kmsg.Response) string {
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		var sasl []string
		for _, api := range r.ApiKeys {
			if api.ApiKey == 17 || api.ApiKey == 36 {
				sasl = append(sasl, fmt.Sprintf("%d:%d-%d", api.ApiKey, api.MinVersion, api.MaxVersion))
			}
		}
		return fmt.Sprintf("versions %d %s", r.ErrorCode, strings.Join(sasl, " "))
	case *kmsg.SASLHandshakeResponse:
		return fmt.Sprintf("shaken %d, %d mechanisms", r.ErrorCode, len(r.SupportedMechanisms))
	case *kmsg.SASLAuthenticateResponse:
		message := ""
		if r.ErrorMessage != nil {
			message = *r.ErrorMessage
		}
		return fmt.Sprintf("authenticated %d %q for %d ms", r.ErrorCode, message, r.SessionLifetimeMillis)
	case *kmsg.MetadataResponse:
		return fmt.Sprintf("%d brokers", len(r.Brokers))
	}
	return fmt.Sprintf("%T", resp)
}

// step is one step of a SASL exchange. It returns a description of the broker's response.
type step func(rawClient) string

func apiVersionsStep(v int16) step {
	return func(s rawClient) string {
		req := kmsg.NewPtrApiVersionsRequest()
		req.ClientSoftwareName, req.ClientSoftwareVersion = "stranger", "1"
		return s.sendRequest(req, v)
	}
}

func handshake(v int16, mechanism string) step {
	return func(s rawClient) string {
		req := kmsg.NewPtrSASLHandshakeRequest()
		req.Mechanism = mechanism
		return s.sendRequest(req, v)
	}
}

func authenticate(v int16, token string) step {
	return func(s rawClient) string {
		req := kmsg.NewPtrSASLAuthenticateRequest()
		req.SASLAuthBytes = []byte(token)
		return s.sendRequest(req, v)
	}
}

func rawTokenStep(token string) step {
	return func(s rawClient) string {
		return s.sendFrame([]byte(token), func(body []byte) string { return fmt.Sprintf("raw %q", body) })
	}
}

func metadata(s rawClient) string {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	return s.sendRequest(req, 9)
}

func pause(d time.Duration) step {
	return func(rawClient) string {
		// The sleep is real, because the broker compares the elapsed time with the session
		// lifetime.
		time.Sleep(d)
		return "later"
	}
}

// useShortSession authenticates as alice, and sends a Metadata request after a pause. The broker
// must respond while the session lasts. If the machine stalls so long that the session may have
// expired, closing the connection is right too.
func useShortSession(after time.Duration) step {
	return func(s rawClient) string {
		began := time.Now()
		login := authenticate(2, asAlice)(s)
		pause(after)(s)
		response := metadata(s)
		if age := time.Since(began); response == "1 brokers" || response == "closed" && age >= reauthMs*time.Millisecond {
			s.t.Logf("%s, at most %s into the session", response, age)
			return login + servedWhileValid
		}
		return login + ", then " + response
	}
}

const (
	servedWhileValid     = ", then served while the session lasts"
	asAlice              = "\x00alice\x00alice-secret"
	asBob                = "\x00bob\x00bob-secret"
	saslVersionsResponse = "versions 0 17:0-1 36:0-2"
)

var shortSessionResponse = fmt.Sprintf(`authenticated 0 "" for %d ms`, reauthMs)

// Raw SASL exchanges, with the responses of Apache Kafka 3.9.1.
var conversations = []struct {
	name, listener string
	steps          []step
	want           []string
}{
	{"a request without authentication", "SASL_PLAINTEXT", []step{metadata}, []string{"closed"}},
	{"HTTP", "SASL_PLAINTEXT", []step{rawTokenStep("GET / HTTP/1.1\r\n\r\n")}, []string{"closed"}},
	{"a token before the handshake", "SASL_PLAINTEXT", []step{authenticate(2, asAlice)}, []string{"closed"}},
	{"versions twice", "SASL_PLAINTEXT", []step{apiVersionsStep(3), apiVersionsStep(3)}, []string{saslVersionsResponse, "closed"}},
	{"versions after the handshake", "SASL_PLAINTEXT", []step{handshake(1, "PLAIN"), apiVersionsStep(3), metadata}, []string{"shaken 0, 3 mechanisms", "versions 34 ", "closed"}},
	{"two handshakes", "SASL_PLAINTEXT", []step{handshake(1, "PLAIN"), handshake(1, "PLAIN"), metadata}, []string{"shaken 0, 3 mechanisms", "shaken 34, 0 mechanisms", "closed"}},
	{"versions of the future", "SASL_PLAINTEXT", []step{apiVersionsStep(99), apiVersionsStep(3), handshake(1, "PLAIN")}, []string{"versions 35 ", saslVersionsResponse, "shaken 0, 3 mechanisms"}},
	{"no such mechanism", "SASL_PLAINTEXT", []step{handshake(1, "GSSAPI"), metadata}, []string{"shaken 33, 3 mechanisms", "closed"}},
	{"a handshake of the future", "SASL_PLAINTEXT", []step{handshake(2, "PLAIN")}, []string{"closed"}},
	{"a wrong password", "SASL_PLAINTEXT", []step{handshake(1, "PLAIN"), authenticate(2, asAlice+"x"), authenticate(2, asAlice)},
		[]string{"shaken 0, 3 mechanisms", `authenticated 58 "Authentication failed: Invalid username or password" for 0 ms`, "closed"}},
	{"nothing of a password", "SASL_PLAINTEXT", []step{handshake(1, "PLAIN"), authenticate(0, "")},
		[]string{"shaken 0, 3 mechanisms", `authenticated 58 "Invalid SASL/PLAIN response: expected 3 tokens, got 1" for 0 ms`}},
	{"a wrong password without headers", "SASL_PLAINTEXT", []step{handshake(0, "PLAIN"), rawTokenStep(asAlice + "x")}, []string{"shaken 0, 3 mechanisms", "closed"}},
	{"without headers", "SASL_PLAINTEXT", []step{handshake(0, "PLAIN"), rawTokenStep(asAlice), metadata}, []string{"shaken 0, 3 mechanisms", `raw ""`, "1 brokers"}},
	{"a user that SCRAM does not know", "SASL_PLAINTEXT", []step{handshake(1, "SCRAM-SHA-512"), authenticate(1, "n,,n=eve,r=x")},
		[]string{"shaken 0, 3 mechanisms", `authenticated 58 "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-512" for 0 ms`}},
	{"nonsense instead of SCRAM", "SASL_PLAINTEXT", []step{handshake(1, "SCRAM-SHA-256"), authenticate(2, ",,,")},
		[]string{"shaken 0, 3 mechanisms", `authenticated 58 "Authentication failed during authentication due to invalid credentials with SASL mechanism SCRAM-SHA-256" for 0 ms`}},
	{"all again when it is over", "SASL_PLAINTEXT", []step{handshake(1, "PLAIN"), authenticate(2, asAlice), apiVersionsStep(3), handshake(1, "PLAIN"), authenticate(2, asAlice), metadata},
		[]string{"shaken 0, 3 mechanisms", `authenticated 0 "" for 0 ms`, saslVersionsResponse, "shaken 34, 0 mechanisms", `authenticated 34 "SaslAuthenticate request received after successful authentication" for 0 ms`, "1 brokers"}},
	{"where nobody asks", "PLAINTEXT", []step{handshake(1, "PLAIN"), authenticate(2, asAlice), metadata},
		[]string{"shaken 34, 0 mechanisms", `authenticated 34 "SaslAuthenticate request received after successful authentication" for 0 ms`, "1 brokers"}},
	{"in time", "SHORT", []step{handshake(1, "PLAIN"), authenticate(2, asAlice), pause(reauthMs / 2 * time.Millisecond), handshake(1, "PLAIN"), useShortSession(reauthMs * 3 / 4 * time.Millisecond)},
		[]string{"shaken 0, 2 mechanisms", shortSessionResponse, "later", "shaken 0, 2 mechanisms", shortSessionResponse + servedWhileValid}},
	{"too late", "SHORT", []step{handshake(1, "PLAIN"), useShortSession(0), pause(reauthMs * 5 / 4 * time.Millisecond), metadata},
		[]string{"shaken 0, 2 mechanisms", shortSessionResponse + servedWhileValid, "later", "closed"}},
	{"again after the session has expired", "SHORT", []step{handshake(1, "PLAIN"), authenticate(2, asAlice), pause(reauthMs * 5 / 4 * time.Millisecond), handshake(1, "PLAIN"), useShortSession(0)},
		[]string{"shaken 0, 2 mechanisms", shortSessionResponse, "later", "shaken 0, 2 mechanisms", shortSessionResponse + servedWhileValid}},
	{"as somebody else", "SHORT", []step{handshake(1, "PLAIN"), authenticate(2, asAlice), handshake(1, "PLAIN"), authenticate(2, asBob), metadata},
		[]string{"shaken 0, 2 mechanisms", shortSessionResponse, "shaken 0, 2 mechanisms", `authenticated 58 "Cannot change principals during re-authentication from User.alice: User.bob" for 0 ms`, "closed"}},
	{"by another mechanism", "SHORT", []step{handshake(1, "PLAIN"), authenticate(2, asAlice), handshake(1, "SCRAM-SHA-256"), authenticate(2, "n,,n=carol,r=x")},
		[]string{"shaken 0, 2 mechanisms", shortSessionResponse, "shaken 0, 2 mechanisms", "closed"}},
}

// runSteps runs the steps on a new connection and returns the result of each.
func runSteps(t *testing.T, addr string, steps []step) (results []string) {
	conn, err := net.DialTimeout("tcp", addr, waitTimeout)
	require.NoError(t, err)
	defer conn.Close()
	for _, step := range steps {
		results = append(results, step(rawClient{t, conn}))
	}
	return results
}

// Barnabas and Kafka get the same SASL requests, and must give the same responses.
func TestRawSASLExchangesMatchKafka(t *testing.T) {
	for name, program := range map[string]cluster.Program{"barnabas": cluster.Barnabas, "Apache Kafka": cluster.Kafka("3.9.1")} {
		t.Run(name, func(t *testing.T) {
			b := start(t, program)
			b.addrs["PLAINTEXT"] = b.Brokers[0].Addr
			for _, c := range conversations {
				t.Run(c.name, func(t *testing.T) {
					t.Parallel()
					assert.Equal(t, c.want, runSteps(t, b.addrs[c.listener], c.steps))
				})
			}
			t.Run("no secret in the log", func(t *testing.T) { assert.NotContains(t, b.Brokers[0].LogTail(1<<20), "-secret") })
		})
	}
}
