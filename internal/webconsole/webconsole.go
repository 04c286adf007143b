// Package webconsole runs the web console with its Kafka client, inside a broker or on its own.
package webconsole

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/admin/cluster"
	"barnabas/tools/console"
)

// ClientID is the client.id of the console's requests.
const ClientID = "barnabas-console"

const (
	requestTimeoutOverhead = 4 * time.Second // added to the timeout that a request carries
	retryTimeout           = 15 * time.Second
)

// Server is a running console and its client.
type Server struct {
	*console.Server
	client *kgo.Client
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
	cfg.Cluster = cluster.New(client)
	server, err := console.Serve(cfg)
	if err != nil {
		client.Close()
		return nil, err
	}
	cfg.Log.Infof("Serving the web console at http://%s/, %s", server.Addr(), server.Access())
	return &Server{server, client}, nil
}

// Close stops the console and closes its client.
func (s *Server) Close() error {
	defer s.client.Close()
	return s.Server.Close()
}
