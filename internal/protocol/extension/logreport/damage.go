package logreport

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

const damageTag = 0x4243

// AskForDamage marks a request as that of a controller that replaces damaged leaders.
func AskForDamage(req *kmsg.LeaderAndISRRequest) { req.UnknownTags.Set(damageTag, []byte{1}) }

// AskedForDamage reads what AskForDamage wrote.
func AskedForDamage(req *kmsg.LeaderAndISRRequest) bool {
	return readerOf(&req.UnknownTags, damageTag).Bool()
}

// NameDamaged names the partitions of a response, if there are any, whose logs wait for a repair.
func NameDamaged(resp *kmsg.LeaderAndISRResponse, damaged []topicref.TopicPartition) {
	if len(damaged) == 0 {
		return
	}
	out := kbin.AppendInt32(nil, int32(len(damaged)))
	for _, p := range damaged {
		out = appendPartition(out, p)
	}
	resp.UnknownTags.Set(damageTag, out)
}

// NamedDamaged reads what NameDamaged wrote. A malformed field counts as absent.
func NamedDamaged(resp *kmsg.LeaderAndISRResponse) map[topicref.TopicPartition]bool {
	r := readerOf(&resp.UnknownTags, damageTag)
	damaged := map[topicref.TopicPartition]bool{}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		damaged[readPartition(r)] = true
	}
	if r.Complete() != nil {
		return nil
	}
	return damaged
}
