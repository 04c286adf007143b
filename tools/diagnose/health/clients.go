package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
)

// maxClients limits the clients of one finding, and maxPerRule the findings of one rule.
const maxClients, maxPerRule = 50, 20

type clientProblem struct {
	*clients.Client
	clients.Problem
}

// clientFindings returns one finding for each kind of client problem that the brokers report, and for
// refusals one for each cause and resource. Each finding lists the worst client first.
func (d doctor) clientFindings() (found []finding.Finding) {
	if d.s.Clients == nil {
		return nil
	}
	var all []clientProblem
	for _, c := range d.s.Clients.Clients {
		for _, p := range slices.Concat(c.Problems, c.Hints) {
			if !d.settled(p.Refusal) && !d.blamesBrokerClock(p.Refusal) {
				all = append(all, clientProblem{c, p})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b clientProblem) int { return cmp.Or(cmp.Compare(a.Rule, b.Rule), cmp.Compare(b.Size, a.Size)) })
	type fault struct {
		rule    clients.Rule
		cause   extension.Cause
		name    string
		expired bool // a broker's certificate
		own     bool // of Barnabas's tools, which are kept apart from the applications
	}
	var order []fault
	byFault, perRule := map[fault][]clientProblem{}, map[clients.Rule]int{}
	for _, p := range all {
		key := fault{rule: p.Rule, expired: p.Rule == clients.FailedLogins && d.expiredCertificatesOf(p.Client) != nil}
		key.own = p.ReportsItself(p.Rule)
		if r := p.Refusal; r != nil {
			key.cause, key.name = r.Cause, r.Name
		}
		if byFault[key] == nil && perRule[p.Rule] < maxPerRule {
			order, perRule[p.Rule] = append(order, key), perRule[p.Rule]+1
		}
		byFault[key] = append(byFault[key], p)
	}
	for _, key := range order {
		found = append(found, d.clientFinding(byFault[key]))
	}
	return found
}

func (d doctor) clientFinding(hits []clientProblem) finding.Finding {
	worst := hits[0]
	f := finding.Finding{Rule: string(worst.Rule), Summary: "client " + worst.Name() + " " + worst.Text, Advice: cmp.Or(worst.Advice, remedyOf(string(worst.Rule)))}
	if worst.ReportsItself(worst.Rule) {
		f.Severity = finding.Note
	}
	if len(hits) > 1 {
		f.Summary += fmt.Sprintf("; also %s", phrase.Count(len(hits)-1, "other client"))
	}
	for _, h := range hits {
		f.About = append(f.About, finding.ClientOf(h.ID, h.Principal, h.Host))
	}
	for _, h := range hits[:min(len(hits), maxClients)] {
		f.Subjects = append(f.Subjects, h.Name())
		f.Clients = append(f.Clients, finding.Client{ID: h.ID, Principal: h.Principal, Host: h.Host, Name: h.Name(), Problem: h.Text})
	}
	flags := []string{"--host", worst.Host}
	if strings.HasPrefix(worst.Principal, "User:") {
		flags = append(flags, "--principal", worst.Principal)
	}
	f.Inspect = []string{d.commandWithOperands("client describe", flags, worst.ID)}
	switch {
	case worst.Refusal != nil:
		largest := slices.MaxFunc(hits, func(a, b clientProblem) int { return cmp.Compare(a.Refusal.Value, b.Refusal.Value) })
		d.refusalRemedy(&f, *largest.Refusal)
	case worst.Rule == clients.FailedLogins:
		d.failedLoginRemedy(&f, worst.Client)
	case worst.Rule == clients.Denied:
		d.denialRemedy(&f, worst.Client)
	}
	return f
}
