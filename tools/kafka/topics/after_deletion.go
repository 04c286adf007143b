package topics

import (
	"strings"
	"time"
)

const (
	deletionWait  = 2 * time.Second
	deletionPause = 50 * time.Millisecond
)

// createAfterDeletion creates a topic, and retries briefly while it is marked for deletion. The
// controller finishes a deletion just after its response. With Kafka's tools, the start of the next
// JVM hides that from a script that deletes a topic and creates it again.
func createAfterDeletion(service topicService, a topicArgs) error {
	deadline := time.Now().Add(deletionWait)
	for {
		err := service.create(a)
		if !markedForDeletion(err) || time.Now().Add(deletionPause).After(deadline) {
			return err
		}
		time.Sleep(deletionPause)
	}
}

// markedForDeletion reads the message, since the error code is that of any existing topic.
func markedForDeletion(err error) bool {
	return topicExists(err) && strings.Contains(err.Error(), "is marked for deletion")
}
