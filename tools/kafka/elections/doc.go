// Package elections is kafka-leader-election and kafka-preferred-replica-election.
package elections
