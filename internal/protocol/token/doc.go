// Package token holds the rules for delegation tokens (KIP-48, KIP-373): owner, lifetime, renewal,
// expiry and HMAC. A token lets a client act for a user without that user's password. The user
// requests it from a broker, and any client with its id and HMAC authenticates as the user until it
// expires.
//
// Nothing here does I/O, waits or locks. Times are milliseconds since 1970, as in the protocol and
// in ZooKeeper.
package token
