package undeletion

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

const (
	// Tick is the longest time between two calls of Advance while a command runs.
	Tick = 200 * time.Millisecond
	// An undelete is given up if no broker has responded for this long.
	brokerPatience = time.Minute
	// The coordinators get this long to save or to take further offsets.
	coordinatorPatience = 5 * time.Second
)

type phase int8

const (
	phaseNotes phase = iota
	phaseLogs
	phaseMarkers
	phaseOffsets
	phasePurge
)

func (p phase) String() string {
	return [...]string{"reading the saved offsets", "loading the logs", "ending open transactions", "restoring group offsets", "erasing the logs"}[p]
}

// run is a running undelete or purge.
type run struct {
	undelete.Command
	id     topicref.TopicID
	record *deletedTopic
	// detaches is set if a mirror's copy comes back as an ordinary topic, as after a failover.
	detaches bool

	phase      phase
	phaseSince time.Time // or, in phaseOffsets, when a group last got its offsets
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
func (m *Machine) writeRecord(u *run, r *undelete.Record, with ...zkstate.Op) (refused undelete.Result, _ error) {
	path := undelete.Path(u.TopicID)
	found, err := m.zk.Read(zkstate.Exists(path))
	if err != nil {
		return refused, err
	}
	for version := found[0].Stat.Version; ; {
		err = m.zk.Multi(append(slices.Clone(with), zkstate.Set(path, r.Encode(), version))...)
		if !errors.Is(err, zkstate.ErrConnectionLoss) {
			break
		}
		if err = m.zk.Sync(); err != nil {
			return refused, err
		}
		if found, err = m.zk.Read(zkstate.Exists(path)); err != nil || found[0].Err == nil && found[0].Stat.Version != version {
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

func (m *Machine) beginAttempt(u *run, phase phase) {
	u.brokers, u.awaited, u.logs = m.cluster.BrokerEpochs(), map[int64]int32{}, map[int32]map[int32]undelete.Log{}
	u.notes = savedNotes{}
	u.phase, u.phaseSince, u.progressAt, u.disturbed, u.failure, u.result = phase, m.cfg.Now(), m.cfg.Now(), false, "", undelete.Result{}
}

func (m *Machine) sendStep(u *run, id int32, step undelete.Step) {
	m.serial++
	step.Topic, step.TopicID, step.Deletion = u.Name(), u.id, u.record.DeletedMs
	u.awaited[m.serial] = id
	m.cfg.Send(id, undelete.Control{Serial: m.serial, Step: &step})
}

// StepAnswered handles a response to a step, and reports whether Advance is due. Kafka's response has
// no report: it has kept nothing.
func (m *Machine) StepAnswered(id int32, req *kmsg.StopReplicaRequest, resp *kmsg.StopReplicaResponse) (due bool) {
	control, _ := undelete.Read[undelete.Control](&req.UnknownTags)
	report, _ := undelete.Read[undelete.Report](&resp.UnknownTags)
	u := m.find(func(u *run) bool { _, awaited := u.awaited[control.Serial]; return awaited })
	if u == nil || control.Step == nil {
		return false
	}
	delete(u.awaited, control.Serial)
	if u.progressAt = m.cfg.Now(); resp.ErrorCode != 0 {
		report.Error = kerr.ErrorForCode(resp.ErrorCode).Error()
	}
	if report.Error != "" {
		u.failure = fmt.Sprintf("broker %d failed in %s: %s", id, u.phase, report.Error)
	}
	for _, l := range report.Logs {
		if u.logs[l.Partition] == nil {
			u.logs[l.Partition] = map[int32]undelete.Log{}
		}
		l.Whole = l.Whole && !slices.Contains(m.cluster.Topic(u.Name()).Doubted, id)
		u.logs[l.Partition][id] = l
	}
	for _, group := range report.Groups {
		if u.groups[string(group)] {
			delete(u.groups, string(group))
			u.phaseSince = m.cfg.Now()
		}
	}
	return len(u.awaited) == 0 && (u.phase != phaseOffsets || len(u.groups) == 0)
}

func (m *Machine) undeleteOf(id topicref.TopicID) *run {
	return m.find(func(u *run) bool { return u.id == id && u.phase != phasePurge })
}

// Holds reports whether an undelete holds up the deletion of a topic.
func (m *Machine) Holds(id topicref.TopicID) bool { return m.undeleteOf(id) != nil }

// DeletionAnnounced says that UpdateMetadata tells the brokers of a topic's deletion.
func (m *Machine) DeletionAnnounced(id topicref.TopicID) {
	if u := m.undeleteOf(id); u != nil {
		u.disturbed = true
	}
}

// Advance moves the running commands on. While more is set, it has to be called again within Tick.
func (m *Machine) Advance() (ended []Ended, more bool, _ error) {
	for _, key := range lists.SortedKeys(m.running) {
		if err := m.advance(m.running[key]); err != nil {
			return nil, false, err
		}
	}
	ended, m.ended = m.ended, nil
	return ended, len(m.running) > 0, nil
}

// hasTopic reports whether the topic that an undelete has reserved still exists.
func (m *Machine) hasTopic(u *run) bool {
	t := m.cluster.Topic(u.Name())
	return t.ID == u.id && t.Deleting
}

func (m *Machine) advance(u *run) error {
	changed, silent := !maps.Equal(u.brokers, m.cluster.BrokerEpochs()), m.cfg.Now().Sub(u.progressAt) > brokerPatience
	responsesToCome := len(u.awaited) > 0 && !changed && !silent
	switch {
	case u.phase == phasePurge && !responsesToCome:
		return m.endPurge(u)
	case u.phase == phasePurge:
		return nil
	case !m.hasTopic(u):
		return m.giveUp(u, refusal(kerr.UnknownServerError, "the znode of topic %s was removed meanwhile", u.Name()))
	case changed || u.disturbed: // a broker that has restarted may have lost what it reported
		m.beginAttempt(u, phaseNotes)
	case u.failure != "":
		return m.giveUp(u, refusal(kerr.KafkaStorageError, "%s", u.failure))
	case silent:
		return m.giveUp(u, refusal(kerr.RequestTimedOut, "brokers did not respond in %s: %s", u.phase, lists.Join(u.silentBrokers())))
	case len(u.awaited) > 0:
		return nil
	}
	switch u.phase {
	case phaseNotes:
		return m.restoreLogs(u)
	case phaseLogs:
		return m.endTransactions(u)
	case phaseMarkers:
		m.restoreOffsets(u)
		return nil
	}
	if len(u.groups) > 0 && m.cfg.Now().Sub(u.phaseSince) < coordinatorPatience {
		m.restoreOffsets(u)
		return nil
	}
	return m.completeUndelete(u)
}

func (u *run) silentBrokers() (ids []int32) {
	for _, serial := range lists.SortedKeys(u.awaited) {
		ids = append(ids, u.awaited[serial])
	}
	return lists.Distinct(ids)
}

// giveUp lets the deletion continue.
func (m *Machine) giveUp(u *run, why undelete.Result) error {
	m.cfg.Warnf("Topic %s was not undeleted: %s", u.Topic, why.Message)
	m.endCommand(u, why)
	if m.hasTopic(u) {
		m.ended = append(m.ended, Ended{Topic: u.Name()})
	}
	return nil
}
