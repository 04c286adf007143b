package api

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

func TestTheBufferForAListOfTransactionsNeverGrows(t *testing.T) {
	for _, idBytes := range []int{1, 127, 220, math.MaxInt16} {
		for _, count := range []int{0, 1, 300} {
			row := kmsg.ListTransactionsResponseTransactionState{TransactionalID: strings.Repeat("x", idBytes), TransactionState: "CompleteCommit"}
			resp := &kmsg.ListTransactionsResponse{TransactionStates: slices.Repeat([]kmsg.ListTransactionsResponseTransactionState{row}, count)}
			encoded := len(wire.AppendResponse(nil, wire.Header{Key: resp.Key(), Version: 2}, resp))
			expected := transactionListBytes(resp)
			assert.GreaterOrEqual(t, expected, encoded)
			assert.LessOrEqual(t, expected, encoded+2*count+16)
		}
	}
}
