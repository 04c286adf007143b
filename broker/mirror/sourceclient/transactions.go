package sourceclient

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CountTransactions counts the transactional ids with one of some producer ids and states. An empty list
// selects all. It needs Kafka 3.0, and leaves out the ids that the account may not describe.
func (c *Client) CountTransactions(producers []int64, states ...string) (n int, err error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.ProducerIDFilters, req.StateFilters = producers, states
	err = send(c, req, func(resp *kmsg.ListTransactionsResponse) error {
		n += len(resp.TransactionStates)
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return n, err
}
