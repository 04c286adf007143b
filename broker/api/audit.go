package api

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
	"barnabas/zkstate/admin/audit"
)

// An auditor looks at a request before its handler does. It returns nil if the request is no
// administrative change.
type auditor func(*Dispatcher, *call, kmsg.Request) *auditedCall

// auditors is indexed by API key, so that a request for data costs one comparison. A test requires
// each other API to be listed with the reason why it is not audited. The handlers of private
// commands call auditCommand, and auto-creation calls auditAutoCreation.
var auditors = [kmsg.MaxKey + 1]auditor{
	8:  audited(isOffsetReset, auditOffsetCommit),
	13: audited(isMemberRemoval, auditLeaveGroup),
	19: audited(nil, auditCreateTopics),
	20: audited(nil, auditDeleteTopics),
	21: audited(nil, auditDeleteRecords),
	27: audited(isAbortByTool, auditWriteTxnMarkers),
	30: audited(nil, auditCreateACLs),
	31: audited(nil, auditDeleteACLs),
	33: audited(nil, auditAlterConfigs),
	34: audited(nil, auditAlterReplicaLogDirs),
	37: audited(nil, auditCreatePartitions),
	38: audited(nil, auditCreateToken),
	39: audited(nil, auditRenewToken),
	40: audited(nil, auditExpireToken),
	42: audited(nil, auditDeleteGroups),
	43: audited(nil, auditElectLeaders),
	44: audited(nil, auditIncrementalAlterConfigs),
	45: audited(nil, auditReassignments),
	47: audited(nil, auditOffsetDelete),
	91: audited(nil, auditAlterShareOffsets),
	92: audited(nil, auditDeleteShareOffsets),
	49: audited(nil, auditAlterClientQuotas),
	51: audited(nil, auditAlterScram),
	57: audited(nil, auditUpdateFeatures),
}

// audited makes the auditor of the requests that pass selects, or with nil of all. begin reads the
// old values, and returns the function that adds the outcomes in the response.
func audited[Req kmsg.Request, Resp kmsg.Response](selects func(*Dispatcher, *call, Req) bool, begin func(*auditedCall, Req) func(Resp)) auditor {
	return func(d *Dispatcher, c *call, req kmsg.Request) *auditedCall {
		if d.deps.Audit == nil || selects != nil && !selects(d, c, req.(Req)) {
			return nil
		}
		a := d.newAuditedCall(c, kmsg.NameForKey(c.header.Key))
		end := begin(a, req.(Req))
		a.addOutcomes = func(resp kmsg.Response) { end(resp.(Resp)) }
		return a
	}
}

// auditedCall collects the lines of one request: one for each resource and error code.
type auditedCall struct {
	d           *Dispatcher
	conn        *wire.Conn
	subject     *acl.Subject
	common      audit.Entry
	dryRun      bool // only refusals are logged: tools that validate first never send a refused change
	before      *metadata.Snapshot
	notes       audit.Notes
	oldOffsets  sync.Map // by group; the coordinator's goroutines write it
	addOutcomes func(kmsg.Response)

	order   []auditOutcome
	changes map[auditOutcome][]string
}

type auditOutcome struct {
	audit.Resource
	code int16
}

// newAuditedCall copies the client's identity, which a later request of the connection may change.
func (d *Dispatcher) newAuditedCall(c *call, operation string) *auditedCall {
	return &auditedCall{
		d: d, conn: c.Conn, subject: c.subject, before: d.deps.Metadata.Load(), notes: audit.Notes{}, changes: map[auditOutcome][]string{},
		common: audit.Entry{
			TimeMs: c.Received.UnixMilli(), Operation: operation, Result: audit.Done, Via: audit.ViaRequest,
			Principal: principalOf(c.Conn).String(), Address: fmt.Sprint(c.Conn.Remote), ClientID: c.clientID(), Token: c.Conn.TokenID,
			Software: strings.TrimSpace(c.Conn.ClientSoftwareName + " " + c.Conn.ClientSoftwareVersion),
		},
	}
}

// unauditedErrors refuse nothing: the client sends the request again, or there is nothing to do.
var unauditedErrors = []int16{
	kerr.NotController.Code, kerr.NotCoordinator.Code, kerr.CoordinatorLoadInProgress.Code, kerr.ElectionNotNeeded.Code,
}

func (a *auditedCall) add(r audit.Resource, code int16, changes ...string) {
	if slices.Contains(unauditedErrors, code) || a.dryRun && (code == 0 || code == kerr.RequestTimedOut.Code) {
		return
	}
	o := auditOutcome{r, code}
	if _, known := a.changes[o]; !known {
		a.order = append(a.order, o)
	}
	a.changes[o] = append(a.changes[o], changes...)
}

// addNoted adds the changes that package admin noted, or the requested ones if it did not get that far.
func (a *auditedCall) addNoted(r audit.Resource, code int16, requested []string) {
	if noted, ok := a.notes[r]; ok {
		requested = noted
	}
	a.add(r, code, requested...)
}

// maxRefusalLines bounds what one request that changes nothing can add to the log.
const maxRefusalLines = 100

// write logs the outcomes. It names errors only by their codes, since a message may quote a secret.
func (a *auditedCall) write() {
	refusals := 0
	for _, o := range a.order {
		e := a.common
		e.Kind, e.Name, e.Changes = o.Kind, o.Name, a.changes[o]
		if o.code != 0 {
			e.Result, e.Reason = auditResult(o.code)
		}
		if a.dryRun {
			e.Reason += " in a dry run"
		}
		if e.Result == audit.Denied || e.Result == audit.Refused {
			if refusals++; refusals > maxRefusalLines {
				continue
			}
			e.Changes = phrase.Shorten(e.Changes, audit.ChangesPerLine-1)
		}
		a.d.deps.Audit.Add(e)
	}
	if refusals > maxRefusalLines {
		e := a.common
		e.Kind, e.Result, e.Reason = audit.Cluster, audit.Refused, fmt.Sprintf("%s in the same request", phrase.Count(refusals-maxRefusalLines, "more refusal"))
		a.d.deps.Audit.Add(e)
	}
}

func auditResult(code int16) (result, reason string) {
	err := kerr.TypedErrorForCode(code)
	switch {
	case errors.Is(err, kerr.RequestTimedOut):
		return audit.Unconfirmed, err.Message
	case strings.HasSuffix(err.Message, "_AUTHORIZATION_FAILED"):
		return audit.Denied, err.Message
	}
	return audit.Refused, err.Message
}

// allows is a decision of the authorizer that is neither logged nor counted.
func (d *Dispatcher) allows(who *acl.Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType, name string) bool {
	return d.deps.Authorizer == nil || d.deps.Authorizer.Allows(*who, op, resource, name)
}

// znodeWriter knows which znodes this broker has written; *znodeaudit.Observer implements it.
type znodeWriter interface {
	Claim([]extension.ZnodeWrite) *extension.OwnWrites
}

// handleWritesQuery tells the controller which writes to ZooKeeper were this broker's. It returns
// false for any other request.
func (d *Dispatcher) handleWritesQuery(c *call, req *kmsg.OffsetForLeaderEpochRequest) bool {
	if d.deps.Znodes == nil || len(req.Topics) > 0 {
		return false
	}
	q, _ := extension.WritesCarrier.Receive(req, d.extensionAuthorizer(c))
	if !extension.WritesSubject.In(q) {
		return false
	}
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	extension.WritesSubject.Respond(resp, d.deps.Znodes.Claim(q.Writes))
	c.respond(resp)
	return true
}
