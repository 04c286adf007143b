package limits

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
)

func TestUsableCPUsFollowTheQuotaOfBothCgroupVersions(t *testing.T) {
	for name, c := range map[string]struct {
		want   float64
		groups string
		files  map[string]string
	}{
		"no cgroups":       {8, "", nil},
		"no limit":         {8, "0::/\n", map[string]string{"cpu.max": "max 100000\n"}},
		"above the CPUs":   {8, "0::/\n", map[string]string{"cpu.max": "1600000 100000\n"}},
		"a container":      {1.5, "0::/\n", map[string]string{"cpu.max": "150000 100000\n"}},
		"a systemd slice":  {2, "0::/a.slice/b\n", map[string]string{"a.slice/cpu.max": "200000 100000\n", "a.slice/b/cpu.max": "300000 100000\n"}},
		"version 1":        {0.5, "3:cpuset:/\n2:cpu,cpuacct:/docker/1\n", map[string]string{"cpu/cpu.cfs_quota_us": "50000\n", "cpu/cpu.cfs_period_us": "100000\n"}},
		"version 1, unset": {8, "2:cpu:/\n", map[string]string{"cpu/cpu.cfs_quota_us": "-1\n", "cpu/cpu.cfs_period_us": "100000\n"}},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text)}
		}
		assert.Equal(t, c.want, usableCPUs(root, 8), name)
	}
}
