package cli

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"barnabas/app/node"
	"barnabas/config"
	"barnabas/zkstate"
	"barnabas/zkstate/brokerstate"
)

// forgetRemovedBrokers takes the brokers out of the layout that the user has drained, and whose log
// directories the user has then deleted. A missing directory alone is like a lost disk: that broker
// starts empty, and copies its replicas from the others. ZooKeeper must be running.
func (q *quickstart) forgetRemovedBrokers() error {
	var deleted []int
	for _, id := range q.layout.ids()[1:] { // broker 1 is in every layout
		if _, err := os.Stat(brokerDir(q.data, id)); errors.Is(err, fs.ErrNotExist) {
			deleted = append(deleted, id)
		}
	}
	if len(deleted) == 0 {
		return nil
	}

	zk, err := q.connectToZooKeeper()
	if err != nil {
		return err
	}
	defer zk.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	state := brokerstate.Store{ZK: zk}
	drained, err := state.Drained(ctx)
	if err != nil {
		return err
	}
	assigned, err := brokersWithReplicas(ctx, zk)
	if err != nil {
		return err
	}
	for _, id := range deleted {
		if !slices.Contains(drained, int32(id)) || assigned[int32(id)] {
			continue
		}
		// add-broker may use the id again, and the new broker must get partitions.
		if err := state.SetDrained(ctx, int32(id), false); err != nil {
			return err
		}
		q.layout = q.layout.without(id)
		q.brokers = len(q.layout.Brokers)
		delete(q.addrs, id)
	}
	return nil
}

// connectToZooKeeper opens a session with the credentials of the brokers.
func (q quickstart) connectToZooKeeper() (*zkstate.Client, error) {
	values, err := config.New(q.brokerConfig(1))
	if err != nil {
		return nil, err
	}
	cfg, err := node.StartZooKeeperConfig(values, config.ServerJavaOptions(), q.log)
	if err != nil {
		return nil, err
	}
	return zkstate.Connect(cfg)
}

// brokersWithReplicas returns the brokers that are in the assignment of any topic.
func brokersWithReplicas(ctx context.Context, zk *zkstate.Client) (map[int32]bool, error) {
	assigned := map[int32]bool{}
	topics, err := zk.One(ctx, zkstate.Children(zkstate.TopicsPath))
	if errors.Is(err, zkstate.ErrNoNode) { // no broker has ever started
		return assigned, nil
	}
	if err != nil {
		return nil, err
	}
	for _, name := range topics.Children {
		znode, err := zk.One(ctx, zkstate.Get(zkstate.TopicPath(name)))
		if err != nil {
			return nil, err
		}
		topic, err := zkstate.DecodeTopicAssignment(znode.Data)
		if err != nil {
			return nil, err
		}
		for _, partition := range topic.Partitions {
			for _, id := range partition.Replicas {
				assigned[id] = true
			}
		}
	}
	return assigned, nil
}
