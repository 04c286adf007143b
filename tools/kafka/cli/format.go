package cli

import (
	"encoding/base64"
	"errors"
	"io"
	"strings"
	"sync"
	"uuid"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config"
	"barnabas/tools/plan"
)

// JoinPartitions lists partitions as topic-number.
func JoinPartitions(list []plan.Partition, separator string) string {
	parts := make([]string, len(list))
	for i, p := range list {
		parts[i] = p.String()
	}
	return strings.Join(parts, separator)
}

// JavaList is a list as Java prints it.
func JavaList(list []string) string { return "[" + strings.Join(list, ", ") + "]" }

// RandomUUID returns a random id in Kafka's format: 22 base64 characters, never starting with a
// dash.
func RandomUUID() string {
	for {
		id := uuid.NewV4()
		if text := base64.RawURLEncoding.EncodeToString(id[:]); text[0] != '-' {
			return text
		}
	}
}

// TopicKeyList lists the names of all topic configs, for help texts.
func TopicKeyList() string {
	var names []string
	for _, k := range config.Topic.Keys() {
		names = append(names, k.Name)
	}
	return strings.Join(names, ", ")
}

// ErrorDescription returns Kafka's description of an error code.
func ErrorDescription(err error) string {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Description
	}
	return err.Error()
}

// Duplicates returns the items that occur more than once.
func Duplicates[T comparable](list []T) []T {
	times := map[T]int{}
	var twice []T
	for _, item := range list {
		times[item]++
		if times[item] == 2 {
			twice = append(twice, item)
		}
	}
	return twice
}

// SyncWriter serializes writes from several goroutines.
type SyncWriter struct {
	mu sync.Mutex
	W  io.Writer
}

// Write writes under the lock.
func (t *SyncWriter) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.W.Write(p)
}
