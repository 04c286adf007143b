package plans

import (
	"context"
	"html"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/runner"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

var doomed, spared = plan.Partition{Topic: "doomed"}, plan.Partition{Topic: "spared"}

// kafkaController responds as Kafka 3.9.1 does in TestAPlanEndsThoughKafkaCannotCancelItsDeletedTopic.
// Each topic has one partition on broker 1, and no reassignment completes.
type kafkaController struct {
	*consoletest.Fake
	moves    cluster.Moves
	deleting string // a topic whose deletion waits

	mu      sync.Mutex
	configs map[string]map[string]string // by topic or broker id
}

func (k *kafkaController) Moves(context.Context) (cluster.Moves, error) { return k.moves, nil }

func (k *kafkaController) Brokers(context.Context) ([]cluster.Broker, int32, error) {
	return []cluster.Broker{{ID: 1}, {ID: 2}}, 1, nil
}

func (k *kafkaController) Replicas(_ context.Context, topics []string) (plan.Assignment, map[string]error, error) {
	found := plan.Assignment{}
	for _, topic := range topics {
		found[plan.Partition{Topic: topic}] = []int32{1}
	}
	for at, m := range k.moves {
		found[at] = m.Replicas
	}
	if !slices.Contains(topics, k.deleting) {
		return found, nil, nil
	}
	delete(found, plan.Partition{Topic: k.deleting})
	return found, map[string]error{k.deleting: kerr.UnknownTopicOrPartition}, nil
}

func (k *kafkaController) Reassign(_ context.Context, partitions []plan.Partition, targets plan.Assignment) (map[plan.Partition]error, error) {
	refused := map[plan.Partition]error{}
	for _, at := range partitions {
		switch {
		case at.Topic == k.deleting:
			refused[at] = kerr.UnknownTopicOrPartition
		case targets[at] == nil:
			delete(k.moves, at)
		default:
			k.moves[at] = reassignment.MoveOf([]int32{1}, targets[at])
		}
	}
	return refused, nil
}

func (k *kafkaController) ThrottledReplicasOf(_ context.Context, topics []string) (map[string]cluster.ThrottledReplicas, error) {
	lists := map[string]cluster.ThrottledReplicas{}
	for _, topic := range topics {
		lists[topic] = cluster.ThrottledReplicas{Leaders: k.configs[topic][cluster.LeaderThrottleReplicas], Followers: k.configs[topic][cluster.FollowerThrottleReplicas]}
	}
	delete(lists, k.deleting)
	return lists, nil
}

func (k *kafkaController) BrokerConfig(_ context.Context, id int32) (list []cluster.DescribedSetting, _ error) {
	for name, value := range k.configs[strconv.Itoa(int(id))] {
		list = append(list, cluster.DescribedSetting{Name: name, Value: &value, Source: kmsg.ConfigSourceDynamicBrokerConfig})
	}
	return list, nil
}

func (k *kafkaController) AlterConfigs(_ context.Context, _ bool, resources ...kmsg.IncrementalAlterConfigsRequestResource) error {
	k.mu.Lock() // the brokers' configs are written concurrently
	defer k.mu.Unlock()
	for _, r := range resources {
		for _, c := range r.Configs {
			delete(k.configs[r.ResourceName], c.Name)
			if c.Value != nil {
				k.configs[r.ResourceName][c.Name] = *c.Value
			}
		}
	}
	return nil
}

func TestAnAbandonedReassignmentHoldsUpNeitherACancellationNorTheNextPlan(t *testing.T) {
	dir := t.TempDir()
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	k := &kafkaController{Fake: s.Fake, moves: cluster.Moves{}, configs: map[string]map[string]string{"1": {}, "2": {}, "doomed": {}, "spared": {}}}
	s.Console.Cluster, s.Console.Data.Path = k, dir
	resumePlans(s.Console)
	registry := planRegistryOf(s.Console)
	stepUntil := func(id int, reached func(*runner.Plan) bool) *runner.Plan {
		for steps := 0; ; steps++ {
			p, _, err := registry.get(id)
			require.NoError(t, err)
			if reached(p) {
				return p
			}
			require.Less(t, steps, 100, "plan %d is %s, and waits: %s", id, p.State, p.Waiting)
			_, err = stepPlan(t.Context(), s.Console, p)
			require.NoError(t, err)
		}
	}
	start := func(partitions ...plan.Partition) {
		p := &runner.Plan{State: runner.Running, Rate: 1000, Batch: 2}
		for _, at := range partitions {
			p.Reassignments = append(p.Reassignments, runner.Reassignment{Topic: at.Topic, From: []int32{1}, To: []int32{2}, State: runner.Pending})
		}
		require.NoError(t, registry.add(p))
		stepUntil(p.ID, func(p *runner.Plan) bool { return p.Count(runner.Copying) == len(partitions) })
		require.NotEmpty(t, k.configs["2"])
	}

	start(doomed, spared)
	k.deleting = doomed.Topic
	require.NoError(t, registry.update(1, func(p *runner.Plan) error { return p.Request(runner.Cancelling, "", time.Now()) }))
	p := stepUntil(1, func(p *runner.Plan) bool { return !p.Open() })
	assert.Equal(t, runner.Cancelled, p.State)
	assert.NotContains(t, k.moves, spared)
	for _, resource := range []string{"1", "2", spared.Topic} {
		assert.Empty(t, k.configs[resource], resource)
	}
	page := html.UnescapeString(s.Page("/moves/plan?id=1"))
	assert.Contains(t, page, "the controller lists this reassignment")
	assert.Contains(t, page, "Topic doomed is being deleted. "+reassignment.AbandonedNote)

	require.Contains(t, k.moves, doomed)
	start(spared)
}

func TestAPreviewDoesNotAnnounceAWaitForAnAbandonedReassignment(t *testing.T) {
	d := &draft{world: smallWorld()}
	d.world.Moving = cluster.Moves{doomed: {}}
	assert.NotRegexp(t, "This plan waits", planWarnings(d, plan.Preview{}, nil))
	d.world.Moving[plan.Partition{Topic: "orders"}] = cluster.Move{}
	assert.Contains(t, planWarnings(d, plan.Preview{}, nil), "Other reassignments are running (1 partition). This plan waits for their end.")
	d.world.HidesTopics = true
	assert.Equal(t, 2, runningReassignments(d.world))
}
