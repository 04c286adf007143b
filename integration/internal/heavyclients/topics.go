package heavyclients

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// retry repeats a step until it succeeds, the broker disconnects or the patience ends.
func (r *run) retry(step func() error) error {
	deadline := time.Now().Add(r.Patience)
	for {
		err := step()
		if err == nil || isDisconnect(err) || time.Now().After(deadline) {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func metadataOf(topics ...string) *kmsg.MetadataRequest {
	req := &kmsg.MetadataRequest{Version: 7, Topics: []kmsg.MetadataRequestTopic{}}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return req
}

// theController stands for the id of the active controller.
const theController = -1

// dialBroker connects to a broker once both are registered.
func (r *run) dialBroker(id int32) (c *conn, err error) {
	err = r.retry(func() error {
		cluster, err := call[*kmsg.MetadataResponse](r.admin, metadataOf())
		if err != nil {
			return err
		}
		for _, b := range cluster.Brokers {
			wanted := b.NodeID == id || id == theController && b.NodeID == cluster.ControllerID
			if wanted && len(cluster.Brokers) >= 2 {
				c, err = r.dialAt(net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
				return err
			}
		}
		return fmt.Errorf("the cluster has %d brokers and controller %d", len(cluster.Brokers), cluster.ControllerID)
	})
	return c, err
}

// createTopic creates a topic on one broker, with configs as NAME=VALUE, and waits until it is served.
func (r *run) createTopic(name string, partitions int, broker int32, configs ...string) error {
	return r.createReplicatedTopic(name, partitions, []int32{broker}, configs...)
}

// createReplicatedTopic is like createTopic. The first of the replicas leads.
func (r *run) createReplicatedTopic(name string, partitions int, replicas []int32, configs ...string) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: replicas})
	}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	controller, err := r.dialBroker(theController)
	if err != nil {
		return err
	}
	defer controller.Close()
	created, err := call[*kmsg.CreateTopicsResponse](controller, &kmsg.CreateTopicsRequest{
		Version: 4, TimeoutMillis: int32(r.Patience.Milliseconds()), Topics: []kmsg.CreateTopicsRequestTopic{topic},
	})
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(created.Topics[0].ErrorCode); err != nil {
		return fmt.Errorf("topic %s: %w", name, err)
	}
	return r.awaitServed(name, partitions, replicas)
}

func (r *run) awaitServed(name string, partitions int, replicas []int32) error {
	leader, err := r.dialBroker(replicas[0])
	if err != nil {
		return err
	}
	defer leader.Close()
	topic := kmsg.ListOffsetsRequestTopic{Topic: name}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: int32(p), Timestamp: -1})
	}
	return r.retry(func() error {
		ends, err := call[*kmsg.ListOffsetsResponse](leader, &kmsg.ListOffsetsRequest{Version: 2, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{topic}})
		if err != nil {
			return err
		}
		for _, p := range ends.Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return err
			}
		}
		return r.checkISRs(name, len(replicas))
	})
}

// checkISRs returns an error unless every partition has that many replicas in its ISR.
func (r *run) checkISRs(topic string, size int) error {
	c, err := r.dial()
	if err != nil {
		return err
	}
	defer c.Close()
	resp, err := call[*kmsg.MetadataResponse](c, metadataOf(topic))
	if err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		if len(p.ISR) < size {
			return fmt.Errorf("the ISR of %s-%d is %v", topic, p.Partition, p.ISR)
		}
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// fill writes a batch several times to each partition.
func (r *run) fill(topic string, partitions int, broker int32, batch []byte, times int) error {
	leader, err := r.dialBroker(broker)
	if err != nil {
		return err
	}
	defer leader.Close()
	for p := range partitions {
		frame := produceFrame(topic, p, 1, batch)
		for range times {
			if err := leader.produce(frame); err != nil {
				return err
			}
		}
	}
	return nil
}
