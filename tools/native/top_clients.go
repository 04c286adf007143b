package native

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/diagnose/clients"
	"barnabas/internal/documents"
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

func (d *topClientsDocument) show(w io.Writer) {
	if d.Rows == nil {
		fmt.Fprintf(w, "Clients are not available: %s.\n", textOrDash(d.Incomplete))
		return
	}
	rows := [][]string{{"CLIENT", "PRINCIPAL", "HOST", "REQUESTS/S", "IN", "OUT", "ERRORS/S", "PROBLEMS"}}
	for _, l := range d.Rows {
		rows = append(rows, slices.Concat(nameCells(l.of, true),
			rateCells(l.Rates), []string{orDash(problemTitles(l.of))}))
	}
	columns(w, rows)
	showCoverage(w, d.ClientCoverage)
}

// topClients compares with *last, the view of the previous run of --watch, and replaces it.
func (c *call) topClients(last **clients.View) (document, error) {
	q := clients.Query{ActiveMs: (max(c.Duration("over"), c.Duration("watch")) + time.Minute).Milliseconds()}
	_, after, err := c.clients(q)
	before := *last
	if err == nil && before == nil {
		before = after
		if before.Available() {
			select {
			case <-time.After(c.Duration("over")):
			case <-c.ctx.Done():
				return nil, c.ctx.Err()
			}
			_, after, err = c.clients(q)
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
	d.Rows = topRows(c, d.Rows)
	return d, exitIncomplete(d.Incomplete)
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

func (d *topPartitionsDocument) show(w io.Writer) {
	rows := [][]string{{"TOPIC", "PARTITION", "LEADER", "MESSAGES/S", "IN", "OUT (EST.)", "SIZE"}}
	for _, l := range d.Rows {
		rows = append(rows, []string{
			l.Topic, strconv.Itoa(int(l.Partition)), numberOrDash(l.Leader), decimal(l.Messages, "%.1f"), perSecond(l.BytesIn), perSecond(l.BytesOut), size(l.Size),
		})
	}
	columns(w, rows)
}

func (c *call) topPartitions(before, after *topSample) document {
	d := &topPartitionsDocument{documents.Version, "partition", after.EndsAt.Sub(before.EndsAt).Round(time.Millisecond).Seconds(), []topPartitionLine{}}
	for _, t := range partitionTraffic(before, after) {
		d.Rows = append(d.Rows, topPartitionLine{
			t.Name, t.Partition, documents.Known(int64(t.Broker)), rateOf(t.Messages), bytesOf(t.BytesIn), bytesOf(t.BytesOut), documents.Known(t.Size),
		})
	}
	if c.String("sort") == "rate" {
		slices.SortStableFunc(d.Rows, func(a, b topPartitionLine) int { return cmp.Compare(orNone(b.BytesIn), orNone(a.BytesIn)) })
	}
	d.Rows = topRows(c, d.Rows)
	return d
}
