package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	toolcli "barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/plan"
)

const (
	memberClientID  = "barnabas-consume"
	coordinatorWait = time.Minute
)

var errNotCommitted = errors.New("the last records were printed but not committed, so the group will read them again")

func (k *consumption) checkGroupFlags() error {
	switch {
	case !k.IsSet("group"):
	case k.String("group") == "":
		return command.UsageErrorf("--group needs the name of a consumer group")
	case k.IsSet("tail"):
		return command.UsageErrorf("--tail cannot be combined with --group")
	case len(k.Values("partition")) > 0 && !k.Bool("dry-run"):
		return command.UsageErrorf("a group assigns the partitions, so choosing them with --group needs --dry-run")
	}
	return nil
}

// startAtCommitted moves the cursors to the offsets of --group.
func (k *consumption) startAtCommitted(ends map[plan.Partition]int64) error {
	if !k.IsSet("group") {
		return nil
	}
	group := k.String("group")
	committed, err := k.Cluster.Committed(k.Ctx, group)
	// A cluster's first group has to wait for the offsets topic.
	for began := time.Now(); kerr.IsRetriable(err) && time.Since(began) < coordinatorWait && k.pause() == nil; {
		committed, err = k.Cluster.Committed(k.Ctx, group)
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("group %s: %w", group, err)
	}
	for _, p := range k.parts {
		at, found := committed[p.partition]
		if !found {
			continue
		}
		p.at = max(at, p.start)
		switch {
		case at < p.start:
			k.noteOnce("Offsets %d to %d of %v were deleted before group %s read them.", at, p.start-1, p.partition, group)
		case at > ends[p.partition]:
			k.noteOnce("Group %s is at offset %d of %v, which ended at %d.", group, at, p.partition, ends[p.partition])
		case k.IsSet("from") || k.IsSet("since"):
			k.noteOnce("Group %s continues at its committed offsets; 'barnabas group reset' moves them.", group)
		}
	}
	return nil
}

// groupMember is consume's membership of a group. Its client only joins and commits: a kgo consumer
// cannot tell that it is at the end of a partition whose last records are aborted or compacted.
type groupMember struct {
	*consumption
	member    *kgo.Client
	committed map[int32]kgo.EpochOffset

	mu         sync.Mutex // held from a fetch to its commit, so that a rebalance waits for both
	assigned   []int32
	joined     bool
	reassigned bool  // since the cursors were set
	refused    error // why the member cannot join
}

func (k *consumption) readInGroup() (err error) {
	if err := k.confirmJoin(); err != nil {
		return err
	}
	toolcli.CatchSIGPIPE() // a member that is killed keeps its partitions until its session times out
	m := &groupMember{consumption: k}
	assignment := func(joined bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.assigned, m.joined, m.reassigned = slices.Clone(partitions[k.topic]), joined, true
		}
	}
	// Both assignors are eager: every rebalance revokes all partitions.
	m.member, err = connect.FromFile(k.String("bootstrap-server"), k.String("command-config"), memberClientID,
		kgo.ConsumerGroup(k.String("group")), kgo.ConsumeTopics(k.topic), kgo.DisableAutoCommit(), kgo.WithHooks(m),
		kgo.Balancers(kgo.RangeBalancer(), kgo.RoundRobinBalancer()),
		kgo.OnPartitionsAssigned(assignment(true)), kgo.OnPartitionsRevoked(assignment(false)), kgo.OnPartitionsLost(assignment(false)))
	if err != nil {
		return err
	}
	defer m.member.Close()
	m.member.PauseFetchTopics(k.topic)
	return k.readToEnd(m.round)
}

// confirmJoin asks before consume takes partitions, and so records, from a running application.
func (k *consumption) confirmJoin() error {
	group := k.String("group")
	described, err := k.Cluster.Describe(k.Ctx, cluster.Named([]string{group}))
	if err != nil {
		return err
	}
	for _, member := range described.Groups[group].Members {
		if member.ClientID != memberClientID {
			return k.ConfirmRisk("Joining group "+group, fmt.Sprintf("takes records away from its client %q", member.ClientID), group)
		}
	}
	return nil
}

// OnGroupManageError is kgo's hook. The client would try to join for ever.
func (m *groupMember) OnGroupManageError(err error) {
	var code *kerr.Error
	if errors.As(err, &code) && !code.Retriable && !mustRejoin(err) {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.refused = err
	}
}

func mustRejoin(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.RebalanceInProgress)
}

// round prints and commits one fetch of each assigned partition.
func (m *groupMember) round() (atEnd bool, err error) {
	m.mu.Lock()
	if !m.joined && m.refused == nil {
		m.mu.Unlock()
		return false, m.pause()
	}
	defer m.mu.Unlock()
	if m.refused != nil {
		return false, fmt.Errorf("group %s: %w", m.String("group"), m.refused)
	}
	if m.reassigned {
		if err := m.locate(time.Now()); err != nil {
			return false, err
		}
		all := len(m.parts)
		m.parts = slices.DeleteFunc(m.parts, func(p *partitionCursor) bool { return !slices.Contains(m.assigned, p.partition.ID) })
		if len(m.parts) < all {
			m.Note("Reading %d of %s; other members of the group have the rest.", len(m.parts), phrase.Count(all, "partition"))
		}
		m.reassigned, m.committed = false, nil
	}
	atEnd, err = m.consumption.round()
	if err := m.out.Flush(); err != nil {
		return false, err
	}
	if err := m.commit(); err != nil {
		return false, fmt.Errorf("%w: %w", errNotCommitted, err)
	}
	return atEnd, err
}

// commit stores the cursors if they have moved, also after an interrupt.
func (m *groupMember) commit() (err error) {
	offsets := map[int32]kgo.EpochOffset{}
	for _, p := range m.parts {
		offsets[p.partition.ID] = kgo.EpochOffset{Epoch: -1, Offset: p.at}
	}
	if maps.Equal(offsets, m.committed) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.Ctx), coordinatorWait)
	defer cancel()
	m.member.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{m.topic: offsets},
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, failed error) {
			if err = failed; err != nil {
				return
			}
			for _, t := range resp.Topics {
				for _, p := range t.Partitions {
					err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		})
	m.committed = offsets
	return err
}
