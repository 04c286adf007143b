package pages

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/console/internal/core"
)

// SearchPage has the results of the header's search.
func SearchPage() core.Page {
	return core.Page{Path: "/search", Title: "Search", File: "search.html", Data: search}
}

type searchData struct {
	Search   string
	Sections []searchSection
	Found    int
}

// searchSection is the results of one kind.
type searchSection struct {
	Kind    string
	Results []searchResult
	More    int    // results that are left out
	All     string // the address of their list
	Fault   string // why results may be missing
}

type searchResult struct{ Name, Address, Detail string }

const resultsShown = 20

func search(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	d := &searchData{Search: strings.TrimSpace(req.Get("q"))}
	if d.Search == "" {
		return d, nil
	}
	s, err := c.Snapshot(ctx, 5*time.Second)
	if err != nil {
		return nil, err
	}
	matches := core.Matching(d.Search)
	for _, section := range []searchSection{searchTopics(s, matches), searchGroups(ctx, c, matches), searchClients(ctx, c, matches), searchBrokers(s, d.Search)} {
		if at := slices.IndexFunc(section.Results, func(r searchResult) bool { return strings.EqualFold(r.Name, d.Search) }); at > 0 {
			section.Results = slices.Concat(section.Results[at:at+1], section.Results[:at], section.Results[at+1:])
		}
		d.Found += len(section.Results)
		section.More, section.All = max(0, len(section.Results)-resultsShown), core.Link("/"+strings.ToLower(section.Kind), "q", d.Search)
		section.Results = section.Results[:len(section.Results)-section.More]
		d.Sections = append(d.Sections, section)
	}
	return d, nil
}

func searchTopics(s *cluster.Snapshot, matches func(string) bool) searchSection {
	section := searchSection{Kind: "Topics"}
	for _, t := range core.OrderedTopics(s.Topics) {
		if matches(t.Name) {
			section.Results = append(section.Results, searchResult{t.Name, core.Link("/topic", "name", t.Name), core.Plural(len(t.Partitions), "partition")})
		}
	}
	return section
}

func searchGroups(ctx context.Context, c *core.Console, matches func(string) bool) searchSection {
	g, err := c.AllGroups(ctx, 5*time.Second)
	if err != nil {
		return searchSection{Kind: "Groups", Fault: core.Fault(err)}
	}
	section := searchSection{Kind: "Groups", Fault: core.Fault(c.MissingGroups(ctx))}
	for _, one := range g.Listed {
		if row := (groupRow{Name: core.GroupName(one), Type: one.Type}); matches(row.Name) {
			section.Results = append(section.Results, searchResult{row.Name, row.Address(), g.StateOf(one)})
		}
	}
	return section
}

func searchClients(ctx context.Context, c *core.Console, matches func(string) bool) searchSection {
	section := searchSection{Kind: "Clients"}
	v, err := c.Clients(ctx, 5*time.Second)
	if err != nil {
		section.Fault = core.Fault(err)
		return section
	}
	if v.Available() {
		section.Fault = v.Incomplete()
	}
	for _, one := range v.Clients {
		if !one.Broker && matches(clientWords(one)) {
			address := core.ClientAddress(one.ID, one.Principal, one.Host)
			section.Results = append(section.Results, searchResult{one.IDText(), address, clients.OriginText(one.Origin)})
		}
	}
	return section
}

// searchBrokers takes a number for an id, since it is also a part of most addresses.
func searchBrokers(s *cluster.Snapshot, text string) searchSection {
	section, matches := searchSection{Kind: "Brokers"}, core.Matching(text)
	id := strings.TrimSpace(strings.TrimPrefix(strings.ToLower(text), "broker"))
	byID := id != "" && strings.Trim(id, "0123456789") == ""
	for _, b := range s.BrokerStatuses() {
		name, detail := fmt.Sprint("Broker ", b.ID), strings.TrimSpace(b.Address()+" "+b.Rack)
		if byID && (id == fmt.Sprint(b.ID) || id == fmt.Sprint(b.Port)) || !byID && matches(name+" "+detail) {
			section.Results = append(section.Results, searchResult{name, core.Link("/broker", "id", b.ID), detail + " · " + string(b.State)})
		}
	}
	return section
}
