package api

import (
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/protocol/apis"
)

// checkUnknownTopics refuses a client's request that names too many topics that do not exist. The
// cluster's size bounds the others. A response with an error for each would itself take too much memory.
func (d *Dispatcher) checkUnknownTopics(req kmsg.Request, bodyBytes int) error {
	if bodyBytes <= apis.MaxUnknownTopics || apis.CarriesClusterState(req.Key()) {
		return nil
	}
	unknown := 0
	for _, field := range []string{"Topics", "TopicNames", "Resources"} {
		entries := reflect.ValueOf(req).Elem().FieldByName(field)
		if entries.Kind() != reflect.Slice || entries.Len() <= apis.MaxUnknownTopics {
			continue
		}
		snapshot := d.deps.Metadata.Load()
		for i := range entries.Len() {
			if isUnknownTopic(snapshot, entries.Index(i)) {
				unknown++
			}
		}
	}
	if unknown > apis.MaxUnknownTopics {
		return fmt.Errorf("a %s request names %d topics that do not exist, and the limit is %d", kmsg.NameForKey(req.Key()), unknown, apis.MaxUnknownTopics)
	}
	return nil
}

// isUnknownTopic takes an entry of a request: a topic's name, a config resource, or a struct with a
// topic's name or id.
func isUnknownTopic(snapshot *metadata.Snapshot, entry reflect.Value) bool {
	if entry.Kind() == reflect.String {
		return snapshot.Topic(entry.String()) == nil
	}
	if kind := entry.FieldByName("ResourceType"); kind.IsValid() {
		return kind.Int() == int64(kmsg.ConfigResourceTypeTopic) && snapshot.Topic(textOf(entry.FieldByName("ResourceName"))) == nil
	}
	if id := entry.FieldByName("TopicID"); id.IsValid() && !id.IsZero() {
		return snapshot.TopicByID(id.Interface().([16]byte)) == nil
	}
	return snapshot.Topic(textOf(entry.FieldByName("Topic"))) == nil
}
