package api

import (
	"errors"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/record"
)

// countErrors counts every error code in a response, at any depth.
func (c *call) countErrors(resp kmsg.Response) {
	if c.requests != nil || c.client != nil {
		eachErrorCode(reflect.ValueOf(resp).Elem(), func(code int16) { c.countError(code, 1) })
	}
	if c.errorCode != 0 {
		c.countRefusal(resp)
	}
}

// countError counts n occurrences of an error code in the response. Code 0, success, is counted
// too.
func (c *call) countError(code int16, n int) {
	c.noteError(code)
	if c.requests != nil {
		c.requests.CountErrors(c.header.Key, code, n)
	}
}

// errorFields caches, for each response type, the indexes of the fields that are an error code or
// may contain error codes.
var errorFields sync.Map // reflect.Type to []int

func errorFieldsOf(t reflect.Type) []int {
	if known, ok := errorFields.Load(t); ok {
		return known.([]int)
	}
	var fields []int
	for i := range t.NumField() {
		f := t.Field(i)
		nested := f.Type.Kind() == reflect.Slice && f.Type.Elem().Kind() == reflect.Struct && len(errorFieldsOf(f.Type.Elem())) > 0
		if nested || f.Name == "ErrorCode" && f.Type.Kind() == reflect.Int16 {
			fields = append(fields, i)
		}
	}
	errorFields.Store(t, fields)
	return fields
}

func eachErrorCode(v reflect.Value, count func(int16)) {
	for _, i := range errorFieldsOf(v.Type()) {
		field := v.Field(i)
		if field.Kind() == reflect.Int16 {
			count(int16(field.Int()))
			continue
		}
		for j := range field.Len() {
			eachErrorCode(field.Index(j), count)
		}
	}
}

// countFetchErrors is like countErrors, but for a fetch.
func (c *call) countFetchErrors(resp *wire.FetchResponse) {
	c.countError(resp.ErrorCode, 1)
	succeeded := 0
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			if code := resp.Topics[i].Partitions[j].ErrorCode; code != 0 {
				c.countError(code, 1)
			} else {
				succeeded++
			}
		}
	}
	c.countError(0, succeeded)
}

// countProduceErrors is like countErrors, but for a produce request.
func (op *produceCall) countProduceErrors(results []partition.ProduceResult) {
	succeeded := 0
	for i := range results {
		if err := results[i].Err; err != nil {
			errorCode, _ := errorCodeAndMessage(err)
			op.countError(errorCode, 1)
			op.d.records.countRejected(err)
			op.countRefusedRecords(&results[i], op.heads[i], errorCode)
		} else {
			succeeded++
		}
	}
	op.countError(0, succeeded)
}

// RecordCounts counts the rejected and the down-converted records since startup, for metrics.
type RecordCounts struct {
	NoKey                                    int64 // records rejected for a missing key
	InvalidCRC, InvalidMagic, InvalidOffsets int64 // batches rejected for each reason
	Converted                                int64 // records down-converted for old consumers
}

type recordCounts struct {
	noKey, invalidCRC, invalidMagic, invalidOffsets, converted atomic.Int64
}

// RecordCounts returns the counts.
func (d *Dispatcher) RecordCounts() RecordCounts {
	n := &d.records
	return RecordCounts{n.noKey.Load(), n.invalidCRC.Load(), n.invalidMagic.Load(), n.invalidOffsets.Load(), n.converted.Load()}
}

// countRejected counts a rejected append by its reason.
func (n *recordCounts) countRejected(err error) {
	invalid, ok := errors.AsType[*record.Invalid](err)
	if !ok {
		if errors.Is(err, kerr.CorruptMessage) {
			n.invalidCRC.Add(1)
		}
		return
	}
	for _, r := range invalid.Records {
		n.countReason(r.Reason)
	}
	n.countReason(invalid.Reason)
}

func (n *recordCounts) countReason(reason record.Reason) {
	switch reason {
	case record.MissingKey:
		n.noKey.Add(1)
	case record.WrongMagic:
		n.invalidMagic.Add(1)
	case record.WrongOffsetOrSequence:
		n.invalidOffsets.Add(1)
	}
}

// countConverted counts the records of an entry that was down-converted. to is the target message
// format.
func (n *recordCounts) countConverted(e record.Entry, to int8) {
	if b, ok := e.Batch(); ok && !b.IsControl() {
		n.converted.Add(int64(b.Count()))
	} else if !ok && record.Message(e).Magic() > to {
		n.converted.Add(1)
	}
}
