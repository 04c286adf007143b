package controller

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/lists"
	"barnabas/controller/internal/zkio"
	"barnabas/zkstate"
)

// Reassignments are requested in two ways: through the znode /admin/reassign_partitions
// (kafka-reassign-partitions with --zookeeper), and through the APIs AlterPartitionReassignments
// and ListPartitionReassignments (KIP-455).

// resumeReassignments starts the reassignments in the znode and continues those of the previous
// controller.
func (c *Core) resumeReassignments() error {
	if err := c.dropUnassignedFromISR(c.cluster.partitionsWhere(func(_ TopicPartition, t *topic, _ *partition) bool { return !t.beingDeleted })); err != nil {
		return err
	}
	taken, err := c.processReassignNode()
	if err != nil {
		return err
	}
	return c.resumeReassignmentsWhere(func(tp TopicPartition, _ *partition) bool { return !taken[tp] })
}

func (c *Core) reassignmentNodeChanged() error {
	_, err := c.processReassignNode()
	return err
}

// processReassignNode starts the reassignments in /admin/reassign_partitions and sets a watch on
// it. Invalid entries are logged and removed. It returns the partitions that it started.
func (c *Core) processReassignNode() (map[TopicPartition]bool, error) {
	taken := map[TopicPartition]bool{}
	wanted, stat, err := c.readReassignNode(true)
	if err != nil || stat == nil {
		return taken, err
	}
	if err := c.discoverPartitions(sortedPartitions(wanted)); err != nil {
		return taken, err
	}
	refused := map[TopicPartition]bool{}
	for _, tp := range sortedPartitions(wanted) {
		target := wanted[tp]
		failed := c.checkTargetReplicas(tp, target, false)
		if failed == nil {
			p := c.cluster.partition(tp)
			to := p.assignment.reassignTo(target)
			if p.reassigning && p.assignment.equal(to) {
				// This reassignment is already running. The znode changed only because another
				// entry was removed.
				continue
			}
			if failed, err = c.tryReassign(tp, to); err != nil {
				return taken, err
			}
		}
		if failed != nil {
			c.logf(LogWarn, "Rejected the reassignment of partition %s to replicas %s in %s: %s", tp, lists.Join(target),
				zkstate.ReassignPartitionsPath, failed.text)
			refused[tp] = true
			continue
		}
		taken[tp] = true
	}
	if len(refused) == 0 && len(wanted) > 0 {
		return taken, nil
	}
	return taken, c.removeFromReassignNode(func(tp TopicPartition, target []int32) bool {
		return refused[tp] && slices.Equal(target, wanted[tp])
	})
}

// discoverPartitions reloads the topics of unknown partitions, so that a reassignment is not
// rejected for a partition that was just created. After a reconnect, watches do not fire in the
// order of the changes.
func (c *Core) discoverPartitions(tps []TopicPartition) error {
	if slices.ContainsFunc(tps, func(tp TopicPartition) bool { return c.cluster.topics[tp.Topic] == nil }) {
		if err := c.topicsChanged(); err != nil {
			return err
		}
	}
	read := map[string]bool{}
	for _, tp := range tps {
		if c.cluster.topics[tp.Topic] == nil || c.cluster.partition(tp) != nil || read[tp.Topic] {
			continue
		}
		read[tp.Topic] = true
		if err := c.partitionsChanged(tp.Topic); err != nil {
			return err
		}
	}
	return nil
}

// readReassignNode returns the target replicas in /admin/reassign_partitions. stat is nil if the
// znode does not exist. An invalid znode counts as empty.
func (c *Core) readReassignNode(watch bool) (wanted map[TopicPartition][]int32, stat *zkstate.Stat, err error) {
	if watch {
		if _, err := c.zk.Read(zkstate.Exists(zkstate.ReassignPartitionsPath).Watched()); err != nil {
			return nil, nil, err
		}
	}
	results, err := c.zk.Read(zkstate.Get(zkstate.ReassignPartitionsPath))
	switch {
	case err != nil:
		return nil, nil, err
	case errors.Is(results[0].Err, zkstate.ErrNoNode):
		return nil, nil, nil
	case results[0].Err != nil:
		return nil, nil, results[0].Err
	}
	wanted = map[TopicPartition][]int32{}
	asked, err := zkstate.DecodeReassignments(results[0].Data)
	if err != nil {
		c.logf(LogError, "Removing %s, which is invalid: %v", zkstate.ReassignPartitionsPath, err)
		return wanted, &results[0].Stat, nil
	}
	for _, r := range asked {
		wanted[TopicPartition(r.TopicPartition)] = r.Replicas
	}
	return wanted, &results[0].Stat, nil
}

// removeFromReassignNode takes entries out of /admin/reassign_partitions, and the node itself when
// nothing remains. It writes at the version that it read, so a plan written meanwhile is not lost.
func (c *Core) removeFromReassignNode(remove func(TopicPartition, []int32) bool) error {
	const path = zkstate.ReassignPartitionsPath
	for {
		wanted, stat, err := c.readReassignNode(false)
		if err != nil || stat == nil {
			return err
		}
		var kept []zkstate.Reassignment
		for _, tp := range sortedPartitions(wanted) {
			if !remove(tp, wanted[tp]) {
				kept = append(kept, zkstate.Reassignment{TopicPartition: zkstate.TopicPartition(tp), Replicas: wanted[tp]})
			}
		}
		op := zkstate.Delete(path, stat.Version)
		if len(kept) > 0 {
			if len(kept) == len(wanted) {
				return nil
			}
			op = zkstate.Set(path, zkstate.EncodeReassignments(kept), stat.Version)
		}
		results, err := c.zk.WriteOnce(op)
		switch {
		case err != nil:
			return err
		case zkio.NeedsReread(results[0].Err):
			continue
		case results[0].Err != nil:
			c.logf(LogError, "Cannot update %s: %v", path, results[0].Err)
		case len(kept) == 0:
			// A tool may already have written the next reassignment, so read the znode again and
			// set a watch.
			c.enqueue(look{path})
		}
		return nil
	}
}

// tryReassign calls reassign and sorts out its errors. The first result is set if only this
// partition's reassignment failed. The second is set for a failure that affects the whole
// controller.
func (c *Core) tryReassign(tp TopicPartition, to assignment) (*partitionError, error) {
	err := c.reassign(tp, to)
	switch {
	case errors.Is(err, errWouldLose):
		return &partitionError{kerr.InvalidReplicaAssignment.Code, err.Error()}, nil
	case errors.Is(err, errReassignment):
		c.logf(LogError, "Cannot reassign partition %s: %v", tp, err)
		return partitionErrorOf(kerr.UnknownServerError), nil
	}
	return nil, err
}

// checkTargetReplicas returns the reason why a partition cannot be reassigned to the target
// replicas, or nil. If alive is set, the brokers of the added replicas must be alive;
// AlterPartitionReassignments requires that, and the znode does not.
func (c *Core) checkTargetReplicas(tp TopicPartition, target []int32, alive bool) *partitionError {
	refuse := func(e *kerr.Error, format string, args ...any) *partitionError {
		return &partitionError{e.Code, fmt.Sprintf(format, args...)}
	}
	if len(lists.Distinct(target)) < len(target) { // Kafka checks for duplicates first
		return refuse(kerr.InvalidReplicaAssignment, "Duplicate replica ids in partition reassignment replica list: %s", scalaBuffer(target))
	}
	if slices.ContainsFunc(target, func(id int32) bool { return id < 0 }) {
		return refuse(kerr.InvalidReplicaAssignment, "Invalid broker id in replica list: %s", scalaBuffer(target))
	}
	if len(target) == 0 {
		return refuse(kerr.InvalidReplicaAssignment, "Empty replica list specified in partition reassignment.")
	}
	var present assignment
	p := c.cluster.partition(tp)
	if p != nil {
		present = p.assignment
	}
	if adding := present.reassignTo(target).adding; alive && slices.ContainsFunc(adding, func(id int32) bool { return !c.cluster.alive(id) }) {
		return refuse(kerr.InvalidReplicaAssignment, "Replica assignment has brokers that are not alive. Replica list: %s, live broker list: %s",
			scalaBuffer(adding), scalaSet(slices.DeleteFunc(c.cluster.registered(), func(id int32) bool { return !c.cluster.alive(id) })))
	}
	if p == nil || c.cluster.queuedForDeletion(tp.Topic) {
		return noPartition
	}
	return nil
}

// scalaBuffer and scalaSet format ids as the Scala collections in Kafka's error messages.
func scalaBuffer(ids []int32) string { return "ArrayBuffer(" + joinedIDs(ids) + ")" }

func scalaSet(ids []int32) string {
	if len(ids) > 4 {
		return "HashSet(" + joinedIDs(ids) + ")"
	}
	return "Set(" + joinedIDs(ids) + ")"
}

func joinedIDs(ids []int32) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.Itoa(int(id))
	}
	return strings.Join(texts, ", ")
}

// wantedAssignments returns the partitions of a request in order, and their target replicas. If a
// partition occurs more than once, the last entry counts. Topics without partitions are omitted.
func wantedAssignments(req *kmsg.AlterPartitionAssignmentsRequest) (order []TopicPartition, wanted map[TopicPartition][]int32) {
	wanted = map[TopicPartition][]int32{}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tp := TopicPartition{t.Topic, p.Partition}
			if _, again := wanted[tp]; !again {
				order = append(order, tp)
			}
			wanted[tp] = p.Replicas
		}
	}
	return order, wanted
}

// alterReassignments handles AlterPartitionReassignments (api 45). It starts or supersedes
// reassignments; a null replica list cancels one.
func (c *Core) alterReassignments(id uint64, req *kmsg.AlterPartitionAssignmentsRequest) error {
	type change struct {
		tp TopicPartition
		to assignment
	}
	var changes []change
	partitionErrors := map[TopicPartition]*partitionError{}
	order, wanted := wantedAssignments(req)
	for _, tp := range order {
		target := wanted[tp]
		if target == nil {
			known := c.cluster.partition(tp)
			if known == nil || !known.assignment.reassigning() {
				partitionErrors[tp] = partitionErrorOf(kerr.NoReassignmentInProgress)
				continue
			}
			target = known.assignment.origin()
		} else if refused := c.checkTargetReplicas(tp, target, true); refused != nil {
			partitionErrors[tp] = refused
			continue
		} else if factor := len(c.cluster.partition(tp).assignment.target()); req.Version >= 1 && !req.AllowReplicationFactorChange && factor != len(target) {
			partitionErrors[tp] = &partitionError{kerr.InvalidReplicationFactor.Code,
				fmt.Sprintf("The replication factor is changed from %d to %d", factor, len(target))}
			continue
		}
		changes = append(changes, change{tp, c.cluster.partition(tp).assignment.reassignTo(target)})
	}
	// An API request overrides an earlier request in /admin/reassign_partitions, so remove these
	// partitions from that znode.
	if err := c.removeFromReassignNode(func(tp TopicPartition, _ []int32) bool {
		_, asked := wanted[tp]
		return asked && partitionErrors[tp] == nil
	}); err != nil {
		return err
	}
	for _, ch := range changes {
		if c.cluster.partition(ch.tp) == nil || c.cluster.queuedForDeletion(ch.tp.Topic) {
			partitionErrors[ch.tp] = noPartition
			continue
		}
		failed, err := c.tryReassign(ch.tp, ch.to)
		if err != nil {
			return err
		}
		if failed != nil {
			partitionErrors[ch.tp] = failed
		}
	}
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	rows := map[string]int{}
	for _, tp := range order {
		at, there := rows[tp.Topic]
		if !there {
			at = len(resp.Topics)
			rows[tp.Topic] = at
			resp.Topics = append(resp.Topics, kmsg.AlterPartitionAssignmentsResponseTopic{Topic: tp.Topic})
		}
		part := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: tp.Partition}
		if failed := partitionErrors[tp]; failed != nil {
			part.ErrorCode, part.ErrorMessage = failed.code, &failed.text
		}
		resp.Topics[at].Partitions = append(resp.Topics[at].Partitions, part)
	}
	c.respond(id, resp)
	return nil
}

// listReassignments handles ListPartitionReassignments (api 46), for the named partitions or for
// all.
func (c *Core) listReassignments(id uint64, req *kmsg.ListPartitionReassignmentsRequest) {
	resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
	list := func(tp TopicPartition, p *partition) {
		if p == nil || !p.assignment.reassigning() {
			return
		}
		if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != tp.Topic {
			resp.Topics = append(resp.Topics, kmsg.ListPartitionReassignmentsResponseTopic{Topic: tp.Topic})
		}
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
			Partition: tp.Partition, Replicas: p.assignment.replicas, AddingReplicas: p.assignment.adding, RemovingReplicas: p.assignment.removing,
		})
	}
	if req.Topics == nil {
		c.cluster.each(func(tp TopicPartition, _ *topic, p *partition) { list(tp, p) })
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			tp := TopicPartition{t.Topic, p}
			list(tp, c.cluster.partition(tp))
		}
	}
	c.respond(id, resp)
}
