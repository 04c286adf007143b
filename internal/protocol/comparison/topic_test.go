package comparison

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

type configs = map[string]string

func TestATopicThatCouldNotBeReadIsNotCalledAbsent(t *testing.T) {
	assert.Equal(t, agree, judgePresence("t", true, nil))
	assert.Equal(t, Skips, judgePresence("t", false, nil).effect)
	assert.Equal(t, Unknown, judgePresence("t", false, assert.AnError).effect)
}

func TestJudgePartitionCount(t *testing.T) {
	for name, c := range map[string]struct {
		copied    int
		following bool
		want      verdict
	}{
		"equal":                  {copied: 3, want: agree},
		"fewer":                  {copied: 2, want: verdict{effect: Skips, text: "topic t has 2 partitions instead of 3"}},
		"fewer, while following": {copied: 2, following: true, want: agree},
		"more":                   {copied: 4, following: true, want: verdict{effect: Harmless, text: "topic t has 4 partitions instead of 3"}},
	} {
		assert.Equal(t, c.want, judgePartitionCount("t", 3, c.copied, c.following), name)
	}
}

func TestJudgeConfigs(t *testing.T) {
	const throttled = "leader.replication.throttled.replicas"
	unknown := []verdict{{effect: Unknown, text: "the configs of topic t could not be compared"}}
	for name, c := range map[string]struct {
		original, copied configs
		want             []verdict
	}{
		"equal":                   {original: configs{"retention.ms": "5"}, copied: configs{"retention.ms": "5"}},
		"a key of one side":       {original: configs{"retention.ms": "5"}, copied: configs{"segment.ms": "5"}},
		"each cluster's own":      {original: configs{throttled: "0:1"}, copied: configs{throttled: ""}},
		"unknown in the original": {copied: configs{}, want: unknown},
		"unknown in the copy":     {original: configs{"retention.ms": "5"}, want: unknown},
		"another value": {original: configs{"retention.ms": "5"}, copied: configs{"retention.ms": "6"},
			want: []verdict{{effect: Harmless, text: "topic t has retention.ms=6 instead of 5"}}},
	} {
		assert.Equal(t, c.want, judgeConfigs("t", c.original, c.copied), name)
	}
}

func TestDeletesAlike(t *testing.T) {
	for name, c := range map[string]struct {
		a, b configs
		want bool
	}{
		"the same time":  {a: configs{"retention.ms": "5"}, b: configs{"retention.ms": "5"}, want: true},
		"the same size":  {a: configs{"retention.bytes": "5"}, b: configs{"retention.bytes": "5"}, want: true},
		"both compacted": {a: configs{"cleanup.policy": "compact"}, b: configs{"cleanup.policy": "compact"}, want: true},
		"both unlimited": {a: configs{"retention.ms": "-1"}, b: configs{"retention.ms": "-1"}},
		"both unknown":   {},
		"another time":   {a: configs{"retention.ms": "5"}, b: configs{"retention.ms": "6"}},
		"another size":   {a: configs{"retention.bytes": "5"}, b: configs{"retention.bytes": "6"}},
		"another policy": {a: configs{"cleanup.policy": "compact"}, b: configs{"cleanup.policy": "delete"}},
	} {
		assert.Equal(t, c.want, deletesAlike(c.a, c.b), name)
	}
}
