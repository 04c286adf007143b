package native

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/broker/acl"
	"barnabas/internal/diagnose/warning"
	"barnabas/internal/documents"
	"barnabas/tools/internal/reassignment"
)

type warningsDocument struct {
	Version  int          `json:"version"`
	Warnings warning.List `json:"warnings"`
}

func (d warningsDocument) show(w io.Writer) {
	for _, one := range d.Warnings {
		label := "Warning"
		if one.Level == warning.Note {
			label = "Note"
		}
		safeLine(w, "%s: %s", label, one.Text)
	}
}

// showWarnings prints warnings to standard error, as a document where an error would be one. Notes
// are only for a preview or a terminal, so that a script's harmless change stays silent.
func (c *call) showWarnings(list warning.List) {
	format := c.String("output")
	if isTerminal(c.App.ErrWriter) {
		format = "table"
	} else if !c.Bool("dry-run") {
		list = slices.DeleteFunc(slices.Clone(list), func(w warning.Warning) bool { return w.Level == warning.Note })
	}
	if len(list) > 0 {
		_ = render(c.App.ErrWriter, format, warningsDocument{documents.Version, list}, true)
	}
}

// warn shows the warnings of a valid change. If records or access are at stake, it asks a user who
// typed the command whether to go on. For a grave change the answer is word.
func (c *call) warn(list warning.List, word string) error {
	c.showWarnings(list)
	switch {
	case !list.NeedsConfirmation() || !c.asks() || !c.typedByUser():
	case list.Has(warning.Grave):
		return c.ask(fmt.Sprintf("Type %s to make this change%s: ", word, c.onCluster()), func(answer string) bool { return answer == word })
	default:
		return c.ask("Make this change"+c.onCluster()+"? [y/N] ", func(answer string) bool {
			return strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes")
		})
	}
	return nil
}

// controllerID is -1 if the controller is unknown.
func (c *call) controllerID(ctx context.Context) int32 {
	_, id, err := c.cluster.Brokers(ctx)
	if err != nil {
		return -1
	}
	return id
}

// configWarnings checks a change of a topic's or a broker's configs.
func (c *call) configWarnings(kind, name string, set []cluster.Setting, remove []string) warning.List {
	ctx, cancel := warning.Bounded(c.ctx)
	defer cancel()
	if kind == "topic" {
		topic := cluster.Topic{Name: name}
		if described, err := c.cluster.Topics(ctx, []string{name}); err == nil && len(described) == 1 {
			topic = described[0]
		}
		return warning.TopicConfigs(c.ctx, c.cluster, topic, set, remove)
	}
	change := warning.BrokerChange{All: name == defaultEntity, Set: set, Remove: remove, Topics: func(ctx context.Context) ([]cluster.Topic, error) {
		s, err := c.cluster.Snapshot(ctx, time.Now(), false)
		if err != nil {
			return nil, err
		}
		return s.Topics, nil
	}}
	if change.Broker, _ = brokerID(name); change.All {
		change.Broker = c.controllerID(ctx)
	}
	return warning.BrokerConfigs(c.ctx, c.cluster, change)
}

// topicStates describes the topics of partitions for a warning. A reassignment does not need
// DescribeConfigs, so min.insync.replicas may be unknown.
func (c *call) topicStates(partitions plan.Assignment) []cluster.Topic {
	ctx, cancel := warning.Bounded(c.ctx)
	defer cancel()
	topics, err := c.cluster.Topics(ctx, reassignment.Topics(partitions))
	if err != nil {
		topics, _ = c.cluster.AllTopics(ctx)
	}
	return topics
}

func (c *call) replicaWarnings(w *cluster.World, targets plan.Assignment) warning.List {
	return warning.Replicas(w, targets, c.topicStates(w.Changes(targets)))
}

func (c *call) aclWarnings(changed []acl.Binding, adding bool) (warning.List, error) {
	var filters []acl.Filter
	seen := map[acl.Pattern]bool{}
	for _, b := range changed {
		if !seen[b.Pattern] {
			seen[b.Pattern] = true
			filters = append(filters, acl.Filter{Resource: b.Resource, Name: &b.Name, Type: kmsg.ACLResourcePatternTypeMatch,
				Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny})
		}
	}
	existing, err := c.findACLs(filters)
	ctx, cancel := warning.Bounded(c.ctx)
	defer cancel()
	policy, _ := c.cluster.ACLPolicy(ctx) // unknown without DescribeConfigs
	return warning.ACLs(policy, existing, changed, adding), err
}
