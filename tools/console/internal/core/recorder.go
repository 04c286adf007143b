package core

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/history"
	"barnabas/tools/diagnose/lag"
	"barnabas/tools/plan"
)

// HistoryConfig configures the recording of lag, rates and events. A zero value is the default.
type HistoryConfig struct {
	Interval  time.Duration // between samples; default 30 s
	Retention time.Duration // default 14 days
	MaxBytes  int64         // of one cluster's file; default 500 MB
}

const (
	defaultHistoryInterval = 30 * time.Second
	maxHistoryInterval     = 5 * time.Minute // the step of the first thinning
	fetchesPerSample       = 200             // for lag in time
)

// Check returns an error if a value is out of range.
func (h HistoryConfig) Check() error {
	switch {
	case h.Interval != 0 && (h.Interval < time.Second || h.Interval > maxHistoryInterval):
		return fmt.Errorf("the history interval must be between 1s and 5m, not %v", h.Interval)
	case h.Retention != 0 && h.Retention < time.Hour:
		return fmt.Errorf("the history retention must be at least 1h, not %v", h.Retention)
	case h.MaxBytes != 0 && h.MaxBytes < history.MinBytes:
		return fmt.Errorf("the history size limit must be at least %d bytes, not %d", history.MinBytes, h.MaxBytes)
	}
	return nil
}

func (h HistoryConfig) interval() time.Duration { return cmp.Or(h.Interval, defaultHistoryInterval) }

// OpenHistory does not fail: an unusable history file must not stop a broker. The pages say why
// there is no history.
func (c *Console) OpenHistory() {
	options := history.Options{Retention: c.History.Retention, MaxBytes: c.History.MaxBytes}
	var store *history.Store
	var err error
	if c.Data.Path == "" {
		store, err = history.OpenTemporary(options)
	} else {
		store, err = history.Open(filepath.Join(c.Data.Path, "history", "history.db"), options)
	}
	if err == nil {
		err = c.Tracker.open(store)
	}
	if err != nil {
		c.Log.Errorf("The console records no history: %v", err)
		c.Tracker.setFault(err)
	}
}

// startRecorder samples the cluster until the console is closed, whether or not a page is open.
func (c *Console) startRecorder() {
	c.OpenHistory()
	c.Workers.Start(func() {
		for c.Ready != nil && c.Ready() != nil { // a starting broker has no metadata yet
			select {
			case <-time.After(time.Second):
			case <-c.Running.Done():
				return
			}
		}
		r := Recorder{Console: c}
		tick := time.NewTicker(c.History.interval())
		defer tick.Stop()
		for {
			ctx, cancel := context.WithTimeout(c.Running, 2*ReadTimeout)
			r.Record(ctx, time.Now)
			cancel()
			select {
			case <-tick.C:
			case <-c.Running.Done():
				return
			}
		}
	})
}

// Recorder is the state between samples.
type Recorder struct {
	Console  *Console
	last     time.Time // of the previous sample
	series   int       // in the previous sample
	meter    RateMeter
	bytesOut bytesOutMeter
	ages     lag.Ages
	audit    auditPositions
	reported map[string]reportedGroup // the groups with an event and no recovery yet
}

// Record stores one sample. What cannot be read is left out, and shows as a gap.
func (r *Recorder) Record(ctx context.Context, clock func() time.Time) {
	c, interval := r.Console, r.Console.History.interval()
	ctx = withUrgency(ctx, background)
	s, err := c.Snapshot(ctx, 0)
	if err != nil {
		return
	}
	defer r.recordAudit(ctx, s) // last, so that it does not delay the sample
	ends := r.logEndOffsets(ctx, s)
	now := clock()
	maxAge := interval*3/2 + 4*recorderStepTimeout
	sample := history.Sample{From: r.last.Unix(), To: now.Unix(), Series: make(map[history.Key]history.Values, r.series)}
	if since := now.Round(0).Sub(r.last); since > maxAge || since < 0 { // by the wall clock, which may jump
		sample.From, r.meter, r.bytesOut = now.Add(-interval).Unix(), RateMeter{}, nil
	}
	r.last = now
	m := measurement{rates: r.meter.Read(s, ends, now, sample.Series)}
	r.bytesOut.read(s, r.readBytesOut(ctx, s), &m.rates, sample.Series)
	limited, cancel := ctx, func() {}
	if len(s.Silent) > 0 { // the rates must not wait for a broker that does not respond
		limited, cancel = context.WithTimeout(ctx, recorderStepTimeout)
	}
	defer cancel()
	if g, err := c.AllGroups(limited, 0); err == nil {
		m.Ages = r.readGroups(ctx, s, g, sample.Series)
	}
	r.recordClients(ctx, s, sample.Series)
	r.series = len(sample.Series)
	m.expires = time.Now().Add(maxAge)
	c.Tracker.measured(m)
	if c.Tracker.Store == nil || ctx.Err() != nil || sample.From >= sample.To {
		return
	}
	if err = c.Tracker.Store.Append(sample); err != nil {
		err = fmt.Errorf("cannot store samples: %w", err)
	}
	if c.Tracker.setFault(err) && err != nil {
		c.Log.Errorf("The console records no history: %v", err)
	}
}

// recorderStepTimeout limits each optional step, so that one broker does not delay the sample.
const recorderStepTimeout = 5 * time.Second

func (r *Recorder) logEndOffsets(ctx context.Context, s *cluster.Snapshot) map[plan.Partition]int64 {
	ctx, cancel := context.WithTimeout(ctx, recorderStepTimeout)
	defer cancel()
	return r.Console.Cluster.LogEndOffsets(ctx, s)
}

// readGroups adds the groups' series, records their events, and returns their lag in time.
func (r *Recorder) readGroups(ctx context.Context, s *cluster.Snapshot, g *GroupsSnapshot, series map[history.Key]history.Values) map[string]map[string]time.Duration {
	ctx, cancel := context.WithTimeout(ctx, recorderStepTimeout)
	defer cancel()
	r.ages.Begin(r.Console.Cluster, s.Topics, fetchesPerSample)
	ages := make(map[string]map[string]time.Duration, len(g.Listed))
	for _, one := range g.Listed {
		partitions := g.Partitions[one.Name]
		ages[one.Name] = r.ages.Of(ctx, partitions, g.taken)
		series[GroupSeries(one, "")] = groupValues(partitions, ages[one.Name][""])
		for topic, some := range lag.ByTopic(partitions) {
			series[GroupSeries(one, topic)] = groupValues(some, ages[one.Name][topic])
		}
	}
	r.Console.Tracker.record(r.groupEvents(g)...)
	return ages
}

// groupValues leaves out a sum that lacks a log end offset, since it would look like progress.
func groupValues(partitions []cluster.GroupPartition, age time.Duration) history.Values {
	v := history.None
	total, known := cluster.TotalLag(partitions)
	if !known || lag.UnknownEnds(partitions) > 0 {
		return v
	}
	v[history.Lag], v[history.Committed], v[history.LogEnd] = total, 0, 0
	for _, p := range partitions {
		if _, known := p.Lag(); known {
			v[history.Committed] += p.Current
			v[history.LogEnd] += p.End
		}
	}
	if age >= 0 {
		v[history.LagSeconds] = int64(age.Seconds())
	}
	return v
}

// LargeCluster is the number of partitions from which reading a cluster delays a page noticeably.
const LargeCluster = 5000

// firstData renders a live page of a large cluster from the previous reading, which the recorder
// keeps recent, with that reading's time; the page's first update then has the new one. What that
// reading lacks may be new, so an error is checked against a fresh one.
func (c *Console) firstData(ctx context.Context, p Page, req Request) (any, error) {
	if p.Pace > 0 && c.Tracker.partitions() >= LargeCluster {
		if data, err := p.Data(withUrgency(ctx, immediate), c, req); err == nil {
			return data, nil
		}
		waitingOf(ctx).reset()
	}
	return p.Data(ctx, c, req)
}
