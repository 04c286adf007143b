package commitlog

import "time"

// Driven is a Manager without goroutines. Its owner calls Work for background work, so that a
// simulation can run many brokers deterministically on one thread. Dropping it without Close
// simulates a crash.
type Driven struct {
	*Manager
	jobs []*job
}

// OpenDriven is like Open, but without background goroutines. now comes from a monotonic clock,
// which schedules the background work; ManagerConfig.Now may jump.
func OpenDriven(cfg ManagerConfig, now time.Time) (*Driven, error) {
	cfg.driven = true
	m, err := load(cfg)
	if err != nil {
		return nil, err
	}
	return &Driven{Manager: m, jobs: m.jobs(now)}, nil
}

// Work does the background work that is due, in a fixed order: it flushes sealed segments, then
// runs the scheduler's jobs.
func (d *Driven) Work(now time.Time) {
	for _, dir := range d.dirs {
		dir.flusher.work(false)
	}
	for _, j := range d.jobs {
		if !now.Before(j.next) {
			j.run(d.cfg.Now())
			j.next = now.Add(j.every)
		}
	}
}

// Clean does one step of a cleaner thread, without throttling: it cleans the log with the highest
// dirty ratio. It returns false if no log is due.
func (d *Driven) Clean(cfg CleanerConfig) bool {
	return d.cleaner.cleanDirtiest(&cleanerRun{cfg: cfg.withDefaults(), pace: func(int64) error { return nil }})
}
