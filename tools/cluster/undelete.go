package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/undelete"
)

// ErrNoUndelete means that the controller keeps no deleted topics.
var ErrNoUndelete = errors.New("the controller keeps no deleted topics: it is Apache Kafka, or lacks this feature")

// KeptTopic is a deleted topic that the controller has a record of, with what the brokers keep.
type KeptTopic struct {
	undelete.Deleted
	WithLog int   // the partitions of which a broker that responded has a log
	Bytes   int64 // of all replicas
	// Unknown means that a live broker did not say what it keeps, so the two are lower bounds.
	Unknown bool
}

// DeletedTopics lists the deleted topics that are kept, the oldest first.
func (c *Cluster) DeletedTopics(ctx context.Context) ([]KeptTopic, error) {
	r, err := c.UndeleteCommand(ctx, undelete.Command{Verb: undelete.List}, nil)
	if err != nil || len(r.Topics) == 0 {
		return nil, err
	}
	logs, err := c.KeptLogs(ctx)
	bytes, partitions := map[string]int64{}, map[string]map[int32]bool{}
	for _, of := range logs {
		for _, k := range of.Topics {
			if bytes[k.TopicID] += k.Bytes; partitions[k.TopicID] == nil {
				partitions[k.TopicID] = map[int32]bool{}
			}
			for _, p := range k.Partitions {
				partitions[k.TopicID][p] = true
			}
		}
	}
	topics := make([]KeptTopic, len(r.Topics))
	for i, t := range r.Topics {
		topics[i] = KeptTopic{t, len(partitions[t.TopicID]), bytes[t.TopicID], err != nil}
	}
	return topics, nil
}

const (
	keptLogsTimeout = 3 * time.Second
	// listPatience is how long a listing waits for a new controller.
	listPatience = 3 * time.Second
)

// WhyNotKept says what would prevent the undelete of topics, or could not be checked. If there is no
// reason, the topics would be kept. It ignores topics that do not exist.
func (c *Cluster) WhyNotKept(ctx context.Context, names []string) (reasons []string) {
	switch r, err := c.sendUndeleteCommand(ctx, undelete.Command{Verb: undelete.List}); {
	case errors.Is(err, ErrNoUndelete):
		return []string{err.Error()}
	case err != nil:
		reasons = append(reasons, "the controller did not say whether it keeps deleted topics: "+Explain(err))
	case r.KeepsNone:
		return []string{"the controller has barnabas.deleted.topic.retention.ms=0, or an inter.broker.protocol.version below 2.8"}
	}
	logs, _ := c.KeptLogs(ctx)
	assignment, _, err := c.Replicas(ctx, names)
	if err != nil {
		return append(reasons, "the replicas are unknown: "+Explain(err))
	}
	hosts, partitions := map[int32]bool{}, map[string][]int32{}
	for p, replicas := range assignment {
		partitions[p.Topic] = append(partitions[p.Topic], p.ID)
		for _, id := range replicas {
			hosts[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(hosts)) {
		if _, known := logs[id]; !known {
			reasons = append(reasons, fmt.Sprintf("broker %d did not say whether it keeps deleted topics", id))
		}
		if dirs := logs[id].ShortDirs; len(dirs) > 0 {
			reasons = append(reasons, fmt.Sprintf("broker %d keeps nothing in %s, where less than barnabas.deleted.topic.min.free.percent is free",
				id, strings.Join(dirs, ", ")))
		}
		if len(logs[id].Limits) > 0 {
			dirs, err := c.Dirs(ctx, id, partitions)
			if err != nil {
				reasons = append(reasons, fmt.Sprintf("broker %d keeps only small logs, and the sizes are unknown: %s", id, Explain(err)))
			}
			reasons = append(reasons, tooLargeToKeep(id, dirs, logs[id].Limits)...)
		}
	}
	return reasons
}

// tooLargeToKeep names a broker's directories that keep only smaller logs than the listed ones.
func tooLargeToKeep(broker int32, dirs []Dir, limits map[string]int64) (reasons []string) {
	for _, d := range dirs {
		var size int64
		for _, r := range d.Replicas {
			size += r.Size
		}
		if limit := limits[d.Path]; limit > 0 && size > limit {
			reasons = append(reasons, fmt.Sprintf("broker %d keeps only %s in %s, where less than barnabas.deleted.topic.min.free.percent is free, "+
				"and the logs take %s", broker, ByteCount(limit), d.Path, ByteCount(size)))
		}
	}
	return reasons
}

// KeptLogs returns the logs of deleted topics, by broker. The error is of the brokers that are left
// out; Kafka's keep none.
func (c *Cluster) KeptLogs(ctx context.Context) (map[int32]undelete.KeptLogs, error) {
	ctx, cancel := context.WithTimeout(ctx, keptLogsTimeout)
	defer cancel()
	brokers, _, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	ids := make([]int32, len(brokers))
	for i, b := range brokers {
		ids[i] = b.ID
	}
	return c.KeptLogsOf(ctx, ids)
}

// KeptLogsOf is KeptLogs for some brokers.
func (c *Cluster) KeptLogsOf(ctx context.Context, brokers []int32) (_ map[int32]undelete.KeptLogs, failed error) {
	ctx, cancel := context.WithTimeout(ctx, keptLogsTimeout)
	defer cancel()
	all := map[int32]undelete.KeptLogs{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, id := range brokers {
		calls.Go(func() {
			kept, err := callLogDirs(ctx, retryOnceRequestor{c.client.Broker(int(id))}, extension.KeptSubject, extension.LogDirsQuery{Kept: true})
			mu.Lock()
			defer mu.Unlock()
			if kept != nil {
				all[id] = *kept
			} else if !isUnsupported(err) {
				failed = errors.Join(failed, err)
			}
		})
	}
	calls.Wait()
	return all, failed
}

// UndeleteCommand sends a command to the controller, and repeats it until it has a result, also across
// a change of controller. progress may be nil.
func (c *Cluster) UndeleteCommand(ctx context.Context, command undelete.Command, progress func(string)) (*undelete.Result, error) {
	command.ID = rand.Text()
	if err := command.Check(); err != nil {
		return nil, err
	}
	for last, began := "", time.Now(); ; {
		r, err := c.sendUndeleteCommand(ctx, command)
		switch {
		case err == nil && r.Pending:
			if progress != nil && r.Message != last {
				progress(r.Message)
			}
			last = r.Message
		case err == nil, !IsUnreachable(err) && !errors.Is(err, kerr.NotController):
			return r, err
		case command.Verb == undelete.List:
			if _, _, silent := c.Brokers(ctx); silent != nil {
				return nil, err
			} else if time.Since(began) > listPatience {
				return nil, fmt.Errorf("brokers respond, but no controller does; try again when one is elected: %w", notController(err))
			}
		}
		if !wait.For(ctx, 100*time.Millisecond) {
			return nil, fmt.Errorf("the controller has not completed the command, which may still take effect, and may be repeated: %w", errors.Join(err, ctx.Err()))
		}
	}
}

func (c *Cluster) sendUndeleteCommand(ctx context.Context, command undelete.Command) (*undelete.Result, error) {
	_, controller, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	if controller < 0 {
		return nil, kerr.NotController
	}
	r, _, err := extension.UndeleteSubject.Call(ctx, retryOnceRequestor{c.client.Broker(int(controller))}, command)
	switch {
	case err == nil && r == nil, isUnsupported(err):
		return nil, ErrNoUndelete
	case err != nil && !IsUnreachable(err) && !c.isController(ctx, controller):
		return nil, kerr.NotController // the client forgets a broker that has stopped
	case err != nil:
		return nil, err
	}
	return r, ErrorOf(r.Code, &r.Message)
}

// KeptText says for how long, and how much of it, a deleted topic is kept.
func (t KeptTopic) KeptText() string {
	until := time.UnixMilli(t.UntilMs).Format(time.DateTime + " MST")
	switch {
	case t.WithLog >= t.Partitions:
		return "can be undeleted until " + until
	case t.Unknown:
		return "kept until " + until + ", on the brokers that have the disk space"
	case len(t.Down) > 0:
		return fmt.Sprintf("kept until %s; live brokers have %d of %s, and these brokers are down: %s",
			until, t.WithLog, phrase.Count(t.Partitions, "partition"), phrase.Join(t.Down, " "))
	case t.WithLog == 0:
		return "no live broker keeps its logs, as when short of disk space (barnabas.deleted.topic.min.free.percent) or on Apache Kafka"
	}
	return fmt.Sprintf("%d of %s can be undeleted until %s", t.WithLog, phrase.Count(t.Partitions, "partition"), until)
}

// notController keeps the text of a request's failure, and marks it as the lack of a controller.
func notController(err error) error {
	return &ResponseError{Code: kerr.NotController, Message: err.Error()}
}
