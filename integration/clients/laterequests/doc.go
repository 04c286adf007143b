// Package laterequests runs real clients behind a proxy that holds one request back until the
// client has retried it and gone on (KAFKA-17754).
// It also checks that clients whose requests only look late see no error.
package laterequests
