package api

import (
	"context"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/txn"
)

// ListTransactions, key 66, versions 0 to 2 (KIP-664). Changes by version:
//
//	1  a filter by duration (KIP-994)
//	2  a filter by a regular expression for the whole transactional id (KIP-1152)
func (d *Dispatcher) listTransactions(c *call, req *kmsg.ListTransactionsRequest) {
	request := &txn.ListRequest{ProducerIDs: req.ProducerIDFilters, LongerMs: -1}
	if req.Version >= 1 {
		request.LongerMs = req.DurationFilterMillis
	}
	resp := kmsg.NewPtrListTransactionsResponse()
	seen := map[string]bool{}
	for _, name := range req.StateFilters {
		if seen[name] {
			continue
		}
		seen[name] = true
		state, known := txn.ParseState(name)
		if !known {
			resp.UnknownStateFilters = append(resp.UnknownStateFilters, name)
			request.NoState = true
			continue
		}
		request.States = append(request.States, state)
	}
	respond := func(list []txn.Listed, err error) {
		if err != nil {
			resp = kmsg.NewPtrListTransactionsResponse()
			resp.ErrorCode, _ = errorCodeAndMessage(err)
		}
		resp.TransactionStates = make([]kmsg.ListTransactionsResponseTransactionState, 0, len(list))
		for _, t := range list {
			if !d.mayTransaction(c, kmsg.ACLOperationDescribe, t.ID) {
				continue
			}
			row := kmsg.NewListTransactionsResponseTransactionState()
			row.TransactionalID, row.ProducerID, row.TransactionState = t.ID, t.ProducerID, t.State.String()
			resp.TransactionStates = append(resp.TransactionStates, row)
		}
		c.respondLarge(resp, transactionListBytes(resp))
	}
	d.deps.Transactions.List(request, func(list []txn.Listed, err error) {
		if pattern := stringOrEmpty(req.TransactionalIDPattern); pattern != "" && err == nil {
			// The client decides what matching costs, so it must not delay the coordinator.
			d.runOnWorker(c, func(ctx context.Context) { respond(matchingTransactions(ctx, list, pattern)) })
			return
		}
		respond(list, err)
	})
}

// transactionListBytes returns the most bytes that a response takes on the wire, without its unknown
// state filters. A client that leaks transactional ids can make that hundreds of MB.
func transactionListBytes(resp *kmsg.ListTransactionsResponse) int {
	const (
		headerBytes = 32
		rowBytes    = 3 + 8 + 1 + 1 // two lengths, the producer id and the tagged fields
	)
	bytes := headerBytes
	for _, row := range resp.TransactionStates {
		bytes += rowBytes + len(row.TransactionalID) + len(row.TransactionState)
	}
	return bytes
}

// maxPatternBytes bounds the memory of a compiled expression, which a few bytes can multiply by 1,000.
const maxPatternBytes = 4096

// matchingTransactions keeps the transactions whose whole id matches an RE2 expression.
func matchingTransactions(ctx context.Context, list []txn.Listed, pattern string) ([]txn.Listed, error) {
	if len(pattern) > maxPatternBytes {
		return nil, kerr.InvalidRegularExpression
	}
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, kerr.InvalidRegularExpression
	}
	re.Longest()
	list = slices.DeleteFunc(list, func(t txn.Listed) bool { return ctx.Err() != nil || re.FindString(t.ID) != t.ID })
	if ctx.Err() != nil {
		return nil, kerr.RequestTimedOut
	}
	return list, nil
}
