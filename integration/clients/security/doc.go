// Package security checks that TLS and SASL work on Barnabas as on Apache Kafka: with the console
// clients, librdkafka and sarama, in mixed clusters, and with raw clients that violate the SASL
// exchange.
package security
