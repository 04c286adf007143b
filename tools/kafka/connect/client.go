package connect

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config"
	"barnabas/internal/protocol/clientauth"
	"barnabas/tools/input/pasted"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/subcommands"
)

// Options names the options through which a tool gets its brokers and client config.
type Options struct {
	Servers []string // the first one given wins
	File    string   // a properties file
	Single  string   // single name=value properties; "" if the tool has no such option
}

var (
	AdminClient    = Options{[]string{"bootstrap-server"}, "command-config", ""}
	ElectionClient = Options{[]string{"bootstrap-server"}, "admin.config", ""}
)

// arguments are a command's parsed arguments.
type arguments interface {
	Value(name string) (string, error)
	Values(name string) []string
}

// CallArguments adapts the arguments of a command with subcommands or getopt-style options.
type CallArguments struct{ *subcommands.Call }

// Value returns the last value of a repeatable argument.
func (c CallArguments) Value(name string) (string, error) { return c.Call.Value(name), nil }

// Properties returns the client config. Single properties override the file, and the brokers option
// overrides both.
func (o Options) Properties(given arguments) (map[string]string, error) {
	file, err := given.Value(o.File)
	if err != nil {
		return nil, err
	}
	props, err := ReadClientConfig(file, given.Values(o.Single))
	if err != nil {
		return nil, err
	}
	for _, option := range o.Servers {
		servers, err := given.Value(option)
		if err != nil {
			return nil, err
		}
		if servers != "" {
			props["bootstrap.servers"] = servers
			break
		}
	}
	return props, nil
}

// DefaultClientID sets client.id unless it is set.
func DefaultClientID(props map[string]string, name string) {
	if props["client.id"] == "" {
		props["client.id"] = name
	}
}

const dialTimeout = 10 * time.Second

// dialFunc connects to a broker, with TLS if that is configured. Only its context limits the time.
type dialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

func withDialTimeout(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return dial(ctx, network, addr)
	}
}

// NewClient creates a client from the addresses, the client.id, the TLS and the SASL of Java client
// properties. It does not wait for a broker.
func NewClient(props map[string]string, more ...kgo.Opt) (*kgo.Client, error) {
	opts, err := clientOptions(props, withDialTimeout)
	if err != nil {
		return nil, err
	}
	return newClient(append(opts, more...))
}

// clientOptions returns what all clients take from their properties. limit bounds a dial's time.
func clientOptions(props map[string]string, limit func(dialFunc) dialFunc) ([]kgo.Opt, error) {
	servers, err := ParseBootstrap(props["bootstrap.servers"])
	if err != nil {
		return nil, err
	}
	security, err := readSecurity(props)
	if err != nil {
		return nil, err
	}
	return connectionOptions(servers, security, props["client.id"], limit), nil
}

func connectionOptions(servers []string, security clientauth.Security, id string, limit func(dialFunc) dialFunc) []kgo.Opt {
	dial := newSeedDialer(servers).dial
	if security.TLS != nil {
		dial = tlsDialer(security.TLS)
	}
	opts := []kgo.Opt{kgo.Dialer(limit(dial)), kgo.SeedBrokers(servers...), kgo.RetryTimeout(60 * time.Second), kgo.MetadataMinAge(10 * time.Millisecond)}
	if security.SASL != nil {
		opts = append(opts, kgo.SASL(security.SASL))
	}
	if id != "" {
		opts = append(opts, kgo.ClientID(id))
	}
	return opts
}

func newClient(opts []kgo.Opt) (*kgo.Client, error) {
	refresh := &refreshOnTimeout{}
	client, err := kgo.NewClient(append(opts, kgo.WithHooks(refresh))...)
	refresh.client.Store(client)
	return client, err
}

// ReadProperties reads a properties file. An empty path gives no properties.
func ReadProperties(path string) (map[string]string, error) {
	if path == "" {
		return map[string]string{}, nil
	}
	return config.ReadProperties(path)
}

// ReadOverrides reads a properties file and applies name=value arguments over it.
func ReadOverrides(file string, given []string) (map[string]string, error) {
	set, err := ReadProperties(file)
	if err != nil {
		return nil, err
	}
	for _, p := range given {
		name, value, ok := strings.Cut(p, "=")
		if !ok || name == "" {
			return nil, &cli.ArgumentError{Reason: fmt.Sprintf("Invalid command line properties: %q is not of the form name=value", p)}
		}
		set[strings.TrimSpace(name)] = value
	}
	return set, nil
}

// ReadClientConfig is ReadOverrides for a client: it resolves config providers and trims values. A
// formatter's values are not trimmed, since a separator may be a space.
func ReadClientConfig(file string, given []string) (map[string]string, error) {
	set, err := ReadOverrides(file, given)
	if err != nil {
		return nil, err
	}
	return resolveClientConfig(set)
}

func resolveClientConfig(unresolved map[string]string) (map[string]string, error) {
	set, err := config.Resolve(withoutPastedBlanks(unresolved))
	if err != nil {
		return nil, err
	}
	adoptLibrdkafkaLogin(set)
	return set, nil
}

// withoutPastedBlanks removes no-break spaces around names, with which a config would be ignored. Its
// value then loses them too. Any other value keeps them, as does a password that has always had one.
func withoutPastedBlanks(set map[string]string) map[string]string {
	for _, pastedName := range slices.Sorted(maps.Keys(set)) {
		name := strings.TrimFunc(pastedName, pasted.IsBlank)
		if _, alsoPlain := set[name]; !alsoPlain && name != "" {
			set[name] = strings.TrimFunc(set[pastedName], pasted.IsBlank)
			delete(set, pastedName)
		}
	}
	return set
}
