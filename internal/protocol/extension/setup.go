package extension

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Setup is what can keep clients from a broker that runs and replicates well.
type Setup struct {
	Listener     string            `json:"listener,omitempty"`   // the one that the request came in on
	Advertised   map[string]string `json:"advertised,omitempty"` // host:port by listener
	Certificates []Certificate     `json:"certificates,omitempty"`
	Uncreatable  []InternalTopic   `json:"uncreatable,omitempty"`
	WrongIDs     []TopicIDMismatch `json:"wrong_topic_ids,omitempty"`
	Lacking      []LackingProtocol `json:"lacking_protocols,omitempty"`

	// OnlyAt is set by a tool that has reached the broker there, but not at its advertised address.
	OnlyAt string `json:"-"`
}

// Certificate is the certificate of a listener's key store that expires first.
type Certificate struct {
	Listener string `json:"listener"`
	Subject  string `json:"subject"`
	FromMs   int64  `json:"not_before"`
	UntilMs  int64  `json:"not_after"`
	// RefusedStore is why the broker does not reload the listener's changed key store or trust store.
	RefusedStore string `json:"refused_store,omitempty"`
}

// Due reports whether the certificate should have been renewed by now. Automatic renewal commonly
// happens 30 days ahead, and for short-lived certificates with a third of their lifetime left.
func (c Certificate) Due(now time.Time) bool {
	const weekMs = 7 * 24 * 3600 * 1000
	noticeMs := int64(4 * weekMs)
	if lifetime := c.UntilMs - c.FromMs; lifetime <= weekMs {
		noticeMs = lifetime / 5
	}
	return c.UntilMs-now.UnixMilli() < noticeMs
}

// InternalTopic is a coordinator's topic that does not exist, and needs more brokers than are alive.
type InternalTopic struct {
	Topic  string `json:"topic"`
	Factor int    `json:"replication_factor"`
	Wanted bool   `json:"wanted,omitempty"` // a client has asked for a coordinator within EpisodeGap
}

// LackingProtocol is a group protocol that this broker has, and others lack.
type LackingProtocol struct {
	Protocol string  `json:"protocol"` // consumer or share
	Brokers  []int32 `json:"brokers"`
	Wanted   bool    `json:"wanted,omitempty"` // a change of a group was refused for it within EpisodeGap
}

// TopicIDMismatch is a replica whose log has another topic id than the controller sends.
type TopicIDMismatch struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Dir         string `json:"dir"`
	InLog       string `json:"in_log"`
	InZooKeeper string `json:"in_zookeeper"`
}

func (m *TopicIDMismatch) Error() string { return m.Unwrap().Error() }

// Unwrap returns the error code for the controller.
func (m *TopicIDMismatch) Unwrap() error { return kerr.InconsistentTopicID }
