package records

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/pages"
	"barnabas/tools/input/units"
)

const defaultRows = 50

func readsRecords(user core.User) bool { return user.Records }

func TopicMessagesPage() core.Page {
	return core.Page{Path: "/topic/messages", Title: "Topic", File: "topic_messages.html", Under: "/topics", Data: topicMessages, Needs: readsRecords, Download: downloadMessages}
}

// messagesData is a search and its results.
type messagesData struct {
	pages.TopicHead
	Partitions []int32
	Form       messagesForm
	Fault      string // why the form was refused
	Decoder    *recordDecoder
	Found      found // a copy: another request may continue the search
	Covered    int64 // offsets
	Undecoded  string
	Rows       []recordRow
	outcomes   map[*kgo.Record]outcome

	// Addresses. Onward continues a paused search, or is the next page.
	Onward, Tail, JSON, Decoded, CSV string
}

// messagesForm holds the fields of the search form.
type messagesForm struct {
	Partition, From, Offset, Time, Text, In, Match, Most string
	Uncommitted                                          bool
}

// Refused reports whether the page has only the form, with an entry to correct.
func (d *messagesData) Refused() bool { return d.Fault != "" }

func topicMessages(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	d, s, err := readMessagesForm(ctx, c, req)
	if err != nil && d != nil && req.Get("format") == "" {
		d.Fault = core.Fault(err)
		return d, nil
	}
	if err != nil {
		return nil, err
	}
	release, err := acquireScanSlot(ctx, c)
	if err != nil {
		return nil, err
	}
	defer release()
	search, resumed, err := searchCacheOf(c).open(ctx, c.Cluster, s, req)
	if err != nil {
		return nil, err
	}
	defer searchCacheOf(c).release(search)
	f := search.found
	_, download := recordDownloads[req.Get("format")]
	if !resumed || req.Get("shown") == "" {
		f.step(ctx, c.Cluster, d.Decoder)
	}
	d.Found, d.Covered, d.Undecoded = *f, f.covered(), f.filter.undecoded()
	if !download || req.Get("format") == "decoded" {
		d.outcomes = readOutcomes(ctx, c, s.topic, f.records)
	}
	if !download {
		for _, r := range f.records {
			d.Rows = append(d.Rows, d.Decoder.row(ctx, r, d.outcomes[r]))
		}
	}
	d.link(req, search)
	return d, nil
}

// acquireScanSlot waits until fewer than maxConcurrentScans requests are reading records.
func acquireScanSlot(ctx context.Context, c *core.Console) (release func(), err error) {
	select {
	case searchCacheOf(c).scans <- struct{}{}:
		return func() { <-searchCacheOf(c).scans }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (d *messagesData) link(req core.Request, search *savedSearch) {
	f := search.found
	req.Values = req.With("shown", "")
	this := core.Request{Path: req.Path, Values: req.With("scan", search.id)}
	req.Values = req.With("scan", "")
	switch {
	case f.Paused:
		d.Onward = this.Address("scan", search.id)
	case f.Stopped != "" && f.only >= 0 && !f.backward(): // an address that does not expire
		low, _ := f.unshown(f.readers[0])
		on := req.With("from", "offset")
		on.Set("offset", strconv.FormatInt(low, 10))
		on.Del("time")
		d.Onward = req.Path + "?" + on.Encode()
	case f.Stopped != "":
		d.Onward = req.Address("after", search.id)
	}
	if f.backward() && req.Get("after") == "" {
		d.Tail = tailPath + "?" + this.Values.Encode()
	}
	this.Values.Set("shown", "1") // download the rows of this page, without another step
	d.JSON, d.CSV = this.Address("format", "json"), this.Address("format", "csv")
	for _, row := range d.Rows {
		if row.Key.Preview.Format != "" || row.Value.Preview.Format != "" || row.Aborted {
			d.Decoded = this.Address("format", "decoded")
			break
		}
	}
}

func readMessagesForm(ctx context.Context, c *core.Console, req core.Request) (*messagesData, scan, error) {
	snapshot, t, err := pages.TopicOf(ctx, c, req, 2*time.Second)
	if err != nil {
		return nil, scan{}, err
	}
	d := &messagesData{TopicHead: pages.TopicHeadOf(ctx, c, snapshot, t, "messages")}
	for _, p := range t.Partitions {
		d.Partitions = append(d.Partitions, p.ID)
	}
	if d.Decoder, err = newRecordDecoder(c, req); err != nil {
		return nil, scan{}, err
	}
	s, err := d.read(t, req)
	s.unresponsive = snapshot.Silent
	return d, s, err
}

func partitionIn(t cluster.Topic, text string) (cluster.Partition, error) {
	id, err := strconv.ParseInt(text, 10, 32)
	for _, p := range t.Partitions {
		if err == nil && int64(p.ID) == id {
			return p, nil
		}
	}
	return cluster.Partition{}, core.BadRequest("%s has no partition %.40s", t.Name, text)
}

func parseOffset(text string) (int64, error) {
	n, err := units.Count(text)
	if err != nil || n < 0 {
		return 0, core.BadRequest("%.40q is not an offset", text)
	}
	return n, nil
}

// read converts the form to a scan.
func (d *messagesData) read(t cluster.Topic, req core.Request) (s scan, err error) {
	d.Form = messagesForm{
		Partition: req.Get("partition"), From: cmp.Or(req.Get("from"), "newest"), Offset: strings.TrimSpace(req.Get("offset")), Time: strings.TrimSpace(req.Get("time")),
		Text: req.Get("text"), In: cmp.Or(req.Get("in"), "any"), Match: cmp.Or(req.Get("match"), "contains"),
		Most:        cmp.Or(strings.TrimSpace(req.Get("most")), strconv.Itoa(defaultRows)),
		Uncommitted: req.Get("isolation") == "read_uncommitted",
	}
	a := &d.Form
	most, err := units.Count(a.Most)
	if err != nil || most < 1 {
		return s, core.BadRequest("%.40q is not a number of records", a.Most)
	}
	limit := int(min(most, maxRows))
	a.Most = strconv.Itoa(limit)
	if err := a.chooseStart(); err != nil {
		return s, err
	}
	s = scan{topic: t, only: -1, from: a.From, limit: limit, records: scanRecords, uncommitted: a.Uncommitted}
	if a.Partition != "" {
		p, err := partitionIn(t, a.Partition)
		if err != nil {
			return s, err
		}
		s.only = p.ID
	}
	if s.filter, err = newFilter(a.Text, a.In, a.Match); err != nil {
		return s, err
	}
	switch s.from {
	case "offset":
		s.offset, err = parseOffset(a.Offset)
	case "time":
		var at time.Time
		at, err = core.ParseTime(a.Time)
		s.at = max(0, at.UnixMilli()) // negative timestamps mean earliest and latest
	}
	return s, err
}

// chooseStart lets a filled-in offset or time take effect whatever From says.
func (a *messagesForm) chooseStart() error {
	switch a.From {
	case "newest", "oldest", "offset", "time":
	default:
		return core.BadRequest("the start position must be newest, oldest, offset or time, not %q", a.From)
	}
	switch {
	case a.Offset != "" && a.Time != "":
		return core.BadRequest("both an offset and a time are given: clear one")
	case a.Offset != "":
		a.From = "offset"
	case a.Time != "":
		a.From = "time"
	}
	return nil
}
