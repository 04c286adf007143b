// Package bystanders checks that what a broker does by itself does not harm its other topics.
//
// Each case has two real brokers. Broker 2 does some work on the partitions of the topic "subject", with a
// disk that is 60 % full. Meanwhile a producer writes to the topic "bystander" with acks=all, and the
// topic "replayed" holds records with old timestamps. A case runs with 10 and with 100 partitions, and has
// the same budget for each partition at both sizes. It asserts counts and no times:
//
//   - the syncs that a fetcher, or one request, waits for in series (from Go's execution trace);
//   - the bytes that broker 2 writes (from strace);
//   - the peak use of its disk;
//   - that no write is refused, and no replayed record is deleted.
//
// To add a mechanism, add a row to mechanisms, and its counts to docs/design/bystanders.md. The suite
// needs strace and the right to mount a tmpfs.
//
//	BARNABAS_LONG=1 go test -v ./integration/faults/bystanders
package bystanders
