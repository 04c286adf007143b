package console

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/admin/cluster"
)

const defaultRows = 50

func readsRecords(who user) bool { return who.records }

func topicMessagesPage() page {
	return page{path: "/topic/messages", title: "Topic", file: "topic_messages.html", under: "/topics", data: topicMessages, needs: readsRecords, download: downloadMessages}
}

// messagesData is a search and its results.
type messagesData struct {
	topicHead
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

// messagesQuestion is the form, as it was filled in.
type messagesQuestion struct {
	Partition, From, Offset, Time, Text, In, Match string
	Most                                           int
}

func topicMessages(ctx context.Context, c *Console, q question) (any, error) {
	d, s, err := readMessagesForm(ctx, c, q)
	if err != nil {
		return nil, err
	}
	release, err := c.scanPlace(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	search, resumed, err := c.searches.open(ctx, c.Cluster, s, q)
	if err != nil {
		return nil, err
	}
	defer c.searches.release(search)
	f := search.found
	_, download := recordDownloads[q.get("format")]
	if !resumed || q.get("shown") == "" {
		f.step(ctx, c.Cluster, d.Decoder)
	}
	d.Found, d.Covered, d.Undecoded = *f, f.covered(), f.filter.undecoded()
	if !download || q.get("format") == "decoded" {
		d.outcomes = c.readOutcomes(ctx, s.topic, f.records)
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
func (c *Console) scanPlace(ctx context.Context) (release func(), err error) {
	select {
	case c.scans <- struct{}{}:
		return func() { <-c.scans }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (d *messagesData) link(q question, search *savedSearch) {
	f := search.found
	q.values = q.with("shown", "")
	this := question{path: q.path, values: q.with("scan", search.id)}
	q.values = q.with("scan", "")
	switch {
	case f.Paused:
		d.Onward = this.address("scan", search.id)
	case f.Stopped != "" && f.only >= 0 && !f.backward(): // an address that does not expire
		low, _ := f.unshown(f.readers[0])
		on := q.with("from", "offset")
		on.Set("offset", strconv.FormatInt(low, 10))
		on.Del("time")
		d.Onward = q.path + "?" + on.Encode()
	case f.Stopped != "":
		d.Onward = q.address("after", search.id)
	}
	if f.backward() && q.get("after") == "" {
		d.Tail = tailPath + "?" + this.values.Encode()
	}
	this.values.Set("shown", "1") // download the rows of this page, without another step
	d.JSON, d.CSV = this.address("format", "json"), this.address("format", "csv")
	for _, row := range d.Rows {
		if row.Key.Format != "" || row.Value.Format != "" || row.Aborted {
			d.Decoded = this.address("format", "decoded")
			break
		}
	}
}

func readMessagesForm(ctx context.Context, c *Console, q question) (*messagesData, scan, error) {
	_, t, err := topicOf(ctx, c, q, 2*time.Second)
	if err != nil {
		return nil, scan{}, err
	}
	d := &messagesData{topicHead: topicHead{t.Name, t.Internal, "messages"}}
	for _, p := range t.Partitions {
		d.Partitions = append(d.Partitions, p.ID)
	}
	if d.Decoder, err = c.recordDecoder(q); err != nil {
		return nil, scan{}, err
	}
	s, err := d.read(t, q)
	return d, s, err
}

func partitionIn(t cluster.Topic, text string) (cluster.Partition, error) {
	id, err := strconv.ParseInt(text, 10, 32)
	for _, p := range t.Partitions {
		if err == nil && int64(p.ID) == id {
			return p, nil
		}
	}
	return cluster.Partition{}, bad("%s has no partition %.40s", t.Name, text)
}

func parseOffset(text string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, bad("%.40q is not an offset", text)
	}
	return n, nil
}

// read makes a scan of the form.
func (d *messagesData) read(t cluster.Topic, q question) (s scan, err error) {
	d.Asked = messagesQuestion{
		Partition: q.get("partition"), From: cmp.Or(q.get("from"), "newest"), Offset: strings.TrimSpace(q.get("offset")), Time: q.get("time"),
		Text: q.get("text"), In: cmp.Or(q.get("in"), "any"), Match: cmp.Or(q.get("match"), "contains"), Most: defaultRows,
	}
	a := &d.Asked
	if text := q.get("most"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return s, bad("%q is not a number of records", text)
		}
		a.Most = min(n, mostRows)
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
		at, err = parseTime(a.Time)
		s.at = max(0, at.UnixMilli()) // negative timestamps mean earliest and latest
	}
	return s, err
}

// chooseStart lets a filled-in offset or time take effect whatever From says.
func (a *messagesQuestion) chooseStart() error {
	switch a.From {
	case "newest", "oldest", "offset", "time":
	default:
		return bad("the start position must be newest, oldest, offset or time, not %q", a.From)
	}
	switch {
	case a.Offset != "" && (a.Time == "" || a.From == "offset"):
		a.From, a.Time = "offset", ""
	case a.Time != "" && (a.Offset == "" || a.From == "time"):
		a.From, a.Offset = "time", ""
	case a.Offset != "":
		return bad("both an offset and a time are given: clear one, or choose one under From")
	}
	return nil
}

// parseTime reads what a browser's field of date and time gives, in UTC, and what Kafka's tools take.
func parseTime(text string) (time.Time, error) {
	for _, layout := range []string{"2006-01-02T15:04", "2006-01-02T15:04:05"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	at, err := cluster.ParseDateTime(text)
	if err != nil {
		return at, bad("%q is not a time such as 2026-01-31T09:00 (UTC)", text)
	}
	return at, nil
}
