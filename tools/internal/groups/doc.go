// Package groups is kafka-consumer-groups and kafka-streams-application-reset.
package groups
