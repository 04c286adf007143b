package measure

import "barnabas/broker/metrics"

// This file declares the metrics that package metrics does not export. docs/reference/metrics.md is
// generated from both.

func gauge(name, help string) metrics.Family {
	return metrics.Family{Name: name, Help: help, Kind: metrics.Gauge}
}

func counter(name, help string) metrics.Family {
	return metrics.Family{Name: name, Help: help, Kind: metrics.Counter}
}

// Gaps and drills of mirrors. These have the label mirror, and count the partitions that this broker
// leads.
var (
	mirrorGaps = gauge("barnabas_mirror_gap_partitions",
		"Partitions of which the source deleted unread records before they were copied.")
	mirrorPromoting = gauge("barnabas_mirror_promoting_partitions",
		"Partitions in a drill, or in a promotion that has not ended. They are not copied.")
)

// TLS listeners. Apache Kafka has none of these.
var (
	certificateExpiry = gauge("barnabas_certificate_expiry_timestamp_seconds",
		"Unix time at which the first certificate in a TLS listener's loaded key store expires, with the label listener.")
	certificateDue = gauge("barnabas_certificate_expiring",
		"1 from 28 days before that time, with the label listener. For a certificate that is valid for at most a week, in the last fifth of its life.")
)

// Memory. These have the label kind, whose values the sizing page lists.
var (
	memoryBound   = gauge("barnabas_memory_bound_bytes", "Bytes that a kind of memory may take.")
	memoryUsed    = gauge("barnabas_memory_used_bytes", "Bytes of that kind that are held or promised.")
	memoryWaiting = gauge("barnabas_memory_waiting", "Requests or fetchers that wait for that kind.")
	memoryWaited  = counter("barnabas_memory_wait_seconds_total", "Total time of the waits for that kind.")
	memoryShort   = gauge("barnabas_memory_short", "1 if that kind has slowed clients in the last minute, as in the finding memory_short.")
)
