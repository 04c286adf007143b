package undeletion

import (
	"cmp"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// This file keeps deleted topics for a while. The controller records a topic before it destroys
// anything, and only then tells the brokers to keep its logs. A failure to record never delays a
// deletion: the topic is then not kept.

const (
	// maxDeletedTopics keeps the listing of undelete.Root well below ZooKeeper's packet size.
	maxDeletedTopics = 20000
	// Records that expire within this time of each other are removed together.
	expiryBatchDelay = time.Second
	maxExpiryDelay   = time.Minute // the clock may be set forward
	offsetsTopic     = "__consumer_offsets"
	// deletionEpochs covers the leader epochs that a deletion starts after its record is written, one
	// for each replica that it takes out of the ISR.
	deletionEpochs = 100
)

type deletedTopic struct {
	*undelete.Record
	mzxid int64 // 0 if this controller has written the znode since it read it
}

// describes reports whether the record is of this deletion of t, and not of an earlier one.
func (d *deletedTopic) describes(t Topic) bool {
	predatesTopic := d != nil && d.mzxid != 0 && d.mzxid < t.Czxid
	return d != nil && !d.Undeleted && !predatesTopic
}

// replicasOutside returns the brokers with replicas that are not among the given ones.
func (d *deletedTopic) replicasOutside(brokers []int32) (others []int32) {
	for _, id := range lists.SortedKeys(d.Partitions) {
		others = append(others, lists.Without(d.Partitions[id].Replicas, brokers)...)
	}
	return lists.Distinct(others)
}

// Load reads the records. requested names the topics whose deletion is requested.
func (m *Machine) Load(requested []string) error {
	if !m.cfg.Enabled {
		return nil
	}
	ids, results, err := m.zk.ReadChildren(undelete.Root)
	for i, r := range results {
		record, invalid := undelete.DecodeRecord(r.Data)
		if invalid = cmp.Or(r.Err, invalid); invalid != nil {
			m.cfg.Warnf("Ignoring %s: %v", undelete.Path(ids[i]), invalid)
			continue
		}
		// The deletion may have been cancelled by hand, or by barnabas recover.
		if t := m.topicWithID(ids[i]); t.exists() && !slices.Contains(requested, t.Name) {
			record.Undeleted = true
		}
		m.records[ids[i]] = &deletedTopic{record, r.Stat.Mzxid}
	}
	m.scheduleFirstExpiry()
	return err
}

// Record saves the topics whose deletion is about to begin.
func (m *Machine) Record(names []string) error {
	if m.cfg.Retention <= 0 {
		return nil
	}
	records := m.records
	var topics []Topic
	var outdated []string
	var ops []zkstate.Op
	for _, name := range names {
		t := m.cluster.Topic(name)
		switch known := records[t.ID.String()]; {
		case t.Started || known.describes(t):
		case len(records)+len(topics) >= maxDeletedTopics:
			m.cfg.Warnf("Topic %s cannot be undeleted: %d deleted topics are kept already", name, maxDeletedTopics)
		default:
			if known != nil {
				outdated = append(outdated, t.ID.String())
			}
			topics, ops = append(topics, t), append(ops, zkstate.Get(zkstate.EntityPath(zkstate.TopicEntity, name)))
		}
	}
	if len(topics) == 0 {
		return nil
	}
	if err := m.removeRecords(outdated); err != nil {
		return err
	}
	if len(records) == 0 {
		if err := m.zk.CreateWithParent(undelete.Root); err != nil {
			return err
		}
	}
	configs, err := m.zk.Read(ops...)
	if err != nil {
		return err
	}
	var created []*undelete.Record
	var ids []string
	ops = nil
	for i, t := range topics {
		r, err := m.recordOf(t, configs[i])
		if err != nil {
			m.cfg.Warnf("Topic %s cannot be undeleted: reading its config: %v", t.Name, err)
			continue
		}
		created, ids = append(created, r), append(ids, t.ID.String())
		ops = append(ops, zkstate.Create(undelete.Path(t.ID.String()), r.Encode()))
	}
	results, err := m.zk.Write(ops...)
	for i, r := range results {
		if r.Err != nil {
			m.cfg.Warnf("Topic %s cannot be undeleted: writing %s: %v", created[i].Topic, ops[i].Path, r.Err)
		} else {
			records[ids[i]] = &deletedTopic{Record: created[i]}
			m.scheduleExpiry(created[i].UntilMs)
		}
	}
	return err
}

func (m *Machine) recordOf(t Topic, config zkstate.Result) (*undelete.Record, error) {
	now := m.stampTime().UnixMilli()
	r := &undelete.Record{Version: undelete.Version, Topic: t.Name, DeletedMs: now, UntilMs: now + m.cfg.Retention.Milliseconds(),
		Partitions: m.cluster.Partitions(t.Name), OffsetsPartitions: len(m.cluster.Partitions(offsetsTopic))}
	if m.cfg.TopicACLs != nil {
		r.ACLs = m.cfg.TopicACLs(t.Name)
	}
	if !errors.Is(config.Err, zkstate.ErrNoNode) {
		decoded, err := zkstate.DecodeEntityConfig(config.Data)
		if err = cmp.Or(config.Err, err); err != nil {
			return nil, err
		}
		r.Configs = decoded
	}
	for _, id := range lists.SortedKeys(r.Partitions) {
		if p := r.Partitions[id]; p.LeaderEpoch >= 0 {
			p.LeaderEpoch += deletionEpochs
			r.Partitions[id] = p
		}
	}
	if t.Mirror != nil {
		if r.Mirror = t.Mirror.Encode(); t.Mirror.Replaced {
			r.UntilMs = max(r.UntilMs, now+mirrorstate.ReplacedRetention.Milliseconds())
		}
	}
	return r, nil
}

// AttachControl adds the tagged field of package undelete to a request that needs it.
func (m *Machine) AttachControl(broker int32, req kmsg.Request) {
	control := undelete.Control{Serial: m.serial}
	var tags *kmsg.Tags
	switch req := req.(type) {
	case *kmsg.UpdateMetadataRequest:
		tags = &req.UnknownTags
	case *kmsg.StopReplicaRequest:
		tags, control.Keep = &req.UnknownTags, map[string]undelete.Keep{}
		for _, stopped := range req.Topics {
			t := m.cluster.Topic(stopped.Topic)
			if d := m.records[t.ID.String()]; t.Started && d.describes(t) && d.KeptAt(m.expiryTime()) {
				leftMs := d.UntilMs - max(m.expiryTime().UnixMilli(), d.DeletedMs)
				control.Keep[t.Name] = undelete.Keep{
					TopicID: t.ID, ForMs: leftMs, Deletion: d.DeletedMs, Doubted: slices.Contains(t.Doubted, broker),
				}
			}
		}
	}
	if tags != nil && (control.Serial > 0 || len(control.Keep) > 0) {
		undelete.Attach(tags, control)
	}
}

// Keeps reports whether a topic is being deleted and has a record.
func (m *Machine) Keeps(name string) bool {
	t := m.cluster.Topic(name)
	return t.Deleting && m.records[t.ID.String()].describes(t)
}

// expiryTime returns the time by which records expire.
func (m *Machine) expiryTime() time.Time {
	return time.UnixMilli(m.cfg.Clock.Expiry(m.cfg.Now().UnixMilli()))
}

// stampTime returns the time from which a record's retention counts.
func (m *Machine) stampTime() time.Time {
	return time.UnixMilli(m.cfg.Clock.Stamp(m.cfg.Now().UnixMilli()))
}

// scheduleExpiry sets the timer, unless it is set for an earlier time. Setting it for every deletion
// would put off the expiry for as long as deletions follow each other.
func (m *Machine) scheduleExpiry(atMs int64) {
	if atMs < m.nextExpiryMs {
		m.nextExpiryMs = atMs
		wait := min(max(atMs-m.stampTime().UnixMilli(), 0), maxExpiryDelay.Milliseconds())
		m.cfg.ExpireAfter(time.Duration(wait)*time.Millisecond + expiryBatchDelay)
	}
}

// scheduleFirstExpiry sets the timer anew, for the record that expires first.
func (m *Machine) scheduleFirstExpiry() {
	first := int64(math.MaxInt64)
	//purecore:anyorder finds a minimum
	for _, d := range m.records {
		if first = min(first, d.UntilMs); d.Undeleted {
			first = 0
		}
	}
	m.nextExpiryMs = math.MaxInt64
	m.scheduleExpiry(first)
}

// Expire removes the records whose time is over. One whose deletion has not ended
// stays, or the next controller would record the topic anew.
func (m *Machine) Expire() error {
	var over []string
	//purecore:anyorder sorted below
	for id, d := range m.records {
		if !d.KeptAt(m.expiryTime()) && !m.topicWithID(id).Deleting {
			over = append(over, id)
		}
	}
	slices.Sort(over)
	err := m.removeRecords(over)
	m.scheduleFirstExpiry()
	return err
}

// removeRecords removes records with their notes. One that has got a note meanwhile stays until the
// next expiry.
func (m *Machine) removeRecords(ids []string) error {
	ops := make([]zkstate.Op, len(ids))
	for i, id := range ids {
		ops[i] = zkstate.Children(undelete.Path(id))
	}
	listed, err := m.zk.Read(ops...)
	if err != nil {
		return err
	}
	var notes []string
	for i, id := range ids {
		for _, name := range slices.Sorted(slices.Values(listed[i].Children)) {
			notes = append(notes, id+"/"+name)
		}
		ops[i] = zkstate.Delete(undelete.Path(id), zkstate.AnyVersion)
	}
	if err := m.zk.DeleteChildren(undelete.Root, notes); err != nil {
		return err
	}
	results, err := m.zk.Write(ops...)
	for i, r := range results {
		if !errors.Is(r.Err, zkstate.ErrNotEmpty) {
			delete(m.records, ids[i])
		}
	}
	return err
}

// list returns the topics that are kept. With an id, it returns only that topic, and adds its ACLs.
func (m *Machine) list(only string) (list []undelete.Deleted) {
	live := lists.SortedKeys(m.cluster.BrokerEpochs())
	for _, id := range lists.SortedKeys(m.records) {
		d := m.records[id]
		if only != "" && id != only || !d.KeptAt(m.expiryTime()) || m.topicWithID(id).inUse() {
			continue
		}
		kept := undelete.Deleted{
			Topic: d.Topic, TopicID: id, Partitions: len(d.Partitions), DeletedMs: d.DeletedMs, UntilMs: d.UntilMs, Down: d.replicasOutside(live),
		}
		if only != "" {
			kept.ACLs = d.ACLs
		}
		list = append(list, kept)
	}
	slices.SortStableFunc(list, func(a, b undelete.Deleted) int { return cmp.Compare(a.DeletedMs, b.DeletedMs) })
	return list
}
