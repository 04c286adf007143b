package mirrorstate

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestNoChangeOfACopysConfigsDeletesMore(t *testing.T) {
	type configs = map[string]string
	defaults := Defaults{"cleanup.policy": "delete", "retention.ms": "700", "retention.bytes": "-1", "delete.retention.ms": "100"}
	for name, c := range map[string]struct {
		stored, requested, want configs
		refusal                 string
	}{
		"a needed override stays": {stored: configs{"retention.ms": "3000", "segment.ms": "5"}, requested: configs{"flush.ms": "1"},
			want: configs{"retention.ms": "3000", "flush.ms": "1"}},
		"an unlimited one stays":     {stored: configs{"retention.ms": "-1"}, want: configs{"retention.ms": "-1"}},
		"a compacted topic stays so": {stored: configs{"cleanup.policy": "compact"}, want: configs{"cleanup.policy": "compact"}},
		"a shorter one goes":         {stored: configs{"retention.ms": "5", "cleanup.policy": "compact,delete"}, want: configs{}},
		"the same value":             {requested: configs{"retention.ms": "700"}, want: configs{"retention.ms": "700"}},
		"a longer retention":         {requested: configs{"retention.ms": "-1"}, want: configs{"retention.ms": "-1"}},
		"malformed, refused later":   {requested: configs{"retention.ms": "x"}, want: configs{"retention.ms": "x"}},
		"a shorter retention":        {requested: configs{"retention.ms": "1"}, refusal: "retention.ms=1 would delete records that retention.ms=700 keeps"},
		"a size":                     {requested: configs{"retention.bytes": "9"}, refusal: "retention.bytes=9"},
		"compaction":                 {requested: configs{"cleanup.policy": "delete,compact"}, refusal: "cleanup.policy=delete,compact"},
		"tombstones":                 {requested: configs{"delete.retention.ms": "0"}, refusal: "delete.retention.ms=0"},
	} {
		got, _, err := GuardRetention(c.stored, c.requested, defaults)
		assert.Equal(t, c.want, got, name)
		if c.refusal == "" {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorContains(t, err, c.refusal, name)
		}
	}
}
