package limits

import (
	"cmp"
	"io/fs"
	"path"
	"testing"
	"testing/fstest"

	cgroup "github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/stretchr/testify/require"
)

func TestMemoryHighIsALimit(t *testing.T) {
	const service = "system.slice/barnabas.service"
	for name, row := range map[string]struct {
		membership, mounted string
		high                map[string]string
		hard, want          uint64 // 0: no limit
	}{
		"only MemoryHigh":         {high: map[string]string{service: "500\n"}, want: 500},
		"below MemoryMax":         {high: map[string]string{service: "500\n"}, hard: 600, want: 500},
		"above MemoryMax":         {high: map[string]string{service: "500\n"}, hard: 400, want: 400},
		"of the slice":            {high: map[string]string{service: "max\n", "system.slice": "300\n"}, want: 300},
		"not set":                 {high: map[string]string{service: "max\n"}},
		"of another service":      {high: map[string]string{"system.slice/other.service": "500\n"}},
		"not a number":            {high: map[string]string{service: "much"}, hard: 600, want: 600},
		"in a cgroup namespace":   {membership: "0::/\n", high: map[string]string{".": "500\n"}, want: 500},
		"outside the namespace":   {membership: "0::/../other\n", high: map[string]string{".": "500\n"}},
		"a part is mounted":       {mounted: "/" + service, high: map[string]string{".": "500\n"}, want: 500},
		"another part is mounted": {mounted: "/system.sl", high: map[string]string{".": "500\n"}},
		"an escaped name":         {membership: `0::/a\x2db`, mounted: `/a\134x2db`, high: map[string]string{".": "500\n"}, want: 500},
		"cgroup v1":               {membership: "10:memory:/" + service + "\n", high: map[string]string{".": "500\n"}, hard: 600, want: 600},
	} {
		mount := "30 24 0:26 " + cmp.Or(row.mounted, "/") + " /sys/fs/cgroup rw shared:4 - cgroup2 cgroup2 rw\n"
		root := fstest.MapFS{
			"proc/self/cgroup":    {Data: []byte(cmp.Or(row.membership, "0::/"+service+"\n"))},
			"proc/self/mountinfo": {Data: []byte("24 1 8:1 / / rw - ext4 /dev/sda1 rw\n" + mount)},
		}
		for dir, text := range row.high {
			root[path.Join("sys/fs/cgroup", dir, "memory.high")] = &fstest.MapFile{Data: []byte(text)}
		}
		hardLimit := func() (uint64, error) {
			if row.hard == 0 {
				return 0, cgroup.ErrNoLimit
			}
			return row.hard, nil
		}
		got, err := lowerLimit(hardLimit, root)
		require.Equal(t, row.want, got, name)
		if row.want == 0 {
			require.ErrorIs(t, err, cgroup.ErrNoLimit, name)
		} else {
			require.NoError(t, err, name)
		}
	}
}

func TestAnUnreadableHardLimitStaysAnError(t *testing.T) {
	_, err := lowerLimit(func() (uint64, error) { return 0, fs.ErrPermission }, fstest.MapFS{})
	require.ErrorIs(t, err, fs.ErrPermission)
}
