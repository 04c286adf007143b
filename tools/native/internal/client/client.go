package client

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
)

// Command is `barnabas client`.
func Command() *cli.Command {
	return command.Parent("client", "list and describe the clients of the brokers", clientList(), clientDescribe())
}

func ShowCoverage(w io.Writer, c documents.ClientCoverage) {
	if c.DroppedText != "" {
		output.SafeLine(w, "\nDropped: %s.", c.DroppedText)
	}
	output.ShowIncomplete(w, c.Incomplete)
}

// NameCells are a client's id, principal and host.
func NameCells(c *clients.Client, wide bool) []string {
	if wide {
		return []string{output.Shortened(c.IDText(), 60), output.Shortened(c.PrincipalText(), 60), c.Host}
	}
	return []string{output.Shortened(c.IDText(), 30), output.Shortened(c.PrincipalText(), 18), c.Host}
}

func RateCells(r clients.Rates) []string {
	return []string{fmt.Sprintf("%.1f", r.Requests), output.PerSecond(new(int64(r.BytesIn))), output.PerSecond(new(int64(r.BytesOut))), fmt.Sprintf("%.1f", r.Errors)}
}

func ProblemTitles(c *clients.Client) string {
	var titles []string
	for _, p := range c.Problems {
		titles = append(titles, p.Rule.Title())
	}
	return strings.Join(titles, ", ")
}

type clientsDocument struct {
	*documents.Clients
	wide bool
}

func (d *clientsDocument) Show(w io.Writer) {
	list := d.Clients.Clients
	if list == nil {
		fmt.Fprintf(w, "Clients are not available: %s.\n", output.TextOrDash(d.Incomplete))
		return
	}
	rows := [][]string{{"CLIENT", "PRINCIPAL", "HOST", "SOFTWARE", "REQ/S", "IN", "OUT", "PROBLEMS"}}
	if d.wide {
		rows[0] = []string{"CLIENT", "PRINCIPAL", "HOST", "SOFTWARE", "CONNECTIONS", "REQUESTS/S", "IN", "OUT", "ERRORS/S", "LAST-SEEN", "PROBLEMS"}
	}
	for _, l := range list {
		c := l.Source
		middle := append([]string{output.Shortened(c.SoftwareText(), 18)}, RateCells(c.Rates)[:3]...)
		if d.wide {
			middle = slices.Concat([]string{output.Shortened(c.SoftwareText(), 60), strconv.Itoa(c.Open)}, RateCells(c.Rates), []string{clients.Ago(c.Last)})
		}
		rows = append(rows, slices.Concat(NameCells(c, d.wide), middle, []string{output.OrDash(ProblemTitles(c))}))
	}
	output.Columns(w, rows)
	ShowCoverage(w, d.ClientCoverage)
}

// ReadClients fails if the principal may read no broker's report.
func ReadClients(c *command.Call, q clients.Query) (*cluster.Snapshot, *clients.View, error) {
	s, err := c.Cluster.Topology(c.Ctx)
	if err != nil {
		return nil, nil, err
	}
	v := c.Cluster.Clients(c.Ctx, s, q)
	for _, err := range v.Missing {
		if !v.Available() && errors.Is(err, clients.ErrDenied) {
			return nil, nil, fmt.Errorf("reading clients: %w", err)
		}
	}
	return s, v, nil
}

func originFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "principal", Usage: "only clients of this `PRINCIPAL`, as User:alice or alice"},
		&cli.StringFlag{Name: "host", Usage: "only clients from this IP `ADDRESS`"},
	}
}

// originFilter returns the test of originFlags.
func originFilter(c *command.Call) (func(*clients.Client) bool, error) {
	principal, host := c.String("principal"), c.String("host")
	if c.IsSet("host") {
		address, err := netip.ParseAddr(host)
		if err != nil {
			return nil, command.UsageErrorf("--host %q is not an IP address; brokers do not look up host names", host)
		}
		host = address.Unmap().WithZone("").String()
	}
	return func(one *clients.Client) bool {
		named := one.Principal == clients.Text(principal) || one.Principal == clients.Text("User:"+principal)
		return (named || !c.IsSet("principal")) && (host == "" || one.Host == host)
	}, nil
}

const clientFields = `client_id, principal (null before authentication), host, software, software_version, listener, broker, connections, ` +
	`first_seen, last_seen (milliseconds), requests, metadata_requests, bytes_in, bytes_out, errors, throttle_time_ms, failed_logins, denials, ` +
	`connections_closed, requests_per_second, bytes_in_per_second, bytes_out_per_second, errors_per_second, writes, reads, groups, ` +
	`transactional_ids, lists_truncated, problems (rule, text)`

const coverageFields = `counted_seconds, incomplete, dropped (entries, requests, bytes_in, bytes_out, failed_logins, origins)`

var clientOrders = map[string]func(a, b *clients.Client) int{
	"name":     func(*clients.Client, *clients.Client) int { return 0 },
	"rate":     func(a, b *clients.Client) int { return a.Rates.Compare(b.Rates) },
	"requests": func(a, b *clients.Client) int { return cmp.Compare(b.Rates.Requests, a.Rates.Requests) },
	"errors":   func(a, b *clients.Client) int { return cmp.Compare(b.Rates.Errors, a.Rates.Errors) },
}

func clientList() *cli.Command {
	return command.Spec{
		Name: "list", Usage: "list clients with their software, traffic and problems", Watchable: true,
		Help: `Lists the clients that are connected or were seen in the last hour. A client is a principal, a client id and a host. Totals count from each broker's start, and rates cover the last 30 to 60 seconds. It needs Describe on the cluster.

Apache Kafka's brokers do not report clients. If a broker is one, is down or does not respond, the list says so and the exit code is 6.

Fields: clients (` + clientFields + `), ` + coverageFields + `.

    barnabas client list --problems
    barnabas client list --topic orders --all -o json`,
		Flags: append(originFlags(),
			&cli.StringFlag{Name: "match", Usage: "only clients whose whole id matches the regular `EXPRESSION`"},
			&cli.StringFlag{Name: "topic", Usage: "only clients that write or read this `TOPIC`"},
			&cli.BoolFlag{Name: "problems", Usage: "only clients that doctor reports, whenever they were last seen"},
			&cli.BoolFlag{Name: "all", Usage: "include brokers, and clients that were last seen more than an hour ago"},
			&cli.StringFlag{Name: "sort", Value: "name", Usage: "sort by name, rate (bytes), requests or errors"},
			&cli.BoolFlag{Name: "wide", Usage: "add the connections, errors and last request to the table, and shorten names less"},
			input.TopFlag()),
		Run: func(c *command.Call) (output.Document, error) {
			pattern, err := regexp.Compile("^(?:" + c.String("match") + ")$")
			if err != nil {
				return nil, command.UsageErrorf("--match: %v", err)
			}
			order := clientOrders[c.String("sort")]
			if order == nil {
				return nil, command.UsageErrorf("--sort %s is not one of name, rate, requests, errors", c.String("sort"))
			}
			fromOrigin, err := originFilter(c)
			if err != nil {
				return nil, err
			}
			var q clients.Query
			if !c.Bool("all") && !c.Bool("problems") {
				q.ActiveMs = time.Hour.Milliseconds()
			}
			s, v, err := ReadClients(c, q)
			if err != nil {
				return nil, err
			}
			topic := c.String("topic")
			if c.IsSet("topic") && !slices.ContainsFunc(s.Topics, func(t cluster.Topic) bool { return t.Name == topic }) {
				return nil, &cluster.NotFoundError{Kind: "topic", Name: topic}
			}
			list := slices.DeleteFunc(slices.Clone(v.Clients), func(one *clients.Client) bool {
				return !fromOrigin(one) || one.Broker && !c.Bool("all") || c.Bool("problems") && one.Problems == nil ||
					c.IsSet("match") && !pattern.MatchString(one.ID) ||
					topic != "" && !slices.ContainsFunc(one.Topics, func(t extension.ClientTopic) bool { return t.Topic == topic })
			})
			slices.SortStableFunc(list, order)
			d := &clientsDocument{documents.ClientsOf(v, input.TopRows(c, list)), c.Bool("wide")}
			return d, command.ExitIncomplete(d.Incomplete)
		},
	}.Build()
}
