package extension

import "errors"

// The kinds of unreferenced data.
const (
	LocalData  = "local"  // directories in a broker's log directories
	RemoteData = "remote" // objects in the store of tiered storage, which all brokers share
)

// MaxUnreferenced is how many items a broker lists.
const MaxUnreferenced = 10000

// UnreferencedQuery asks for one kind of the data that nothing refers to. A listing may take longer
// than a request, so the client chooses an id and repeats the request until the result is there.
type UnreferencedQuery struct {
	ID   string `json:"id"`
	Kind string `json:"kind"`
	// Quarantines adds the items with InQuarantine. A tool that lacks that field would delete them with all others.
	Quarantines bool `json:"quarantines,omitempty"`
}

// Unreferenced is the response to an UnreferencedQuery.
type Unreferenced struct {
	Items   []UnreferencedItem `json:"unreferenced"` // never nil
	More    int                `json:"more_items,omitempty"`
	Pending bool               `json:"pending,omitempty"`
	Error   string             `json:"error,omitempty"` // why Items may be incomplete
}

// UnreferencedItem is a directory, or objects of one partition, that a broker keeps because no
// deletion of them is recorded.
type UnreferencedItem struct {
	Name      string `json:"name"` // a path, or the beginning of the objects' keys
	Topic     string `json:"topic"`
	TopicID   string `json:"topic_id,omitempty"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"bytes"`
	Reason    string `json:"reason"`
	// InDoubt means that a topic or another cluster may still need the data.
	InDoubt bool `json:"in_doubt,omitempty"`
	// InQuarantine means that the item has truncated records of a replica that is in use.
	InQuarantine bool `json:"in_quarantine,omitempty"`
}

// DeleteUnreferenced deletes an item, if it is still unreferenced and has the size that was listed.
// The client repeats the command while CommandResult.Pending is set.
type DeleteUnreferenced struct {
	UnreferencedQuery
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"`
	Force bool   `json:"force,omitempty"` // even with UnreferencedItem.InDoubt
}

func (q *UnreferencedQuery) check() error {
	switch {
	case q == nil:
		return nil
	case q.ID == "" || len(q.ID) > maxID || q.Kind != LocalData && q.Kind != RemoteData:
		return errors.New("a request for unreferenced data needs an id of at most 64 bytes, and the kind local or remote")
	}
	return nil
}
