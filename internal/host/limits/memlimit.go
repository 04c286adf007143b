// Package limits reads the cgroup's limits on CPU time and memory. It keeps Go's soft memory limit
// below the cgroup's, so that a server collects garbage before the kernel kills it, and resizes the
// account of memory with it. It also returns garbage to the system when the server is quiet.
package limits

import (
	"errors"
	"math"
	"os"
	"runtime/debug"
	"time"

	cgroup "github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/sirupsen/logrus"
)

const (
	noLimit = math.MaxInt64

	// A container can be resized while it runs.
	refreshInterval = 30 * time.Second
)

// Follow sets the soft limit from the cgroup's, now and for the life of the process, unless
// GOMEMLIMIT is set.
func Follow(log *logrus.Entry) {
	if value := os.Getenv("GOMEMLIMIT"); value != "" {
		log.Infof("Soft memory limit is %s, from GOMEMLIMIT", value)
		setSoftLimit(debug.SetMemoryLimit(-1))
		return
	}
	f := follower{read: cgroupLimit, log: log}
	f.refresh()
	go func() {
		for range time.Tick(refreshInterval) {
			f.refresh()
		}
	}()
}

// AtMost sets a soft limit, or that of the cgroup if it is lower, unless GOMEMLIMIT is set.
func AtMost(bytes int64) {
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if limit, err := cgroupLimit(); err == nil && limit > 0 {
		bytes = min(bytes, int64(min(limit, noLimit))/10*9)
	}
	setSoftLimit(bytes)
}

// Current returns the soft limit, or the cgroup's limit if that is lower. Without either, it returns
// math.MaxInt64.
func Current() int64 {
	bytes := debug.SetMemoryLimit(-1)
	if limit, err := cgroupLimit(); err == nil && limit > 0 {
		bytes = int64(min(limit, uint64(bytes)))
	}
	return bytes
}

type follower struct {
	read   func() (uint64, error)
	log    *logrus.Entry
	limit  int64 // the cgroup's; 0 before the first read
	failed bool  // the last read did
}

// refresh applies and logs a changed limit. One that cannot be read stays as it is.
func (f *follower) refresh() {
	bytes, err := f.read()
	if errors.Is(err, cgroup.ErrNoLimit) || errors.Is(err, cgroup.ErrNoCgroup) || errors.Is(err, cgroup.ErrCgroupsNotSupported) {
		bytes, err = noLimit, nil
	}
	if err != nil && !f.failed {
		f.log.WithError(err).Warn("Cannot read the cgroup's memory limit; set GOMEMLIMIT if there is one")
	}
	f.failed = err != nil
	limit := int64(min(bytes, noLimit))
	if f.failed || limit == f.limit {
		return
	}
	f.limit = limit
	if limit == noLimit {
		setSoftLimit(noLimit)
		f.log.Info("No soft memory limit: the cgroup has no limit and GOMEMLIMIT is not set")
		return
	}
	soft := limit / 10 * 9 // the rest is for socket buffers, the binary and some page cache
	setSoftLimit(soft)
	f.log.Infof("Soft memory limit is %d MiB, 90%% of the cgroup's %d MiB", soft>>20, limit>>20)
}
