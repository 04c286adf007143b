package core

import (
	"cmp"
	"context"
	"slices"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/console/internal/history"
)

// Clients returns a view of the cluster's clients that is no older than maxAge.
func (c *Console) Clients(ctx context.Context, maxAge time.Duration) (*clients.View, error) {
	return StateOf[Shared[*clients.View]](c).Get(ctx, c, maxAge, func(ctx context.Context) (*clients.View, error) {
		s, err := c.Snapshot(ctx, 5*time.Second)
		if err == nil {
			err = s.MetadataError()
		}
		if err != nil {
			return nil, err
		}
		return c.Cluster.Clients(ctx, s, clients.Query{}), nil
	})
}

// ClientAddress is the address of a client's page.
func ClientAddress(id, principal, host string) string {
	return Link("/client", "id", id, "principal", principal, "host", host)
}

// AllClientsSeries is the sum over all clients.
var AllClientsSeries = history.Key{Kind: history.Client}

// ClientSeries is one client's series.
func ClientSeries(key clients.Key) history.Key {
	return history.Key{Kind: history.Client, Name: key.ID, Topic: key.Principal + "@" + key.Host}
}

var clientCharts = []chartSpec{
	{"requests", "Requests", "rate", []chartLine{{"requests_per_second", "Requests", history.RequestRate}}},
	{"bytes-in", "Bytes in", "byte-rate", []chartLine{{"bytes_in_per_second", "Bytes", history.BytesInRate}}},
	{"bytes-out", "Bytes out", "byte-rate", []chartLine{{"bytes_out_per_second", "Bytes", history.BytesOutRate}}},
	{"errors", "Errors and failed logins", "rate", []chartLine{{"errors_per_second", "Errors", history.ErrorRate}}},
}

// Clients choose their ids, so only the most active long-lived ones get a series.
const (
	maxClientSeries = 200
	minClientEvents = 20 // requests, failed logins and closed connections
)

// recordClients adds the clients' series. The sum has a gap while a broker does not report.
func (r *Recorder) recordClients(ctx context.Context, s *cluster.Snapshot, series map[history.Key]history.Values) {
	if len(s.Liveness) == 0 { // no broker is Barnabas
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recorderStepTimeout)
	defer cancel()
	v := r.Console.Cluster.Clients(ctx, s, clients.Query{ActiveMs: (r.Console.History.interval() + 2*time.Minute).Milliseconds()})
	var sum clients.Rates
	var longLived []*clients.Client
	for _, c := range v.Clients {
		if c.Broker {
			continue
		}
		sum.Add(c.Rates)
		if c.Problems != nil || c.Total.Requests+c.Total.FailedLogins+c.Total.Closed >= minClientEvents {
			longLived = append(longLived, c)
		}
	}
	if v.Available() && len(v.Missing) == 0 {
		series[AllClientsSeries] = clientValues(sum)
	}
	slices.SortStableFunc(longLived, func(a, b *clients.Client) int {
		return cmp.Or(cmp.Compare(min(len(b.Problems), 1), min(len(a.Problems), 1)), a.Rates.Compare(b.Rates))
	})
	for _, c := range longLived[:min(len(longLived), maxClientSeries)] {
		series[ClientSeries(c.ClientKey)] = clientValues(c.Rates)
	}
}

func clientValues(r clients.Rates) (v history.Values) {
	v[history.RequestRate], v[history.ErrorRate] = int64(1000*r.Requests), int64(1000*r.Errors)
	v[history.BytesInRate], v[history.BytesOutRate] = int64(r.BytesIn), int64(r.BytesOut)
	return v
}
