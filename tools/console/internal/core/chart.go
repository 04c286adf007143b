package core

import (
	"cmp"
	"fmt"
	"html/template"
	"maps"
	"math"
	"net/url"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/history"
	"barnabas/tools/input/units"
)

// The server draws every chart as SVG, which needs no script. static/chart.js replaces it with a
// uPlot chart of the same points, for hover and zoom.

// Charts is the data of the template "charts": the range selector and all charts of one series.
type Charts struct {
	Period  Period
	Ranges  []RangeLink
	Path    string
	Hidden  map[string]string // the page's other parameters, for the form
	URL     string            // of the points as JSON
	Refresh int               // seconds between reloads of the points; 0 for a fixed period
	Figures []chartFigure
	Fault   error

	From, To string // the entries of the form
	Refusal  string // why these are no period; the charts then show the default one
}

type RangeLink struct {
	Title, Address string
	Current        bool
}

// chartSpec describes one chart.
type chartSpec struct {
	ID, Title string
	Unit      string // count, rate, bytes, byte-rate, seconds or offset
	Lines     []chartLine
}

type chartLine struct {
	Field, Label string // Field is the name in JSON
	index        int    // in history.Values
}

type chartFigure struct {
	chartSpec
	Summary string
	SVG     template.HTML
}

var (
	trafficCharts = []chartSpec{
		{"messages", "Messages in", "rate", []chartLine{{"messages_per_second", "Messages", history.MessageRate}}},
		{"bytes", "Bytes in and out", "byte-rate", []chartLine{
			{"bytes_per_second", "In", history.ByteRate}, {"bytes_out_per_second", "Out", history.ByteOutRate},
		}},
		{"size", "Size on disk", "bytes", []chartLine{{"size_bytes", "Size", history.Size}}},
	}
	groupCharts = []chartSpec{
		{"lag", "Lag in records", "count", []chartLine{{"lag", "Lag", history.Lag}}},
		{"lag-time", "Lag in time", "seconds", []chartLine{{"lag_seconds", "Lag", history.LagSeconds}}},
		{"offsets", "Offsets", "offset", []chartLine{{"committed_offset", "Committed", history.Committed}, {"log_end_offset", "Log end", history.LogEnd}}},
	}
)

func ChartsOf(kind history.Kind) []chartSpec {
	if kind == history.Group || kind == history.ZooKeeperGroup {
		return groupCharts
	}
	if kind == history.Client {
		return clientCharts
	}
	return trafficCharts
}

// Value is a line's value at a point, or negative if it is unknown.
func (s chartSpec) Value(line chartLine, p history.Point) float64 {
	if s.Unit == "rate" {
		return float64(p.Values[line.index]) / 1000
	}
	return float64(p.Values[line.index])
}

// Period is the time range that a page shows, from the parameter range, or from and to.
type Period struct {
	From, To time.Time
	Range    string // "" for a fixed period
}

// The range auto is the last hour, from the first sample on. It is the default of pages, and
// defaultRange that of JSON.
const (
	autoRange, defaultRange = "auto", "1h"
	shortestAutoRange       = time.Minute
)

var ranges = []string{autoRange, defaultRange, "6h", "24h", "7d", "14d"}

const formTime = "2006-01-02T15:04:05"

// FromText is the value of the form's field.
func (p Period) FromText() string { return p.From.Format(formTime) }

// ToText is the value of the form's field.
func (p Period) ToText() string { return p.To.Format(formTime) }

func PeriodOf(req Request, now time.Time) (p Period, err error) {
	p.To = now.UTC().Truncate(time.Second)
	if req.Get("from")+req.Get("to") == "" {
		p.Range = cmp.Or(req.Get("range"), autoRange)
		if req.Get("range") == "" && req.Get("format") == "json" {
			p.Range = defaultRange
		}
		length, err := units.Duration(p.Range)
		if p.Range == autoRange {
			length, err = time.Hour, nil
		}
		if err != nil || length < time.Second {
			return p, BadRequest("%.40q is not a range such as 1h, 36h or 7d", p.Range)
		}
		p.From = p.To.Add(-length)
		return p, nil
	}
	p.From, err = ParseTime(req.Get("from"))
	if err == nil && req.Get("to") != "" {
		p.To, err = ParseTime(req.Get("to"))
	}
	p.From, p.To = p.From.UTC(), p.To.UTC()
	if err == nil && p.From.Unix() >= p.To.Unix() {
		err = BadRequest("the period must end after it starts")
	}
	return p, err
}

// ShownPeriodOf is PeriodOf, but a page whose form has an invalid period gets the default one, and
// the reason.
func ShownPeriodOf(req Request, now time.Time) (p Period, refusal string, err error) {
	p, err = PeriodOf(req, now)
	if err == nil || req.Get("from")+req.Get("to") == "" || req.Get("format") == "json" {
		return p, "", err
	}
	p, _ = PeriodOf(Request{}, now) // the default is valid
	return p, err.Error(), nil
}

const chartPoints = 720

// Points reads a series, thinned to what a chart can show. It also returns the period to draw.
func (c *Console) Points(key history.Key, p Period) ([]history.Point, Period, error) {
	if c.Tracker.Store == nil {
		return nil, p, c.Tracker.historyFault()
	}
	points, err := c.Tracker.Store.Read(key, p.From.Unix(), p.To.Unix())
	p = p.fittedTo(points)
	return history.Thin(key.Kind, points, (p.To.Unix()-p.From.Unix())/chartPoints), p, err
}

// fittedTo starts the range auto at the first point. The end stays, so that missing samples show.
func (p Period) fittedTo(points []history.Point) Period {
	if p.Range == autoRange && len(points) > 0 {
		from := min(points[0].From, p.To.Add(-shortestAutoRange).Unix())
		p.From = time.Unix(max(from, p.From.Unix()), 0).UTC()
	}
	return p
}

// Charts draws a series for the period that req selects. The error is that of a bad range. Charts
// are not part of live regions, so a refresh of those gets nil.
func (c *Console) Charts(req Request, key history.Key) (*Charts, error) {
	p, refusal, err := ShownPeriodOf(req, time.Now())
	if err != nil || req.Refresh {
		return nil, err
	}
	points, p, err := c.Points(key, p)
	d := &Charts{Period: p, Path: req.Path, Hidden: map[string]string{}, Fault: cmp.Or(err, c.Tracker.historyFault())}
	d.From, d.To, d.Refusal = p.FromText(), p.ToText(), refusal
	if refusal != "" {
		d.From, d.To = req.Get("from"), req.Get("to")
	}
	others := url.Values{}
	for name := range req.Values {
		if name != "range" && name != "from" && name != "to" {
			others.Set(name, req.Get(name))
			d.Hidden[name] = req.Get(name)
		}
	}
	for _, name := range ranges {
		values := maps.Clone(others)
		values.Set("range", name)
		d.Ranges = append(d.Ranges, RangeLink{name, req.Path + "?" + values.Encode() + "#charts", name == p.Range})
	}
	address := []any{"kind", SeriesKinds[key.Kind], "name", key.Name, "topic", key.Topic, "format", "json"}
	if p.Range == "" {
		d.URL = Link("/history", append(address, "from", p.FromText(), "to", p.ToText())...)
	} else {
		d.URL, d.Refresh = Link("/history", append(address, "range", p.Range)...), int(c.History.interval().Seconds())
	}
	for _, spec := range ChartsOf(key.Kind) {
		d.Figures = append(d.Figures, spec.draw(points, p))
	}
	return d, nil
}

const (
	chartWidth, chartHeight = 440, 190
	plotLeft, plotRight     = 66, 432
	plotTop, plotBottom     = 10, 165
)

// draw puts only numbers and constants into the SVG.
func (s chartSpec) draw(points []history.Point, p Period) chartFigure {
	low, peak := math.Inf(1), -1.0
	var peaks []string
	for _, line := range s.Lines {
		highest, at := -1.0, int64(0)
		for _, point := range points {
			if v := s.Value(line, point); v >= 0 {
				low = min(low, v)
				if v > highest {
					highest, at = v, point.To
				}
			}
		}
		if highest < 0 {
			continue
		}
		label := ""
		if len(s.Lines) > 1 {
			label = strings.ToLower(line.Label) + " "
		}
		peak = max(peak, highest)
		peaks = append(peaks, fmt.Sprintf("peak %s%s at %s", label, s.format(highest), time.Unix(at, 0).UTC().Format("Jan 2 15:04")))
	}
	f := chartFigure{chartSpec: s, Summary: "no data in this period"}
	switch {
	case peak < 0:
		low = 0
	case s.Unit == "offset":
		f.Summary = "summed over partitions"
	default:
		low, f.Summary = 0, strings.Join(peaks, " · ")
	}
	from, to, span := p.From.Unix(), p.To.Unix(), float64(niceTop(int64(math.Ceil(peak-low))))
	x := func(at int64) float64 {
		return plotLeft + float64(min(max(at, from), to)-from)/float64(to-from)*(plotRight-plotLeft)
	}
	y := func(v float64) float64 { return plotBottom - (v-low)/span*(plotBottom-plotTop) }
	layout := "Jan 2 15:04"
	if p.To.Sub(p.From) < 10*time.Minute {
		layout = time.TimeOnly
	}
	var out strings.Builder
	fmt.Fprintf(&out, `<svg viewBox="0 0 %d %d" role="img" aria-label="%s: %s">`, chartWidth, chartHeight, s.Title, f.Summary)
	for i, anchor := range []string{"start", "middle", "end"} {
		v, at := low+span*float64(i)/2, from+(to-from)*int64(i)/2
		fmt.Fprintf(&out, `<line x1="%d" x2="%d" y1="%.1f" y2="%.1f"/><text x="%d" y="%.1f" text-anchor="end">%s</text>`, plotLeft, plotRight, y(v), y(v), plotLeft-6, y(v)+4, s.format(v))
		fmt.Fprintf(&out, `<text x="%.1f" y="%d" text-anchor="%s">%s</text>`, x(at), plotBottom+18, anchor, time.Unix(at, 0).UTC().Format(layout))
	}
	for i, line := range s.Lines {
		var path strings.Builder
		last := int64(-1)
		for _, point := range points {
			v := s.Value(line, point)
			if v < 0 {
				continue
			}
			if point.From != last { // a gap
				fmt.Fprintf(&path, "M%.1f,%.1f", x(point.From), y(v))
			}
			fmt.Fprintf(&path, "L%.1f,%.1f", x(point.To), y(v))
			last = point.To
		}
		fmt.Fprintf(&out, `<path class="line-%d" d="%s"/>`, i+1, path.String())
	}
	f.SVG = template.HTML(out.String() + "</svg>") //nolint:gosec // see above
	return f
}

func (s chartSpec) format(v float64) string {
	switch s.Unit {
	case "rate":
		return Rate{Messages: cluster.Rate{PerSecond: v, Known: true}}.MessagesText()
	case "byte-rate":
		return cluster.ByteCount(int64(v)) + "/s"
	case "bytes":
		return cluster.ByteCount(int64(v))
	case "seconds":
		return phrase.Estimate(time.Duration(v) * time.Second)
	case "offset":
		if v >= 1e7 {
			return fmt.Sprintf("%.5g M", v/1e6)
		}
	}
	return Number(int64(v))
}

// niceTop is the end of the scale: 2, 4, 6, 8 or 10 times a power of ten, so that half of it is a
// whole number too.
func niceTop(most int64) int64 {
	if most <= 2 {
		return 2
	}
	unit := int64(math.Pow(10, math.Floor(math.Log10(float64(most)))))
	for _, step := range []int64{2, 4, 6, 8, 10} {
		if most <= step*unit {
			return step * unit
		}
	}
	return most
}

// SeriesKinds are the values of the parameter kind.
var SeriesKinds = []string{history.Topic: "topic", history.Broker: "broker", history.Cluster: "cluster", history.Group: "group", history.ZooKeeperGroup: "zookeeper-group", history.Client: "client"}
