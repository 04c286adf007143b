package sharestate

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/wire"
)

// Action is what an Operation does.
type Action int8

// The share coordinator of the key serves all actions but Inspect.
const (
	Read    Action = iota
	Create         // stores Start, unless the key has a state
	Reset          // replaces the state by Start, if StateEpoch is higher than the stored one; see FORMAT.md for the epochs
	Delete         // deletes the state, if it still has CreateMs
	Claim          // reads the state for the leader in LeaderEpoch, and fences earlier leaders
	Write          // merges an update from that leader
	Inspect        // asks the partition's leader for a Status; with a Start, also for its StartEpoch
	Forget         // removes Exhausted from the stored ones, after a redrive that has sent Redriven.Records of them
)

// Operation is a request about one share partition.
type Operation struct {
	Action Action
	Key    Key
	State  State // the fields that the action names
}

// Result is the outcome of an Operation.
type Result struct {
	Err    error
	State  *State  // of Read and Claim; nil if the key has none
	Status *Status // of Inspect
}

// MaxOperations limits the operations in one request.
const MaxOperations = 1000

const messageVersion = 1

// PutOperations adds operations to the tagged fields of a WriteShareGroupState request.
func PutOperations(tags *kmsg.Tags, ops []Operation) {
	b := []byte{messageVersion}
	for i := range ops {
		b = appendKey(append(b, byte(ops[i].Action)), ops[i].Key)
		b = kbin.AppendCompactBytes(b, EncodeValue(Snapshot, &ops[i].State, None))
	}
	tags.Set(privateTag, b)
}

// Operations reads what PutOperations wrote.
func Operations(tags *kmsg.Tags) ([]Operation, error) {
	return readMessage(tags, func(r *kbin.Reader) (op Operation, err error) {
		op.Action, op.Key = Action(r.Int8()), readKey(r)
		op.State, _, err = DecodeValue(Snapshot, r.CompactBytes())
		return op, err
	})
}

// PutResults adds results to the tagged fields of a WriteShareGroupState response.
func PutResults(tags *kmsg.Tags, results []Result) {
	b := []byte{messageVersion}
	for _, r := range results {
		var state, status []byte
		if r.State != nil {
			state = EncodeValue(Snapshot, r.State, None)
		}
		if r.Status != nil {
			status = r.Status.encode()
		}
		code, _ := wire.Code(r.Err)
		b = kbin.AppendCompactBytes(kbin.AppendCompactBytes(kbin.AppendInt16(b, code), state), status)
	}
	tags.Set(privateTag, b)
}

// Results reads what PutResults wrote.
func Results(tags *kmsg.Tags) ([]Result, error) {
	return readMessage(tags, func(r *kbin.Reader) (result Result, err error) {
		result.Err = kerr.ErrorForCode(r.Int16())
		if b := r.CompactBytes(); len(b) > 0 {
			result.State = new(State)
			*result.State, _, err = DecodeValue(Snapshot, b)
		}
		result.Status = decodeStatus(r.CompactBytes())
		return result, err
	})
}

func privateField(tags *kmsg.Tags) (field []byte) {
	tags.Each(func(tag uint32, b []byte) {
		if tag == privateTag {
			field = b
		}
	})
	return field
}

func readMessage[T any](tags *kmsg.Tags, read func(*kbin.Reader) (T, error)) (list []T, err error) {
	r := &kbin.Reader{Src: privateField(tags)}
	if r.Int8() != messageVersion {
		return nil, errors.New("the message has no share group operations of a known version")
	}
	for len(r.Src) > 0 {
		if len(list) == MaxOperations {
			return nil, fmt.Errorf("the message has more than %d operations", MaxOperations)
		}
		item, err := read(r)
		if err != nil {
			return nil, err
		}
		list = append(list, item)
	}
	return list, r.Complete()
}
