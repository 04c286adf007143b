// Package auth authenticates clients with Kafka's SASL protocol (KIP-43, KIP-152), once at the
// start of a connection and again before its session expires (KIP-368). The mechanisms and the
// exchange are state machines that take and return bytes; Gate runs them in front of the request
// handler.
package auth
