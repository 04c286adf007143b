package client

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

type describedClients struct {
	Version int               `json:"version"`
	Clients []describedClient `json:"clients"`
	documents.ClientCoverage
}

type describedClient struct {
	documents.Client
	APIs       []clientAPI    `json:"apis"`
	ErrorCodes []clientError  `json:"error_codes"`
	Topics     []clientTopic  `json:"topics"`
	Brokers    []clientBroker `json:"brokers"`

	LastFailedLogins *clientEpisode `json:"last_failed_logins"`
	LastDenials      *clientEpisode `json:"last_denials"`
	LastThrottling   *clientEpisode `json:"last_throttling"`
}

type clientAPI struct {
	API      string `json:"api"`
	Key      int16  `json:"key"`
	Version  int16  `json:"version"`
	Requests int64  `json:"requests"`
	Last     *int64 `json:"last"`
	Removed  bool   `json:"removed_in_kafka_4"`
}

type clientError struct {
	Error     string `json:"error"`
	Code      int16  `json:"code"`
	Responses int64  `json:"responses"`
	Last      *int64 `json:"last"`
}

type clientTopic struct {
	Topic        string `json:"topic"`
	BytesWritten int64  `json:"bytes_written"`
	BytesRead    int64  `json:"bytes_read"`
	LastWrite    *int64 `json:"last_write"`
	LastRead     *int64 `json:"last_read"`
}

type clientBroker struct {
	Broker      int32 `json:"broker"`
	Connections int   `json:"connections"`
	Requests    int64 `json:"requests"`
	clients.Rates
}

type clientEpisode struct {
	Count  int64  `json:"count"`
	First  *int64 `json:"first"`
	Last   *int64 `json:"last"`
	Detail string `json:"detail"`
}

func describedClientOf(v *clients.View, c *clients.Client) describedClient {
	episode := func(e *extension.Episode) *clientEpisode {
		if e == nil {
			return nil
		}
		return &clientEpisode{e.Count, documents.TimeOf(v, e.First), documents.TimeOf(v, e.Last), e.Detail}
	}
	d := describedClient{
		Client: documents.ClientOf(v, c), APIs: []clientAPI{}, ErrorCodes: []clientError{}, Topics: []clientTopic{},
		LastFailedLogins: episode(c.FailedLogins), LastDenials: episode(c.Denials), LastThrottling: episode(c.Throttling),
	}
	for _, a := range c.APIs {
		d.APIs = append(d.APIs, clientAPI{clients.APIName(a.Key), a.Key, a.Version, a.Requests, documents.TimeOf(v, a.Last), clients.RemovedInKafka4(a.Key, a.Version)})
	}
	for _, e := range c.Errors {
		d.ErrorCodes = append(d.ErrorCodes, clientError{clients.ErrorName(e.Code), e.Code, e.Responses, documents.TimeOf(v, e.Last)})
	}
	for _, t := range c.Topics {
		d.Topics = append(d.Topics, clientTopic{t.Topic, t.BytesWritten, t.BytesRead, documents.TimeOf(v, t.Written), documents.TimeOf(v, t.Read)})
	}
	for _, s := range c.Brokers {
		d.Brokers = append(d.Brokers, clientBroker{s.Broker, s.Open, s.Total.Requests, s.Rates()})
	}
	return d
}

func (d *describedClients) Show(w io.Writer) {
	if d.Clients == nil {
		fmt.Fprintf(w, "The client is not known: %s.\n", output.TextOrDash(d.Incomplete))
		return
	}
	for i, one := range d.Clients {
		if i > 0 {
			fmt.Fprintln(w)
		}
		showClient(w, one.Source)
		showClientTables(w, one.Source)
	}
	ShowCoverage(w, d.ClientCoverage)
}

func showClient(w io.Writer, c *clients.Client) {
	t := c.Total
	output.SafeLine(w, "Client %s", c.Name())
	rows := [][]string{
		{"Software:", c.SoftwareText()},
		{"Listener:", c.Listener},
		{"Seen:", "first " + clients.Ago(c.First) + ", last " + clients.Ago(c.Last)},
		{"Connections:", fmt.Sprintf("%d open, %d closed", c.Open, t.Closed)},
		{"Requests:", fmt.Sprintf("%d, %d with an error, %d denied", t.Requests, t.Errors, t.Denials)},
		{"Bytes:", cluster.ByteCount(t.BytesIn) + " in, " + cluster.ByteCount(t.BytesOut) + " out"},
		{"Groups:", output.OrDash(strings.Join(c.Groups, ", "))},
		{"Transactional ids:", output.OrDash(strings.Join(c.TransactionalIDs, ", "))},
	}
	if c.Throttling != nil {
		rows = append(rows, []string{"Throttled:", fmt.Sprintf("%d ms in all; %s", t.ThrottleMs, clients.EpisodeText(c.Throttling))})
	}
	if c.FailedLogins != nil {
		rows = append(rows, []string{"Failed logins:", fmt.Sprintf("%d in all; %s", t.FailedLogins, clients.EpisodeText(c.FailedLogins))})
	}
	if c.Denials != nil {
		rows = append(rows, []string{"Denied:", clients.EpisodeText(c.Denials)})
	}
	for _, p := range c.Problems {
		rows = append(rows, []string{"Problem:", p.Rule.Title() + ": this client " + p.Text},
			[]string{"What to do:", cmp.Or(p.Advice, finding.RuleOf(string(p.Rule)).Remedy)})
	}
	if c.Truncated {
		rows = append(rows, []string{"Note:", "a broker had no space for all of its topics, groups or API versions"})
	}
	output.Columns(w, rows)
}

func showClientTables(w io.Writer, c *clients.Client) {
	topics := [][]string{{"TOPIC", "WRITTEN", "LAST-WRITE", "READ", "LAST-READ"}}
	for _, t := range c.Topics {
		topics = append(topics, []string{
			t.Topic, cluster.ByteCount(t.BytesWritten), clients.Ago(t.Written), cluster.ByteCount(t.BytesRead), clients.Ago(t.Read),
		})
	}
	apis := [][]string{{"API", "VERSION", "REQUESTS", "LAST", "KAFKA-4"}}
	for _, a := range c.APIs {
		kafka4 := "-"
		if clients.RemovedInKafka4(a.Key, a.Version) {
			kafka4 = "removed"
		}
		apis = append(apis, []string{clients.APIName(a.Key), fmt.Sprint(a.Version), fmt.Sprint(a.Requests), clients.Ago(a.Last), kafka4})
	}
	codes := [][]string{{"ERROR", "RESPONSES", "LAST"}}
	for _, e := range c.Errors {
		codes = append(codes, []string{clients.ErrorName(e.Code), fmt.Sprint(e.Responses), clients.Ago(e.Last)})
	}
	brokers := [][]string{{"BROKER", "CONNECTIONS", "REQUESTS/S", "IN", "OUT", "ERRORS/S"}}
	for _, s := range c.Brokers {
		brokers = append(brokers, append([]string{fmt.Sprint(s.Broker), strconv.Itoa(s.Open)}, RateCells(s.Rates())...))
	}
	for _, table := range [][][]string{topics, apis, codes, brokers} {
		if len(table) > 1 {
			fmt.Fprintln(w)
			output.Columns(w, table)
		}
	}
}

func clientDescribe() *cli.Command {
	return command.Spec{
		Name: "describe", Usage: "show a client's topics, API versions, errors, throttling and denials", Arguments: "ID...", MinArgs: 1, MaxArgs: -1, Watchable: true,
		Help: `Describes every client with one of these ids, for each of its principals and hosts. Give an id as the client sends it or as list shows it in JSON; '' is a client without an id. It needs Describe on the cluster.

Fields: clients (` + clientFields + `, apis (api, key, version, requests, last, removed_in_kafka_4), error_codes (error, code, responses, last), topics (topic, bytes_written, bytes_read, last_write, last_read), brokers, last_failed_logins, last_denials, last_throttling (count, first, last, detail)), ` + coverageFields + `.

    barnabas client describe billing-app --principal alice`,
		Flags: originFlags(),
		Run: func(c *command.Call) (output.Document, error) {
			fromOrigin, err := originFilter(c)
			if err != nil {
				return nil, err
			}
			_, v, err := ReadClients(c, clients.Query{})
			if err != nil {
				return nil, err
			}
			d := &describedClients{Version: documents.Version, ClientCoverage: documents.CoverageOf(v)}
			ids := c.Args().Slice()
			for i, id := range ids {
				before := len(d.Clients)
				if slices.Contains(ids[:i], id) {
					continue
				}
				for _, one := range v.Clients {
					if one.ID == clients.Text(id) && fromOrigin(one) {
						d.Clients = append(d.Clients, describedClientOf(v, one))
					}
				}
				if len(d.Clients) == before && d.Incomplete == nil {
					return nil, &cluster.NotFoundError{Kind: "client", Name: clients.Text(id)}
				}
			}
			return d, command.ExitIncomplete(d.Incomplete)
		},
	}.Build()
}
