// Package webconsole runs the web console with its Kafka client, inside a broker or on its own.
package webconsole

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/console"
	"barnabas/tools/input/clusterfile"
	"barnabas/tools/kafka/connect"
)

// ClientID is the client.id of the console's requests.
const ClientID = extension.ConsoleClientID

const (
	requestTimeoutOverhead = 4 * time.Second // added to the timeout that a request carries
	retryTimeout           = 15 * time.Second
)

// Server is a running console and its clients.
type Server struct {
	*console.Server
	clients []*kgo.Client
}

// ClientOptions are the timeouts of the console's client.
func ClientOptions() []kgo.Opt {
	return []kgo.Opt{
		kgo.RequestTimeoutOverhead(requestTimeoutOverhead),
		kgo.RetryTimeout(retryTimeout),
		kgo.MetadataMinAge(100 * time.Millisecond),
	}
}

// Serve starts a console for the cluster of client. It owns client, also when it fails.
func Serve(cfg console.Config, client *kgo.Client) (*Server, error) {
	s := &Server{clients: []*kgo.Client{client}}
	var err error
	cfg.Cluster, err = s.clusterOf(client)
	if err != nil {
		s.closeClients()
		return nil, err
	}
	return s.serve([]console.Config{cfg})
}

// ServeClusters starts a console for clusters without connecting to any. base has the configs that
// they share, and dataRoot holds their data directories; "" is the user's state directory.
func ServeClusters(base console.Config, clusters []clusterfile.Cluster, dataRoot string) (*Server, error) {
	s := &Server{}
	var configs []console.Config
	for _, c := range clusters {
		cfg, err := configure(base, c, dataRoot)
		var client *kgo.Client
		if err == nil {
			warn := func(err error) {
				cfg.Log.Warnf("The console keeps the previous key store and trust store of %s: %v", c.CommandConfig, err)
			}
			client, cfg.LogsIn, err = connect.FromFileRenewing(c.Bootstrap, c.CommandConfig, ClientID, warn, ClientOptions()...)
		}
		if err == nil {
			s.clients = append(s.clients, client)
			cfg.Cluster, err = s.clusterOf(client)
		}
		if err != nil {
			s.closeClients()
			if c.Name != "" {
				err = fmt.Errorf("cluster %s: %w", c.Name, err)
			}
			return nil, err
		}
		configs = append(configs, cfg)
	}
	return s.serve(configs)
}

func (s *Server) serve(configs []console.Config) (_ *Server, err error) {
	s.Server, err = console.ServeClusters(configs[0], configs[1:]...)
	if err != nil {
		s.closeClients()
		return nil, err
	}
	configs[0].Log.Infof("Serving the web console at %s, %s", s.URL(), s.Access())
	return s, nil
}

// SetSeeds replaces the bootstrap brokers of a console for one cluster. A client that is rarely used
// may know no others.
func (s *Server) SetSeeds(addresses []string) error {
	for _, client := range s.clients {
		if err := client.UpdateSeedBrokers(addresses...); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) closeClients() {
	for _, client := range s.clients {
		client.Close()
	}
}

// Close stops the console and closes its clients.
func (s *Server) Close() error {
	defer s.closeClients()
	return s.Server.Close()
}
