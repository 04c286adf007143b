package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	toolcli "barnabas/tools/kafka/cli"
	"barnabas/tools/plan"
)

// CheckAllTopicsSeen reports whether the cluster has no other topics than seen, and prints the remark otherwise.
func (c *Call) CheckAllTopicsSeen(seen []cluster.Topic, remark string) bool {
	hidden, err := c.Cluster.MayHideTopics(c.Ctx, seen)
	switch {
	case err != nil:
		c.Note("Not checked: whether ACLs hide partitions from this user: %s.", cluster.Explain(err))
	case hidden:
		c.Note("%s.", remark)
	}
	return err == nil && !hidden
}

// ErrBrokerDown is the error of BrokersWith for a broker that is not registered.
var ErrBrokerDown = errors.New("the broker is down")

// DownBrokerError is about a broker that has replicas and is not registered. Its exit code is
// NotFound, since no request was sent to that broker.
type DownBrokerError struct {
	ID          int32
	Consequence string
}

func (e *DownBrokerError) Error() string {
	return fmt.Sprintf("broker %d is down, so %s", e.ID, e.Consequence)
}

func (e *DownBrokerError) Unwrap() error {
	return &cluster.NotFoundError{Kind: "broker", Name: fmt.Sprint(e.ID)}
}

// BrokersWith returns the brokers that have replicas in the scope: those that are registered, and
// an error for each of the others. The scope of all partitions includes brokers without replicas.
func (c *Call) BrokersWith(scope extension.Scope) (up []int32, down map[int32]error, err error) {
	registered, _, err := c.Cluster.Brokers(c.Ctx)
	if err != nil {
		return nil, nil, err
	}
	topics := []string{scope.Topic}
	if scope.Topic == "" {
		if topics, err = c.Cluster.TopicNames(c.Ctx); err != nil {
			return nil, nil, err
		}
	}
	replicas, failed, err := c.Cluster.Replicas(c.Ctx, topics)
	switch {
	case err != nil:
		return nil, nil, err
	case errors.Is(failed[scope.Topic], kerr.UnknownTopicOrPartition):
		return nil, nil, &cluster.NotFoundError{Kind: "topic", Name: scope.Topic}
	case failed[scope.Topic] != nil:
		return nil, nil, fmt.Errorf("topic %s: %w", scope.Topic, failed[scope.Topic])
	}
	down = map[int32]error{}
	for p, ids := range replicas {
		for _, id := range ids {
			if scope.Has(p.Topic, p.ID) {
				down[id] = ErrBrokerDown
			}
		}
	}
	if len(down) == 0 && scope.Partition != nil {
		return nil, nil, &cluster.NotFoundError{Kind: "partition", Name: plan.Partition{Topic: scope.Topic, ID: *scope.Partition}.String()}
	}
	for _, b := range registered {
		if down[b.ID] != nil || scope.Topic == "" {
			up = append(up, b.ID)
		}
		delete(down, b.ID)
	}
	return up, down, nil
}

// withNearestTopic adds a suggestion to the error about a topic that the cluster lacks. If the topic's
// deletion waits for a broker, the error says that instead.
func (c *Call) withNearestTopic(err error) error {
	missing, ok := errors.AsType[*cluster.NotFoundError](err)
	if !ok || missing.Kind != "topic" || missing.In != "" || c.Cluster == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Ctx, 2*time.Second)
	defer cancel()
	existing, _ := c.Cluster.TopicNames(ctx)        // without them, there is no suggestion
	deletions, _ := c.Cluster.PendingDeletions(ctx) // without them, the topic does not exist as far as clients can tell
	if d := deletions.Of(missing.Name); d.WaitsForBroker() {
		return d.Explain(err)
	}
	if nearest := toolcli.NearestTopic(missing.Name, existing); nearest != "" {
		return fmt.Errorf("%w (did you mean %s?)", err, nearest)
	}
	return err
}

// NameMissingTopic replaces the error of Cluster.Scope, which like Kafka's does not name the topic.
func (c *Call) NameMissingTopic(scope []string, err error) error {
	if !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return err
	}
	whole, _, _ := cluster.ParseScope(scope) // Scope has parsed it
	return cmp.Or(c.RequireTopics(whole), err)
}

// TopicNames lists the topics that the user may see.
func (c *Call) TopicNames() ([]string, error) { return c.Cluster.TopicNames(c.Ctx) }

// RequireTopics returns an error for the first topic that does not exist.
func (c *Call) RequireTopics(names []string) error {
	there, err := c.Cluster.TopicNames(c.Ctx)
	if err != nil {
		return err
	}
	exists := lists.Set(there)
	for _, name := range names {
		if !exists[name] {
			return &cluster.NotFoundError{Kind: "topic", Name: name}
		}
	}
	return nil
}
