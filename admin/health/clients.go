package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/diagnose/clients"
	"barnabas/internal/diagnose/finding"
)

// Client is a client that a finding is about.
type Client = finding.Client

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
	for _, rule := range slices.Sorted(maps.Keys(byRule)) {
		hits := byRule[rule]
		slices.SortStableFunc(hits, func(a, b hit) int { return cmp.Compare(b.Size, a.Size) })
		worst := hits[0]
		f := Finding{Rule: string(rule), Summary: "client " + worst.Name() + " " + worst.Text}
		if len(hits) > 1 {
			f.Summary += fmt.Sprintf("; also %s", countWithNoun(len(hits)-1, "other client"))
		}
		for _, h := range hits {
			f.About = append(f.About, finding.ClientOf(h.ID, h.Principal, h.Host))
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
