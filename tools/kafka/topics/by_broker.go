package topics

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/topicref"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
)

// byBroker implements --bootstrap-server.
type byBroker struct {
	client  *kgo.Client
	cluster *cluster.Cluster
	stderr  io.Writer
}

func (s *byBroker) finish(err error) error {
	defer s.client.Close()
	return connect.WithCause(s.client, err)
}

func topicExists(err error) bool { return errors.Is(err, kerr.TopicAlreadyExists) }

func (s *byBroker) create(a topicArgs) error {
	spec := cluster.TopicSpec{Name: a.topic, Partitions: a.partitions, ReplicationFactor: a.replicationFactor, Assignment: a.assignment}
	for _, c := range a.configs {
		name, value, _ := strings.Cut(c, "=")
		spec.Settings = append(spec.Settings, cluster.Setting{Name: strings.TrimSpace(name), Value: strings.TrimSpace(value)})
	}
	return s.cluster.CreateTopic(context.Background(), spec, false)
}

func (s *byBroker) alter(a topicArgs, names []string) error {
	// Describing the topics would need DescribeConfigs, which Kafka's tool does not.
	existing, failed, err := s.cluster.Replicas(context.Background(), names)
	if err != nil {
		return err
	}
	counts := map[string]int{}
	for p := range existing {
		counts[p.Topic]++
	}
	var list []cluster.Enlargement
	for _, name := range names {
		if err := failed[name]; err != nil {
			return err
		}
		e := cluster.Enlargement{Topic: name, Count: a.partitions}
		if len(a.assignment) > counts[name] {
			e.Assignment = a.assignment[counts[name]:]
		}
		list = append(list, e)
		// Kafka's tool is silent about this, so it is not on standard output, which scripts read.
		if topicref.OfCoordinator(name) && int(a.partitions) > counts[name] {
			fmt.Fprintln(s.stderr, "WARNING:", strings.Join(warning.AddPartitions(name).Texts(), " "),
				"Run 'barnabas doctor' before a broker restarts.")
		}
	}
	if len(list) > 1 { // the controller would enlarge some and refuse others
		if err := s.cluster.Enlarge(context.Background(), list, true); err != nil {
			return err
		}
	}
	return s.cluster.Enlarge(context.Background(), list, false)
}

func (s *byBroker) delete(names []string) error {
	return s.cluster.DeleteTopics(context.Background(), names)
}

func (s *byBroker) list() ([]string, map[string]bool, error) {
	names, err := s.cluster.TopicNames(context.Background())
	return names, nil, err
}

func (s *byBroker) describe(names []string, a topicArgs) ([]topicDescription, error) {
	read := func() ([]cluster.Topic, error) { return s.cluster.Topics(context.Background(), names) }
	if a.topicID != "" {
		id, err := base64.RawURLEncoding.DecodeString(a.topicID)
		if err != nil || len(id) != 16 {
			return nil, &cli.ArgumentError{Reason: "Input string `" + a.topicID + "` decoded as " +
				strconv.Itoa(len(id)) + " bytes, which is not equal to the expected 16 bytes of a base64-encoded UUID"}
		}
		read = func() ([]cluster.Topic, error) { return s.cluster.TopicByID(context.Background(), [16]byte(id)) }
	}
	topics, err := read()
	if err != nil {
		return nil, err
	}
	described := make([]topicDescription, len(topics))
	for i, t := range topics {
		described[i] = topicDescription{Topic: t, configs: t.NonDefault}
	}
	return described, nil
}
