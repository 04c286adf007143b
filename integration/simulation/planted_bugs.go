package simulation

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
	"barnabas/controller"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// bugInjector injects bugs between the product's components: it alters requests, responses and
// disks as if a check were missing. The product has no hooks for this.
type bugInjector struct {
	s    *Sim
	name string
}

func (s *Sim) hasPlantedBug(names ...string) bool {
	return slices.Contains(names, s.bugInjector.name)
}

// alterStaleEpochs alters the epochs of a stale controller request so that the broker accepts it.
func (p bugInjector) alterStaleEpochs(b *broker, controllerEpoch *int32, brokerEpoch *int64) {
	switch p.name {
	case "orders of earlier controllers":
		*controllerEpoch = max(*controllerEpoch, b.controllerEpochSeen)
	case "orders for earlier registrations":
		*brokerEpoch = -1
	}
}

func (p bugInjector) alterLeaderAndISR(o *partition.LeaderAndISR) {
	for i := range o.Partitions {
		q := &o.Partitions[i]
		switch p.name {
		case "every leadership counts as compared":
			q.Compared = true
		case "a last ISR member is trusted after a power cut":
			q.Compared = q.Compared || len(q.ISR) == 1
		case "topic ids are not compared":
			q.TopicID, o.Type = topicref.TopicID{}, partition.RequestUnknown
		case "members of the ISR that move away are left out":
			q.ISR = slices.DeleteFunc(slices.Clone(q.ISR), func(id int32) bool { return !slices.Contains(q.Replicas, id) })
		}
	}
}

func (p bugInjector) alterStopReplica(o *partition.StopReplicas) {
	if p.name == "deletions of earlier leader epochs" {
		for i := range o.Partitions {
			o.Partitions[i].LeaderEpoch = partition.EpochNotGiven
		}
	}
}

// fakeLeaderAndISRResponse fakes a successful response to LeaderAndIsr as soon as the request is
// sent.
func (p bugInjector) fakeLeaderAndISRResponse(n *node, e controller.Send) {
	req, ok := e.Request.(*kmsg.LeaderAndISRRequest)
	if !ok || p.name != "orders are carried out when they are sent" {
		return
	}
	resp := req.ResponseKind().(*kmsg.LeaderAndISRResponse)
	var reports []logreport.Report
	for _, t := range req.TopicStates {
		topic := kmsg.LeaderAndISRResponseTopic{TopicID: t.TopicID}
		for _, q := range t.PartitionStates {
			topic.Partitions = append(topic.Partitions, kmsg.LeaderAndISRResponseTopicPartition{Partition: q.Partition})
			reports = append(reports, logreport.Report{TopicPartition: topicref.TopicPartition{Topic: t.Topic, Partition: q.Partition}})
		}
		resp.Topics = append(resp.Topics, topic)
	}
	logreport.Attach(resp, reports)
	n.later(0, func() {
		n.step(controller.BrokerAnswered{BrokerID: e.BrokerID, BrokerEpoch: e.BrokerEpoch, Request: req, Response: resp})
	})
}

// alterLogReports alters what a broker tells the controller of its logs.
func (p bugInjector) alterLogReports(reports []logreport.Report) []logreport.Report {
	if p.name == "log ends are not compared" {
		for i := range reports {
			reports[i].Log = logreport.Log{Doubt: reports[i].Doubt, Returned: reports[i].Returned}
		}
	}
	for i := range reports {
		reports[i].Eligible = reports[i].Eligible || p.name == plantedAnyEligible
	}
	return reports
}

// dropsSharedMemory reports whether the planted bug shows only where nothing but the generation
// exposes an older copy of a disk: without shared memory, and under the flush policy always.
func (p bugInjector) dropsSharedMemory() bool {
	return p.name == "generations are not compared" || p.name == "no generation for a last ISR member"
}

// alterRepairResponse alters the response in which another replica sends records for a repair.
func (p bugInjector) alterRepairResponse(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.ListOffsetsResponse:
		if p.name == "damaged offsets are taken for deleted" {
			r.Topics[0].Partitions[0].Offset = math.MaxInt32
		}
	case *kmsg.FetchResponse:
		for i := range r.Topics {
			part := &r.Topics[i].Partitions[0]
			first, rest, err := record.Next(part.RecordBatches)
			switch {
			case err != nil:
			case p.name == "a repair leaves out a batch" && len(rest) > 0:
				part.RecordBatches = rest
			case p.name == plantedHiddenTombstone:
				part.RecordBatches = withoutTombstones(part.RecordBatches)
			case p.name == "a repair takes other records":
				first[len(first)-2] ^= 1 // flip a bit in the value of the batch's last record
				binary.BigEndian.PutUint32(first[17:], crc32.Checksum(first[21:], crc32.MakeTable(crc32.Castagnoli)))
			case p.name == "a repair never gets records":
				part.ErrorCode, part.RecordBatches = kerr.KafkaStorageError.Code, nil
			}
		}
	}
}

// alterFetchRequest alters a follower's Fetch request.
func (p bugInjector) alterFetchRequest(req *kmsg.FetchRequest) {
	for _, t := range req.Topics {
		for i := range t.Partitions {
			switch p.name {
			case "fetches are not fenced":
				t.Partitions[i].CurrentLeaderEpoch = -1
			case "followers do not truncate":
				t.Partitions[i].LastFetchedEpoch = -1
			}
		}
	}
}

// ignoreIdlePartitions makes a fetch wait only for the partitions that it lists, ignoring the idle
// partitions of its session.
func (p bugInjector) ignoreIdlePartitions(q *partition.FetchRequest) {
	if p.name == "idle partitions do not wake a fetch" && q.Session.Idle() > 0 && len(q.Partitions) > 0 {
		q.Session = partition.SessionRequest{}
	}
}

// truncateToHighWatermark makes a new follower truncate to its high watermark before it contacts
// the leader.
func (p bugInjector) truncateToHighWatermark(f partition.FetchFrom) {
	if log := f.Partition.Log(); log != nil && p.name == "truncation to the high watermark" {
		_, _ = f.Partition.TruncateTo(f.LeaderEpoch, log.HighWatermark())
	}
}

// selectProtocolVersion selects the protocol version in which the planted bug matters.
func (p bugInjector) selectProtocolVersion(s *Sim) {
	switch p.name {
	case "epoch lookups without the found epoch", "the state of before is taken for the outcome":
		// Later versions use AlterPartition and check for divergence in every fetch, which hides
		// these bugs.
		s.ibp, _ = controller.ParseIBP("2.6")
	case "topic ids are not compared", "deletions of earlier leader epochs", "orders are carried out when they are sent":
		s.ibp, _ = controller.ParseIBP("3.9")
	}
}

// biasFaults biases the faults and admin operations of a run towards those that expose the planted
// bug.
func (p bugInjector) biasFaults(s *Sim) {
	p.useLogScenario(s)
	kinds := func(list ...faultKind) { s.faults.kinds, s.faults.every = list, 300*time.Millisecond }
	switch p.name {
	case "generations are not compared", "no generation for a last ISR member", "log ends are not compared", "every leadership counts as compared":
		kinds(copyDisk, copyDisk, copyDisk, loseFiles)
		s.only.adminOps, s.only.groups, s.only.restoresOlderDisksOnly = []func(*Sim){createTopic}, &groupKinds{}, true
		// With min.insync.replicas=2, the last ISR member commits nothing on its own.
		s.losesFiles, s.logConfig.MinInsync = true, 2
		if p.dropsSharedMemory() {
			s.flush = partition.FlushAlways
		}
	case "a last ISR member is trusted after a power cut":
		only := scenarios["H20-overlap"]
		kinds(only.kinds...)
		s.only.adminOps, s.only.groups = only.adminOps, only.groups
		only.prepare(s)
	case "damaged offsets are taken for deleted", "a repair leaves out a batch", "a repair takes other records", "a repair never gets records":
		only := scenarios["H47"]
		kinds(only.kinds...)
		s.only.adminOps, s.only.damagesOnly, s.losesFiles = only.adminOps, true, true
	case "no flush of a thin ISR":
		kinds(isolate)
		s.flush, s.logConfig.MinInsync = partition.FlushThinISR, 1
	case "epoch lookups without the found epoch":
		kinds(cutLink, isolate)
		s.only.adminOps = []func(*Sim){createTopic, flipLeader, flipLeader, flipLeader}
	case "the state of before is taken for the outcome":
		kinds(breakConnection, breakConnection, cutLink)
		s.zk.maxLag = 300 * time.Millisecond
	case "topic ids are not compared":
		kinds(crash, breakDisk)
		s.only.adminOps, s.only.groups = []func(*Sim){createTopic, createTopic, deleteTopic, reassignByAPI}, &groupKinds{}
	case "every end is a clean one":
		kinds(powerCut)
		s.flush = partition.FlushAlways
	case "late writes of a transaction are not noticed":
		s.faults.lateWrite, s.only.groups = 0.3, &groupKinds{transforms: true}
	case "unclean elections where they are not allowed":
		kinds(crash, isolate)
	case "orders are carried out when they are sent":
		s.unclean, s.faults.kinds = true, nil
		s.only.adminOps, s.only.groups = []func(*Sim){createTopic, reassignAwayAndCrash}, &groupKinds{}
	}
}

// useTopicIDs makes the run use an inter-broker protocol version that has topic ids.
func (bugInjector) useTopicIDs(s *Sim) {
	s.ibp, _ = controller.ParseIBP("3.9")
	s.alterPartition, s.alterPartitionVersion = true, 3
}

func (p bugInjector) clearLeaderEpoch(epoch *int32) {
	if p.name == "fetches are not fenced" {
		*epoch = -1
	}
}

// alterLeaderResponse alters a leader's response to its follower.
func (p bugInjector) alterLeaderResponse(f *follower, req kmsg.Request, resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.OffsetForLeaderEpochResponse:
		if r == nil {
			return
		}
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				e := &r.Topics[i].Partitions[j]
				switch {
				case e.ErrorCode != 0:
				case p.name == "epoch lookups without the found epoch":
					e.LeaderEpoch = -1
				case p.name == "followers do not truncate":
					e.LeaderEpoch, e.EndOffset = -1, 1<<40
				}
			}
		}
	case *kmsg.FetchResponse:
		if r == nil || p.name != "the high watermark beside a diverging epoch" {
			return
		}
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				e := &r.Topics[i].Partitions[j]
				if e.DivergingEpoch.EndOffset < 0 {
					continue
				}
				topic := r.Topics[i].Topic
				if r.Version >= 13 {
					topic = f.n.broker.topicNamesByID[r.Topics[i].TopicID]
				}
				if log := f.n.broker.logs.Get(topicref.TopicPartition{Topic: topic, Partition: e.Partition}); log != nil && e.HighWatermark > log.HighWatermark() {
					in := f.n.s.incarnation(topicref.TopicPartition{Topic: topic, Partition: e.Partition})
					at := log.HighWatermark()
					log.SetHighWatermark(min(e.HighWatermark, log.EndOffset()))
					c := &consumer{s: f.n.s, at: map[incarnation]int64{in: at}}
					c.fetch(f.n, in) // fetch before the follower truncates
				}
			}
		}
	}
}

// wrapDisk wraps the broker's disk.
func (p bugInjector) wrapDisk(disk vfs.FS) vfs.FS {
	if p.name == "failed syncs are not noticed" {
		return syncIgnoringFS{disk}
	}
	return disk
}

// syncIgnoringFS hides the errors of Sync.
type syncIgnoringFS struct{ vfs.FS }

func (d syncIgnoringFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return syncIgnoringFile{f}, nil
}

type syncIgnoringFile struct{ vfs.File }

func (f syncIgnoringFile) Sync() error {
	if err := f.File.Sync(); !errors.Is(err, errDisk) {
		return err
	}
	return nil
}

// fakeCleanShutdown plants a false clean shutdown marker on the disk after a crash.
func (p bugInjector) fakeCleanShutdown(n *node, how crashKind) {
	if p.name != "every end is a clean one" || how == processCrash || n.s.flush != partition.FlushAlways {
		return
	}
	f, err := n.disk.OpenFile(dataDir+"/.kafka_cleanshutdown", os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return // the log directory does not exist yet
	}
	_ = f.Append([]byte(`{"version":0,"brokerEpoch":-1}`))
	_ = f.Close()
}

// tierPlants lists the planted bugs that give a run tiered topics.
var tierPlants = []string{
	"local segments go when their upload starts", "a failed upload counts as finished", "epochs of remote segments are not compared",
	"remote producer snapshots are empty", "remote transaction indexes are empty", "orphaned objects are not looked for",
}

// remoteEnd raises the offset below which a tiered log may delete its local segments.
func (p bugInjector) remoteEnd(v *view, bound int64) int64 {
	for s := range v.All() {
		if p.name == "local segments go when their upload starts" ||
			p.name == "epochs of remote segments are not compared" && s.State == tier.CopyFinished && s.Start <= bound {
			bound = max(bound, s.End)
		}
	}
	return bound
}

// remoteIndex alters an index that a broker downloads.
func (p bugInjector) remoteIndex(kind remoteread.IndexKind, index []byte) []byte {
	switch {
	case kind == remoteread.ProducerSnapshot && p.name == "remote producer snapshots are empty":
		return new(commitlog.ProducerReplay).Snapshot()
	case kind == remoteread.TxnIndex && p.name == "remote transaction indexes are empty":
		return nil
	}
	return index
}
