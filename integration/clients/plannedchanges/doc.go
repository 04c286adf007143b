// Package plannedchanges counts the records that sarama, with its default config and so with acks=1,
// loses and stores twice in rolling restarts, preferred elections and a reassignment.
//
// The full size has at least a million records, five rolling restarts and 20 elections:
//
//	BARNABAS_LONG=1 go -C integration/clients test ./plannedchanges -v -timeout 0 -full
//
// With -reference FILE or -kafka VERSION the brokers are another release or Apache Kafka. The test then
// only logs the counts.
package plannedchanges
