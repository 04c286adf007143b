package measure

import (
	"bufio"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"barnabas/broker/metrics"
	"barnabas/internal/host/limits"
	"barnabas/internal/protocol/apis"
)

// meters holds the measurements that a broker takes only when metrics are enabled.
type meters struct {
	zkLatency, flushTime metrics.Timer
	handlers, processors metrics.IdleShare
}

// Requests returns the counters for the request handlers, or nil before EnableTimers.
func (c *Collector) Requests() *metrics.Requests { return c.requests }

// EnableTimers starts the measurements that cost time on each request, ZooKeeper call and flush.
// Call it before the broker serves.
func (c *Collector) EnableTimers() {
	if c.requests != nil {
		return
	}
	// Every API has MBeans, so those of share groups are left out while they are disabled.
	features := apis.All
	if c.src.Sharing == nil {
		features &^= apis.ShareGroups
	}
	c.requests = metrics.NewRequests(measuredAPIs(features))
	c.meters = new(meters)
	c.src.ZK.OnRequest(c.meters.zkLatency.Add)
	c.src.Logs.OnFlush(c.meters.flushTime.Add)
	// Take a baseline reading for the first scrape.
	c.measureIdleRatios(time.Now(), func(*metrics.Family, float64) {})
}

func (c *Collector) measureTimes(s *metrics.Scrape) {
	now := time.Now()
	c.requests.Collect(s, now)
	c.meters.zkLatency.Collect(s, now, &metrics.ZKLatency, &metrics.ZKLatencyCount)
	c.meters.flushTime.Collect(s, now, &metrics.FlushTime, &metrics.FlushTimeCount)
	c.measureIdleRatios(now, s.Set)
	s.Set(&metrics.HandlerIdleTime, float64(c.meters.handlers.Total()))
}

// measureIdleRatios emulates the idle ratios of Kafka's request handler and network thread pools.
// The request handler ratio compares the handlers' busy time with num.io.threads. The network ratio
// is the idle ratio of the whole process, since network work can use every processor.
func (c *Collector) measureIdleRatios(now time.Time, set func(*metrics.Family, float64)) {
	if idle, ok := c.meters.handlers.Read(now, c.requests.Busy(), c.src.IOThreads()); ok {
		set(&metrics.HandlerIdle, idle)
	}
	var usage syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &usage) != nil {
		return
	}
	threads := runtime.GOMAXPROCS(0)
	if idle, ok := c.meters.processors.Read(now, time.Duration(usage.Utime.Nano()+usage.Stime.Nano()), threads); ok {
		set(&metrics.NetworkIdle, idleWithin(limits.UsableCPUs(), idle, threads))
	}
}

// idleWithin converts the idle share of some threads to that of the CPUs which they may use.
func idleWithin(cpus, idle float64, threads int) float64 {
	return max(0, 1-(1-idle)*float64(threads)/cpus)
}

// measureDiskBytes reports disk I/O from /proc/self/io, as Kafka does. It reports nothing if that
// file is missing.
func measureDiskBytes(s *metrics.Scrape) {
	file, err := os.Open("/proc/self/io")
	if err != nil {
		return
	}
	defer file.Close()
	families := map[string]*metrics.Family{"read_bytes": &metrics.DiskReadBytes, "write_bytes": &metrics.DiskWriteBytes}
	for lines := bufio.NewScanner(file); lines.Scan(); {
		name, text, _ := strings.Cut(lines.Text(), ": ")
		if n, err := strconv.ParseFloat(text, 64); err == nil && families[name] != nil {
			s.Set(families[name], n)
		}
	}
}

// measuredAPIs lists the APIs for the request metrics, with their names spelled as in Kafka.
func measuredAPIs(features apis.Features) (measured []metrics.API) {
	kafkas := strings.NewReplacer("ISR", "Isr", "SASL", "Sasl", "SCRAM", "Scram", "ACL", "Acl", "ID", "Id")
	for _, a := range apis.Served(features) {
		measured = append(measured, metrics.API{Key: a.Key, MaxVersion: a.Max, Name: kafkas.Replace(a.Name)})
	}
	return measured
}
