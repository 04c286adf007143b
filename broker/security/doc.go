// Package security builds a broker's encryption, authentication and authorization from its configs
// and from ZooKeeper.
//
// Manager holds the TLS configs and SASL mechanisms of the listeners and of inter-broker
// connections. Credentials, Tokens and Authorizer cache SCRAM credentials, delegation tokens and
// ACLs. A security config that cannot be honoured fails the start, before any listener opens. The
// package starts no goroutine itself; the broker runs Follow, RunExpiry and the refreshers.
package security
