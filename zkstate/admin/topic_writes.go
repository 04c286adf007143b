package admin

// This file writes the znodes of new topics.

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/admin/audit"
	"barnabas/zkstate/shorttopic"
)

// newTopic is a valid topic that is yet to be written.
type newTopic struct {
	TopicSpec
	id               topicref.TopicID
	assignment       map[int32][]int32
	configs          map[string]string
	data, configData []byte
	shortMark        []byte // nil unless the topic is short
	result           *TopicResult
}

// creation returns the writes of the topic's znode and of those below it.
func (t *newTopic) creation() []zkstate.Op {
	ops := []zkstate.Op{zkstate.Create(zkstate.TopicPath(t.Name), t.data)}
	if t.shortMark != nil {
		ops = append(ops, zkstate.Create(shorttopic.Path(t.Name), t.shortMark))
	}
	return ops
}

// topicBatch has the topics of one multi. For each write the controller lists all topics, and sends a
// round of requests to the brokers.
type topicBatch struct {
	topics            []*newTopic
	partitions, bytes int
}

// A batch is written once it has reached any of these.
const (
	topicsPerWrite     = 100
	partitionsPerWrite = 1000
	topicBytesPerWrite = 128 << 10
)

func (b *topicBatch) add(t *newTopic) {
	b.topics = append(b.topics, t)
	b.partitions += len(t.assignment)
	b.bytes += len(t.data) + len(t.configData)
}

// mustPrecede reports whether the batch must be written before another topic is validated. Validation
// finds a colliding name only in ZooKeeper.
func (b *topicBatch) mustPrecede(name string) bool {
	return len(b.topics) >= topicsPerWrite || b.partitions >= partitionsPerWrite || b.bytes >= topicBytesPerWrite ||
		slices.ContainsFunc(b.topics, func(t *newTopic) bool { return collide(t.Name, name) })
}

// writeTopics writes topics and completes their results. If they cannot be written together, each is
// written alone, so that one topic's failure does not fail the others.
func (a *Admin) writeTopics(ctx context.Context, topics []*newTopic, targets placementTargets) {
	written, uncertain := false, false
	if len(topics) > 1 {
		var ops []zkstate.Op
		for _, t := range topics {
			ops = append(ops, zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, t.Name), t.configData))
			ops = append(ops, t.creation()...)
		}
		_, err := a.zk.Multi(ctx, ops)
		written, uncertain = err == nil, !errors.Is(err, zkstate.ErrNodeExists)
	}
	for _, t := range topics {
		if !written && !(uncertain && a.isWritten(ctx, t.Name, t.data)) {
			if err := a.writeTopic(ctx, t); err != nil {
				*t.result = TopicResult{Name: t.Name, Err: err}
				continue
			}
		}
		t.result.ID = t.id
		a.warnOfDrained(t.Name, t.assignment, targets, len(t.Assignment) > 0)
		audit.Note(ctx, audit.Resource{Kind: audit.Topic, Name: t.Name}, audit.NewTopic(len(t.assignment), len(t.assignment[0]))...)
		audit.NoteConfigs(ctx, zkstate.TopicEntity, t.Name, nil, t.configs)
	}
}

// writeTopic writes the config and the assignment in one multi. Brokers that learn of the topic
// then find its config, and a concurrent creation of the same topic keeps its own config.
func (a *Admin) writeTopic(ctx context.Context, t *newTopic) error {
	configPath := zkstate.EntityPath(zkstate.TopicEntity, t.Name)
	for {
		leftover, err := a.exists(ctx, configPath)
		if err != nil {
			return err
		}
		config := zkstate.Create(configPath, t.configData)
		if leftover {
			config = zkstate.Set(configPath, t.configData, zkstate.AnyVersion)
		}
		results, err := a.zk.Multi(ctx, append([]zkstate.Op{config}, t.creation()...))
		switch {
		case err == nil:
			return nil
		case errors.Is(err, zkstate.ErrConnectionLoss) && ctx.Err() == nil:
			if a.isWritten(ctx, t.Name, t.data) {
				return nil
			}
		case errors.Is(err, zkstate.ErrTooLarge):
			return newError(kerr.InvalidPartitions, "The assignment of %d partitions does not fit in one ZooKeeper node.", len(t.assignment))
		case len(results) >= 2 && errors.Is(results[1].Err, zkstate.ErrNodeExists):
			return topicExistsError(t.Name)
		case errors.Is(err, zkstate.ErrNodeExists), errors.Is(err, zkstate.ErrNoNode) && leftover:
			// Another writer created or deleted the topic's config znode since it was read. Try
			// again.
		case errors.Is(err, zkstate.ErrNoNode):
			if err := a.zk.MakePersistentPaths(ctx); err != nil {
				return err
			}
		default:
			return err
		}
	}
}

// isWritten reports whether the topic's znode holds data, which shows that a write whose response
// was lost took effect. If data has a topic id, no other writer can have written the same bytes. If
// it has none, an identical write by another client is just as good.
func (a *Admin) isWritten(ctx context.Context, name string, data []byte) bool {
	r, err := a.zk.One(ctx, zkstate.Get(zkstate.TopicPath(name)))
	return err == nil && string(r.Data) == string(data)
}
