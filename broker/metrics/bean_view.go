package metrics

import (
	"sync"
	"time"

	"barnabas/broker/metrics/mbean"
)

// A JMX client reads each bean with separate calls, so the table of all beans is cached. It is kept
// for a multiple of the time that it took to build, which bounds the CPU share spent on rebuilding.
const (
	tableAgeFactor = 100
	minTableAge    = 100 * time.Millisecond
	maxTableAge    = 5 * time.Second
)

// BeanView shows a registry as Kafka's MBeans. One goroutine updates the moving rates until Close.
type BeanView struct {
	registry *Registry
	stop     chan struct{}
	ticking  sync.WaitGroup

	mu      sync.Mutex
	rates   rates
	table   *mbean.Table
	expires time.Time
	size    int // number of MBeans in the last table built
}

// NewBeanView starts the view of a registry, and adds the MBeans of the process to it.
func NewBeanView(r *Registry) *BeanView {
	v := &BeanView{registry: r, stop: make(chan struct{}), rates: rates{meters: map[meterKey]*meter{}, lastTick: time.Now()}}
	r.Add(newProcess().measure)
	v.ticking.Go(func() {
		ticker := time.NewTicker(tickInterval)
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				v.tick()
			case <-v.stop:
				return
			}
		}
	})
	return v
}

func (v *BeanView) tick() {
	v.mu.Lock()
	defer v.mu.Unlock()
	b := &beanScrape{tick: true, rates: &v.rates}
	v.registry.collectFromSources(&Scrape{beans: b})
	v.rates.endTick(b.now)
	if b.now.After(v.expires) {
		v.table = nil // Free the expired table: on a large broker it takes tens of megabytes.
	}
}

// Table returns all MBeans, with values that are at most five seconds old.
func (v *BeanView) Table() *mbean.Table {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.table != nil && time.Until(v.expires) > 0 {
		return v.table
	}
	v.table = nil
	b := &beanScrape{rates: &v.rates, beans: make([]mbean.Bean, 0, v.size+v.size/16), shared: map[string]int{}}
	v.registry.collectFromSources(&Scrape{beans: b})
	v.table, v.size = mbean.NewTable(b.beans), len(b.beans)
	v.expires = time.Now().Add(min(max(tableAgeFactor*time.Since(b.now), minTableAge), maxTableAge))
	return v.table
}

// Close stops the updates of the rates.
func (v *BeanView) Close() {
	close(v.stop)
	v.ticking.Wait()
}
