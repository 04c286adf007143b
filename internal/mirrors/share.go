package mirrors

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/groupconfig"
)

// Share is what a share group has besides its start offsets.
type Share struct {
	Configs map[string]string `json:"configs,omitzero"` // the overrides; nil if they are unknown
}

// encodedGroup leaves a share group's Offsets empty. Barnabas 1.1.0 would commit them, and so give
// the name to a consumer group.
type encodedGroup struct {
	Group        string   `json:"group"`
	Offsets      []Offset `json:"offsets"`
	Share        *Share   `json:"share,omitempty"`
	StartOffsets []Offset `json:"start_offsets,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (g GroupOffsets) MarshalJSON() ([]byte, error) {
	if g.Share != nil {
		return json.Marshal(encodedGroup{g.Group, []Offset{}, g.Share, g.Offsets})
	}
	return json.Marshal(encodedGroup{Group: g.Group, Offsets: g.Offsets})
}

// UnmarshalJSON implements json.Unmarshaler.
func (g *GroupOffsets) UnmarshalJSON(data []byte) error {
	var e encodedGroup
	err := json.Unmarshal(data, &e)
	if *g = (GroupOffsets{e.Group, e.Offsets, e.Share}); e.Share != nil {
		g.Offsets = e.StartOffsets
	}
	return err
}

// StartOffsets returns the offsets of a described share group, and the first error.
func StartOffsets(g kmsg.DescribeShareGroupOffsetsResponseGroup) (all []Offset, err error) {
	if g.ErrorCode != kerr.GroupIDNotFound.Code {
		err = kerr.ErrorForCode(g.ErrorCode)
	}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 || p.StartOffset > 0 { // an offline partition lacks only its lag
				all = append(all, Offset{Topic: t.Topic, Partition: p.Partition, Offset: p.StartOffset})
			} else {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return all, err
}

// WithoutShareGroups precedes the names of the share groups that a cluster cannot serve.
const WithoutShareGroups = "these share groups are left out, since they need group.coordinator.rebalance.protocols=classic,consumer,share on every broker here"

// ShareWarnings says what the copy of a share group would lack. exists reports whether its cluster
// has a topic, or gets it.
func (g GroupOffsets) ShareWarnings(exists func(topic string) bool) (all []string) {
	if i := slices.IndexFunc(g.Offsets, func(o Offset) bool { return o.Offset < 0 }); i >= 0 {
		all = append(all, fmt.Sprintf("share group %q has partitions without a stored start offset at the source, such as %s-%d; "+
			"unless you set them, it may skip or repeat their records", g.Group, g.Offsets[i].Topic, g.Offsets[i].Partition))
	}
	if g.Share.Configs == nil {
		all = append(all, fmt.Sprintf("the configs of share group %q, such as share.isolation.level, could not be read; "+
			"the source's account needs DescribeConfigs on the group", g.Group))
	}
	if topic := g.Share.Configs[groupconfig.DeadLetterTopic]; topic != "" && !exists(topic) {
		all = append(all, fmt.Sprintf("the dead-letter topic of share group %q, %s, does not exist here", g.Group, topic))
	}
	return all
}
