package connect

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
)

// WithCause adds the state of the cluster to a timeout or a closed connection of a kafka-* tool, and
// to NOT_CONTROLLER, which is also the response while ZooKeeper is away. Any other error in a response
// stays as it is, because Kafka's tool prints the same text.
func WithCause(client *kgo.Client, err error) error {
	if !cluster.IsUnreachable(err) && !errors.Is(err, kerr.NotController) {
		return err
	}
	return cluster.New(client).WithCause(err)
}
