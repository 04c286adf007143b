package wire

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/elr"
)

// ArrivalTag is the tagged field that has FollowerExtras.ArrivedMs.
const ArrivalTag = 0x4267

// FollowerExtras is what a leader tells a follower in a partition of a Fetch response, beyond Kafka's
// fields. It travels in tagged fields, and so since version 12. From Kafka it is the zero value.
type FollowerExtras struct {
	LowAcks   bool            // there was a recent write with acks=0 or acks=1
	ArrivedMs int64           // when late batches among the records reached the leader, or 0; mirrors get it too
	Purges    *cleanup.Purges // for a follower of a compacted log that is behind; else nil
}

// FollowerExtrasIn reads the tagged fields of a partition.
func FollowerExtrasIn(tags *kmsg.Tags) FollowerExtras {
	x := FollowerExtras{LowAcks: elr.HasLowAcks(tags)}
	tags.Each(func(tag uint32, value []byte) {
		switch {
		case tag == cleanup.PurgesTag:
			x.Purges = cleanup.DecodePurges(value)
		case tag == ArrivalTag && len(value) == 8:
			x.ArrivedMs = int64(binary.BigEndian.Uint64(value))
		}
	})
	return x
}

// Tags returns the tagged fields for a response that kmsg encodes.
func (x *FollowerExtras) Tags() kmsg.Tags {
	return kmsg.ReadTags(&kbin.Reader{Src: x.appendTags([]byte{x.tagCount()})})
}

func (x *FollowerExtras) tagCount() byte {
	return boolToByte(x.LowAcks) + boolToByte(x.Purges != nil) + boolToByte(x.ArrivedMs > 0)
}

// appendTags appends the tagged fields, in the order of their tags.
func (x *FollowerExtras) appendTags(dst []byte) []byte {
	if x.LowAcks {
		dst = binary.AppendUvarint(dst, elr.Tag)
		dst = append(dst, 1, 1) // the size, and the value
	}
	if x.Purges != nil {
		value := x.Purges.Encode()
		dst = binary.AppendUvarint(dst, cleanup.PurgesTag)
		dst = append(binary.AppendUvarint(dst, uint64(len(value))), value...)
	}
	if x.ArrivedMs > 0 {
		dst = append(binary.AppendUvarint(dst, ArrivalTag), 8)
		dst = binary.BigEndian.AppendUint64(dst, uint64(x.ArrivedMs))
	}
	return dst
}
