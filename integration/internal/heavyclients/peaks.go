package heavyclients

import (
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

// memoryPeaks are in bytes.
type memoryPeaks struct{ resident, sockets, total int64 }

// watchMemory samples a broker on Linux until the run is over. The kernel keeps the peak of resident
// memory by itself, so a spike between two samples counts with the sockets of the next.
func watchMemory(pid int, addr string, over *atomic.Bool) (peaks memoryPeaks, err error) {
	listener, err := netip.ParseAddrPort(addr)
	if err != nil {
		return peaks, err
	}
	for last := false; !last; time.Sleep(200 * time.Millisecond) {
		last = over.Load()
		resident, highest, err := residentBytes(pid)
		if err != nil {
			return peaks, err
		}
		if highest > peaks.resident {
			resident = highest
			peaks.resident = highest
		}
		queued := queuedBytes(pid, listener.Port())
		peaks.sockets = max(peaks.sockets, queued)
		peaks.total = max(peaks.total, resident+queued)
	}
	return peaks, nil
}

func residentBytes(pid int) (now, highest int64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, 0, fmt.Errorf("the broker has ended: %w", err)
	}
	for line := range strings.Lines(string(status)) {
		_, _ = fmt.Sscanf(line, "VmRSS: %d", &now) // other lines do not match
		_, _ = fmt.Sscanf(line, "VmHWM: %d", &highest)
	}
	if highest == 0 {
		return 0, 0, fmt.Errorf("the broker has ended: process %d has no memory", pid)
	}
	return now << 10, highest << 10, nil
}

// queuedBytes adds up both queues of the sockets that a listener has accepted.
func queuedBytes(pid int, port uint16) (bytes int64) {
	const local, state, queues, listening = 1, 3, 4, "0A"
	suffix := fmt.Sprintf(":%04X", port)
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, table)) // a kernel may lack IPv6
		for line := range strings.Lines(string(text)) {
			fields := strings.Fields(line)
			if len(fields) <= queues || !strings.HasSuffix(fields[local], suffix) || fields[state] == listening {
				continue
			}
			var unsent, unread int64
			_, _ = fmt.Sscanf(fields[queues], "%x:%x", &unsent, &unread)
			bytes += unsent + unread
		}
	}
	return bytes
}
