package diskspace

import (
	"os"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"barnabas/internal/host/vfs"
)

// isRoot is false for the root of a user namespace, which has no privilege on the host's disks.
var isRoot = sync.OnceValue(func() bool {
	ids, err := os.ReadFile("/proc/self/uid_map")
	return os.Geteuid() == 0 && err == nil && slices.Equal(strings.Fields(string(ids)), []string{"0", "0", "4294967295"})
})

// ReservedForRoot returns the free bytes that ext4 keeps for root, by default 5 % of the volume, if
// this process runs as root. Kafka would use them, so they are no reason to refuse appends.
func ReservedForRoot(dir string) int64 {
	var st unix.Statfs_t
	if !isRoot() || unix.Statfs(dir, &st) != nil || st.Type != unix.EXT4_SUPER_MAGIC {
		return 0
	}
	// ext4 keeps 2 % of its device, at most 4096 blocks, even from root. st.Blocks omits the journal
	// and the inode tables, hence 2.5 %.
	kept := min(int64(st.Blocks)/40, 4096)
	return max(int64(st.Bfree)-kept-int64(st.Bavail), 0) * vfs.BlockSize(&st)
}
