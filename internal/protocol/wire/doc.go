// Package wire is the boundary between Kafka's binary protocol and the rest of the broker: frames
// and their headers, bounds on what is decoded, and the types that a network server and a request
// handler hand to each other. The table of APIs is in internal/protocol/apis.
//
// The messages themselves are those of kmsg. Two are handled by hand for performance: a fetch
// response is a sequence of header bytes and pinned pieces of files, and a produce request is read
// without copying.
package wire
