// Package peerclient is how a broker asks other brokers. It has the pool of connections to them,
// and builds the Fetch and ListOffsets requests. The exception is the follower's Fetch, which
// package fetcher builds incrementally from its fetch session.
package peerclient
