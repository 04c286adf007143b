package controller

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/undelete"
	"barnabas/zkstate"
)

// This file runs an undelete: it sends the brokers their steps, and moves from phase to phase. An
// undelete cancels a deletion that has not ended; if it has ended, the topic's znodes are first
// created again, together with a deletion request. Then:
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
	// detaches is set if a mirror's copy comes back as an ordinary topic, as after a failover.
	detaches bool

	phase      undeletionPhase
	phaseSince time.Time
	progressAt time.Time
	brokers    map[int32]int64 // the live brokers and their epochs when the attempt began
	awaited    map[int64]int32 // the brokers that have not responded, by the serial of the step
	// disturbed is set when the brokers are told of the deletion again, and so remove the offsets.
	disturbed bool
	failure   string

	notes  savedNotes
	logs   map[int32]map[int32]undelete.Log // by partition and broker
	plan   []returning
	groups map[string]bool // the groups that lack their offsets
	result undelete.Result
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
