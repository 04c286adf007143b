package records

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/admin/cluster"
	"barnabas/internal/base/units"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/pages"
)

const defaultRows = 50

func readsRecords(who core.User) bool { return who.Records }

func TopicMessagesPage() core.Page {
	return core.Page{Path: "/topic/messages", Title: "Topic", File: "topic_messages.html", Under: "/topics", Data: topicMessages, Needs: readsRecords, Download: downloadMessages}
}

// messagesData is a search and its results.
type messagesData struct {
	pages.TopicHead
	Partitions []int32
	Asked      messagesQuestion
	Decoder    *recordDecoder
	Found      found // a copy: another request may continue the search
	Covered    int64 // offsets
	Undecoded  string
	Rows       []recordRow
	outcomes   map[*kgo.Record]outcome

	// Addresses. Onward continues a paused search, or is the next page.
	Onward, Tail, JSON, Decoded, CSV string
}

// messagesQuestion holds the fields of the search form.
type messagesQuestion struct {
	Partition, From, Offset, Time, Text, In, Match string
	Most                                           int
}

func topicMessages(ctx context.Context, c *core.Console, q core.Question) (any, error) {
	d, s, err := readMessagesForm(ctx, c, q)
	if err != nil {
		return nil, err
	}
	release, err := scanPlace(ctx, c)
	if err != nil {
		return nil, err
	}
	defer release()
	search, resumed, err := searchBookOf(c).open(ctx, c.Cluster, s, q)
	if err != nil {
		return nil, err
	}
	defer searchBookOf(c).release(search)
	f := search.found
	_, download := recordDownloads[q.Get("format")]
	if !resumed || q.Get("shown") == "" {
		f.step(ctx, c.Cluster, d.Decoder)
	}
	d.Found, d.Covered, d.Undecoded = *f, f.covered(), f.filter.undecoded()
	if !download || q.Get("format") == "decoded" {
		d.outcomes = readOutcomes(ctx, c, s.topic, f.records)
	}
	if !download {
		for _, r := range f.records {
			d.Rows = append(d.Rows, d.Decoder.row(ctx, r, d.outcomes[r]))
		}
	}
	d.link(q, search)
	return d, nil
}

// scanPlace waits until fewer than scansAtOnce requests are reading records.
func scanPlace(ctx context.Context, c *core.Console) (release func(), err error) {
	select {
	case searchBookOf(c).scans <- struct{}{}:
		return func() { <-searchBookOf(c).scans }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (d *messagesData) link(q core.Question, search *savedSearch) {
	f := search.found
	q.Values = q.With("shown", "")
	this := core.Question{Path: q.Path, Values: q.With("scan", search.id)}
	q.Values = q.With("scan", "")
	switch {
	case f.Paused:
		d.Onward = this.Address("scan", search.id)
	case f.Stopped != "" && f.only >= 0 && !f.backward(): // an address that does not expire
		low, _ := f.unshown(f.readers[0])
		on := q.With("from", "offset")
		on.Set("offset", strconv.FormatInt(low, 10))
		on.Del("time")
		d.Onward = q.Path + "?" + on.Encode()
	case f.Stopped != "":
		d.Onward = q.Address("after", search.id)
	}
	if f.backward() && q.Get("after") == "" {
		d.Tail = tailPath + "?" + this.Values.Encode()
	}
	this.Values.Set("shown", "1") // download the rows of this page, without another step
	d.JSON, d.CSV = this.Address("format", "json"), this.Address("format", "csv")
	for _, row := range d.Rows {
		if row.Key.Format != "" || row.Value.Format != "" || row.Aborted {
			d.Decoded = this.Address("format", "decoded")
			break
		}
	}
}

func readMessagesForm(ctx context.Context, c *core.Console, q core.Question) (*messagesData, scan, error) {
	snapshot, t, err := pages.TopicOf(ctx, c, q, 2*time.Second)
	if err != nil {
		return nil, scan{}, err
	}
	d := &messagesData{TopicHead: pages.TopicHead{Name: t.Name, Internal: t.Internal, Tab: "messages"}}
	for _, p := range t.Partitions {
		d.Partitions = append(d.Partitions, p.ID)
	}
	if d.Decoder, err = newRecordDecoder(c, q); err != nil {
		return nil, scan{}, err
	}
	s, err := d.read(t, q)
	s.silent = snapshot.Silent
	return d, s, err
}

func partitionIn(t cluster.Topic, text string) (cluster.Partition, error) {
	id, err := strconv.ParseInt(text, 10, 32)
	for _, p := range t.Partitions {
		if err == nil && int64(p.ID) == id {
			return p, nil
		}
	}
	return cluster.Partition{}, core.Bad("%s has no partition %.40s", t.Name, text)
}

func parseOffset(text string) (int64, error) {
	n, err := units.Count(text)
	if err != nil || n < 0 {
		return 0, core.Bad("%.40q is not an offset", text)
	}
	return n, nil
}

// read converts the form to a scan.
func (d *messagesData) read(t cluster.Topic, q core.Question) (s scan, err error) {
	d.Asked = messagesQuestion{
		Partition: q.Get("partition"), From: cmp.Or(q.Get("from"), "newest"), Offset: strings.TrimSpace(q.Get("offset")), Time: q.Get("time"),
		Text: q.Get("text"), In: cmp.Or(q.Get("in"), "any"), Match: cmp.Or(q.Get("match"), "contains"), Most: defaultRows,
	}
	a := &d.Asked
	if text := q.Get("most"); text != "" {
		n, err := units.Count(text)
		if err != nil || n < 1 {
			return s, core.Bad("%q is not a number of records", text)
		}
		a.Most = int(min(n, mostRows))
	}
	if err := a.chooseStart(); err != nil {
		return s, err
	}
	s = scan{topic: t, only: -1, from: a.From, most: a.Most, records: scanRecords}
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
func (a *messagesQuestion) chooseStart() error {
	switch a.From {
	case "newest", "oldest", "offset", "time":
	default:
		return core.Bad("the start position must be newest, oldest, offset or time, not %q", a.From)
	}
	switch {
	case a.Offset != "" && (a.Time == "" || a.From == "offset"):
		a.From, a.Time = "offset", ""
	case a.Time != "" && (a.Offset == "" || a.From == "time"):
		a.From, a.Offset = "time", ""
	case a.Offset != "":
		return core.Bad("both an offset and a time are given: clear one, or choose one under From")
	}
	return nil
}
