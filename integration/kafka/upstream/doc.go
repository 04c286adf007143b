// Package upstream runs Apache Kafka's own JUnit integration tests, from its published test jars, with
// Barnabas as their broker. No test is changed: the shim in testdata puts a Barnabas process behind
// each KafkaServer that a test creates.
//
// testdata/cases.txt lists the cases that have to pass. Any other class can be tried, also with the real
// broker behind the shim (-mode kafka) or without the shim (-mode native):
//
//	BARNABAS_LONG=1 go test -v -timeout 1h ./integration/kafka/upstream -classes kafka.api.TransactionsTest -cases Fencing
//
// With BARNABAS_ALL=1, Kafka 4.4.0's request tests of share groups run too, through testdata/share.
package upstream
