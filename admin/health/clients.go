package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/diagnose/clients"
	"barnabas/internal/diagnose/finding"
)

// Client is a client that a finding is about.
type Client = finding.Client

var clientRules = []struct {
	rule     clients.Rule
	severity Severity
	advice   string
}{
	{clients.MetadataLoop, Warning, "look for a topic that does not exist, a very low metadata.max.age.ms or retry.backoff.ms, or a Metadata call " +
		"for each record; a request_percentage quota limits the client meanwhile"},
	{clients.FailedLogins, Warning, "correct the client's credentials, SASL mechanism or TLS config, or stop it"},
	{clients.Denied, Warning, "add the ACL if the client should have this access, or else stop the client"},
	{clients.ConnectionChurn, Warning, "make the application reuse one client instead of creating one for each record or request; " +
		"a connection_creation_rate quota limits its address meanwhile"},
	{clients.IDFlood, Warning, "give the application a fixed client.id"},
	{clients.Throttled, Warning, "raise the quota if the client should be faster; otherwise the quota works as intended"},
	{clients.TooOld, Note, "Barnabas serves these versions. Before a migration to Kafka 4, upgrade the library, or raise the Kafka version that it is " +
		"configured for"},
}

// maxClients limits the clients of one finding.
const maxClients = 50

// clientFindings returns one finding for each kind of client problem that the brokers report. Each
// finding lists the worst client first.
func (d doctor) clientFindings() (found []Finding) {
	if d.s.Clients == nil {
		return nil
	}
	type hit struct {
		*clients.Client
		clients.Problem
	}
	byRule := map[clients.Rule][]hit{}
	for _, c := range d.s.Clients.Clients {
		for _, p := range c.Problems {
			byRule[p.Rule] = append(byRule[p.Rule], hit{c, p})
		}
	}
	for _, r := range clientRules {
		hits := byRule[r.rule]
		if len(hits) == 0 {
			continue
		}
		slices.SortStableFunc(hits, func(a, b hit) int { return cmp.Compare(b.Size, a.Size) })
		worst := hits[0]
		f := Finding{Rule: string(r.rule), Severity: r.severity, Advice: r.advice, Summary: "client " + worst.Name() + " " + worst.Text}
		if len(hits) > 1 {
			f.Summary += fmt.Sprintf("; also %s", countWithNoun(len(hits)-1, "other client"))
		}
		for _, h := range hits[:min(len(hits), maxClients)] {
			f.Subjects = append(f.Subjects, h.Name())
			f.Clients = append(f.Clients, Client{ID: h.ID, Principal: h.Principal, Host: h.Host, Name: h.Name(), Problem: h.Text})
		}
		flags := []string{"--host", worst.Host}
		if strings.HasPrefix(worst.Principal, "User:") {
			flags = append(flags, "--principal", worst.Principal)
		}
		f.Inspect = []string{d.commandWithOperands("client describe", flags, worst.ID)}
		found = append(found, f)
	}
	return found
}
