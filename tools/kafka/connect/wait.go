package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/requestfailure"
	"barnabas/tools/kafka/cli"
)

// Wait is how a kafka-* tool waits for a broker before its first request. Start-up scripts rely on
// that wait in Kafka's tools, and kgo has none: it fails at a refused connection.
//
// Only a broker that is absent, silent or without metadata is waited for. Any other failure, such
// as a refused login, ends the wait. An admin tool's own request then meets the same failure, and
// the tool reports it in its own words.
type Wait struct {
	Stderr io.Writer
	Limit  time.Duration // 0: until the context ends
	// Backoff is the first pause between two attempts at a server, which doubles up to MaxBackoff.
	// They default to those of reconnect.backoff.ms and reconnect.backoff.max.ms.
	Backoff, MaxBackoff time.Duration
	// OnlyForMetadata ends the wait if no server accepts a connection.
	OnlyForMetadata bool
	// ForRecords is set for a producer or a consumer. Its wait fails if a server refuses the login or
	// the security protocol, since kgo would repeat that attempt in the background for ever.
	//
	// Such a client also keeps the other bootstrap servers, which it may need later. Any other client
	// keeps only the one that has responded: kgo sends a share of all lookups to bootstrap servers,
	// even to a frozen one that has left the cluster.
	ForRecords bool
}

const (
	defaultBackoff    = 50 * time.Millisecond
	defaultMaxBackoff = time.Second
	nextServerAfter   = 250 * time.Millisecond // if the previous one is silent
	noticeAfter       = 3 * time.Second        // of silence; a busy broker may need that long
	graceAfterRefusal = time.Second            // for the other servers, which may be the right ones
)

// For returns when a bootstrap server of a new client lists the brokers. It says on standard error
// what it is waiting for, and fails with a TimeoutException at the limit, or with the error of ctx.
func (w Wait) For(ctx context.Context, client *kgo.Client) error {
	addresses, _ := client.OptValue(kgo.SeedBrokers).([]string)
	chosen, err := w.choose(ctx, client, addresses)
	if w.ForRecords && chosen.isRefusedForGood() {
		return chosen.err
	}
	if err != nil || chosen == nil || len(addresses) == 1 {
		return err
	}
	if err := client.UpdateSeedBrokers(chosen.address); err != nil || !w.ForRecords {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, noticeAfter)
	defer cancel()
	_ = client.Ping(limited) // the client learns the brokers, and prefers them to bootstrap servers
	return client.UpdateSeedBrokers(addresses...)
}

// choose returns the bootstrap server with which the tool goes on, or nil for any.
func (w Wait) choose(ctx context.Context, client *kgo.Client, addresses []string) (*bootstrapServer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	servers := newBootstrapServers(addresses)
	attempts := make(chan attempt)
	seeds := client.SeedBrokers()
	started := 0
	startNext := func() {
		if started < len(seeds) {
			go w.try(ctx, client, started, seeds[started], attempts)
			started++
		}
	}
	startNext()
	stagger := time.NewTicker(nextServerAfter)
	defer stagger.Stop()
	notice := time.After(noticeAfter)
	announce := func() {
		if notice != nil {
			warn(w.Stderr, "Waiting %sfor a broker. %s", w.limitText(), servers)
			notice = nil
		}
	}
	var limit, grace <-chan time.Time
	if w.Limit > 0 {
		limit = time.After(w.Limit)
	}
	for {
		select {
		case a := <-attempts:
			servers[a.server].outcome = a.outcome
			startNext()
			if chosen, over := servers.decide(w.OnlyForMetadata); over {
				return chosen, nil
			}
			if a.state == refusing && grace == nil {
				grace = time.After(graceAfterRefusal)
			}
			if servers.first(untried) == nil {
				announce()
			}
		case <-stagger.C:
			startNext()
		case <-notice:
			announce()
		case <-grace:
			return servers.first(refusing), nil
		case <-limit:
			// A broker serves some requests without metadata, such as those for ACLs.
			if chosen := servers.first(refusing, withoutMetadata); chosen != nil {
				return chosen, nil
			}
			return nil, &cli.ResponseError{Code: kerr.RequestTimedOut, Message: fmt.Sprintf(
				"Timed out waiting for a node assignment. No broker has responded in %d ms. %s", w.Limit.Milliseconds(), servers)}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (w Wait) limitText() string {
	if w.Limit == 0 {
		return ""
	}
	return fmt.Sprintf("up to %d ms ", w.Limit.Milliseconds())
}

// attempt is the outcome of one Metadata request to a bootstrap server.
type attempt struct {
	server int
	outcome
}

// try repeats a Metadata request to one bootstrap server while waiting can change the outcome.
func (w Wait) try(ctx context.Context, client *kgo.Client, server int, via *kgo.Broker, attempts chan<- attempt) {
	pause := cmp.Or(w.Backoff, defaultBackoff)
	longest := max(pause, cmp.Or(w.MaxBackoff, defaultMaxBackoff))
	for {
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, via)
		if err == nil && len(resp.Brokers) == 0 {
			err = cluster.ErrNoMetadata
		}
		state := stateAfter(err)
		if state == absent {
			if hint := securityHint(client, err); hint != nil {
				state, err = refusing, hint
			}
		}
		select {
		case attempts <- attempt{server, outcome{state, err}}:
		case <-ctx.Done():
			return
		}
		if state != absent && state != withoutMetadata {
			return
		}
		select {
		case <-time.After(pause):
			pause = min(2*pause, longest)
		case <-ctx.Done():
			return
		}
	}
}

// securityHint returns an error with the hint if a listener shows that it needs SASL or TLS. A
// closed connection alone does not show that, since a broker that starts or stops closes it too.
func securityHint(client *kgo.Client, err error) error {
	if requestfailure.Guess(err) == requestfailure.NoMismatch && !closedByOtherRequest(err) {
		return nil
	}
	explained, ok := errors.AsType[*requestfailure.Error](cluster.New(client).WithCause(err))
	if !ok || explained.Responded || explained.Cause == "" {
		return nil
	}
	return explained
}

// serverState is what the last attempt has shown of a bootstrap server.
type serverState int8

const (
	untried         serverState = iota // no attempt has ended
	absent                             // it refuses or closes the connection, or does not respond
	withoutMetadata                    // no controller has reached the broker
	noBroker                           // its name does not resolve, or another program has the port
	refusing                           // the login or the TLS handshake has failed
	ready
)

func stateAfter(err error) serverState {
	_, unresolved := errors.AsType[*net.DNSError](err)
	_, otherProgram := errors.AsType[*notABrokerError](err)
	_, otherProtocol := errors.AsType[*otherProtocolError](err)
	network, _ := errors.AsType[*net.OpError](err)
	switch {
	case err == nil:
		return ready
	case errors.Is(err, cluster.ErrNoMetadata):
		return withoutMetadata
	case otherProgram, unresolved:
		return noBroker
	case otherProtocol:
		return refusing
	case errors.Is(err, errClosedUnasked):
		return absent
	case network != nil && network.Op == "dial" && !strings.HasPrefix(err.Error(), "unable to dial"):
		return refusing // kgo's prefix is missing, so the address is that of a token endpoint or a KDC
	case network != nil && (network.Op == "remote error" || network.Op == "local error"):
		return refusing // a TLS alert
	case cluster.IsUnreachable(err) && (network != nil || isClosedOrSilent(err) || closedByOtherRequest(err)):
		return absent
	}
	return refusing
}

func isClosedOrSilent(err error) bool {
	signs := []error{io.EOF, io.ErrUnexpectedEOF, os.ErrDeadlineExceeded, context.DeadlineExceeded}
	return slices.ContainsFunc(signs, func(sign error) bool { return errors.Is(err, sign) })
}

// closedByOtherRequest reports whether an attempt has lost its connection to the failure of a request
// that a consumer sends in the background.
func closedByOtherRequest(err error) bool {
	return strings.HasSuffix(err.Error(), requestfailure.ConnectionDied)
}

type outcome struct {
	state serverState
	err   error
}

type bootstrapServer struct {
	address string
	outcome
}

// isRefusedForGood leaves out a failure that kgo retries, such as that of a token endpoint.
func (s *bootstrapServer) isRefusedForGood() bool {
	if s == nil || s.state != refusing {
		return false
	}
	_, otherProtocol := errors.AsType[*requestfailure.Error](s.err)
	return otherProtocol || !kgo.IsRetryableBrokerErr(s.err)
}

// bootstrapServers is the state of a wait.
type bootstrapServers []bootstrapServer

func newBootstrapServers(addresses []string) bootstrapServers {
	servers := make(bootstrapServers, len(addresses))
	for i, address := range addresses {
		servers[i].address = address
	}
	return servers
}

// first returns the first server in one of the states, or nil.
func (servers bootstrapServers) first(states ...serverState) *bootstrapServer {
	for _, s := range servers {
		if slices.Contains(states, s.state) {
			return &s
		}
	}
	return nil
}

// decide reports whether the wait is over, and with which server the tool goes on.
func (servers bootstrapServers) decide(onlyForMetadata bool) (chosen *bootstrapServer, over bool) {
	switch {
	case servers.first(ready) != nil:
		return servers.first(ready), true
	case servers.first(untried) != nil:
		return nil, false
	case servers.first(refusing) != nil:
		return servers.first(refusing), true
	case servers.first(withoutMetadata) != nil:
		return nil, false
	}
	return nil, onlyForMetadata || servers.first(absent) == nil
}

// String describes each server. A failed connection has the words of Kafka's warning.
func (servers bootstrapServers) String() string {
	sentences := make([]string, len(servers))
	for i, s := range servers {
		switch s.state {
		case untried:
			sentences[i] = fmt.Sprintf("Node %d (%s) does not respond", -1-i, s.address)
		case withoutMetadata:
			sentences[i] = fmt.Sprintf("Node %d (%s) has received no metadata from a controller", -1-i, s.address)
		default:
			sentences[i] = fmt.Sprintf("Connection to node %d (%s) could not be established: %s", -1-i, s.address, failureText(s.err))
		}
	}
	return strings.Join(sentences, ". ")
}

// failureText leaves out kgo's guess at TLS or SASL, which the wait has checked.
func failureText(err error) string {
	switch {
	case errors.Is(err, errClosedUnasked):
		return errClosedUnasked.Error()
	case requestfailure.Guess(err) != requestfailure.NoMismatch, closedByOtherRequest(err):
		return "the connection was closed"
	}
	return cluster.Explain(err)
}

// warn prints a warning as Kafka's tools log those of their network client.
func warn(stderr io.Writer, format string, args ...any) {
	fmt.Fprintf(stderr, "%s%s (org.apache.kafka.clients.NetworkClient)\n", cli.Command{}.LogLine("WARN"), fmt.Sprintf(format, args...))
}
