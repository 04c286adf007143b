// Package audit writes the audit log: one line for each administrative change or refusal. Requests
// (broker/api), znodes (broker/zkwatch/znodeaudit) and the console are its sources. See
// docs/design/audit.md.
package audit

import (
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/logging"
	"barnabas/internal/protocol/extension"
)

// Entry is one line.
type Entry = extension.AuditEntry

// The values of Entry.Result.
const (
	Done        = "done"
	Started     = "started"     // it continues after the response
	Requested   = "requested"   // a znode asks the controller for it
	Unconfirmed = "unconfirmed" // it timed out, and may have taken effect
	Denied      = "denied"      // for lack of a permission
	Refused     = "refused"     // for any other reason
)

// The values of Entry.Via.
const (
	ViaRequest = "request"
	ViaZnode   = "znode"
	ViaConsole = "console"
)

// Resource is what an entry is about.
type Resource struct{ Kind, Name string }

// The kinds of resources that several sources name.
const (
	Topic   = "topic"
	Group   = "group"
	Broker  = "broker"
	User    = "user"
	ACL     = "acl"
	Cluster = "cluster"
	Loggers = "broker-logger"
)

// ResourceOf returns an entry's resource as in its line, such as "topic:orders".
func ResourceOf(e *Entry) string {
	if e.Name == "" {
		return e.Kind
	}
	return e.Kind + ":" + e.Name
}

// Write logs an entry. Text that users chose goes only into fields, which every format quotes.
func Write(log *logrus.Entry, e Entry) {
	fields := logrus.Fields{}
	for name, value := range map[string]string{
		"resource": ResourceOf(&e), "changes": strings.Join(e.Changes, "; "), "reason": e.Reason, "via": e.Via,
		"principal": e.Principal, "token": e.Token, "address": e.Address, "client": e.ClientID, "software": e.Software,
	} {
		if value != "" {
			fields[name] = value
		}
	}
	log, level := logging.Part(log, "audit"), logrus.InfoLevel
	if e.Kind == Loggers && e.Result == Done { // the request may have silenced this very logger
		level = max(min(level, log.Logger.GetLevel()), logrus.FatalLevel)
	}
	log.WithFields(fields).WithTime(time.UnixMilli(e.TimeMs)).Logf(level, "Audit: %s %s", e.Operation, e.Result)
}

const (
	// ChangesPerLine bounds a line. An entry with more changes continues on further lines.
	ChangesPerLine = 100
	keptBytes      = 4 << 20
)

// Log is a broker's audit log. It keeps the latest entries in memory, for the console.
type Log struct {
	log     *logrus.Entry
	process string

	mu    sync.Mutex
	kept  []Entry
	bytes int
	last  int64
}

// NewLog returns a Log that writes to the audit logger of log's tree.
func NewLog(log *logrus.Entry) *Log { return &Log{log: log, process: rand.Text()[:12]} }

// Add logs an entry and keeps it.
func (l *Log) Add(e Entry) {
	for _, text := range []*string{&e.Name, &e.Principal, &e.ClientID, &e.Software} {
		*text = extension.ClientText(*text)
	}
	for rest, more := e.Changes, true; more; more = len(rest) > 0 {
		n := min(len(rest), ChangesPerLine)
		e.Changes, rest = slices.Clone(rest[:n]), rest[n:]
		if l.keep(e) {
			Write(l.log, e)
		}
	}
}

// keep returns false for a poll: a client repeats a command for as long as it is running.
func (l *Log) keep(e Entry) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.Result == Started && l.isLatestLocked(&e) {
		return false
	}
	l.last++
	e.Number = l.last
	l.kept, l.bytes = append(l.kept, e), l.bytes+size(&e)
	for l.bytes > keptBytes {
		l.bytes -= size(&l.kept[0])
		l.kept[0], l.kept = Entry{}, l.kept[1:]
	}
	return true
}

// isLatestLocked reports whether the latest entry of e's connection says the same as e.
func (l *Log) isLatestLocked(e *Entry) bool {
	for i := len(l.kept) - 1; i >= 0; i-- {
		if k := &l.kept[i]; k.Address == e.Address && k.Principal == e.Principal {
			return k.Operation == e.Operation && k.Name == e.Name && k.Result == e.Result && slices.Equal(k.Changes, e.Changes)
		}
	}
	return false
}

func size(e *Entry) int {
	const perEntry, perChange = 256, 16
	n := perEntry + len(e.Name) + len(e.Reason) + len(e.Principal) + len(e.Token) + len(e.ClientID) + len(e.Software)
	for _, change := range e.Changes {
		n += perChange + len(change)
	}
	return n
}

// Read returns the kept entries that follow a position.
func (l *Log) Read(q extension.AuditQuery) *extension.AuditEntries {
	l.mu.Lock()
	defer l.mu.Unlock()
	dropped := l.last - int64(len(l.kept))
	after := dropped
	if q.Process == l.process {
		after = min(max(q.After, dropped), l.last)
	}
	return &extension.AuditEntries{Process: l.process, First: dropped + 1, Last: l.last, Entries: slices.Clone(l.kept[after-dropped:])}
}
