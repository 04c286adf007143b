package replicas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/tools/workflow/throttle"
)

// byBroker implements --bootstrap-server (KIP-455).
type byBroker struct {
	cmd    cli.Command
	client *kgo.Client
}

func (d *byBroker) finish(err error) error {
	defer d.client.Close()
	return connect.WithCause(d.client, err)
}

func (d *byBroker) brokers() ([]plan.Broker, error) {
	alive, _, err := cluster.New(d.client).Brokers(context.Background())
	var list []plan.Broker
	for _, b := range alive {
		list = append(list, plan.Broker{ID: b.ID, Rack: b.Rack})
	}
	return list, err
}

func (d *byBroker) topicNames() ([]string, error) {
	return cluster.New(d.client).TopicNames(context.Background())
}

func (d *byBroker) Replicas(topics []string) (plan.Assignment, map[string]error, error) {
	return cluster.New(d.client).Replicas(context.Background(), topics)
}

func (d *byBroker) survey(ctx context.Context) (survey, error) {
	c := cluster.New(d.client)
	if w, err := c.World(ctx); err == nil {
		return survey{w, impact.ReadTopics(ctx, c, w)}, nil
	}
	// The replicas can be read without Describe on the cluster, and without a controller.
	topics, err := c.TopicNames(ctx)
	if err != nil {
		return survey{}, err
	}
	return surveyOfTopics(d, topics)
}

func (d *byBroker) active() (cluster.Moves, error) {
	return cluster.New(d.client).Moves(context.Background())
}

func (d *byBroker) start(targets plan.Assignment) (map[plan.Partition]error, error) {
	return cluster.New(d.client).Reassign(context.Background(), targets.Partitions(), targets)
}

func (d *byBroker) cancelReassignments(moves cluster.Moves) (map[plan.Partition]error, error) {
	c, ctx := cluster.New(d.client), context.Background()
	topics, _ := c.AllTopics(ctx) // only for the note
	failed, err := c.Reassign(ctx, slices.SortedFunc(maps.Keys(moves), plan.Partition.Compare), nil)
	if err != nil || len(failed) > 0 {
		return failed, err
	}
	leftovers := reassignment.ReadLeftoverNote(ctx, c, reassignment.DroppedByCancelling(moves))
	for _, note := range []string{reassignment.CancellationNote(moves, topics), leftovers} {
		if note != "" {
			fmt.Fprintln(d.cmd.Stderr, note)
		}
	}
	return failed, nil
}

func (d *byBroker) settledReplicas(targets plan.Assignment) (plan.Assignment, error) {
	return cluster.New(d.client).AwaitReplicas(context.Background(), targets)
}

func (d *byBroker) lacksOnlyController(err error) bool {
	return reassignment.LacksOnlyController(context.Background(), cluster.New(d.client), err)
}

func (d *byBroker) setThrottledReplicas(t cluster.Throttling) error {
	c, ctx := cluster.New(d.client), context.Background()
	warnings, err := throttle.Widen(ctx, c, t)
	if err != nil {
		return err
	}
	for _, text := range warnings {
		fmt.Fprintln(d.cmd.Stderr, text+".")
	}
	return c.SetThrottledReplicas(ctx, t.Topics)
}

func (d *byBroker) clearThrottledReplicas(topics []string) error {
	return throttle.Clear(context.Background(), cluster.New(d.client), topics)
}

func (d *byBroker) setRates(brokers []int32, rates map[string]string) (unreachable []int32, err error) {
	return cluster.New(d.client).SetRates(context.Background(), brokers, rates)
}

var _ logDirService = (*byBroker)(nil)

func (d *byBroker) stored(partitions []plan.Partition) ([]cluster.StoredReplica, error) {
	return cluster.New(d.client).Stored(context.Background(), partitions)
}

func (d *byBroker) alterLogDirs(dirs map[cluster.Replica]string) ([]cluster.Replica, error) {
	byBroker := map[int32]map[string]map[string][]int32{} // then by directory and topic
	for r, dir := range dirs {
		if byBroker[r.Broker] == nil {
			byBroker[r.Broker] = map[string]map[string][]int32{}
		}
		if byBroker[r.Broker][dir] == nil {
			byBroker[r.Broker][dir] = map[string][]int32{}
		}
		byBroker[r.Broker][dir][r.Partition.Topic] = append(byBroker[r.Broker][dir][r.Partition.Topic], r.Partition.ID)
	}
	var taken []cluster.Replica
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		req := kmsg.NewPtrAlterReplicaLogDirsRequest()
		for _, dir := range slices.Sorted(maps.Keys(byBroker[id])) {
			rd := kmsg.NewAlterReplicaLogDirsRequestDir()
			rd.Dir = dir
			for _, topic := range slices.Sorted(maps.Keys(byBroker[id][dir])) {
				t := kmsg.NewAlterReplicaLogDirsRequestDirTopic()
				t.Topic, t.Partitions = topic, byBroker[id][dir][topic]
				rd.Topics = append(rd.Topics, t)
			}
			req.Dirs = append(req.Dirs, rd)
		}
		resp, err := req.RequestWith(context.Background(), d.client.Broker(int(id)))
		if err != nil {
			return nil, fmt.Errorf("moving replicas between log directories of broker %d: %w", id, err)
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				r := cluster.Replica{Partition: plan.Partition{Topic: t.Topic, ID: p.Partition}, Broker: id}
				switch err := cli.CheckResponse(p.ErrorCode, nil); {
				case err == nil:
					taken = append(taken, r)
				case errors.Is(err, kerr.ReplicaNotAvailable): // the reassignment will create it
				default:
					return nil, &cli.AdminCommandError{Reason: fmt.Sprintf("Failed to alter dir for %v: %s", r, err)}
				}
			}
		}
	}
	slices.SortFunc(taken, cluster.Replica.Compare)
	return taken, nil
}
