package connect

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/config"
	"barnabas/tools/internal/cli"
	"barnabas/tools/subcommands"
)

// Options names the options that tell a tool of its cluster and of how to be a client of it.
type Options struct {
	Servers []string // the first that is given counts
	File    string   // names a property file
	Single  string   // gives single settings as name=value; "" where a tool has none
}

var (
	AdminClient    = Options{[]string{"bootstrap-server"}, "command-config", ""}
	ElectionClient = Options{[]string{"bootstrap-server"}, "admin.config", ""}
)

// arguments are what a command was given.
type arguments interface {
	Value(name string) (string, error)
	Values(name string) []string
}

// CallArguments are the arguments of a command that has sub-commands, or options in the manner of getopt.
type CallArguments struct{ *subcommands.Call }

// Value is the last value of an argument, of which there may be many.
func (c CallArguments) Value(name string) (string, error) { return c.Call.Value(name), nil }

// Settings are what the client is to be, under the names of a client property file: single settings count before the file's, and what the option says about brokers before both.
func (o Options) Settings(given arguments) (map[string]string, error) {
	file, err := given.Value(o.File)
	if err != nil {
		return nil, err
	}
	settings, err := ReadClientSettings(file, given.Values(o.Single))
	if err != nil {
		return nil, err
	}
	for _, option := range o.Servers {
		servers, err := given.Value(option)
		if err != nil {
			return nil, err
		}
		if servers != "" {
			settings["bootstrap.servers"] = servers
			break
		}
	}
	return settings, nil
}

// DefaultClientID gives a client a name in the brokers' eyes, unless it has one.
func DefaultClientID(settings map[string]string, name string) {
	if settings["client.id"] == "" {
		settings["client.id"] = name
	}
}

// Connect makes a client as the options say.
func (o Options) Connect(given arguments) (*kgo.Client, error) {
	settings, err := o.Settings(given)
	if err != nil {
		return nil, err
	}
	return NewClient(settings)
}

const dialTimeout = 10 * time.Second

// NewClient makes a client of a cluster; settings are those of a client property file.
func NewClient(settings map[string]string, more ...kgo.Opt) (*kgo.Client, error) {
	servers, err := parseBootstrap(settings["bootstrap.servers"])
	if err != nil {
		return nil, err
	}
	opts, err := secure(settings)
	if err != nil {
		return nil, err
	}
	if slices.Contains([]string{"", "PLAINTEXT", "SASL_PLAINTEXT"}, strings.ToUpper(settings["security.protocol"])) {
		opts = append(opts, kgo.Dialer(newSeedDialer(servers).dial))
	}
	opts = append(opts, kgo.SeedBrokers(servers...), kgo.RetryTimeout(60*time.Second), kgo.MetadataMinAge(10*time.Millisecond))
	if id := settings["client.id"]; id != "" {
		opts = append(opts, kgo.ClientID(id))
	}
	return kgo.NewClient(append(opts, more...)...)
}

// ReadProperties reads a property file; no path is no settings.
func ReadProperties(path string) (map[string]string, error) {
	if path == "" {
		return map[string]string{}, nil
	}
	return config.ReadProperties(path)
}

// ReadSettings reads name=value arguments over a property file.
func ReadSettings(file string, given []string) (map[string]string, error) {
	set, err := ReadProperties(file)
	if err != nil {
		return nil, err
	}
	for _, p := range given {
		name, value, ok := strings.Cut(p, "=")
		if !ok || name == "" {
			return nil, &cli.BadArgument{Reason: fmt.Sprintf("Invalid command line properties: %q is not of the form name=value", p)}
		}
		set[strings.TrimSpace(name)] = value
	}
	return set, nil
}

// ReadClientSettings is ReadSettings for a client, whose values may be kept by providers and have no spaces around them. Those of a formatter may well be a space.
func ReadClientSettings(file string, given []string) (map[string]string, error) {
	set, err := ReadSettings(file, given)
	if err != nil {
		return nil, err
	}
	return config.Resolve(set)
}
