package limits

import (
	"io/fs"
	"os"
	"path"
	"runtime"
	"strconv"
	"strings"
)

// This file says how much CPU time the process can get.

// CgroupCPUs returns how many of the machine's CPUs the quotas of the process's cgroup and of its parents
// allow. It reads them at each call, since a container can be resized.
func CgroupCPUs() float64 { return usableCPUs(os.DirFS("/"), runtime.NumCPU()) }

// UsableCPUs returns how many CPUs the process can keep busy. GOMAXPROCS alone does not tell: Go rounds a
// quota up, and to at least 2.
func UsableCPUs() float64 { return min(float64(runtime.GOMAXPROCS(0)), CgroupCPUs()) }

// usableCPUs is CgroupCPUs with root as the file system.
func usableCPUs(root fs.FS, cpus int) float64 {
	read := func(name ...string) string {
		text, _ := fs.ReadFile(root, path.Join(name...)) // a container does not see all levels
		return string(text) + " "
	}
	usable := float64(cpus)
	paths := cgroupPaths(root)
	for _, controller := range []string{cgroupV2, "cpu"} {
		own, found := paths[controller]
		if !found {
			continue
		}
		for group, more := path.Join("/", own), true; more; group, more = path.Dir(group), group != "/" {
			v1, v2 := path.Join("sys/fs/cgroup/cpu", group), path.Join("sys/fs/cgroup", group)
			if limit := strings.Fields(read(v2, "cpu.max") + read(v1, "cpu.cfs_quota_us") + read(v1, "cpu.cfs_period_us")); len(limit) >= 2 {
				quota, _ := strconv.ParseFloat(limit[0], 64) // "max" or -1 without a limit
				if period, _ := strconv.ParseFloat(limit[1], 64); quota > 0 && period > 0 {
					usable = min(usable, quota/period)
				}
			}
		}
	}
	return usable
}
