package extension

import (
	"errors"
	"fmt"
)

// Losses lists the known and possible losses of committed records that no operator has cleared.
type Losses struct {
	Topics []TopicLosses `json:"losses"` // by name; not nil
	// More counts the topics that are left out for lack of space.
	More int `json:"more_topics,omitempty"`
	// Error says why ZooKeeper could not be read.
	Error string `json:"error,omitempty"`
}

// TopicLosses is the losses of one topic, the oldest first.
type TopicLosses struct {
	Topic   string `json:"topic"`
	Version int32  `json:"version"` // changes with each further loss
	Losses  []Loss `json:"elections"`
	More    int    `json:"more,omitempty"` // later losses that are only counted
}

// LossCause says how a replica became the leader without proof that it has all committed records.
type LossCause string

// The values of LossCause.
const (
	LossUnclean  LossCause = "unclean"  // an operator or a config allowed an unclean election
	LossTimed    LossCause = "timed"    // the wait for absent replicas ended
	LossCompared LossCause = "compared" // all logs were compared, and every ISR member was in doubt
	LossShortLog LossCause = "short"    // the leader's log ends below its own checkpoints
	LossEmptied  LossCause = "emptied"  // the only replica has come back without its log
	LossRecovery LossCause = "recovery" // `barnabas recover zookeeper` chose the log
)

// Loss is a leader that lacks committed records, or may.
type Loss struct {
	Partition   int32     `json:"partition"`
	Time        int64     `json:"time"`
	Cause       LossCause `json:"cause"`
	Leader      int32     `json:"leader"`
	LeaderEpoch int32     `json:"leader_epoch"`
	End         int64     `json:"end"`              // the leader's log end offset; -1 if it is not known
	Committed   int64     `json:"committed"`        // the highest committed offset that a replica knew of, plus 1
	Absent      []int32   `json:"absent,omitempty"` // the replicas whose logs were not compared

	// Expires is set, in milliseconds since 1970, once all replicas were compared and none showed a loss.
	Expires int64 `json:"expires,omitempty"`
	// Awaited are the absent replicas that have not returned yet, while all others showed no loss. They
	// are compared with End and LastEpoch, the leader epoch of the record before it.
	Awaited   []int32 `json:"awaited,omitempty"`
	LastEpoch int32   `json:"last_epoch,omitempty"`
}

// Agreed reports whether all replicas were compared and none showed a loss.
func (l Loss) Agreed() bool { return l.Expires > 0 }

// Known reports whether committed records are certainly gone: those from End to Committed-1.
func (l Loss) Known() bool { return l.End >= 0 && l.Committed > l.End }

func (l Loss) String() string {
	if l.Agreed() {
		return fmt.Sprintf("no replica knew of committed records from offset %d on: broker %d leads from epoch %d", l.End, l.Leader, l.LeaderEpoch)
	}
	text := fmt.Sprintf("records from offset %d on may be lost", l.End)
	if l.Known() {
		text = fmt.Sprintf("offsets %d-%d are lost", l.End, l.Committed-1)
	} else if l.End < 0 {
		text = "records may be lost"
	}
	text += fmt.Sprintf(": broker %d leads from epoch %d ", l.Leader, l.LeaderEpoch)
	switch l.Cause {
	case LossRecovery:
		text += "after barnabas recover"
	case LossUnclean:
		text += "after an unclean election"
	case LossTimed:
		text += "after barnabas.election.wait.ms"
	case LossEmptied:
		text += "with an empty log, since the only replica has lost its files"
	case LossCompared:
		text += "with the most complete log"
	default:
		text += "with a short log"
	}
	for i, id := range l.Absent {
		if i == 0 {
			text += fmt.Sprint(", without broker ", id)
		} else {
			text += fmt.Sprint(" and ", id)
		}
	}
	return text
}

// ClearLosses clears the losses of a topic, unless it has had another since the given version.
type ClearLosses struct {
	Topic   string `json:"topic"`
	Version int32  `json:"version"`
}

func (c *ClearLosses) check() error {
	if c.Topic == "" || c.Version < 0 {
		return errors.New("clearing losses needs a topic, and a version that is not negative")
	}
	return Scope{Topic: c.Topic}.check()
}
