package mirrorstate

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const leaderAndISRTag = 0x4247

// Name adds the mirrored topics among those of a request. It adds the field also if there are none,
// which tells brokers that the controller knows mirrors.
func Name(req *kmsg.LeaderAndISRRequest, topics map[string]*Topic) {
	sent := make(map[string]Topic, len(topics))
	//purecore:anyorder it fills a map
	for name, t := range topics {
		short := *t
		if t.Drill != nil {
			short.Drill = &Drill{}
		}
		sent[name] = short
	}
	data, _ := json.Marshal(sent) // cannot fail for this type
	req.UnknownTags.Set(leaderAndISRTag, data)
}

// Named reads what Name wrote. It returns nil if the field is absent or malformed.
func Named(req *kmsg.LeaderAndISRRequest) (topics map[string]*Topic) {
	req.UnknownTags.Each(func(key uint32, value []byte) {
		if key == leaderAndISRTag && json.Unmarshal(value, &topics) != nil {
			topics = nil
		}
	})
	return topics
}
