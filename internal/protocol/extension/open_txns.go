package extension

import "github.com/twmb/franz-go/pkg/kmsg"

// This file is the tagged field that limits DescribeProducers to the producers with an open
// transaction. A partition can have millions of others, which a search for hanging transactions
// would make the broker send. Kafka ignores the field.

const openTxnsTag = 0x4260

// LimitToOpenTxns asks for only the producers with an open transaction.
func LimitToOpenTxns(req *kmsg.DescribeProducersRequest) { req.UnknownTags.Set(openTxnsTag, []byte{1}) }

// IsLimitedToOpenTxns reports whether LimitToOpenTxns has marked a request.
func IsLimitedToOpenTxns(req *kmsg.DescribeProducersRequest) (limited bool) {
	req.UnknownTags.Each(func(t uint32, value []byte) {
		limited = limited || t == openTxnsTag && len(value) == 1 && value[0] == 1
	})
	return limited
}
