package mirrorstate

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWhichMissedRecordsAreAGap(t *testing.T) {
	missed := Missed{Start: 50, From: 100, To: 200, BehindMs: 60_000}
	type configs = map[string]string
	for name, c := range map[string]struct {
		offsets []int64
		configs configs
		head    int64
		partial bool
		gap     bool
	}{
		"purged after the commit":          {offsets: []int64{200}},
		"one group lacks the last record":  {offsets: []int64{300, 199}, gap: true},
		"a group is within the copy":       {offsets: []int64{50}, gap: true},
		"an abandoned group":               {offsets: []int64{200, 49}},
		"deleted without a group":          {configs: configs{"retention.ms": "180001", "retention.bytes": "-1"}, gap: true},
		"deleted without retention":        {configs: configs{"retention.ms": "-1"}, gap: true},
		"expired without a group":          {configs: configs{"retention.ms": "60000"}},
		"expired after a slow delivery":    {configs: configs{"retention.ms": "180000"}},
		"expired by size without a group":  {configs: configs{"retention.bytes": "1000"}},
		"expired before a group read them": {offsets: []int64{150}, configs: configs{"retention.ms": "1"}, gap: true},
		"the head of a first copy":         {offsets: []int64{60}, head: 200},
		"unread beyond the head":           {offsets: []int64{60}, head: 199, gap: true},
		"some groups are unknown":          {offsets: []int64{200}, partial: true, gap: true},
	} {
		e := Evidence{Topic: "t", HeadEnd: c.head, Partial: c.partial, Config: func(name string) string { return c.configs[name] }}
		for _, at := range c.offsets {
			e.Groups = append(e.Groups, GroupOffsets{Offsets: []Offset{{Topic: "t", Partition: 1, Offset: 60}, {Topic: "u", Offset: 60}, {Topic: "t", Offset: at}}})
		}
		assert.Equal(t, c.gap, missed.Loss(e) != "", name)
	}
}
