package limits

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"

	cgroup "github.com/KimMachineGun/automemlimit/memlimit"
)

// cgroupLimit returns the memory limit of the process's cgroup in bytes.
func cgroupLimit() (uint64, error) { return lowerLimit(cgroup.FromCgroup, os.DirFS("/")) }

// lowerLimit returns the lower of the hard limit and memory.high, which is systemd's MemoryHigh=. Above
// memory.high the kernel does not kill a process, but slows it until it is of no use.
func lowerLimit(hardLimit func() (uint64, error), root fs.FS) (uint64, error) {
	hard, err := hardLimit()
	high := memoryHigh(root)
	switch {
	case err == nil:
		return min(hard, high), nil
	case errors.Is(err, cgroup.ErrNoLimit) && high != noLimit:
		return high, nil
	}
	return 0, err
}

// memoryHigh returns the lowest memory.high of the process's cgroup and its visible ancestors, or
// noLimit. A file that cannot be read sets no limit: cgroup v1 and the root cgroup have none.
func memoryHigh(root fs.FS) uint64 {
	lowest := uint64(noLimit)
	mountPoint, own, found := findCgroup(root)
	if !found {
		return lowest
	}
	for dir := own; ; dir = path.Dir(dir) {
		text, _ := fs.ReadFile(root, path.Join(".", mountPoint, dir, "memory.high"))
		bytes, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
		if err == nil && bytes > 0 { // "max" is no limit
			lowest = min(lowest, bytes)
		}
		if dir == "/" {
			return lowest
		}
	}
}

// cgroupV2 is the key of cgroup v2 in cgroupPaths. Its line names no controller.
const cgroupV2 = ""

// cgroupPaths returns the path of the process's cgroup for each controller.
func cgroupPaths(root fs.FS) map[string]string {
	text, _ := fs.ReadFile(root, "proc/self/cgroup") // only Linux has it
	paths := map[string]string{}
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3) // id, controllers, path
		if len(fields) < 3 {
			continue
		}
		for controller := range strings.SplitSeq(fields[1], ",") {
			paths[controller] = fields[2]
		}
	}
	return paths
}

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// findCgroup returns where cgroup v2 is mounted, and the process's cgroup as an absolute path within
// that mount. A container may have only a part of the hierarchy mounted.
func findCgroup(root fs.FS) (mountPoint, own string, found bool) {
	full, isV2 := cgroupPaths(root)[cgroupV2]
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	// A cgroup outside the process's cgroup namespace is shown as "/..", and is not mounted.
	if !isV2 || strings.HasPrefix(full, "/..") {
		return "", "", false
	}
	const rootField, mountPointField = 3, 4
	for line := range strings.Lines(string(mounts)) {
		fields := strings.Fields(line)
		if !strings.Contains(line, " - cgroup2 ") || len(fields) <= mountPointField {
			continue
		}
		mounted := strings.TrimSuffix(mountEscapes.Replace(fields[rootField]), "/")
		below, isBelow := strings.CutPrefix(full+"/", mounted+"/")
		if isBelow {
			return mountEscapes.Replace(fields[mountPointField]), path.Join("/", below), true
		}
	}
	return "", "", false
}
