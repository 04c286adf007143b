package remoterecovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"strings"
	"sync/atomic"

	"github.com/sirupsen/logrus"

	"barnabas/app/node"
	"barnabas/broker/tiering/tier"
	"barnabas/broker/tiering/tieredstorage"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/remotesegment"
	"barnabas/tools/cluster"
	"barnabas/tools/workflow/recovery"
	"barnabas/zkstate"
)

// Attach implements recovery.Tiering. The new log is what a follower has after it has started behind
// the remote segments: no records, and the leader epochs and producer state of the last segment.
func (Tiering) Attach(ctx context.Context, r recovery.AttachRequest) (recovery.Attached, error) {
	a := recovery.Attached{Notes: []string{}}
	broker, clusterID, err := recovery.StoppedBroker(r.Config)
	if err != nil {
		return a, err
	}
	store, err := tieredstorage.OpenStore(r.Config)
	if err != nil {
		return a, err
	}
	defer store.Close()
	p, leaderEpoch, err := stoppedPartition(ctx, r, broker, clusterID)
	if err != nil {
		return a, err
	}
	listed, err := store.List(ctx, stored(p))
	if err != nil {
		return a, err
	}
	var done atomic.Int64
	segments, unusable, err := readManifests(ctx, store, listed, func() { r.Progress("Reading manifests", int(done.Add(1)), len(listed)) })
	if err != nil {
		return a, err
	}
	for _, problem := range unusable {
		a.Notes = append(a.Notes, "Not used: "+problem)
	}
	if len(segments) == 0 {
		return a, fmt.Errorf("%s has no whole segment of %s with topic id %s (%d unusable)", store, p, p.TopicID, len(unusable))
	}
	last, err := lastSegment(segments, r.LeaderEpoch, r.EndOffset)
	if err != nil {
		return a, err
	}
	log := attachedLog{partition: p, end: last.End}
	reader, err := store.Open(ctx, remotesegment.Segment{Partition: stored(p), ID: last.ID, StartOffset: last.Start})
	if err == nil {
		log.epochs, err = reader.Index(ctx, remotesegment.LeaderEpochs)
	}
	if err == nil {
		log.producers, err = reader.Index(ctx, remotesegment.ProducerSnapshot)
	}
	if err != nil {
		return a, fmt.Errorf("%w; --end-offset %d continues after the segment before it", err, last.Start)
	}
	epochAt, errEpochs := commitlog.ParseEpochCheckpoint(log.epochs)
	producers, errProducers := commitlog.NewProducerReplay(log.producers)
	if err := errors.Join(errEpochs, errProducers); err != nil {
		return a, fmt.Errorf("remote segment %s: %w", last.ID, err)
	}
	var notes []string
	log.start, a.Segments, notes = extent(segments, last.End, epochAt)
	if a.Start, a.End, a.Notes = log.start, log.end, append(a.Notes, notes...); a.Segments == 0 {
		return a, fmt.Errorf("the leader epochs of remote segment %s match no segment", last.ID)
	}
	log.producers = producers.Snapshot() // also valid if the segment has none
	a.Notes = append(a.Notes, openTransactionNotes(p, producers)...)
	if leaderEpoch < last.LastEpoch() {
		a.Notes = append(a.Notes, fmt.Sprintf("ZooKeeper has leader epoch %d, and the segments have %d. Scan the brokers and run "+
			"'barnabas recover zookeeper' before you start them.", leaderEpoch, last.LastEpoch()))
	}
	return a, log.install(r, &a)
}

// openTransactionNotes tells how to abort each transaction whose marker was not uploaded. The doctor
// reports a hanging transaction too late: the producer's next marker may have ended it by then.
func openTransactionNotes(p tier.Partition, producers *commitlog.ProducerReplay) (notes []string) {
	for _, first := range producers.OpenOffsets() {
		notes = append(notes, fmt.Sprintf("The transaction at offset %d has lost its marker, and stops read_committed consumers. "+
			"Its producer's next commit would commit it, even if it was aborted. Abort it after the brokers start and before the producers do: "+
			"barnabas kafka-transactions --bootstrap-server HOST:PORT abort --topic %s --partition %d --start-offset %d", first, p.Topic, p.Index, first))
	}
	return notes
}

// lastSegment returns the segment after which the log continues. After an unclean election or a
// restart at offset 0, the newest segment need not be the one that reaches furthest.
func lastSegment(segments []tier.Segment, epoch *int32, end int64) (tier.Segment, error) {
	if epoch != nil {
		if segments = slices.DeleteFunc(slices.Clone(segments), func(s tier.Segment) bool { return s.LastEpoch() != *epoch }); len(segments) == 0 {
			return tier.Segment{}, fmt.Errorf("no remote segment ends in leader epoch %d of --leader-epoch", *epoch)
		}
	}
	if end > 0 {
		if segments = slices.DeleteFunc(slices.Clone(segments), func(s tier.Segment) bool { return s.End != end }); len(segments) == 0 {
			return tier.Segment{}, fmt.Errorf("no remote segment ends before offset %d of --end-offset", end)
		}
	}
	newest := slices.MaxFunc(segments, func(a, b tier.Segment) int {
		return cmp.Or(cmp.Compare(a.LastEpoch(), b.LastEpoch()), cmp.Compare(a.End, b.End))
	})
	furthest := slices.MaxFunc(segments, func(a, b tier.Segment) int { return cmp.Compare(a.End, b.End) })
	if furthest.End > newest.End {
		return newest, fmt.Errorf("the store has two histories: one ends at offset %d in leader epoch %d, and a newer one at offset %d in "+
			"leader epoch %d. Choose one with --leader-epoch", furthest.End, furthest.LastEpoch(), newest.End, newest.LastEpoch())
	}
	return newest, nil
}

// extent returns the log start offset for a history that ends at end, and how many of the segments,
// which are sorted, belong to it. A gap does not move the start: the leader would delete the segments
// before it.
func extent(segments []tier.Segment, end int64, epochAt func(int64) (int32, bool)) (start int64, count int, notes []string) {
	// The epochs begin at the log start offset that the leader had when it uploaded the last segment.
	first := int64(sort.Search(int(end), func(offset int) bool {
		_, known := epochAt(int64(offset))
		return known
	}))
	var reached int64
	var other *tier.Segment // the last one of another history
	for _, s := range segments {
		from := max(s.Start, s.Epochs[0].Start, first)
		theirs, _ := s.Epochs.At(from)
		ours, _ := epochAt(from)
		if from < s.End && ours != theirs && (other == nil || s.LastEpoch() >= other.LastEpoch()) {
			other = &s
		}
		if from >= min(s.End, end) || ours != theirs {
			continue
		}
		if count++; count == 1 {
			start = from
		} else if from > reached {
			notes = append(notes, fmt.Sprintf("No segment has the offsets %d to %d.", reached, from-1))
		}
		reached = max(reached, s.End)
	}
	if other != nil {
		notes = append(notes, fmt.Sprintf("Not used: another history, which ends at offset %d. --leader-epoch %d chooses it.", other.End, other.LastEpoch()))
	}
	return start, count, notes
}

// stoppedPartition reads a partition from ZooKeeper. It fails unless the broker is a replica and no
// replica is running: a running leader would have the attached log truncated.
func stoppedPartition(ctx context.Context, r recovery.AttachRequest, broker int32, clusterID string) (p tier.Partition, leaderEpoch int32, _ error) {
	cfg, err := node.ZooKeeperConfig(r.Config, quietLog())
	if err != nil {
		return p, 0, err
	}
	cfg.Reads = true
	zk, err := zkstate.Connect(cfg)
	if err != nil {
		return p, 0, fmt.Errorf("ZooKeeper at %s: %v", cfg.Servers, err)
	}
	defer zk.Close()
	if id, err := zk.ClusterID(ctx); err != nil || clusterID != "" && id != clusterID {
		return p, 0, errors.Join(err, errors.New("ZooKeeper does not have this broker's cluster; run 'barnabas recover zookeeper' first"))
	}
	znode, err := zk.One(ctx, zkstate.Get(zkstate.TopicPath(r.Topic)))
	if errors.Is(err, zkstate.ErrNoNode) {
		err = &cluster.NotFoundError{Kind: "topic", Name: r.Topic}
	}
	if err != nil {
		return p, 0, err
	}
	topic, errTopic := zkstate.DecodeTopicAssignment(znode.Data)
	configs, _, errConfigs := zk.EntityConfig(ctx, zkstate.TopicEntity, r.Topic)
	live, errLive := zk.LiveBrokers(ctx)
	p = tier.Partition{Topic: r.Topic, TopicID: topic.ID, Index: r.Partition}
	replicas := topic.Partitions[r.Partition].Replicas
	running := slices.IndexFunc(live, func(b zkstate.Broker) bool { return slices.Contains(replicas, b.ID) })
	switch err := errors.Join(errTopic, errConfigs, errLive); {
	case err != nil:
		return p, 0, err
	case len(replicas) == 0:
		return p, 0, &cluster.NotFoundError{Kind: "partition", Name: p.String()}
	case !strings.EqualFold(strings.TrimSpace(configs["remote.storage.enable"]), "true"):
		return p, 0, fmt.Errorf("topic %s does not have remote.storage.enable=true", r.Topic)
	case !slices.Contains(replicas, broker):
		return p, 0, fmt.Errorf("broker %d is not among the replicas %v of %s", broker, replicas, p)
	case running >= 0:
		return p, 0, fmt.Errorf("broker %d is a replica of %s and is registered. If it has the records, nothing needs to be attached; "+
			"otherwise stop it, and attach there too", live[running].ID, p)
	}
	znode, err = zk.One(ctx, zkstate.Get(zkstate.PartitionStatePath(r.Topic, r.Partition)))
	if err != nil {
		return p, 0, fmt.Errorf("the state of %s: %w", p, err)
	}
	state, err := zkstate.DecodePartitionState(znode.Data)
	return p, state.LeaderEpoch, err
}

func quietLog() *logrus.Entry {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	return logrus.NewEntry(quiet)
}
