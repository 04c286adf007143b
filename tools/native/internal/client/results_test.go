package client

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/output"
)

// shown returns a document's table with single spaces.
func shown(d output.Document) string {
	var out strings.Builder
	d.Show(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

// troubled returns a view of one client, all of whose figures differ.
func troubled() (*clients.View, *clients.Client) {
	c := extension.Client{Software: "kgo", Version: "1.2", Listener: "INNER", Open: 3, First: 50_000, Last: 4000,
		Total:  extension.Counters{Requests: 90, Errors: 11, Denials: 12, Closed: 13, BytesIn: 14, BytesOut: 15, ThrottleMs: 16, FailedLogins: 17},
		Recent: extension.Counters{Requests: 80, Errors: 20, BytesIn: 600, BytesOut: 700}, RecentMs: 10_000,
		APIs:   []extension.APIUse{{Key: 1, Version: 2, Requests: 21, Last: 5000}, {Key: 3, Version: 12, Requests: 22, Last: 6000}},
		Errors: []extension.ErrorCount{{Code: 29, Responses: 23, Last: 7000}},
		Topics: []extension.ClientTopic{{Topic: "orders", BytesWritten: 24, BytesRead: 25, Written: 8000, Read: 9000}},
		Groups: []string{"billing"}, TransactionalIDs: []string{"sale"}, Truncated: true,
		FailedLogins: &extension.Episode{Count: 2, First: 30_000, Last: 10_000, Detail: "password"},
		Denials:      &extension.Episode{Count: 1, First: 11_000, Last: 11_000, Detail: "read"},
		Throttling:   &extension.Episode{Count: 1, First: 12_000, Last: 12_000, Detail: "quota"},
	}
	c.ID, c.Principal, c.Host = "till", "User:a", "10.0.0.1"
	report := &extension.Clients{UptimeMs: new(int64(100_000)), Clients: []extension.Client{c}}
	v := clients.Merge(time.UnixMilli(100_000), map[int32]*extension.Clients{7: report}, nil)
	return v, v.Clients[0]
}

func TestEachFigureOfAClientHasItsOwnColumn(t *testing.T) {
	v, c := troubled()
	list := documents.ClientsOf(v, v.Clients)
	assert.Contains(t, shown(&clientsDocument{list, false}), "REQ/S IN OUT PROBLEMS till User:a 10.0.0.1 kgo 1.2 8.0 60 B/s 70 B/s ")
	assert.Contains(t, shown(&clientsDocument{list, true}), "kgo 1.2 3 8.0 60 B/s 70 B/s 2.0 4s ago "+ProblemTitles(c))
	table := shown(&describedClients{Clients: []describedClient{describedClientOf(v, c)}})
	require.NotEmpty(t, c.Problems)
	for _, text := range []string{
		"Software: kgo 1.2 Listener: INNER Seen: first 50s ago, last 4s ago Connections: 3 open, 13 closed",
		"Requests: 90, 11 with an error, 12 denied Bytes: 14 B in, 15 B out Groups: billing Transactional ids: sale",
		"Throttled: 16 ms in all; once, 12s ago: quota Failed logins: 17 in all; 2 times in 20s, last 10s ago: password",
		"Denied: once, 11s ago: read Problem: " + c.Problems[0].Rule.Title(), "Note: a broker had no space",
		"LAST-READ orders 24 B 8s ago 25 B 9s ago", "Fetch 2 21 5s ago removed", "Metadata 12 22 6s ago -",
		"TOPIC_AUTHORIZATION_FAILED 23 7s ago", "ERRORS/S 7 3 8.0 60 B/s 70 B/s 2.0",
	} {
		assert.Contains(t, table, text)
	}
}

func TestEachFigureOfAClientHasItsOwnField(t *testing.T) {
	document, err := json.Marshal(describedClientOf(troubled()))
	require.NoError(t, err)
	for _, fields := range []string{
		`{"api":"Fetch","key":1,"version":2,"requests":21,"last":95000,"removed_in_kafka_4":true}`,
		`"error_codes":[{"error":"TOPIC_AUTHORIZATION_FAILED","code":29,"responses":23,"last":93000}]`,
		`"topics":[{"topic":"orders","bytes_written":24,"bytes_read":25,"last_write":92000,"last_read":91000}]`,
		`"brokers":[{"broker":7,"connections":3,"requests":90,"requests_per_second":8,`,
		`"last_failed_logins":{"count":2,"first":70000,"last":90000,"detail":"password"}`,
		`"last_denials":{"count":1,"first":89000,`, `"last_throttling":{"count":1,"first":88000,`,
	} {
		assert.Contains(t, string(document), fields)
	}
}

func TestEachOrderPutsItsLargestClientFirst(t *testing.T) {
	all := []*clients.Client{
		{Rates: clients.Rates{Requests: 2, Errors: 2, BytesIn: 2}}, {Rates: clients.Rates{Requests: 1, Errors: 1, BytesOut: 9}},
		{Rates: clients.Rates{Requests: 9}}, {Rates: clients.Rates{Errors: 9}},
	}
	for first, order := range []string{"name", "rate", "requests", "errors"} {
		assert.Same(t, all[first], slices.MinFunc(all, clientOrders[order]), order)
	}
}

func TestMissingClientsAreExplained(t *testing.T) {
	coverage := documents.ClientCoverage{Incomplete: new("no report"), DroppedText: "3 clients"}
	assert.Equal(t, "Clients are not available: no report.", shown(&clientsDocument{Clients: &documents.Clients{ClientCoverage: coverage}}))
	assert.Regexp(t, "^Dropped: 3 clients. Incomplete: no report", shown(&describedClients{Clients: []describedClient{}, ClientCoverage: coverage}))
}
