package cluster

import "fmt"

// ByteCount formats a number of bytes with a decimal unit, such as kB or MB.
func ByteCount(n int64) string {
	const step = 1000
	if n < step {
		return fmt.Sprintf("%d B", n)
	}
	value, units := float64(n), "kMGTPE"
	at := -1
	for value >= step && at < len(units)-1 {
		value /= step
		at++
	}
	return fmt.Sprintf("%.1f %cB", value, units[at])
}
