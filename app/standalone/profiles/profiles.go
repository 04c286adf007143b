// Package profiles serves Go's runtime profiles in the form that `go tool pprof` reads.
package profiles

import (
	"net/http"
	"net/http/pprof"
	"runtime"

	"github.com/sirupsen/logrus"

	"barnabas/broker/metrics"
)

const (
	mutexFraction    = 5       // one of so many contended unlocks is sampled
	blockNanoseconds = 100_000 // one sample for so much waiting
)

// Serve serves the profiles under /debug/pprof/. It leaves out the command line, because an
// --override may hold a password.
func Serve(address string, log *logrus.Entry) (*metrics.Server, error) {
	paths := http.NewServeMux()
	paths.HandleFunc("GET /debug/pprof/", pprof.Index)
	paths.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	paths.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	paths.Handle("GET /debug/pprof/mutex", &contention{name: "mutex", rate: mutexFraction, setRate: func(n int) { runtime.SetMutexProfileFraction(n) }})
	paths.Handle("GET /debug/pprof/block", &contention{name: "block", rate: blockNanoseconds, setRate: runtime.SetBlockProfileRate})
	return metrics.ServeHandler(address, paths, log)
}
