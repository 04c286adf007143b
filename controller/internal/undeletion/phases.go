package undeletion

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// This file has the phases of an undelete, in their order.

// A step restores at most so many logs or offsets, since other controller requests wait behind it.
const (
	logsPerStep    = 50
	offsetsPerStep = 5000
)

// readNewNotes adds the notes that the coordinators have written since the last call.
func (m *Machine) readNewNotes(u *run) error {
	path, first := undelete.Path(u.TopicID), u.notes.names == nil
	listed, err := m.zk.Read(zkstate.Children(path))
	if err != nil {
		return err
	}
	if first {
		u.notes.names = map[string]bool{}
		u.notes.newestAt = time.UnixMilli(u.record.DeletedMs)
	}
	var reads []zkstate.Op
	for _, name := range slices.Sorted(slices.Values(listed[0].Children)) {
		if !u.notes.names[name] {
			u.notes.names[name] = true
			reads = append(reads, zkstate.Get(path+"/"+name))
		}
	}
	notes, err := m.zk.Read(reads...)
	if err != nil {
		return err
	}
	u.notes.merge(notes, u.record.OffsetsPartitions)
	// The first notes may have been there for long, unless the deletion is recent.
	now := m.cfg.Now()
	if len(notes) > 0 && (!first || now.Sub(u.notes.newestAt).Abs() < brokerPatience) {
		u.notes.newestAt = now
		u.progressAt = now
	}
	return nil
}

func (m *Machine) restoreLogs(u *run) error {
	if err := m.readNewNotes(u); err != nil || u.notes.moreMayCome(m.cfg.Now()) {
		return err
	}
	u.progressAt = m.cfg.Now() // the brokers have not been asked yet
	u.phase = phaseLogs
	all := m.cluster.Partitions(u.Name())
	for _, id := range lists.SortedKeys(u.brokers) {
		partitions := lists.Filter(lists.SortedKeys(all), func(p int32) bool { return slices.Contains(all[p].Replicas, id) })
		m.cluster.MarkRestored(u.Name(), id)
		m.sendStep(u, id, undelete.Step{}) // every broker's undelete.LateRequestFilter needs a step
		for some := range slices.Chunk(partitions, logsPerStep) {
			m.sendStep(u, id, undelete.Step{Restore: some})
		}
	}
	return nil
}

func (m *Machine) endTransactions(u *run) error {
	var losses, undecided []string
	r := *u.record.Record
	r.Partitions, r.Detached, u.plan = maps.Clone(r.Partitions), u.detaches, nil
	markers := map[int32][]undelete.Markers{}
	current := m.cluster.Partitions(u.Name())
	for _, id := range lists.SortedKeys(current) {
		saved, logs := r.Partitions[id], u.logs[id]
		saved.Replicas, saved.LeaderEpoch = current[id].Replicas, max(saved.LeaderEpoch, current[id].LeaderEpoch)
		if r.Mirror != nil && !u.detaches { // the source ends its transactions
			for _, b := range lists.SortedKeys(logs) {
				l := logs[b]
				l.Open = nil
				logs[b] = l
			}
		}
		plan := planReturn(id, saved, logs, lists.SortedKeys(u.brokers), u.ending())
		if plan.loss != "" {
			losses = append(losses, fmt.Sprintf("partition %d %s", id, plan.loss))
		}
		for _, producer := range plan.undecided {
			undecided = append(undecided, fmt.Sprintf("producer id %d in partition %d", producer, id))
		}
		if plan.needsMarkers() {
			markers[plan.ISR[0]] = append(markers[plan.ISR[0]], undelete.Markers{
				Partition: id, LeaderEpoch: plan.leaderEpoch, Commit: plan.commit, ResetProducers: plan.reset,
			})
			saved.LeaderEpoch = plan.leaderEpoch
		}
		r.Partitions[id], u.plan = saved, append(u.plan, plan)
	}
	switch {
	case len(losses) > 0 && !u.AcceptLoss:
		return m.giveUp(u, refusal(kerr.ReplicaNotAvailable, "%s. With --accept-loss the topic comes back with what is there, "+
			"and what a broker that is down has kept is lost for good", lists.Abbreviate(losses)))
	case len(undecided) > 0:
		return m.giveUp(u, refusal(kerr.InvalidTxnState, "transactions were open at the deletion, and no outcome is recorded: %s. Try again when they have "+
			"ended or timed out. If 'kafka-transactions list' shows that they have, a restart has lost the outcome: "+
			"decide with --open-transactions abort or commit", lists.Abbreviate(undecided)))
	case len(losses) > 0:
		u.result.Incomplete = append(u.result.Incomplete, lists.Abbreviate(losses))
	}
	if len(markers) > 0 { // another attempt must not write other markers in the same leader epoch
		if refused, err := m.writeRecord(u, &r); err != nil {
			return err
		} else if refused.Code != 0 {
			return m.giveUp(u, refused)
		}
	}
	u.phase = phaseMarkers
	for _, id := range lists.SortedKeys(markers) {
		for some := range slices.Chunk(markers[id], logsPerStep) {
			m.sendStep(u, id, undelete.Step{Markers: some})
		}
	}
	if len(markers) == 0 {
		return m.advance(u)
	}
	return nil
}

func (u *run) ending() ending {
	if u.detaches { // the producers are the source's, so this cluster knows nothing of them
		return ending{unknown: cmp.Or(u.OpenTransactions, undelete.Abort), resetProducers: true}
	}
	return ending{outcomes: u.notes.Outcomes, unknown: u.OpenTransactions, resetProducers: u.Name() != u.Topic}
}

// restoreOffsets sends every broker the offsets that are not committed yet.
func (m *Machine) restoreOffsets(u *run) {
	first := u.phase != phaseOffsets
	if first {
		u.phase, u.phaseSince, u.groups = phaseOffsets, m.cfg.Now(), map[string]bool{}
	}
	ends := map[int32]int64{}
	for _, p := range u.plan {
		ends[p.Partition] = p.End
	}
	var offsets []undelete.Offset
	for _, o := range u.notes.Offsets {
		if end, exists := ends[o.Partition]; exists && (first || u.groups[string(o.Group)]) {
			if o.Offset > end && u.AcceptLoss { // the group would skip the next records
				o.Offset, o.LeaderEpoch = end, -1
			}
			offsets, u.groups[string(o.Group)] = append(offsets, o), true
		}
	}
	if first {
		u.result.Groups = len(u.groups)
	}
	for _, some := range inSteps(offsets) {
		for _, id := range lists.SortedKeys(u.brokers) {
			m.sendStep(u, id, undelete.Step{Offsets: some})
		}
	}
}

func (m *Machine) completeUndelete(u *run) error {
	name := u.Name()
	if err := m.zk.DeleteDescendants(zkstate.TopicPath(name)); err != nil {
		return err
	}
	levels := [3][]zkstate.Op{{zkstate.Create(zkstate.TopicPartitionsPath(name), nil)}}
	for _, p := range u.plan {
		state := zkstate.PartitionState{Leader: -1, LeaderEpoch: p.leaderEpoch, ISR: p.ISR, ControllerEpoch: m.cfg.ControllerEpoch}
		levels[1] = append(levels[1], zkstate.Create(zkstate.TopicPartitionPath(name, p.Partition), nil))
		levels[2] = append(levels[2], zkstate.Create(zkstate.PartitionStatePath(name, p.Partition), state.Encode()))
		u.result.Partitions = append(u.result.Partitions, p.Restored)
	}
	m.cluster.ForgetStates(name)
	for _, ops := range levels {
		results, err := m.zk.Write(ops...)
		if err != nil {
			return err
		}
		for i, r := range results {
			if r.Err != nil {
				return m.giveUp(u, refusal(kerr.UnknownServerError, "cannot write %s: %v", ops[i].Path, r.Err))
			}
		}
	}
	// A broker that has restarted before the states were written would pass as a trusted ISR member.
	var reads []zkstate.Op
	for _, id := range lists.SortedKeys(u.brokers) {
		reads = append(reads, zkstate.Exists(zkstate.BrokerIDPath(id)))
	}
	registered, err := m.zk.Read(reads...)
	if err != nil {
		return err
	}
	if !slices.EqualFunc(lists.SortedKeys(u.brokers), registered, func(id int32, r zkstate.Result) bool { return r.Stat.Czxid == u.brokers[id] }) {
		m.beginAttempt(u, phaseNotes)
		return nil
	}
	if u.result.Detached = u.detaches; u.detaches && m.cluster.Topic(name).Mirror != nil { // left by a deletion that has not ended
		if err := m.zk.DeleteChildren(mirrorstate.TopicsRoot, []string{name}); err != nil {
			return err
		}
	}
	r := *u.record.Record
	r.Undeleted = true
	if refused, err := m.writeRecord(u, &r, zkstate.Delete(zkstate.DeleteTopicPath(name), zkstate.AnyVersion)); err != nil {
		return err
	} else if refused.Code != 0 {
		return m.giveUp(u, refused)
	}
	u.result.Incomplete = append(u.result.Incomplete, u.notes.gaps(u.TopicID, u.record.OffsetsPartitions)...)
	if u.result.Groups -= len(u.groups); len(u.groups) > 0 {
		u.result.Incomplete = append(u.result.Incomplete, "groups whose coordinator did not take their offsets: "+lists.Abbreviate(lists.SortedKeys(u.groups)))
	}
	u.result.Saved = u.saved()
	m.endCommand(u, u.result)
	m.cfg.Infof("Undeleted topic %s (id %s) as %s", u.Topic, u.TopicID, name)
	m.ended = append(m.ended, Ended{Topic: name, Restored: true})
	return nil
}

// maxSavedBytes limits the group offsets in a result, which must fit in a response.
const maxSavedBytes = 256 << 10

// saved describes what the topic had, for the tool's comparison.
func (u *run) saved() *undelete.Saved {
	s := &undelete.Saved{Configs: withoutThrottledReplicas(u.record.Configs), Starts: map[int32]int64{}, Groups: map[string]map[int32]int64{}}
	for _, p := range u.plan {
		s.Starts[p.Partition] = -1
		for _, b := range p.ISR {
			if start := u.logs[p.Partition][b].Start; start != nil {
				s.Starts[p.Partition] = max(s.Starts[p.Partition], *start)
			}
		}
	}
	for _, o := range u.notes.Offsets {
		if !utf8.Valid(o.Group) { // JSON would change the name
			continue
		}
		if s.Groups[string(o.Group)] == nil {
			s.Groups[string(o.Group)] = map[int32]int64{}
		}
		s.Groups[string(o.Group)][o.Partition] = o.Offset
	}
	if len(undelete.Encode(s.Groups)) > maxSavedBytes {
		s.Groups = nil
	}
	return s
}
