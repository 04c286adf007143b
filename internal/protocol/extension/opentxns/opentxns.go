// Package opentxns is the tagged field that limits DescribeProducers to the producers with an open
// transaction. A partition can have millions of others, which a search for hanging transactions
// would make the broker send. Kafka ignores the field.
package opentxns

import "github.com/twmb/franz-go/pkg/kmsg"

const tag = 0x4260

// Limit asks for only the producers with an open transaction.
func Limit(req *kmsg.DescribeProducersRequest) { req.UnknownTags.Set(tag, []byte{1}) }

// IsLimited reports whether Limit has marked a request.
func IsLimited(req *kmsg.DescribeProducersRequest) (limited bool) {
	req.UnknownTags.Each(func(t uint32, value []byte) {
		limited = limited || t == tag && len(value) == 1 && value[0] == 1
	})
	return limited
}
