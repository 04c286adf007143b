package connect

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/kafka/cli"
)

// unreachable warns when a connection to a broker fails. Long-running tools would otherwise retry
// forever in silence.
type unreachable struct {
	cmd        cli.Command
	mu         sync.Mutex
	lastWarned map[string]time.Time
	over       bool // the client was closed; a connection that it was making may still end
}

// WithWarnings creates a client that logs connection failures to standard error, as Kafka's tools
// do. Wrap that stream in a cli.SyncWriter if others write to it.
func WithWarnings(cmd cli.Command, props map[string]string, more ...kgo.Opt) (*kgo.Client, error) {
	servers, err := ParseBootstrap(props["bootstrap.servers"])
	if err != nil {
		return nil, err
	}
	silent := newSilentServers(servers)
	opts, err := clientOptions(props, func(dial dialFunc) dialFunc { return silent.avoid(withDialTimeout(dial)) })
	if err != nil {
		return nil, err
	}
	return newClient(slices.Concat(opts, more, []kgo.Opt{kgo.WithHooks(newUnreachable(cmd), silent)}))
}

func newUnreachable(cmd cli.Command) *unreachable {
	return &unreachable{cmd: cmd, lastWarned: map[string]time.Time{}}
}

var (
	_ kgo.HookBrokerConnect = (*unreachable)(nil)
	_ kgo.HookClientClosed  = (*unreachable)(nil)
)

// OnClientClosed implements kgo.HookClientClosed.
func (u *unreachable) OnClientClosed(*kgo.Client) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.over = true
}

// OnBrokerConnect is called for each attempt. Warnings are rate-limited per address.
func (u *unreachable) OnBrokerConnect(meta kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	const pause = 10 * time.Second
	u.mu.Lock()
	defer u.mu.Unlock()
	where := net.JoinHostPort(meta.Host, fmt.Sprint(meta.Port))
	abandoned := errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed)
	if err == nil || u.over || abandoned || time.Since(u.lastWarned[where]) < pause {
		return
	}
	u.lastWarned[where] = time.Now()
	warn(u.cmd.Stderr, "%s", connectionWarning(meta.NodeID, where, err))
}

// brokersOnly leaves the bootstrap servers to Wait, which warns only if none of them responds, and a
// broker that accepts a connection and is silent to slowRequests.
type brokersOnly struct{ *unreachable }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (b brokersOnly) OnBrokerConnect(meta kgo.BrokerMetadata, took time.Duration, conn net.Conn, err error) {
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "dial" && meta.NodeID >= 0 {
		b.unreachable.OnBrokerConnect(meta, took, conn, err)
	}
}

// connectionWarning formats a connection failure. For an advertised address it points to
// advertised.listeners.
func connectionWarning(node int32, where string, err error) string {
	if dial, ok := errors.AsType[*net.OpError](err); ok {
		err = dial.Err
	}
	if node < 0 { // a bootstrap address
		return fmt.Sprintf("Connection to node -1 (%s) could not be established. Node may not be available: %s", where, err)
	}
	return fmt.Sprintf("Connection to node %d (%s) could not be established. Node may not be available: %s. "+
		"This is the address that the broker advertises (advertised.listeners); it has to be reachable from here",
		node, where, err)
}
