package core

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/base/printable"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/zkstate/admin/audit"
)

// auditAction writes the console's own line in the audit log. The brokers know only the console's
// principal, not its user.
func auditAction(log *logrus.Entry, user User, cluster, result, text string) {
	audit.Write(log, audit.Entry{
		TimeMs: time.Now().UnixMilli(), Operation: "ConsoleAction", Kind: audit.Cluster, Name: cluster, Changes: []string{printable.Line(extension.Clip(text))},
		Result: result, Via: audit.ViaConsole, Principal: extension.ClientText(cmp.Or(user.Name, "ANONYMOUS")), Address: user.address,
	})
}

// auditPositions has how far each broker's audit log is in the history.
type auditPositions map[int32]extension.AuditQuery

// recordAudit copies the new entries of the brokers' audit logs to the history.
func (r *Recorder) recordAudit(ctx context.Context, s *cluster.Snapshot) {
	tracker := &r.Console.Tracker
	from := auditPositions{}
	for _, id := range s.Answering() {
		if s.Liveness[id] != nil { // it is Barnabas
			from[id] = r.audit[id]
		}
	}
	if tracker.Store == nil || len(from) == 0 {
		return
	}
	if r.audit == nil {
		r.audit = auditPositions{}
	}
	ctx, cancel := context.WithTimeout(ctx, recorderStepTimeout)
	defer cancel()
	for id, found := range r.Console.Cluster.AuditEntries(ctx, from) {
		if err := tracker.storeAudit(id, from[id], found); err != nil {
			tracker.setFault(fmt.Errorf("cannot store events: %w", err))
			continue
		}
		r.audit[id] = extension.AuditQuery{Process: found.Process, After: found.Last}
	}
}

func (k *Tracker) storeAudit(broker int32, from extension.AuditQuery, found *extension.AuditEntries) error {
	var events []Event
	for _, e := range found.Entries {
		// Kafka Streams does this all day.
		if e.Operation != "DeleteRecords" || e.Result != audit.Done || !strings.HasSuffix(e.Name, "-repartition") {
			events = append(events, auditEvent(found.Process, e))
		}
	}
	if len(events) == 0 {
		return nil
	}
	slices.SortStableFunc(events, func(a, b Event) int { return a.At.Compare(b.At) })
	first, last := events[0].At, events[len(events)-1].At
	if found.First > 1 && (from.Process != found.Process || found.First > from.After+1) {
		events = slices.Insert(events, 0, Event{At: first, Kind: actionKind, Audit: fmt.Sprint(found.Process, "-before-", found.First),
			Text: fmt.Sprintf("earlier changes may be missing here: see the audit log of broker %d", broker)})
	}
	// After its restart, the console gets entries that it has stored before.
	stored := map[string]bool{}
	if _, err := k.Store.Events(first.Unix(), last.Unix(), 1, func(e Event) bool {
		stored[e.Audit] = true
		return false
	}); err != nil {
		return err
	}
	return k.Store.AddEvents(slices.DeleteFunc(events, func(e Event) bool { return stored[e.Audit] })...)
}

// auditEvent has the kind of the console's own actions, which are hidden from users
// that are not signed in.
func auditEvent(process string, e audit.Entry) Event {
	text := e.Operation + " " + audit.ResourceOf(&e)
	if e.Result != audit.Done {
		text += " " + e.Result
	}
	if e.Reason != "" {
		text += " (" + e.Reason + ")"
	}
	if e.Address != "" {
		text += fmt.Sprintf(" by client %s at %s", audit.Text(e.ClientID), e.Address)
	}
	if len(e.Changes) > 0 {
		text += " · " + strings.Join(e.Changes, "; ")
	}
	return Event{
		At: time.UnixMilli(e.TimeMs), Kind: actionKind, Text: printable.Line(text), Bad: e.Result == audit.Denied,
		User: printable.Line(cmp.Or(e.Principal, "by znode")), Audit: fmt.Sprint(process, "-", e.Number),
	}
}
