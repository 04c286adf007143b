package top

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/base/wait"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/client"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
)

type topClientsDocument struct {
	Version int             `json:"version"`
	By      string          `json:"by"`
	Over    float64         `json:"over_seconds"`
	Rows    []topClientLine `json:"rows"` // null if no broker reports clients
	documents.ClientCoverage
}

type topClientLine struct {
	ID        string  `json:"client_id"`
	Principal *string `json:"principal"`
	Host      string  `json:"host"`
	clients.Rates

	of *clients.Client
}

func (d *topClientsDocument) Show(w io.Writer) {
	if d.Rows == nil {
		fmt.Fprintf(w, "Clients are not available: %s.\n", output.TextOrDash(d.Incomplete))
		return
	}
	rows := [][]string{{"CLIENT", "PRINCIPAL", "HOST", "REQUESTS/S", "IN", "OUT", "ERRORS/S", "PROBLEMS"}}
	for _, l := range d.Rows {
		rows = append(rows, slices.Concat(client.NameCells(l.of, true),
			client.RateCells(l.Rates), []string{output.OrDash(client.ProblemTitles(l.of))}))
	}
	output.Columns(w, rows)
	client.ShowCoverage(w, d.ClientCoverage)
}

// topClients compares with *last, the view of the previous run of --watch, and replaces it.
func topClients(c *command.Call, last **clients.View) (output.Document, error) {
	q := clients.Query{ActiveMs: (max(c.Duration("over"), c.Duration("watch")) + time.Minute).Milliseconds()}
	_, after, err := client.ReadClients(c, q)
	before := *last
	if err == nil && before == nil {
		before = after
		if before.Available() {
			if !wait.For(c.Ctx, c.Duration("over")) {
				return nil, c.Ctx.Err()
			}
			_, after, err = client.ReadClients(c, q)
		}
	}
	if err != nil {
		return nil, err
	}
	*last = after
	d := &topClientsDocument{
		Version: documents.Version, By: "client", Over: after.Taken.Sub(before.Taken).Round(time.Millisecond).Seconds(), ClientCoverage: documents.CoverageOf(after),
	}
	if after.Available() {
		d.Rows = []topClientLine{}
	}
	rates := after.RatesSince(before)
	for _, one := range after.Clients {
		if r := rates[one.ClientKey]; !one.Broker && (one.Open > 0 || r != clients.Rates{}) {
			d.Rows = append(d.Rows, topClientLine{one.ID, documents.UnlessEmpty(one.Principal), one.Host, r, one})
		}
	}
	if c.String("sort") == "rate" {
		slices.SortStableFunc(d.Rows, func(a, b topClientLine) int { return a.Compare(b.Rates) })
	}
	d.Rows = input.TopRows(c, d.Rows)
	return d, command.ExitIncomplete(d.Incomplete)
}

type topPartitionsDocument struct {
	Version int                `json:"version"`
	By      string             `json:"by"`
	Over    float64            `json:"over_seconds"`
	Rows    []topPartitionLine `json:"rows"`
}

// topPartitionLine has null for what is not known.
type topPartitionLine struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Leader    *int64   `json:"leader"`
	Messages  *float64 `json:"messages_per_second"`
	BytesIn   *int64   `json:"bytes_in_per_second"`
	BytesOut  *int64   `json:"bytes_out_per_second"` // an estimate
	Size      *int64   `json:"size_bytes"`           // of the leader's replica
}

func (d *topPartitionsDocument) Show(w io.Writer) {
	rows := [][]string{{"TOPIC", "PARTITION", "LEADER", "MESSAGES/S", "IN", "OUT (EST.)", "SIZE"}}
	for _, l := range d.Rows {
		rows = append(rows, []string{
			l.Topic, strconv.Itoa(int(l.Partition)), output.NumberOrDash(l.Leader), decimal(l.Messages, "%.1f"), output.PerSecond(l.BytesIn), output.PerSecond(l.BytesOut), output.Size(l.Size),
		})
	}
	output.Columns(w, rows)
}

func topPartitions(c *command.Call, before, after *topSample) output.Document {
	d := &topPartitionsDocument{documents.Version, "partition", after.EndsAt.Sub(before.EndsAt).Round(time.Millisecond).Seconds(), []topPartitionLine{}}
	for _, t := range partitionTraffic(before, after) {
		d.Rows = append(d.Rows, topPartitionLine{
			t.Name, t.Partition, documents.Known(int64(t.Broker)), rateOf(t.Messages), bytesOf(t.BytesIn), bytesOf(t.BytesOut), documents.Known(t.Size),
		})
	}
	if c.String("sort") == "rate" {
		slices.SortStableFunc(d.Rows, func(a, b topPartitionLine) int {
			return cmp.Compare(output.OrNone(b.BytesIn), output.OrNone(a.BytesIn))
		})
	}
	d.Rows = input.TopRows(c, d.Rows)
	return d
}
