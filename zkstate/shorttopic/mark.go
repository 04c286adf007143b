// Package shorttopic is the mark of a short topic: a coordinator's topic that was to have three
// replicas, and was created while fewer brokers ran. The controller adds replicas only to marked
// topics. See zkstate/FORMAT.md.
package shorttopic

import (
	"encoding/json"
	"errors"

	"barnabas/zkstate"
)

// A short topic overrides MinISRConfig with MinISR. Replicas that are being added count as replicas, so
// a higher minimum would refuse writes until they have caught up.
const (
	MinISRConfig = "min.insync.replicas"
	MinISR       = "1"
)

const version = 1

// Mark is the data of the znode.
type Mark struct {
	// Replicas is the assignment that the topic was created with, by partition.
	Replicas map[int32][]int32 `json:"replicas"`
	// MinISR is the override that the topic gets with its three replicas. If it is empty, the brokers'
	// default applies then.
	MinISR string `json:"min_isr,omitempty"`
}

type znode struct {
	Version int `json:"version"`
	Mark
}

// Path returns the path of a topic's mark. It is below the topic's znode, so that any controller
// deletes it with the topic, and it never applies to a later topic of the same name.
func Path(topic string) string { return zkstate.TopicPath(topic) + "/barnabas_short" }

// Encode returns the znode's data.
func (m Mark) Encode() []byte {
	data, _ := json.Marshal(znode{version, m}) // numbers and strings cannot fail
	return data
}

// Decode reads the znode's data.
func Decode(data []byte) (Mark, error) {
	var n znode
	if err := json.Unmarshal(data, &n); err != nil {
		return Mark{}, err
	}
	if n.Version != version {
		return Mark{}, errors.New("its version is unknown")
	}
	return n.Mark, nil
}
