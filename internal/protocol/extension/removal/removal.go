// Package removal has the tagged field of UpdateMetadata about topics whose znodes were removed by
// hand. Kafka's own fields can only say that a topic was deleted, on which coordinators delete its
// committed offsets. ../FORMAT.md has the layout.
package removal

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

const tag = 0x4256

// MinVersion is the first version of UpdateMetadata that can have the field.
const MinVersion = 6

// Topic names a topic.
type Topic struct {
	Name string `json:"topic"`
	ID   string `json:"topic_id,omitempty"` // empty if the topic has none
}

// TopicOf returns the Topic with this name and id. The id may be zero.
func TopicOf(name string, id [16]byte) Topic {
	if id == ([16]byte{}) {
		return Topic{Name: name}
	}
	return Topic{Name: name, ID: topicref.TopicID(id).String()}
}

// Matches reports whether a broker's topic of the same name is t, and not a later one. A broker may
// lack the id: UpdateMetadata has it only from version 7 on.
func (t Topic) Matches(id [16]byte) bool {
	return id == ([16]byte{}) || t == TopicOf(t.Name, id)
}

// Cached is a topic in a broker's metadata.
type Cached struct {
	Topic
	Partitions int32 `json:"partitions,omitempty"` // the highest partition id plus 1; 0 if unknown
}

// Request is the field of an UpdateMetadata request.
type Request struct {
	// Removed are the topics without znodes that the broker has to drop.
	Removed []Topic `json:"removed,omitempty"`
	// Whole means that the request has all topics that the controller serves. The response then names
	// the broker's other topics.
	Whole bool `json:"whole,omitempty"`
}

// Response is the field of an UpdateMetadata response.
type Response struct {
	Others []Cached `json:"others"`
}

// Attach adds r to a request, unless r is empty.
func (r Request) Attach(req *kmsg.UpdateMetadataRequest) {
	if r.Whole || len(r.Removed) > 0 {
		encode(&req.UnknownTags, r)
	}
}

// Attach adds r to a response, unless r is empty.
func (r Response) Attach(resp *kmsg.UpdateMetadataResponse) {
	if len(r.Others) > 0 {
		encode(&resp.UnknownTags, r)
	}
}

// InRequest returns the field of a request. It is empty if the field is absent or malformed.
func InRequest(req *kmsg.UpdateMetadataRequest) Request { return decode[Request](&req.UnknownTags) }

// InResponse returns the field of a response. It is empty if the field is absent or malformed.
func InResponse(resp *kmsg.UpdateMetadataResponse) Response {
	return decode[Response](&resp.UnknownTags)
}

// ResponseTo returns the response of a broker that has applied a request with Whole, and then has
// the cached topics in its metadata.
func ResponseTo(req *kmsg.UpdateMetadataRequest, cached []Cached) (r Response) {
	named := make(map[string]bool, len(req.TopicStates))
	for i := range req.TopicStates {
		named[req.TopicStates[i].Topic] = true
	}
	for _, t := range cached {
		if !named[t.Name] {
			r.Others = append(r.Others, t)
		}
	}
	return r
}

func encode(tags *kmsg.Tags, message any) {
	data, _ := json.Marshal(message) // strings and booleans cannot fail
	tags.Set(tag, data)
}

func decode[M any](tags *kmsg.Tags) (message M) {
	tags.Each(func(key uint32, value []byte) {
		var decoded M
		if key == tag && json.Unmarshal(value, &decoded) == nil {
			message = decoded
		}
	})
	return message
}
