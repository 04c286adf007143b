// Package oauth validates bearer tokens for a server and obtains them for a client, for
// SASL/OAUTHBEARER (RFC 7628, KIP-255, KIP-768). The SASL exchange is implemented elsewhere. The
// package does the work of Kafka's callback handlers, with the same configs. It starts no
// goroutine: to refresh keys and tokens, the caller runs Keep in its own.
package oauth
