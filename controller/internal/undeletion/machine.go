// Package undeletion keeps deleted topics for a while, and undeletes or purges them.
//
// An undelete cancels a deletion that has not ended; if it has ended, the topic's znodes are first
// created again, together with a deletion request. Then:
//
//  1. The brokers load their kept logs under the topic's name, and report them.
//  2. The logs that are going to lead get the markers of their open transactions.
//  3. The group coordinators commit the saved offsets.
//  4. The controller writes the partitions' states, and removes the deletion request.
//
// So the name is taken from the start, clients see the topic only when it is complete, and after a
// refusal or a failover the deletion simply continues and keeps everything again.
package undeletion

import (
	"time"

	"barnabas/controller/internal/zkio"
	"barnabas/internal/base/clusterclock"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
)

// Cluster is what a Machine needs of the controller's state.
type Cluster interface {
	BrokerEpochs() map[int32]int64 // of the live brokers
	TopicNames() []string
	NameOf(topicref.TopicID) string
	Topic(name string) Topic // the zero value if there is none
	Partitions(name string) map[int32]undelete.Partition
	// MarkRestored makes a deletion that continues delete a broker's replicas again.
	MarkRestored(name string, broker int32)
	// ForgetStates says that the state znodes of a topic's partitions were removed.
	ForgetStates(name string)
}

// Topic is a topic that has a znode.
type Topic struct {
	Name   string
	ID     topicref.TopicID
	Czxid  int64
	Mirror *mirrorstate.Topic
	// Its deletion is requested; no reassignment delays it; the brokers were told; it is paused.
	Queued, Deleting, Started, Paused bool
	Doubted                           []int32 // the brokers whose logs may have been created after the deletion
}

func (t Topic) exists() bool   { return t.Name != "" }
func (t Topic) inUse() bool    { return t.exists() && !t.Deleting }
func (t Topic) goneSoon() bool { return t.Deleting && !t.Paused }

// Config has a Machine's configs, its clock and its outputs. No output calls back into the Machine.
type Config struct {
	Enabled         bool
	DeleteTopics    bool          // delete.topic.enable
	Retention       time.Duration // unless it is positive, no further topic is kept
	ControllerEpoch int32
	// TopicACLs returns the ACLs that apply to a topic, or nil without an authorizer. It may be nil.
	TopicACLs func(topic string) []acl.Entry

	Now          func() time.Time
	Clock        *clusterclock.Clock // corrects Now for the records; may be nil
	Send         func(broker int32, step undelete.Control)
	ExpireAfter  func(time.Duration) // sets the timer that calls Expire
	Infof, Warnf func(format string, args ...any)
}

// Machine is the state machine of one controller epoch. Its methods run within the controller's
// procedures, and return only the errors that end those.
type Machine struct {
	cfg     Config
	cluster Cluster
	zk      *zkio.Conn

	records      map[string]*deletedTopic // by topic id
	running      map[string]*run          // by command id
	results      []finishedCommand        // the last ones
	ended        []Ended                  // what Advance returns next
	serial       int64                    // see undelete.LateRequestFilter
	nextExpiryMs int64                    // the time that the timer is set for, or math.MaxInt64
}

// Ended is an undelete that no longer holds up the deletion of its topic.
type Ended struct {
	Topic    string
	Restored bool // the deletion is cancelled, and the topic has to be read again
}

// New returns a Machine without records; see Load.
func New(cfg Config, cluster Cluster, zk *zkio.Conn) *Machine {
	return &Machine{cfg: cfg, cluster: cluster, zk: zk, records: map[string]*deletedTopic{}, running: map[string]*run{}}
}

func (m *Machine) topicWithID(id string) Topic {
	parsed, _ := zkstate.ParseTopicID(id)
	return m.cluster.Topic(m.cluster.NameOf(parsed))
}
