package backupstore

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/protocol/sharestate"
)

func TestWhatTheQueuesOfAPointLack(t *testing.T) {
	withLetters := mirrorstate.Share{Configs: map[string]string{groupconfig.DeadLetterTopic: "dlq.jobs"}}
	selecting := func(include string, exclude ...string) Point {
		return Point{Options: Options{Scope: Scope{Topics: mirrorstate.Selection{Include: []string{include}, Exclude: exclude}}}}
	}
	for name, c := range map[string]struct {
		point  Point
		share  mirrorstate.Share
		want   string
		blocks bool
	}{
		"whole":              {point: Point{Topics: []Topic{{Name: "dlq.jobs"}}}, share: withLetters},
		"a fault names it":   {point: Point{Faults: []Fault{{Subject: OfTopic, Topic: "dlq.jobs"}}}, share: withLetters},
		"denied configs":     {want: "lacks DescribeConfigs", blocks: true},
		"not selected":       {selecting("jobs"), withLetters, "add --topic dlq.jobs", true},
		"excluded":           {selecting(".*", "dlq.*"), withLetters, "--exclude-topic", false},
		"selected, unlisted": {selecting(".*"), withLetters, "does not exist yet", false},
	} {
		c.point.Groups = []mirrorstate.GroupOffsets{{Group: "billing"}, {Group: "workers", Share: &c.share},
			{Group: "workers" + sharestate.RedriveSuffix, Share: &mirrorstate.Share{}}}
		found := c.point.Missing()
		if c.want == "" {
			assert.Empty(t, found, name)
			continue
		}
		require.Len(t, found, 1, name)
		assert.Contains(t, found[0].Text, c.want, name)
		assert.Equal(t, c.blocks, found[0].Blocks(), name)
	}
}
