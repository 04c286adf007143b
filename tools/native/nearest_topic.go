package native

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin/cluster"
	toolcli "barnabas/tools/internal/cli"
)

// withNearestTopic adds a suggestion to the error about a topic that the cluster lacks. If the topic's
// deletion waits for a broker, the error says that instead.
func (c *call) withNearestTopic(err error) error {
	missing, ok := errors.AsType[*cluster.NotFoundError](err)
	// An error that goes on, as with "in restore point", is not about the cluster.
	if !ok || missing.Kind != "topic" || c.cluster == nil || !strings.HasSuffix(err.Error(), missing.Error()) {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, 2*time.Second)
	defer cancel()
	existing, _ := c.cluster.TopicNames(ctx)        // without them, there is no suggestion
	deletions, _ := c.cluster.PendingDeletions(ctx) // without them, the topic does not exist as far as clients can tell
	if d := deletions.Of(missing.Name); d.WaitsForBroker() {
		return d.Explain(err)
	}
	if nearest := toolcli.NearestTopic(missing.Name, existing); nearest != "" {
		return fmt.Errorf("%w (did you mean %s?)", err, nearest)
	}
	return err
}

// nameMissingTopic replaces the error of Cluster.Scope, which like Kafka's does not name the topic.
func (c *call) nameMissingTopic(scope []string, err error) error {
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	whole, _, _ := cluster.ParseScope(scope) // Scope has parsed it
	return cmp.Or(c.requireTopics(whole), err)
}
