package connect

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/admin/cluster"
)

// WithCause adds the state of the cluster to a timeout or a closed connection of a kafka-* tool. An
// error in a broker's response stays as it is, because Kafka's tool prints the same text.
func WithCause(client *kgo.Client, err error) error {
	if !cluster.IsUnreachable(err) {
		return err
	}
	return cluster.New(client).WithCause(err)
}
