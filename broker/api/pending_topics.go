package api

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/base/topicref"
)

// pendingTopics holds the topics that LeaderAndIsr has named and UpdateMetadata has not yet; the
// controller sends LeaderAndIsr first. It lets a leader resolve a follower's topic ids in between.
// It holds only the topics named since the last UpdateMetadata.
type pendingTopics struct {
	mu struct {
		sync.RWMutex
		names map[topicref.TopicID]string
	}
}

func newPendingTopics() *pendingTopics {
	o := &pendingTopics{}
	o.mu.names = make(map[topicref.TopicID]string)
	return o
}

func (o *pendingTopics) add(req *kmsg.LeaderAndISRRequest, known *metadata.Snapshot) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range req.TopicStates {
		t := &req.TopicStates[i]
		if t.TopicID != ([16]byte{}) && known.TopicByID(t.TopicID) == nil {
			o.mu.names[t.TopicID] = t.Topic
		}
	}
}

func (o *pendingTopics) removeTopicsIn(req *kmsg.UpdateMetadataRequest) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range req.TopicStates {
		delete(o.mu.names, req.TopicStates[i].TopicID)
	}
}

func (o *pendingTopics) name(id topicref.TopicID) string {
	o.mu.RLock()
	defer o.mu.RUnlock()
	return o.mu.names[id]
}
