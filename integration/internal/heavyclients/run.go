// Package heavyclients has the honest clients that take most of a broker's memory, and a light client
// whose latency shows whether the broker still serves the rest. They speak only Kafka's protocol, so
// the tests, the guest and the benchmark run the same loads on Barnabas and on Kafka. Compare measures
// ordinary clients beside clients that behave badly.
package heavyclients

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Config describes a cluster of two brokers. Clients use only the first.
type Config struct {
	Addr        string
	ID, OtherID int32
	// PID is the first broker's process, on this machine. With 0, memory is not measured.
	PID int
	TLS bool // Addr is a TLS listener, whose certificate is not checked
	// Scale multiplies the numbers of clients and partitions.
	Scale float64
	// Duration is how long the loads last that have no end of their own.
	Duration time.Duration
	// Patience bounds each request.
	Patience time.Duration
}

// Result is what a run has measured. Sizes are in MiB, and times in milliseconds.
type Result struct {
	// Peak is the most that the broker's resident memory and its sockets' queues took together.
	Peak    float64 `json:"peak_mib,omitempty"`
	RSS     float64 `json:"peak_rss_mib,omitempty"`
	Sockets float64 `json:"peak_sockets_mib,omitempty"`

	Disconnects int `json:"disconnects"`
	// Failures counts error codes and timeouts.
	Failures     int    `json:"failures"`
	FirstProblem string `json:"first_problem,omitempty"`

	P50 float64 `json:"p50"`
	P99 float64 `json:"p99"`
	Max float64 `json:"max"`

	Seconds     float64            `json:"seconds"`
	LoadSeconds map[string]float64 `json:"load_seconds"`
}

// load prepares its topics, and returns the function that runs it to its end.
type load func(*run) (func(), error)

var loads = map[string]load{
	"slow-producers": slowProducers, "fast-producers": fastProducers, "recompression": recompression, "codecs": codecs,
	"busy-partitions": busyPartitions, "slow-consumers": slowConsumers, "down-conversion": downConversion, "catch-up": catchUp,
	"metadata": fullMetadata, "commits": largeCommits, "connections": manyConnections, "huge-records": hugeRecords,
}

// Together lists the loads that a broker in 512 MiB must bear at once.
var Together = []string{
	"slow-producers", "fast-producers", "recompression", "codecs", "busy-partitions", "slow-consumers", "down-conversion", "catch-up",
}

type run struct {
	Config
	admin      *conn
	hasBacklog bool
	end        time.Time // of Duration

	mu     sync.Mutex
	result Result
}

// Run runs the named loads at once, on a cluster that has not had them before.
func Run(cfg Config, names ...string) (Result, error) {
	r := &run{Config: cfg, result: Result{LoadSeconds: map[string]float64{}}}
	var err error
	r.admin, err = r.dial()
	if err != nil {
		return Result{}, err
	}
	defer r.admin.Close()
	if err := r.createTopic(lightTopic, 1, r.ID); err != nil {
		return Result{}, err
	}
	prepared := map[string]func(){}
	for _, name := range names {
		prepare, known := loads[name]
		if !known {
			return Result{}, fmt.Errorf("unknown load %q", name)
		}
		prepared[name], err = prepare(r)
		if err != nil {
			return Result{}, fmt.Errorf("cannot prepare %s: %w", name, err)
		}
	}
	return r.measure(prepared)
}

func (r *run) measure(prepared map[string]func()) (Result, error) {
	var over atomic.Bool
	var watchers, heavy sync.WaitGroup
	var latencies []time.Duration
	var peaks memoryPeaks
	var peaksErr error
	watchers.Go(func() { latencies = r.lightClient(&over) })
	if r.PID != 0 {
		watchers.Go(func() { peaks, peaksErr = watchMemory(r.PID, r.Addr, &over) })
	}
	began := time.Now()
	r.end = began.Add(r.Duration)
	for name, load := range prepared {
		heavy.Go(func() {
			load()
			r.mu.Lock()
			defer r.mu.Unlock()
			r.result.LoadSeconds[name] = time.Since(began).Round(100 * time.Millisecond).Seconds()
		})
	}
	heavy.Wait()
	over.Store(true)
	watchers.Wait()

	result := r.result
	result.Seconds = time.Since(began).Round(100 * time.Millisecond).Seconds()
	result.Peak = float64(peaks.total >> 20)
	result.RSS = float64(peaks.resident >> 20)
	result.Sockets = float64(peaks.sockets >> 20)
	if len(latencies) == 0 {
		return result, fmt.Errorf("the light client got no response: %s", result.FirstProblem)
	}
	slices.Sort(latencies)
	percentile := func(p int) float64 { return float64(latencies[(len(latencies)-1)*p/100].Microseconds()) / 1000 }
	result.P50 = percentile(50)
	result.P99 = percentile(99)
	result.Max = percentile(100)
	return result, peaksErr
}

func (r *run) scaled(n int) int { return max(1, int(float64(n)*r.Scale)) }

// clients runs n clients, each on its own connection, and returns when all have ended.
func (r *run) clients(what string, n int, client func(i int, c *conn) error) {
	var all sync.WaitGroup
	for i := range n {
		c, err := r.dial()
		if err != nil {
			r.report(what, err)
			continue
		}
		all.Go(func() {
			defer c.Close()
			r.report(what, client(i, c))
		})
	}
	all.Wait()
}

func (r *run) report(what string, err error) {
	if err == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if isDisconnect(err) {
		r.result.Disconnects++
	} else {
		r.result.Failures++
	}
	r.result.FirstProblem = cmp.Or(r.result.FirstProblem, what+": "+err.Error())
}
