package extension

// AuditQuery asks for the entries of a broker's audit log that follow a position. The zero value,
// and a position of another process, ask for all that the broker has in memory.
type AuditQuery struct {
	Process string `json:"process,omitempty"`
	After   int64  `json:"after,omitempty"` // an AuditEntry.Number
}

// AuditEntries is the response to an AuditQuery.
type AuditEntries struct {
	Process string       `json:"audit_process"` // new at each start of the broker
	First   int64        `json:"first"`         // the entries before this one are only in the log file
	Last    int64        `json:"last"`
	Entries []AuditEntry `json:"entries"`
}

// AuditEntry is one line of the audit log: a change of one resource, or its refusal.
type AuditEntry struct {
	Number    int64    `json:"number"`  // from 1 in each process
	TimeMs    int64    `json:"time_ms"` // not after the change
	Operation string   `json:"operation"`
	Kind      string   `json:"kind"` // of the resource
	Name      string   `json:"name,omitempty"`
	Changes   []string `json:"changes,omitempty"`
	Result    string   `json:"result"`
	Reason    string   `json:"reason,omitempty"`
	Via       string   `json:"via"`
	Principal string   `json:"principal,omitempty"`
	Token     string   `json:"token,omitempty"` // the id of the delegation token that proved Principal
	Address   string   `json:"address,omitempty"`
	ClientID  string   `json:"client_id,omitempty"`
	Software  string   `json:"software,omitempty"`
}

// ZnodeWrite identifies one write to ZooKeeper.
type ZnodeWrite struct {
	Path string `json:"path"`
	Zxid int64  `json:"zxid"` // of a set; or ZnodeCreated or ZnodeDeleted
}

// ZooKeeper's responses to a create and a delete have no Stat, so their writer knows no zxid.
const (
	ZnodeCreated int64 = 0
	ZnodeDeleted int64 = -1
)

// WritesQuery asks a broker which of these writes it made.
type WritesQuery struct {
	Writes []ZnodeWrite `json:"writes"`
}

// OwnWrites is the response to a WritesQuery.
type OwnWrites struct {
	Own []ZnodeWrite `json:"own_writes"` // never nil
}
