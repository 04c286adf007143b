// Package cruisecontrol does the work of Cruise Control's metrics reporter: it produces samples of
// a broker's MBeans to a topic, in the format that Cruise Control's default sampler consumes.
package cruisecontrol

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/broker/metrics/mbean"
	"barnabas/internal/base/wait"
)

const (
	adminTimeout  = 10 * time.Second
	createBackoff = 2 * time.Second
	reportTimeout = time.Minute
)

// Reporter reports one broker's samples.
type Reporter struct {
	Settings
	Broker int32
	Kafka  *kgo.Client // made from Settings.Client and Settings.Producer
	Beans  func() *mbean.Table
	Log    *logrus.Entry
}

// Run reports at each interval until ctx is done.
func (r *Reporter) Run(ctx context.Context) {
	ticker := time.NewTicker(r.Interval)
	defer ticker.Stop()
	// Creation fails while fewer brokers are up than the topic has replicas. A report would then
	// have the topic created automatically, with the broker's defaults, so the first one waits.
	for first := time.Now().Add(r.Interval); r.create != nil && time.Now().Before(first); {
		if r.prepareTopic(ctx) == nil {
			break
		}
		if !wait.For(ctx, min(createBackoff, r.Interval)) {
			return
		}
	}
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		if err := r.prepareTopic(ctx); err != nil && ctx.Err() == nil {
			r.Log.Warnf("Unable to create or update Cruise Control metrics topic %s: %v", r.Topic, err)
			if errors.Is(err, kerr.InvalidReplicationFactor) {
				continue
			}
			if _, refused := errors.AsType[*kerr.Error](err); refused && !kerr.IsRetriable(err) {
				r.create = nil
			}
		}
		r.report(ctx)
	}
}

// prepareTopic creates the topic or, if it exists, updates its retention and adds missing
// partitions. After one success it does nothing.
func (r *Reporter) prepareTopic(ctx context.Context) error {
	if r.create == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	admin := kadm.NewClient(r.Kafka)
	_, err := admin.CreateTopic(ctx, r.create.partitions, r.create.replicas, r.create.configs, r.Topic)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		err = r.updateTopic(ctx, admin)
	}
	if err == nil {
		r.create = nil
	}
	return err
}

func (r *Reporter) updateTopic(ctx context.Context, admin *kadm.Client) error {
	described, err := admin.DescribeTopicConfigs(ctx, r.Topic)
	if err != nil {
		return err
	}
	var changes []kadm.AlterConfig
	for _, topic := range described {
		err = cmp.Or(err, topic.Err)
		for _, c := range topic.Configs {
			if want := r.create.configs[c.Key]; want != nil && c.Key != "min.insync.replicas" && *want != c.MaybeValue() {
				changes = append(changes, kadm.AlterConfig{Name: c.Key, Value: want})
			}
		}
	}
	if err == nil && len(changes) > 0 {
		var altered kadm.AlterConfigsResponses
		altered, err = admin.AlterTopicConfigs(ctx, changes, r.Topic)
		for _, topic := range altered {
			err = cmp.Or(err, topic.Err)
		}
	}
	if err != nil {
		return err
	}
	topics, err := admin.ListTopics(ctx, r.Topic)
	if err = cmp.Or(err, topics.Error()); err != nil || len(topics[r.Topic].Partitions) >= int(r.create.partitions) {
		return err
	}
	grown, err := admin.UpdatePartitions(ctx, int(r.create.partitions), r.Topic)
	return cmp.Or(err, grown.Error())
}

func (r *Reporter) report(ctx context.Context) {
	now := time.Now()
	var records []*kgo.Record
	for _, s := range samplesOf(r.Beans(), r.Interval) {
		records = append(records, &kgo.Record{Topic: r.Topic, Timestamp: now, Key: s.key(r.Broker), Value: s.encode(r.Broker, now)})
	}
	sending, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	if err := r.Kafka.ProduceSync(sending, records...).FirstErr(); err != nil && ctx.Err() == nil {
		r.Log.Warnf("Failed to send Cruise Control metrics to topic %s at %s: %v", r.Topic, r.Client["bootstrap.servers"], err)
	}
}
