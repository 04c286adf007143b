package clients

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
)

// mirrorStream is one consumer of a mirror. No partition is revoked between reading records and
// sending them.
type mirrorStream struct {
	m       *mirror
	source  *kgo.Client
	perPoll int

	mu        sync.Mutex
	read      map[string]map[int32]kgo.EpochOffset // to commit once the target has acknowledged
	committed time.Time
}

func newMirrorStream(m *mirror, props map[string]string, topics []kgo.Opt) (*mirrorStream, error) {
	s := &mirrorStream{m: m, read: map[string]map[int32]kgo.EpochOffset{}, committed: time.Now()}
	opts, warnings, err := consumerOptions(props)
	if err != nil {
		return nil, err
	}
	if len(m.streams) == 0 { // all have the same config
		warnAll(m.cmd, warnings)
	}
	if s.perPoll, err = recordsPerPoll(props); err != nil {
		return nil, err
	}
	opts = append(opts, topics...)
	opts = append(opts, kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsRevoked(func(context.Context, *kgo.Client, map[string][]int32) { _ = s.commit() }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { s.forget(lost) }))
	s.source, err = connect.WithWarnings(m.cmd, props, opts...)
	return s, err
}

// run copies until the context ends, and then commits what was copied.
func (s *mirrorStream) run(ctx context.Context) error {
	const idle = time.Second // then the commit interval is checked
	if err := awaitBroker(ctx, s.m.cmd, s.source); err != nil {
		return err
	}
	for ctx.Err() == nil && s.m.aborted() == nil {
		waiting, cancel := context.WithTimeout(ctx, idle)
		fetches := s.source.PollRecords(waiting, s.perPoll)
		cancel()
		s.copy(fetches)
		err := fatalPollError(fetches)
		if err == nil && s.due() {
			err = s.commit()
		}
		s.source.AllowRebalance()
		if err != nil {
			return err
		}
	}
	return s.commit()
}

// copy sends what was read.
func (s *mirrorStream) copy(fetches kgo.Fetches) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for records := fetches.RecordIter(); !records.Done(); {
		r := records.Next()
		s.m.send(r)
		if s.read[r.Topic] == nil {
			s.read[r.Topic] = map[int32]kgo.EpochOffset{}
		}
		s.read[r.Topic][r.Partition] = kgo.EpochOffset{Epoch: r.LeaderEpoch, Offset: r.Offset + 1}
	}
}

func (s *mirrorStream) due() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.committed) > s.m.interval
}

// commit waits until the target has acknowledged all records read, and commits their offsets. A
// failed commit is not fatal: the next one covers them, or they are read again.
func (s *mirrorStream) commit() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.committed = time.Now()
	if len(s.read) == 0 {
		return s.m.aborted()
	}
	if err := s.m.awaitAcks(); err != nil {
		return err
	}
	var failed error
	s.source.CommitOffsetsSync(context.Background(), s.read, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		failed = commitError(resp, err)
	})
	switch {
	case failed == nil:
		clear(s.read)
	case errors.Is(failed, kerr.FencedInstanceID):
		return failed
	default:
		fmt.Fprintf(s.m.cmd.Stderr, "%sFailed to commit offsets: %s (%s)\n", s.m.cmd.LogLine("WARN"), cli.ErrorDescription(failed), s.m.cmd.Class)
	}
	return nil
}

// forget drops the pending offsets of partitions that were assigned to other members.
func (s *mirrorStream) forget(lost map[string][]int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for topic, ids := range lost {
		for _, id := range ids {
			delete(s.read[topic], id)
		}
		if len(s.read[topic]) == 0 {
			delete(s.read, topic)
		}
	}
}
