// Package requestfailure names the cause of a timeout or a closed connection. It is
// pure: tools/cluster collects the findings.
package requestfailure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config/textfile"
)

// ErrTimedOut marks a command that has given up waiting, although none of its requests has failed.
var ErrTimedOut = errors.New("timed out")

// ConnectionDied is the Kafka client's error for a request on a connection that the client has closed.
const ConnectionDied = "the broker connection has died and the request will be retried on a new connection"

// BrokerHasLeft are the Kafka client's errors for a request to a broker that is not in its metadata.
var BrokerHasLeft = []string{"unknown broker", ConnectionDied}

// UnknownController is the controller of brokers before Kafka 0.10, which do not report it.
const UnknownController = -2

// Findings is what a short check has found after a failed request.
type Findings struct {
	Responded  bool     // some broker has responded to a Metadata request
	Brokers    []Broker // the brokers that it listed
	Down       []int32  // the brokers that have replicas and are not registered
	Controller int32    // -1 if there is none
	Listener   Listener // only if no broker has responded
}

// Broker is a registered broker's response to the check.
type Broker struct {
	ID             int32
	Address        string
	Silent         string // why the broker has not responded; empty if it has
	ZooKeeper      ZooKeeperResult
	ZooKeeperError string // with ZooKeeperFailed
}

// ZooKeeperResult is how a broker has served a request that reads a znode.
type ZooKeeperResult int8

// The results. ZooKeeperUnknown is for a broker that was not asked, such as Apache Kafka, or has
// denied the request.
const (
	ZooKeeperUnknown ZooKeeperResult = iota
	ZooKeeperRead
	ZooKeeperFailed
	ZooKeeperSilent
)

// Mismatch is what a listener needs and the client does not use.
type Mismatch int8

// The mismatches.
const (
	NoMismatch Mismatch = iota
	NeedsTLS
	NeedsPlaintext
	NeedsSASL
)

// Listener is a bootstrap address that has shown another security protocol than the client's.
type Listener struct {
	Address    string
	Mismatch   Mismatch
	Mechanisms []string // with NeedsSASL
}

// Guess returns the mismatch that the Kafka client suspects behind a closed connection. The client
// has no evidence for it: a broker also closes the connection on a request that it cannot parse.
func Guess(err error) Mismatch {
	var closed *kgo.ErrFirstReadEOF
	if !errors.As(err, &closed) {
		return NoMismatch
	}
	switch text := closed.Error(); { // the client does not export the kind
	case strings.Contains(text, "is TLS missing"):
		return NeedsTLS
	case strings.Contains(text, "is TLS misconfigured"):
		return NeedsPlaintext
	}
	return NeedsSASL
}

// Error is a failed request with its cause.
type Error struct {
	Err       error
	Cause     string   // a sentence; empty if the check has found nothing
	Responded bool     // some broker responds
	Mismatch  Mismatch // what Cause says that the listener needs
}

func (e *Error) Error() string {
	text := strings.ReplaceAll(e.Err.Error(), context.DeadlineExceeded.Error(), "the request timed out")
	for _, left := range BrokerHasLeft {
		if before, found := strings.CutSuffix(text, left); found {
			text = before + "the request got no response, and its broker is not in the cluster"
		}
	}
	if closed, ok := errors.AsType[*kgo.ErrFirstReadEOF](e.Err); ok {
		text = strings.ReplaceAll(text, closed.Error(), "the broker closed the connection")
	}
	if e.Cause == "" {
		return text
	}
	return strings.TrimSuffix(text, ".") + ". " + e.Cause
}

func (e *Error) Unwrap() error { return e.Err }

// Explain adds the findings to the error of a request.
func Explain(err error, found Findings) *Error {
	explained := &Error{Err: err, Responded: found.Responded}
	if !found.Responded {
		explained.Cause, explained.Mismatch = found.Listener.Hint(), found.Listener.Mismatch
		return explained
	}
	const remedy = ". Run 'barnabas doctor' for the remedy"
	// ZooKeeper comes first, since a cluster without it cannot replace a controller or a broker.
	var causes []string
	for _, cause := range []string{found.zooKeeperText(), found.controllerText(), found.silentText()} {
		if cause != "" {
			causes = append(causes, cause)
		}
	}
	switch {
	case len(causes) > 0 && len(found.Down) > 0:
		explained.Cause = strings.Join(causes, ". ") + ". " + found.downText() + remedy
	case len(causes) > 0:
		explained.Cause = strings.Join(causes, ". ") + remedy
	case len(found.Down) > 0 && errors.Is(err, ErrTimedOut): // a wait may be for that broker
		explained.Cause = found.downText() + remedy
	case len(found.Down) > 0:
		explained.Cause = found.downText() + ". The other brokers respond, so the command may succeed if you repeat it. " +
			"Otherwise run 'barnabas doctor'"
	case Guess(err) != NoMismatch:
		explained.Cause = "Every broker responds to other requests, so the broker's log may say why it has refused this one"
	case !slices.ContainsFunc(found.Brokers, func(b Broker) bool { return b.ZooKeeper == ZooKeeperRead }):
		explained.Cause = "Every registered broker responds now. ZooKeeper may be down, which 'barnabas doctor' checks"
	default:
		explained.Cause = "Every registered broker responds now, there is a controller, and ZooKeeper is reachable"
	}
	return explained
}

// Hint says which configs the client needs for the listener. It is empty without a mismatch.
func (l Listener) Hint() string {
	const config = "in the client's configs"
	switch l.Mismatch {
	case NeedsTLS:
		return fmt.Sprintf("The listener at %s uses TLS: set security.protocol to SSL or SASL_SSL %s", l.Address, config)
	case NeedsPlaintext:
		return fmt.Sprintf("The listener at %s does not use TLS: set security.protocol to PLAINTEXT or SASL_PLAINTEXT %s", l.Address, config)
	case NeedsSASL:
		return fmt.Sprintf("The listener at %s requires SASL with %s: set security.protocol, sasl.mechanism and sasl.jaas.config %s",
			l.Address, strings.Join(l.Mechanisms, " or "), config)
	}
	return ""
}

// zooKeeperText prefers a broker's own error to its silence.
func (f Findings) zooKeeperText() string {
	silent := ""
	for _, b := range f.Brokers {
		switch b.ZooKeeper {
		case ZooKeeperFailed:
			return fmt.Sprintf("Broker %d cannot read from ZooKeeper: %s", b.ID, strings.TrimSuffix(b.ZooKeeperError, "."))
		case ZooKeeperSilent:
			silent = fmt.Sprintf("Broker %d responds, but not to a request that reads from ZooKeeper, which may be down", b.ID)
		}
	}
	return silent
}

func (f Findings) controllerText() string {
	if len(f.Brokers) == 0 {
		return "The bootstrap broker has received no metadata from a controller"
	}
	if f.Controller == UnknownController {
		return ""
	}
	for _, b := range f.Brokers {
		switch {
		case b.ID != f.Controller:
		case b.Silent == "":
			return ""
		default:
			return fmt.Sprintf("The controller, broker %d at %s, does not respond: %s", b.ID, b.Address, b.Silent)
		}
	}
	return "The cluster has no controller"
}

func (f Findings) downText() string {
	if len(f.Down) == 1 {
		return fmt.Sprintf("Broker %d is down", f.Down[0])
	}
	return "Brokers " + textfile.List(f.Down, ", ") + " are down"
}

// silentText names the silent brokers other than the controller.
func (f Findings) silentText() string {
	const maxNamed = 3
	var named []string
	for _, b := range f.Brokers {
		if b.Silent != "" && b.ID != f.Controller {
			named = append(named, fmt.Sprintf("Broker %d at %s does not respond: %s", b.ID, b.Address, b.Silent))
		}
	}
	if len(named) > maxNamed {
		named = append(named[:maxNamed], fmt.Sprintf("The same holds for %d more", len(named)-maxNamed))
	}
	return strings.Join(named, ". ")
}
