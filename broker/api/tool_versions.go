package api

import "fmt"

// negotiatesPerConnection reports whether a client is known to send ApiVersions on each connection.
// Only those are offered apis.Kafka4Tools. franz-go before 1.21, under any software name, keeps a
// broker's versions across connections. After a rollback to Kafka 3.9 it would go on sending
// ListOffsets 10, and Kafka would close each of its connections.
func negotiatesPerConnection(software, version string) bool {
	switch software {
	case "apache-kafka-java", "barnabas":
		return true
	case "kgo":
		var minor int
		_, err := fmt.Sscanf(version, "v1.%d", &minor)
		return err == nil && minor >= 21
	}
	return false
}
