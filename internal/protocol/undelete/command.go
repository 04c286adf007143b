package undelete

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"sync"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
)

// The verbs of a Command.
const (
	List     = "list"
	Undelete = "undelete"
	Purge    = "purge"
)

// The values of Command.OpenTransactions.
const (
	Abort  = "abort"
	Commit = "commit"
)

// Command is a tool's request to the controller. The tool repeats it while Result.Pending is set.
type Command struct {
	Verb string `json:"verb"`
	// ID is chosen by the tool, and tells a repetition from a new attempt.
	ID      string `json:"id,omitempty"`
	Topic   string `json:"topic,omitempty"`
	TopicID string `json:"topic_id,omitempty"`
	As      string `json:"as,omitempty"` // the new name; empty: Topic
	// AcceptLoss allows partitions that may lack committed records.
	AcceptLoss bool `json:"accept_loss,omitempty"`
	// OpenTransactions ends the transactions whose outcome is not known. Empty refuses them.
	OpenTransactions string `json:"open_transactions,omitempty"`
	// WiderAccess accepts that a principal may read the topic, and could not at its deletion.
	WiderAccess bool `json:"wider_access,omitempty"`
}

// Name returns the name that the topic gets.
func (c *Command) Name() string {
	if c.As != "" {
		return c.As
	}
	return c.Topic
}

// Check validates a command.
func (c *Command) Check() error {
	switch {
	case c.Verb == List:
		return nil
	case c.Verb != Undelete && c.Verb != Purge:
		return fmt.Errorf("unknown verb %q", c.Verb)
	case c.ID == "" || len(c.ID) > 64 || c.TopicID == "":
		return errors.New("a command needs a topic id, and an id of at most 64 bytes")
	case c.OpenTransactions != "" && c.OpenTransactions != Abort && c.OpenTransactions != Commit:
		return fmt.Errorf("open transactions can be ended with abort or commit, not with %q", c.OpenTransactions)
	case c.Name() != c.Topic && topicref.OfBrokers(c.As):
		return fmt.Errorf("%s is an internal topic, so no other topic can get that name", c.As)
	}
	return cmp.Or(checkName(c.Topic), checkName(c.Name()))
}

var legalName = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`)
})

func checkName(name string) error {
	if !legalName().MatchString(name) || name == "." || name == ".." {
		return fmt.Errorf("%q is not a topic name: it needs 1 to 249 ASCII letters, digits, '.', '_' and '-'", name)
	}
	return nil
}

// Result is the response to a Command.
type Result struct {
	Code    int16  `json:"code"` // a Kafka error code
	Message string `json:"message,omitempty"`
	Pending bool   `json:"pending,omitempty"` // Message says for what

	Topics []Deleted `json:"topics,omitempty"` // of List, the oldest first
	// KeepsNone, of List, means that the controller's configs turn the keeping off.
	KeepsNone bool `json:"keeps_none,omitempty"`
	// Policy is set by a List with a TopicID, for a client that may alter the cluster.
	Policy *acl.ReportedPolicy `json:"policy,omitempty"`

	Partitions []Restored `json:"partitions,omitempty"`
	Groups     int        `json:"groups,omitempty"` // whose offsets were restored
	// Incomplete says what an undelete has not restored, or a purge has not erased.
	Incomplete []string `json:"incomplete,omitempty"`
	// Detached means that a mirror's copy has come back as an ordinary topic.
	Detached bool `json:"detached,omitempty"`
	// Saved is for the tool's comparison.
	Saved *Saved `json:"saved,omitempty"`
}

// Saved is what an undeleted topic had. Its offsets are by partition, and -1 if unknown.
type Saved struct {
	Configs map[string]string          `json:"configs,omitempty"` // the overrides
	Starts  map[int32]int64            `json:"start_offsets,omitempty"`
	Groups  map[string]map[int32]int64 `json:"groups,omitempty"`
}

// Deleted describes a deleted topic that is kept.
type Deleted struct {
	Topic      string `json:"topic"`
	TopicID    string `json:"topic_id"`
	Partitions int    `json:"partitions"`
	DeletedMs  int64  `json:"deleted_ms"`
	UntilMs    int64  `json:"until_ms"`
	// Down lists the brokers with replicas that are not registered.
	Down []int32 `json:"brokers_down,omitempty"`
	// ACLs is Record.ACLs. It is set by a List with a TopicID, for a client that may describe the cluster.
	ACLs []acl.Entry `json:"acls,omitzero"`
}

// Restored describes a partition that is back.
type Restored struct {
	Partition int32   `json:"partition"`
	ISR       []int32 `json:"isr"`
	End       int64   `json:"log_end_offset"`
	Committed int     `json:"committed_transactions"`
	Aborted   int     `json:"aborted_transactions"`
}

// KeptLogs is what one broker keeps of deleted topics.
type KeptLogs struct {
	Topics []KeptTopic `json:"kept_topics"` // never nil
	// ShortDirs lists the log directories that have too little free space to keep a log.
	ShortDirs []string `json:"short_dirs,omitempty"`
	// Limits has the log directories that do not keep logs of every size, with the bytes that they keep.
	Limits map[string]int64 `json:"limits,omitempty"`
}

// KeptTopic is the logs of one topic id in one log directory.
type KeptTopic struct {
	Topic      string  `json:"topic"`
	TopicID    string  `json:"topic_id"`
	Dir        string  `json:"log_dir"`
	Partitions []int32 `json:"partitions"`
	Bytes      int64   `json:"bytes"`
}
