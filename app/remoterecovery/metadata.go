package remoterecovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/broker/tiering/tier"
	"barnabas/broker/tiering/tieredstorage"
	"barnabas/internal/storage/remotesegment"
	"barnabas/tools/cluster"
	"barnabas/tools/workflow/recovery"
)

// noBroker is the broker id of rebuilt records. It tells an interrupted rebuild from a running upload.
const noBroker = -1

// recordsPerWrite bounds the memory of records that are not acknowledged yet.
const recordsPerWrite = 10_000

// tieredPartition is a partition of a running cluster, with its segments in the store.
type tieredPartition struct {
	tier.Partition
	start, localStart int64
	listed            []remotesegment.Listed
}

// RebuildMetadata implements recovery.Tiering. It only adds records, and never for a segment whose
// deletion is recorded, so it is safe beside running brokers and can be repeated.
func (Tiering) RebuildMetadata(ctx context.Context, r recovery.MetadataRequest) ([]recovery.RebuiltPartition, error) {
	store, err := tieredstorage.OpenStore(r.Config)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	client, err := r.Connect(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.KeepControlRecords())
	if err != nil {
		return nil, err
	}
	defer client.Close()
	partitions, err := tieredPartitions(ctx, kadm.NewClient(client), r.Topics)
	if err != nil || len(partitions) == 0 {
		return nil, err
	}
	for i, p := range partitions {
		if partitions[i].listed, err = store.List(ctx, stored(p.Partition)); err != nil {
			return nil, err
		}
		r.Progress("Listing partitions in the store", i+1, len(partitions))
	}
	if err := checkNotEmpty(store, partitions); err != nil {
		return nil, err
	}
	// An upload is recorded before its first object, so the metadata now has every listed one.
	known, shards, err := readMetadata(ctx, client, r.Progress)
	if err != nil {
		return nil, err
	}
	results, total := make([]recovery.RebuiltPartition, len(partitions)), 0
	for i := range partitions {
		p := &partitions[i]
		all := len(p.listed)
		p.listed = slices.DeleteFunc(p.listed, func(l remotesegment.Listed) bool {
			s, found := known[p.Partition][l.Segment.ID]
			// No leader can still be uploading a segment that starts below its local log.
			return found && (s.state != tier.CopyStarted || !s.rebuilt && l.Segment.StartOffset >= p.localStart)
		})
		results[i] = recovery.RebuiltPartition{Topic: p.Topic, Partition: p.Index, Known: all - len(p.listed), Unusable: []string{}}
		total += len(p.listed)
	}
	var done atomic.Int64
	for i, p := range partitions {
		segments, unusable, err := readManifests(ctx, store, p.listed, func() { r.Progress("Reading manifests", int(done.Add(1)), total) })
		if err != nil {
			return nil, err
		}
		// The leader would delete a segment below its log start offset as soon as it is recorded.
		kept := slices.DeleteFunc(segments, func(s tier.Segment) bool { return s.End <= p.start })
		results[i].Added, results[i].Expired = len(kept), len(segments)-len(kept)
		results[i].Unusable = append(results[i].Unusable, unusable...)
		if !r.DryRun {
			if err := write(ctx, client, p.Partition, p.MetadataPartition(shards), kept); err != nil {
				return nil, fmt.Errorf("writing to %s: %w", tier.MetadataTopic, err)
			}
		}
	}
	return results, nil
}

// checkNotEmpty fails if the store has no segment at all although records are only remote. The result
// would otherwise say that nothing is missing.
func checkNotEmpty(store fmt.Stringer, partitions []tieredPartition) error {
	i := slices.IndexFunc(partitions, func(p tieredPartition) bool { return p.start < p.localStart })
	if i < 0 || slices.ContainsFunc(partitions, func(p tieredPartition) bool { return len(p.listed) > 0 }) {
		return nil
	}
	p := partitions[i]
	return fmt.Errorf("%s has no segment of the tiered partitions, although the offsets %d to %d of %s are only remote. Check the mount point, "+
		"the bucket and rsm.config.key.prefix of --config; if they are right, the objects are lost", store, p.start, p.localStart-1, p.Partition)
}

// tieredPartitions returns the partitions of the named topics, or of all tiered ones.
func tieredPartitions(ctx context.Context, admin *kadm.Client, named []string) (partitions []tieredPartition, _ error) {
	metadata, err := admin.Metadata(ctx)
	if err != nil {
		return nil, err
	}
	if len(metadata.Brokers) == 0 {
		return nil, cluster.ErrNoMetadata
	}
	topics := metadata.Topics
	topics.FilterInternal()
	for _, name := range named {
		if !topics.Has(name) {
			return nil, &cluster.NotFoundError{Kind: "topic", Name: name}
		}
	}
	names := slices.DeleteFunc(topics.Names(), func(name string) bool {
		return name == tier.MetadataTopic || len(named) > 0 && !slices.Contains(named, name)
	})
	configs, err := admin.DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return nil, err
	}
	var tiered []string
	for _, c := range configs {
		switch {
		case c.Err != nil:
			return nil, fmt.Errorf("the configs of topic %s: %w", c.Name, c.Err)
		case slices.ContainsFunc(c.Configs, func(c kadm.Config) bool { return c.Key == "remote.storage.enable" && c.MaybeValue() == "true" }):
			tiered = append(tiered, c.Name)
		case len(named) > 0:
			return nil, fmt.Errorf("topic %s does not have remote.storage.enable=true", c.Name)
		}
	}
	if len(tiered) == 0 {
		return nil, nil
	}
	slices.Sort(tiered)
	starts, errStarts := admin.ListStartOffsets(ctx, tiered...)
	localStarts, errLocal := admin.ListLocalLogStartOffsets(ctx, tiered...)
	if err := errors.Join(errStarts, errLocal, starts.Error(), localStarts.Error()); err != nil {
		return nil, fmt.Errorf("every tiered partition needs a leader, or select topics with --topic: %w", err)
	}
	for _, name := range tiered {
		for _, p := range topics[name].Partitions.Sorted() {
			partitions = append(partitions, tieredPartition{Partition: tier.Partition{Topic: name, TopicID: tier.ID(topics[name].ID), Index: p.Partition},
				start: starts[name][p.Partition].Offset, localStart: localStarts[name][p.Partition].Offset})
		}
	}
	return partitions, nil
}

// readMetadata reads the metadata topic up to its present end, and returns its partition count too.
func readMetadata(ctx context.Context, client *kgo.Client, progress recovery.Progress) (m metadata, shards int32, _ error) {
	admin := kadm.NewClient(client)
	starts, errStarts := admin.ListStartOffsets(ctx, tier.MetadataTopic)
	ends, errEnds := admin.ListEndOffsets(ctx, tier.MetadataTopic)
	if err := errors.Join(errStarts, errEnds, starts.Error(), ends.Error()); err != nil {
		return nil, 0, fmt.Errorf("%s is not available; the brokers create it once a tiered partition has a leader: %w", tier.MetadataTopic, err)
	}
	from, left := map[int32]kgo.Offset{}, map[int32]int64{}
	done, total := 0, 0
	for index, end := range ends[tier.MetadataTopic] {
		if start := starts[tier.MetadataTopic][index].Offset; start < end.Offset {
			from[index], left[index] = kgo.NewOffset().At(start), end.Offset
			total += int(end.Offset - start)
		}
	}
	if len(from) > 0 {
		client.AddConsumePartitions(map[string]map[int32]kgo.Offset{tier.MetadataTopic: from})
		defer client.PauseFetchTopics(tier.MetadataTopic)
	}
	for m = (metadata{}); len(left) > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, 0, fmt.Errorf("reading %s: %w", tier.MetadataTopic, err)
		}
		for r := range fetches.RecordsAll() {
			m.apply(r.Value)
			if done++; r.Offset+1 >= left[r.Partition] {
				delete(left, r.Partition)
			}
		}
		progress("Reading "+tier.MetadataTopic, min(done, total), total)
	}
	return m, int32(len(ends[tier.MetadataTopic])), nil
}

// write records segments as an upload does. Brokers ignore the first record of one that they know.
func write(ctx context.Context, client *kgo.Client, p tier.Partition, shard int32, segments []tier.Segment) error {
	for part := range slices.Chunk(segments, recordsPerWrite/2) {
		var records []*kgo.Record
		for _, s := range part {
			s.Broker = noBroker
			started := tier.Record{Kind: tier.AddSegment, Partition: p, Segment: s}
			s.State = tier.CopyFinished
			for _, r := range []tier.Record{started, {Kind: tier.UpdateSegment, Partition: p, Segment: s}} {
				records = append(records, &kgo.Record{Topic: tier.MetadataTopic, Partition: shard, Value: r.Encode()})
			}
		}
		if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
			return err
		}
	}
	return nil
}
