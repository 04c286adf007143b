package console

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"barnabas/internal/history"
)

func historyPage() page {
	return page{path: "/history", title: "History", file: "history.html", under: "/history", entry: true, data: historyOf, download: historyJSON}
}

// historyData is one series, by default the cluster's, and the events of a period. It needs no
// broker, so it also shows deleted groups and topics, and a cluster that is down.
type historyData struct {
	Subject    string // "" for the cluster
	Now        rate
	Charts     *charts
	Events     []event
	MoreEvents bool
	Search     string

	document *seriesDocument
}

// seriesKinds are the values of the parameter kind.
var seriesKinds = []string{history.Topic: "topic", history.Broker: "broker", history.Cluster: "cluster", history.Group: "group", history.ZooKeeperGroup: "zookeeper-group"}

// seriesDocument is a series as JSON. A point covers the period (from, to], in Unix seconds.
type seriesDocument struct {
	Version int              `json:"version"`
	From    int64            `json:"from"`
	To      int64            `json:"to"`
	Points  []map[string]any `json:"points"`
}

const eventsPerPage = 300

func historyOf(_ context.Context, c *Console, q question) (any, error) {
	key := history.Key{Kind: history.Cluster}
	if kind := q.get("kind"); kind != "" {
		i := slices.Index(seriesKinds, kind)
		if i < 0 {
			return nil, bad("%.40q is not a kind of series: use %s", kind, strings.Join(seriesKinds[1:], ", "))
		}
		key = history.Key{Kind: history.Kind(i), Name: q.get("name"), Topic: q.get("topic")}
	}
	p, err := periodOf(q, time.Now())
	if err != nil {
		return nil, err
	}
	d := &historyData{Now: c.rates().Total, Search: q.get("event")}
	if q.get("format") == "json" {
		points, err := c.points(key, p)
		d.document = documentOf(key.Kind, points, p)
		return d, err
	}
	if key.Kind != history.Cluster {
		d.Subject = strings.TrimSpace(seriesKinds[key.Kind] + " " + key.Name + " " + key.Topic)
	}
	if d.Charts, err = c.charts(q, key); err != nil {
		return nil, err
	}
	contains := matching(d.Search)
	match := func(e event) bool { return q.who.sees(e) && contains(e.Kind+" "+e.Text+" "+e.Who) }
	if c.keeper.store == nil {
		d.Events = slices.DeleteFunc(c.keeper.recent(mostEvents), func(e event) bool {
			return !match(e) || e.At.Before(p.From) || e.At.Unix() > p.To.Unix()
		})
	} else if d.Events, err = c.keeper.store.Events(p.From.Unix(), p.To.Unix(), eventsPerPage+1, match); err != nil {
		d.Charts.Fault = err
	}
	d.MoreEvents, d.Events = len(d.Events) > eventsPerPage, d.Events[:min(len(d.Events), eventsPerPage)]
	return d, nil
}

func documentOf(kind history.Kind, points []history.Point, p period) *seriesDocument {
	d := &seriesDocument{Version: 1, From: p.From.Unix(), To: p.To.Unix(), Points: []map[string]any{}}
	for _, point := range points {
		fields := map[string]any{"from": point.From, "to": point.To}
		for _, spec := range chartsOf(kind) {
			for _, line := range spec.Lines {
				fields[line.Field] = nil
				if v := spec.value(line, point); v >= 0 {
					fields[line.Field] = v
				}
			}
		}
		d.Points = append(d.Points, fields)
	}
	return d
}

func historyJSON(_ *Console, w http.ResponseWriter, _ question, data any) bool {
	document := data.(*historyData).document
	if document == nil {
		return false
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	_ = json.NewEncoder(w).Encode(document) // fails only if the client has disconnected
	return true
}
