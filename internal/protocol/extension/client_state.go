package extension

import (
	"regexp"
	"time"
)

// StateKind is a kind of state that clients create in a broker's memory.
type StateKind string

// The kinds. The bytes of Groups include the committed offsets.
const (
	ProducerIDs      StateKind = "producer_ids"
	TransactionalIDs StateKind = "transactional_ids"
	Groups           StateKind = "groups"
	Members          StateKind = "members"
	Sessions         StateKind = "sessions"
	Connections      StateKind = "connections"
)

// LimitLevel says how near a broker is to a limit. The empty level is far from the limit.
type LimitLevel string

// The levels.
const (
	LimitLarge   LimitLevel = "large"   // the state of clients takes much of the memory, and does not grow
	LimitGrowing LimitLevel = "growing" // at its present rate, a kind of state will reach the limit soon
	LimitNear    LimitLevel = "near"    // little is left, whether or not anything grows
)

// Warns reports whether the level needs an operator's attention.
func (l LimitLevel) Warns() bool { return l == LimitGrowing || l == LimitNear }

// ClientState is what clients hold on one broker, and how near that brings the broker to its limits.
type ClientState struct {
	Kinds       []StateAmount `json:"kinds"` // empty until the broker has measured them
	Memory      MemoryUse     `json:"memory"`
	Connections ConnectionUse `json:"connections"`

	// The broker's values of the configs that the remedies change.
	ProducerIDExpirationMs int64  `json:"producer_id_expiration_ms"`
	IPOverrides            string `json:"max_connections_per_ip_overrides,omitempty"`
}

// Amount returns the entry of a kind, which has only the kind if the broker has not reported it.
func (s *ClientState) Amount(kind StateKind) StateAmount {
	for _, a := range s.Kinds {
		if a.Kind == kind {
			return a
		}
	}
	return StateAmount{Kind: kind}
}

// StateAmount is the size of one kind of state.
type StateAmount struct {
	Kind    StateKind `json:"kind"`
	Count   int64     `json:"count"`
	Bytes   int64     `json:"bytes"`             // estimated
	Creator *Creator  `json:"creator,omitempty"` // nil if no client stands out
}

// MemoryUse compares a broker's live memory with its limit.
type MemoryUse struct {
	Live  int64 `json:"live"`
	Limit int64 `json:"limit"` // 0: unknown
	// OfMachine means that the process has no limit, and that Limit is half the machine's memory.
	OfMachine bool `json:"of_machine,omitempty"`

	Level    LimitLevel `json:"level,omitempty"`
	Kind     StateKind  `json:"kind,omitempty"`       // with Level: the largest kind that grows, or else the largest
	FullInMs int64      `json:"full_in_ms,omitempty"` // estimated; 0 unless Kind grows
}

// ConnectionLimit is a number of connections at which a broker stops accepting.
type ConnectionLimit struct {
	Limit    int    `json:"limit"`              // 0: there is no limit
	Listener string `json:"listener,omitempty"` // empty for the limit of all listeners together
	// OfOpenFiles means that the limit follows from the open file limit, not from max.connections.
	OfOpenFiles bool `json:"of_open_files,omitempty"`
}

// ConnectionUse is the connection limit that a broker is nearest to.
type ConnectionUse struct {
	ConnectionLimit
	Open  int        `json:"open"` // the connections that count for the limit
	Level LimitLevel `json:"level,omitempty"`
}

// ConnectionsFull is what a broker at its connection limit publishes in ZooKeeper, since tools cannot
// connect to ask. It has no counts, so that it rarely changes.
type ConnectionsFull struct {
	ConnectionLimit
	Holder string `json:"holder,omitempty"` // the Creator.Name of the connections
}

// Creator is the application that has lately created most of a kind of state. For connections, it is
// the application that holds most of the open ones.
type Creator struct {
	ClientKey        // of the newest creation
	IDs       string `json:"client_ids,omitempty"` // an IDPattern, if it uses several client ids
	ManyHosts bool   `json:"many_hosts,omitempty"`

	Count int64 `json:"count"`
	First Age   `json:"first"`
	Last  Age   `json:"last"`

	// Prefix is how most names of the groups or transactional ids begin, and Example is one such name.
	Prefix  string `json:"prefix,omitempty"`
	Example string `json:"example,omitempty"`
}

// PerSecond returns the rate between the first and the last creation.
func (c *Creator) PerSecond() float64 {
	return float64(c.Count) / max((c.First-c.Last).Duration(), time.Second).Seconds()
}

// StandsOut reports whether the application has created enough to be named for that many entries. After
// a restart, the few entries of an ordinary client say nothing about the millions that were loaded.
func (c *Creator) StandsOut(entries int64) bool {
	const (
		leastCount = 100
		// A leak that takes a week to fill a broker creates more than a 500th in an hour.
		leastPart = 500
	)
	return c.Count >= leastCount && c.Count*leastPart >= entries
}

// numbered matches the parts of an id that differ between instances: counters and UUIDs.
var numbered = regexp.MustCompile(`[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}|[0-9a-fA-F]*[0-9][0-9a-fA-F]*`)

// IDPattern returns an id with * in place of its counters and UUIDs. An application that creates a
// client for each record gets producer-1, producer-2 and so on, which have the same pattern.
func IDPattern(id string) string { return numbered.ReplaceAllLiteralString(id, "*") }
