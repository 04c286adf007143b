package extension

// MemoryShortage is a kind of memory for which requests have waited in the last minute, while the broker
// had CPU time to spare.
type MemoryShortage struct {
	Kind      string `json:"kind"`
	Bound     int64  `json:"bound"`   // in bytes
	Seconds   int    `json:"seconds"` // in how many seconds of that minute
	Waiting   int    `json:"waiting"` // the most requests at once
	LongestMs int64  `json:"longest_ms"`
}
