package controller

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/mirrors"
	"barnabas/internal/undelete"
	"barnabas/zkstate"
)

// This file undeletes and purges topics. An undelete cancels a deletion that has not ended; if it has
// ended, the topic's znodes are first created again, together with a deletion request. Then:
//
//  1. The brokers load their kept logs under the topic's name, and report them.
//  2. The logs that are going to lead get the markers of their open transactions.
//  3. The group coordinators commit the saved offsets.
//  4. The controller writes the partitions' states, and removes the deletion request.
//
// So the name is taken from the start, clients see the topic only when it is complete, and after a
// refusal or a failover the deletion simply continues and keeps everything again.

const (
	undeletionTick = 200 * time.Millisecond
	// An undelete is given up if no broker has responded for this long.
	undeletionPatience = time.Minute
	// The coordinators get this long to save offsets after a deletion, and to load their groups.
	coordinatorPatience = 5 * time.Second
	// A step restores at most so many logs, since other controller requests wait behind it.
	logsPerStep       = 50
	keptAfterAttempt  = 10 * time.Minute
	maxFinishedResult = 100
)

type undeletionPhase int8

const (
	phaseNotes undeletionPhase = iota
	phaseLogs
	phaseMarkers
	phaseOffsets
	phasePurge
)

func (p undeletionPhase) String() string {
	return [...]string{"reading the saved offsets", "loading the logs", "ending open transactions", "restoring group offsets", "erasing the logs"}[p]
}

// undeletion is a running undelete or purge.
type undeletion struct {
	undelete.Command
	id     TopicID
	record *deletedTopic
	topic  *topic // nil for a purge

	phase      undeletionPhase
	phaseSince time.Time
	progressAt time.Time
	brokers    map[int32]int64 // the live brokers and their epochs when the attempt began
	awaited    map[int64]int32 // the brokers that have not responded, by the serial of the step
	// disturbed is set when the brokers are told of the deletion again, and so remove the offsets.
	disturbed bool
	failure   string

	notes   undelete.Note
	unsaved int
	logs    map[int32]map[int32]undelete.Log // by partition and broker
	plan    []returning
	groups  map[string]bool // the groups that lack their offsets
	result  undelete.Result
}

type finishedCommand struct {
	undelete.Command
	result undelete.Result
}

func refusal(e *kerr.Error, format string, args ...any) undelete.Result {
	return undelete.Result{Code: e.Code, Message: fmt.Sprintf(format, args...)}
}

// handleUndeleteCommand responds at once. The broker has checked the command and its ACLs.
func (c *Core) handleUndeleteCommand(id uint64, req *kmsg.DeleteTopicsRequest) error {
	command, _ := undelete.Read[undelete.Command](&req.UnknownTags)
	result, err := c.undeleteCommand(command)
	if err == nil {
		resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
		undelete.Attach(&resp.UnknownTags, result)
		c.respond(id, resp)
	}
	return err
}

func (c *Core) undeleteCommand(command undelete.Command) (undelete.Result, error) {
	state := &c.cluster.deleted
	if command.Verb == undelete.List {
		return undelete.Result{Topics: c.listDeletedTopics()}, nil
	}
	if i := slices.IndexFunc(state.results, func(f finishedCommand) bool { return f.Command == command }); i >= 0 {
		return state.results[i].result, nil
	}
	for _, key := range sortedKeys(state.running) {
		if u := state.running[key]; u.TopicID == command.TopicID || key == command.ID {
			return undelete.Result{Pending: true, Message: u.phase.String()}, nil
		}
	}
	id, _ := zkstate.ParseTopicID(command.TopicID)
	u := &undeletion{Command: command, id: id, record: state.records[command.TopicID]}
	switch inUse := c.cluster.inUse(u.TopicID); {
	case inUse && u.Verb == undelete.Undelete && c.cluster.topicNames[id] == u.Name():
		return undelete.Result{Incomplete: []string{"the topic is back, but the result of that undelete is lost; check the groups' offsets"}}, nil
	case inUse || u.record == nil || u.record.Topic != u.Topic || u.record.Undeleted || u.Verb == undelete.Undelete && !u.record.KeptAt(c.now):
		return refusal(kerr.UnknownTopicOrPartition, "no deleted topic %s with id %s is kept", u.Topic, u.TopicID), nil
	}
	begin := c.beginUndelete
	if u.Verb == undelete.Purge {
		begin = c.beginPurge
	}
	if refused, err := begin(u); err != nil || refused.Code != 0 || refused.Pending {
		return refused, err
	}
	state.running[u.ID] = u
	return undelete.Result{Pending: true, Message: u.phase.String()}, c.advanceUndeletions()
}

func (c *Core) beginPurge(u *undeletion) (refused undelete.Result, _ error) {
	purged := *u.record.Record
	purged.UntilMs = 0
	if refused, err := c.writeRecord(u, &purged); err != nil || refused.Code != 0 {
		return refused, err
	}
	c.logf(LogInfo, "Purging deleted topic %s (id %s)", u.Topic, u.TopicID)
	c.beginAttempt(u, phasePurge)
	for _, id := range sortedKeys(u.brokers) {
		c.sendStep(u, id, undelete.Step{Purge: true})
	}
	return refused, nil
}

// writeRecord replaces the record, in one multi with other operations.
func (c *Core) writeRecord(u *undeletion, r *undelete.Record, with ...zkstate.Op) (refused undelete.Result, _ error) {
	path := undelete.Path(u.TopicID)
	found, err := c.read(zkstate.Exists(path))
	if err != nil {
		return refused, err
	}
	for version := found[0].Stat.Version; ; {
		_, err = c.awaitZKBatch(ZKBatch{Ops: append(slices.Clone(with), zkstate.Set(path, r.Encode(), version)), Multi: true, Fence: c.cluster.epochVersion})
		if !errors.Is(err, zkstate.ErrConnectionLoss) {
			break
		}
		if err = c.sync(); err != nil {
			return refused, err
		}
		if found, err = c.read(zkstate.Exists(path)); err != nil || found[0].Err == nil && found[0].Stat.Version != version {
			break // only the controller writes the record, so the multi has been applied
		}
	}
	switch {
	case errors.Is(err, zkstate.ErrNodeExists):
		return nameTaken(u), nil
	case errors.Is(err, zkstate.ErrNoNode), errors.Is(err, zkstate.ErrBadVersion), errors.Is(err, zkstate.ErrTooLarge), errors.Is(err, zkstate.ErrNoAuth):
		return refusal(kerr.UnknownServerError, "cannot write %s and the topic's znodes: %v", path, err), nil
	case err == nil:
		*u.record = deletedTopic{Record: r}
	}
	return refused, err
}

func nameTaken(u *undeletion) undelete.Result {
	return refusal(kerr.TopicAlreadyExists, "another topic has the name %s; delete it, or choose a new name with --as", u.Name())
}

// mayUndelete checks the new name. pending is the topic, if its deletion has not ended.
func (c *Core) mayUndelete(u *undeletion, pending *topic) undelete.Result {
	name := u.Name()
	tiered := strings.EqualFold(strings.TrimSpace(u.record.Configs["remote.storage.enable"]), "true")
	switch holder := c.cluster.topics[name]; {
	case !c.cfg.DeleteTopics:
		return refusal(kerr.TopicDeletionDisabled, "a topic cannot be undeleted while delete.topic.enable is false")
	case name != u.Topic && u.record.Mirror != nil:
		return refusal(kerr.InvalidRequest, "%s is a mirror's copy, and can only be undeleted under its own name", u.Topic)
	case name != u.Topic && tiered:
		return refusal(kerr.InvalidRequest, "%s has remote segments, which are stored by its name, and can only be undeleted under that name; "+
			"stop its clients, and delete a new topic that has the name", u.Topic)
	case pending != nil && pending == holder:
		return undelete.Result{}
	case holder != nil && holder.beingDeleted && !holder.deletionIneligible, holder == nil && pending != nil && !pending.deletionIneligible:
		return undelete.Result{Pending: true, Message: "waiting for a deletion to end"}
	case holder != nil:
		return nameTaken(u)
	case pending != nil:
		return refusal(kerr.InvalidRequest, "the deletion of %s waits for a replica, so the topic can only be undeleted under that name", pending.name)
	}
	for _, t := range c.cluster.sortedTopics() {
		if strings.ReplaceAll(t.name, ".", "_") == strings.ReplaceAll(name, ".", "_") {
			return refusal(kerr.InvalidTopicException, "the name %s collides with topic %s", name, t.name)
		}
	}
	return undelete.Result{}
}

func (c *Core) beginUndelete(u *undeletion) (undelete.Result, error) {
	name, pending := u.Name(), c.cluster.stillDeleting(u.TopicID)
	if refused := c.mayUndelete(u, pending); refused.Code != 0 || refused.Pending {
		return refused, nil
	}
	r := *u.record.Record
	r.UntilMs = max(r.UntilMs, c.now.Add(min(keptAfterAttempt, c.cfg.DeletedTopicRetention)).UnixMilli())
	var ops []zkstate.Op
	if pending == nil {
		var err error
		if ops, err = c.topicCreation(u); err != nil {
			return undelete.Result{}, err
		}
	}
	if refused, err := c.writeRecord(u, &r, ops...); err != nil || refused.Code != 0 {
		return refused, err
	}
	if u.topic = pending; pending == nil {
		tps, err := c.readTopics([]string{name}, true)
		if u.topic = c.cluster.topics[name]; err != nil || u.topic == nil {
			return refusal(kerr.UnknownServerError, "the znode of topic %s was removed meanwhile", name), err
		}
		u.topic.queuedForDeletion, u.topic.beingDeleted, u.topic.deletionStarted = true, true, true
		for _, replica := range c.cluster.replicasOf(tps) {
			c.cluster.partition(replica.TopicPartition).replicas[replica.broker] = deletionSuccessful
		}
	}
	u.topic.undeletion = u
	c.logf(LogInfo, "Undeleting topic %s (id %s) as %s", u.Topic, u.TopicID, name)
	c.beginAttempt(u, phaseNotes)
	return undelete.Result{}, nil
}

// topicCreation returns the operations that create the topic as one that is being deleted.
func (c *Core) topicCreation(u *undeletion) ([]zkstate.Op, error) {
	name := u.Name()
	node := zkstate.TopicAssignment{Version: topicNodeVersion, ID: u.id, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	for _, id := range sortedKeys(u.record.Partitions) {
		node.Partitions[id] = zkstate.ReplicaAssignment{Replicas: u.record.Partitions[id].Replicas}
	}
	config := zkstate.EntityConfig{}
	maps.Copy(config, u.record.Configs)
	ops := []zkstate.Op{zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, name), config.Encode()), zkstate.Create(zkstate.DeleteTopicPath(name), nil)}
	if u.record.Mirror != nil {
		ops = append(ops, zkstate.Create(mirrors.TopicPath(name), u.record.Mirror))
	}
	for i, op := range ops { // a failed creation or deletion may have left one of these
		found, err := c.read(zkstate.Exists(op.Path))
		if err != nil {
			return nil, err
		}
		if found[0].Err == nil {
			ops[i] = zkstate.Set(op.Path, op.Data, found[0].Stat.Version)
		}
	}
	return append(ops, zkstate.Create(zkstate.TopicPath(name), node.Encode())), nil
}

func (c *Core) liveEpochs() map[int32]int64 {
	epochs := map[int32]int64{}
	for _, id := range c.cluster.registered() {
		epochs[id] = c.cluster.brokers[id].epoch
	}
	return epochs
}

func (c *Core) beginAttempt(u *undeletion, phase undeletionPhase) {
	u.brokers, u.awaited, u.logs = c.liveEpochs(), map[int64]int32{}, map[int32]map[int32]undelete.Log{}
	u.phase, u.phaseSince, u.progressAt, u.disturbed, u.failure, u.result = phase, c.now, c.now, false, "", undelete.Result{}
}

func (c *Core) sendStep(u *undeletion, id int32, step undelete.Step) {
	c.cluster.deleted.serial++
	serial, epoch := c.cluster.deleted.serial, c.cluster.brokers[id].epoch
	step.Topic, step.TopicID, step.Deletion = u.Name(), topicref.TopicID(u.id), u.record.DeletedMs
	req := &kmsg.StopReplicaRequest{
		Version: c.cfg.IBP.requestVersion(stopReplicaVersions), ControllerID: c.cfg.BrokerID, ControllerEpoch: c.cluster.epoch, BrokerEpoch: epoch,
	}
	undelete.Attach(&req.UnknownTags, undelete.Control{Serial: serial, Step: &step})
	u.awaited[serial] = id
	c.emit(Send{BrokerID: id, BrokerEpoch: epoch, Request: req})
}

// stepAnswered handles a response to a step. Kafka's has no report: it has kept nothing.
func (c *Core) stepAnswered(id int32, req *kmsg.StopReplicaRequest, resp *kmsg.StopReplicaResponse) error {
	control, _ := undelete.Read[undelete.Control](&req.UnknownTags)
	report, _ := undelete.Read[undelete.Report](&resp.UnknownTags)
	for _, key := range sortedKeys(c.cluster.deleted.running) {
		u := c.cluster.deleted.running[key]
		if _, awaited := u.awaited[control.Serial]; !awaited || control.Step == nil {
			continue
		}
		delete(u.awaited, control.Serial)
		if u.progressAt = c.now; resp.ErrorCode != 0 {
			report.Error = kerr.ErrorForCode(resp.ErrorCode).Error()
		}
		if report.Error != "" {
			u.failure = fmt.Sprintf("broker %d failed in %s: %s", id, u.phase, report.Error)
		}
		for _, l := range report.Logs {
			if u.topic == nil {
				break
			}
			if u.logs[l.Partition] == nil {
				u.logs[l.Partition] = map[int32]undelete.Log{}
			}
			l.Whole = l.Whole && !slices.Contains(u.topic.doubted, id)
			u.logs[l.Partition][id] = l
		}
		for _, group := range report.Groups {
			delete(u.groups, string(group))
		}
		if len(u.awaited) == 0 && (u.phase != phaseOffsets || len(u.groups) == 0) {
			return c.advanceUndeletions()
		}
	}
	return nil
}

func (c *Core) advanceUndeletions() error {
	for _, key := range sortedKeys(c.cluster.deleted.running) {
		if err := c.advance(c.cluster.deleted.running[key]); err != nil {
			return err
		}
	}
	if len(c.cluster.deleted.running) > 0 {
		c.emit(SetTimer{ID: timerUndeletion, After: undeletionTick})
	}
	return nil
}

func (c *Core) advance(u *undeletion) error {
	changed, silent := !maps.Equal(u.brokers, c.liveEpochs()), c.now.Sub(u.progressAt) > undeletionPatience
	switch {
	case u.phase == phasePurge && (len(u.awaited) == 0 || changed || silent):
		return c.endPurge(u)
	case u.phase == phasePurge:
		return nil
	case c.cluster.topics[u.Name()] != u.topic:
		return c.giveUp(u, refusal(kerr.UnknownServerError, "the znode of topic %s was removed meanwhile", u.Name()))
	case changed || u.disturbed: // a broker that has restarted may have lost what it reported
		c.beginAttempt(u, phaseNotes)
	case u.failure != "":
		return c.giveUp(u, refusal(kerr.KafkaStorageError, "%s", u.failure))
	case silent:
		return c.giveUp(u, refusal(kerr.RequestTimedOut, "brokers did not respond in %s: %s", u.phase, joinIDs(u.silentBrokers())))
	case len(u.awaited) > 0:
		return nil
	}
	switch u.phase {
	case phaseNotes:
		return c.restoreLogs(u)
	case phaseLogs:
		return c.endTransactions(u)
	case phaseMarkers:
		c.restoreOffsets(u)
		return nil
	}
	if len(u.groups) > 0 && c.now.Sub(u.phaseSince) < coordinatorPatience {
		c.restoreOffsets(u)
		return nil
	}
	return c.completeUndelete(u)
}

func (u *undeletion) silentBrokers() (ids []int32) {
	for _, serial := range sortedKeys(u.awaited) {
		ids = append(ids, u.awaited[serial])
	}
	return distinct(ids)
}

func (c *Core) restoreLogs(u *undeletion) error {
	_, notes, err := c.readChildren(undelete.Path(u.TopicID))
	if err != nil {
		return err
	}
	u.notes, u.unsaved = mergeNotes(notes, u.record.OffsetsPartitions)
	if u.unsaved > 0 && c.now.Sub(time.UnixMilli(u.record.DeletedMs)).Abs() < coordinatorPatience {
		return nil
	}
	u.phase = phaseLogs
	for _, id := range sortedKeys(u.brokers) {
		var partitions []int32
		for _, p := range u.topic.partitionsInOrder() {
			if slices.Contains(p.assignment.replicas, id) {
				partitions, p.replicas[id] = append(partitions, p.id), offlineReplica // to be deleted again
			}
		}
		c.sendStep(u, id, undelete.Step{}) // every broker's undelete.Fence needs a step
		for some := range slices.Chunk(partitions, logsPerStep) {
			c.sendStep(u, id, undelete.Step{Restore: some})
		}
	}
	return nil
}

func (c *Core) endTransactions(u *undeletion) error {
	var losses, undecided []string
	r := *u.record.Record
	r.Partitions, u.plan = maps.Clone(r.Partitions), nil
	markers := map[int32][]undelete.Markers{}
	for _, p := range u.topic.partitionsInOrder() {
		saved, logs := r.Partitions[p.id], u.logs[p.id]
		if saved.Replicas = p.assignment.replicas; p.leadership != nil {
			saved.LeaderEpoch = max(saved.LeaderEpoch, p.leadership.leaderEpoch)
		}
		if r.Mirror != nil { // the source ends its transactions
			for _, b := range sortedKeys(logs) {
				l := logs[b]
				l.Open = nil
				logs[b] = l
			}
		}
		plan := planReturn(p.id, saved, logs, sortedKeys(u.brokers), u.notes.Outcomes, u.Command)
		if plan.loss != "" {
			losses = append(losses, fmt.Sprintf("partition %d %s", p.id, plan.loss))
		}
		for _, producer := range plan.undecided {
			undecided = append(undecided, fmt.Sprintf("producer id %d in partition %d", producer, p.id))
		}
		if plan.needsMarkers() {
			markers[plan.ISR[0]] = append(markers[plan.ISR[0]], undelete.Markers{
				Partition: p.id, LeaderEpoch: plan.leaderEpoch, Commit: plan.commit, ResetProducers: plan.reset,
			})
			saved.LeaderEpoch = plan.leaderEpoch
		}
		r.Partitions[p.id], u.plan = saved, append(u.plan, plan)
	}
	switch {
	case len(losses) > 0 && !u.AcceptLoss:
		return c.giveUp(u, refusal(kerr.ReplicaNotAvailable, "%s. With --accept-loss the topic comes back with what is there", abbreviateList(losses)))
	case len(undecided) > 0:
		return c.giveUp(u, refusal(kerr.InvalidTxnState, "transactions were open at the deletion, and no outcome is recorded: %s. Try again when they have "+
			"ended or timed out, or decide with --open-transactions abort or commit", abbreviateList(undecided)))
	case len(losses) > 0:
		u.result.Incomplete = append(u.result.Incomplete, abbreviateList(losses))
	}
	if len(markers) > 0 { // another attempt must not write other markers in the same leader epoch
		if refused, err := c.writeRecord(u, &r); err != nil {
			return err
		} else if refused.Code != 0 {
			return c.giveUp(u, refused)
		}
	}
	u.phase = phaseMarkers
	for _, id := range sortedKeys(markers) {
		for some := range slices.Chunk(markers[id], logsPerStep) {
			c.sendStep(u, id, undelete.Step{Markers: some})
		}
	}
	if len(markers) == 0 {
		return c.advance(u)
	}
	return nil
}

// restoreOffsets sends every broker the offsets that are not committed yet.
func (c *Core) restoreOffsets(u *undeletion) {
	first := u.phase != phaseOffsets
	if first {
		u.phase, u.phaseSince, u.groups = phaseOffsets, c.now, map[string]bool{}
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
	for _, id := range sortedKeys(u.brokers) {
		c.sendStep(u, id, undelete.Step{Offsets: offsets})
	}
}

func (c *Core) completeUndelete(u *undeletion) error {
	name := u.Name()
	if err := c.deleteDescendants(zkstate.TopicPath(name)); err != nil {
		return err
	}
	levels := [3][]zkstate.Op{{zkstate.Create(zkstate.TopicPartitionsPath(name), nil)}}
	for _, p := range u.plan {
		state := leadership{leader: noLeader, leaderEpoch: p.leaderEpoch, isr: p.ISR, controllerEpoch: c.cluster.epoch}
		levels[1] = append(levels[1], zkstate.Create(zkstate.TopicPartitionPath(name, p.Partition), nil))
		levels[2] = append(levels[2], zkstate.Create(zkstate.PartitionStatePath(name, p.Partition), encodeState(state)))
		u.result.Partitions = append(u.result.Partitions, p.Restored)
	}
	for _, p := range u.topic.partitionsInOrder() {
		p.leadership = nil // of the znodes that were just removed
	}
	for _, ops := range levels {
		results, err := c.write(ops...)
		if err != nil {
			return err
		}
		for i, r := range results {
			if r.Err != nil {
				return c.giveUp(u, refusal(kerr.UnknownServerError, "cannot write %s: %v", ops[i].Path, r.Err))
			}
		}
	}
	// A broker that has restarted before the states were written would pass as a trusted ISR member.
	var ids []string
	for _, id := range sortedKeys(u.brokers) {
		ids = append(ids, fmt.Sprint(id))
	}
	registered, err := c.readBrokers(ids)
	if err != nil {
		return err
	}
	if !maps.EqualFunc(u.brokers, registered, func(epoch int64, b *broker) bool { return epoch == b.epoch }) {
		c.beginAttempt(u, phaseNotes)
		return nil
	}
	r := *u.record.Record
	r.Undeleted = true
	if refused, err := c.writeRecord(u, &r, zkstate.Delete(zkstate.DeleteTopicPath(name), zkstate.AnyVersion)); err != nil {
		return err
	} else if refused.Code != 0 {
		return c.giveUp(u, refused)
	}
	if u.unsaved > 0 {
		u.result.Incomplete = append(u.result.Incomplete, fmt.Sprintf("groups may lack their offsets: the coordinators of %d of the %d partitions of %s "+
			"saved none, as when they are down or on Apache Kafka", u.unsaved, u.record.OffsetsPartitions, offsetsTopic))
	}
	if u.result.Groups -= len(u.groups); len(u.groups) > 0 {
		u.result.Incomplete = append(u.result.Incomplete, "groups whose coordinator did not take their offsets: "+abbreviateList(sortedKeys(u.groups)))
	}
	c.endCommand(u, u.result)
	c.logf(LogInfo, "Undeleted topic %s (id %s) as %s", u.Topic, u.TopicID, name)
	c.cluster.removeTopic(name)
	if err := c.topicsChanged(); err != nil {
		return err
	}
	return c.expireDeletedTopics()
}

// giveUp lets the deletion continue.
func (c *Core) giveUp(u *undeletion, why undelete.Result) error {
	c.logf(LogWarn, "Topic %s was not undeleted: %s", u.Topic, why.Message)
	c.endCommand(u, why)
	u.topic.undeletion, u.topic.deletionIneligible = nil, false
	if c.cluster.topics[u.Name()] != u.topic {
		return nil
	}
	return c.beginDeletion([]string{u.Name()})
}

func (c *Core) endPurge(u *undeletion) error {
	var left []int32
	for _, id := range sortedKeys(u.record.Partitions) {
		left = append(left, without(u.record.Partitions[id].Replicas, sortedKeys(u.brokers))...)
	}
	if left = distinct(append(left, u.silentBrokers()...)); len(left) > 0 {
		u.result.Incomplete = append(u.result.Incomplete, "brokers that did not respond delete their logs later: "+joinIDs(left))
	}
	if u.failure != "" {
		u.result.Incomplete = append(u.result.Incomplete, u.failure)
	}
	c.endCommand(u, u.result)
	return c.expireDeletedTopics()
}

func (c *Core) endCommand(u *undeletion, result undelete.Result) {
	state := &c.cluster.deleted
	state.serial++ // a step that arrives after the next requests is late
	delete(state.running, u.ID)
	state.results = append(state.results[max(0, len(state.results)+1-maxFinishedResult):], finishedCommand{u.Command, result})
}
