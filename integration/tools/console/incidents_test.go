package console

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// incident is a fault to inject, and the clicks that take an operator from the console's overview
// page to its cause.
type incident struct {
	name string
	long bool // the console takes half a minute or more to detect it
	// disrupts marks an incident that affects the ordinary traffic. It is staged after the others
	// have been checked.
	disrupts bool
	stage    func(*incidentCluster)

	rule, says string // the rule and the text of the finding on the overview page
	clicks     []click
}

// click is one navigation step. The first string is part of the address of the link to follow, and
// the others are texts that the next page must show.
type click []string

const nearlyFullDisk = "nearly-full-disk"

// incidents are listed in the order in which the test investigates them.
var incidents = []incident{
	{name: nearlyFullDisk, stage: (*incidentCluster).fillDisk, rule: "disk_nearly_full", says: "small of broker 1 is 8",
		clicks: []click{{"/broker?id=1#dirs", "Broker 1", "small of broker 1 is 8"}}},
	{name: "failed-logins", stage: (*incidentCluster).failLogins, rule: "client_failed_logins", says: "client nightly-export (unauthenticated",
		clicks: []click{{"id=nightly-export", "nightly-export", "This client failed to log in", "user alice"}}},
	{name: "acl-denials", stage: (*incidentCluster).readWithoutACL, rule: "client_denied", says: "client hr-report (User:alice",
		clicks: []click{{"id=hr-report", "hr-report", "Describe on Topic payments", "TOPIC_AUTHORIZATION_FAILED"}}},
	{name: "metadata-loop", stage: (*incidentCluster).loopOnMetadata, rule: "client_metadata_loop", says: "client inventory-sync (",
		clicks: []click{{"id=inventory-sync", "inventory-sync", "Metadata requests per second", "UNKNOWN_TOPIC_OR_PARTITION"}}},
	{name: "throttled-producer", stage: (*incidentCluster).exceedQuota, rule: "client_throttled", says: "client backfill (",
		clicks: []click{{"id=backfill", "backfill", "This client was throttled", "producer_byte_rate", "clicks"}}},
	{name: "stuck-consumer", long: true, stage: (*incidentCluster).stopConsuming, rule: "group_stalled", says: "no progress on invoices-0",
		clicks: []click{{"/group?name=invoicing", "no progress on invoices-0"}, {"id=invoicing-1", "Groups: invoicing", "User:ANONYMOUS"}}},
	{name: "rebalance-storm", long: true, stage: (*incidentCluster).restartMember, rule: "group_rebalancing", says: "client indexer-2 at 127.0.0.1",
		clicks: []click{{"/group?name=search", "client indexer-2 at 127.0.0.1"}, {"id=indexer-2", "Groups: search", "LeaveGroup"}}},
	{name: "open-transaction", long: true, stage: (*incidentCluster).leaveTransactionOpen, rule: "group_blocked", says: `"ledger-7" on payments-0`,
		clicks: []click{{"name=payments#transactions", "ledger-7"}, {"id=ledger-writer", "Transactional ids: ledger-7"}}},

	{name: "offline-log-directory", disrupts: true, stage: (*incidentCluster).failLogDirectory, rule: "failed_log_dirs", says: "failing of broker 2 is offline",
		clicks: []click{{"/broker?id=2#dirs", "Broker 2", "failing of broker 2 is offline", "✕ offline"}}},
	{name: "frozen-broker", disrupts: true, stage: (*incidentCluster).freezeBroker, rule: "broker_not_answering", says: "broker 3 is registered but does not",
		clicks: []click{{"/broker?id=3", "Broker 3", "does not respond", "clicks-0"}}},
	{name: "offline-partitions", disrupts: true, stage: (*incidentCluster).killBroker, rule: "offline_partitions", says: "broker 3 is down",
		clicks: []click{{"/topic?name=clicks#p-0", "1 partition without a leader", "✕ none"}}},
}

func (in incident) String() string { return in.name }

// chosenIncidents returns the incidents named in BARNABAS_INCIDENTS, or else one quick incident,
// chosen in rotation.
func chosenIncidents(t *testing.T) (chosen []incident) {
	names := os.Getenv("BARNABAS_INCIDENTS")
	if names == "" {
		return lane.Sample(t, slices.DeleteFunc(slices.Clone(incidents), func(in incident) bool {
			return in.long && !lane.Include(t, false)
		}), 1)
	}
	named := strings.Split(names, ",")
	chosen = slices.DeleteFunc(slices.Clone(incidents), func(in incident) bool { return !slices.Contains(named, in.name) })
	require.Len(t, chosen, len(named), "BARNABAS_INCIDENTS=%s has a name that is no incident's", names)
	return chosen
}

func TestIncidents(t *testing.T) {
	chosen, smallDisk := chosenIncidents(t), ""
	if at := slices.IndexFunc(chosen, func(in incident) bool { return in.name == nearlyFullDisk }); at >= 0 {
		if smallDisk = lane.SmallDisk(t, smallDiskBytes); smallDisk == "" {
			chosen = slices.Delete(chosen, at, at+1)
		}
	}
	s := newIncidentCluster(t, smallDisk)
	o := &operator{newTab(t), startConsole(t, s.cluster, "--history-interval", "2s").URL, map[string]bool{}}
	for _, in := range chosen {
		if !in.disrupts {
			in.stage(s)
		}
	}
	disruptions := slices.DeleteFunc(slices.Clone(chosen), func(in incident) bool { return !in.disrupts })
	if len(disruptions) < len(chosen) {
		for _, in := range chosen[:len(chosen)-len(disruptions)] {
			o.follow(t, in)
		}
		o.checkOverviewPages()
	}
	s.endIncidents()
	for _, in := range disruptions {
		in.stage(s)
		clear(o.checked)
		o.follow(t, in)
	}
}

// operator browses a console, and checks each kind of page that it gets to.
type operator struct {
	tab     *tab
	base    string
	checked map[string]bool // paths of the pages that were checked already
}

func (o *operator) follow(t *testing.T, in incident) {
	t.Run(in.name, func(t *testing.T) {
		require.LessOrEqual(t, len(in.clicks), 2)
		b, within := &tab{t: t, ctx: o.tab.ctx}, byTestID("finding-"+in.rule)
		b.open(o.base + "/")
		b.waitText(within, in.says)
		assert.NotContains(t, b.text(byTestID("verdict")), "Healthy")
		t.Log(b.text(within))
		if in.disrupts {
			o.check(b, in.name+"-overview")
		}
		for i, step := range in.clicks {
			b.clickAndAwaitPage(fmt.Sprintf("%s a[href*=%q]", within, step[0]))
			for _, text := range step[1:] {
				b.waitText("main", text)
			}
			o.check(b, fmt.Sprint(in.name, "-", i+1))
			within = "main"
		}
	})
}

// checkOverviewPages visits the pages that list all incidents. No page may report the ordinary
// traffic as a problem.
func (o *operator) checkOverviewPages() {
	b := o.tab
	b.open(o.base + "/")
	for _, page := range []string{"Overview", "Clients", "Doctor"} {
		if page != "Overview" {
			b.clickAndAwaitPage(byTestID("nav-" + page))
		}
		if page == "Clients" {
			b.waitText(byTestID("clients"), "checkout")
			assert.Empty(b.t, eval[[]string](b, `[...document.querySelectorAll("tr:has(.tag.warn)")].map(e => e.innerText).filter(t => /checkout|shipping/.test(t))`))
		} else {
			b.waitText(".findings .warning", "")
			assert.NotRegexp(b.t, "checkout|shipping", eval[string](b, `[...document.querySelectorAll(".findings li:not(.note)")].map(e => e.innerText).join()`))
		}
		o.check(b, strings.ToLower(page))
	}
}

func (o *operator) check(b *tab, name string) {
	b.t.Helper()
	b.screenshot("incident-" + name)
	if path := eval[string](b, "location.pathname"); !o.checked[path] {
		o.checked[path] = true
		b.checkAccessibility(name)
	}
}
