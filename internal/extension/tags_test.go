package extension

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func get(text string, m Message) error {
	var tags kmsg.Tags
	tags.Set(Tag, []byte(text))
	_, err := Get(&tags, m)
	return err
}

// Tools and brokers of different releases exchange these texts.
var samples = map[string]func() Message{
	`{"topic":"t","partition":0,"job":"j"}`:     func() Message { return &Query{} },
	`{"scrub":{"topic":"t","id":"j","rate":5}}`: func() Message { return &Command{} },
	`{"cancel":"j"}`: func() Message { return &Command{} },
	`{"skip":{"topic":"t","partition":1,"from":2,"to":3,"force":true}}`: func() Message { return &Command{} },
	`{"code":42,"message":"m"}`:                                         func() Message { return &CommandResult{} },
	`{"found":3,"repaired":2,"rebuilt":1,"unrepaired":1,"ranges":[{"topic":"t","partition":1,"from":2,"to":3,"file":"f","cause":"c","since":4,"no_copy":true}],"suspect":1,` +
		`"enabled":true,"period_ms":5,"max_bytes_per_second":6,"dirs":[{"path":"p","bytes":7,"started":8,"completed":9,"unchecked":1}],` +
		`"job":{"done":true,"replicas":2,"replicas_done":1,"bytes":3,"bytes_read":4,"before":{"found":1,"repaired":1,"rebuilt":1},"failed":1,"failures":["x"]}}`: func() Message { return &Status{} },
}

func TestTheEncodingStaysTheSame(t *testing.T) {
	for text, kind := range samples {
		m := kind()
		require.NoError(t, get(`{"newer":1,`+text[1:], m))
		again, err := json.Marshal(m)
		require.NoError(t, err)
		assert.Equal(t, text, string(again))
	}
}

func TestAnotherTagIsNoMessage(t *testing.T) {
	var tags kmsg.Tags
	tags.Set(0, []byte("x"))
	found, err := Get(&tags, &Status{})
	assert.False(t, found)
	assert.NoError(t, err)
}

func TestInvalidMessagesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		``:                                       "unexpected end",
		`{}`:                                     "exactly one of",
		`{"cancel":"j","scrub":{"id":"j"}}`:      "exactly one of",
		`{"scrub":{}}`:                           "needs an id",
		`{"scrub":{"id":"j","rate":-1}}`:         "not negative",
		`{"scrub":{"id":"j","partition":1}}`:     "a partition needs a topic",
		`{"skip":{"topic":"t","from":3,"to":3}}`: "not a range",
		`{"skip":{"topic":"t","partition":-1,"to":3}}`:         "partition -1 is negative",
		`{"cancel":"` + strings.Repeat("x", maxID+1) + `"}`:    "more than 64 bytes",
		`{"cancel":"` + strings.Repeat("x", maxRequest) + `"}`: "the limit is 4096",
	} {
		assert.ErrorContains(t, get(text, &Command{}), want, text)
	}
	assert.ErrorContains(t, get(`{}`, &Status{}), "must be positive", "an empty status is not a healthy one")
}

func TestTheLargestStatusFits(t *testing.T) {
	worst := Clip(strings.Repeat("\x01", 2*maxText)) // six bytes each in JSON
	r := DamagedRange{Topic: strings.Repeat("t", maxTopic), File: worst, Cause: worst}
	var tags kmsg.Tags
	Put(&tags, &Status{PeriodMs: 1, MaxRate: 1, Unrepaired: MaxRanges, Ranges: slices.Repeat([]DamagedRange{r}, MaxRanges), Job: &ScrubJob{Failures: slices.Repeat([]string{worst}, MaxFailures)}})
	_, err := Get(&tags, &Status{})
	assert.NoError(t, err)
}

// What is accepted is accepted again after encoding, with the same content.
func FuzzGet(f *testing.F) {
	for text := range samples {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, pair := range [][2]Message{{&Query{}, &Query{}}, {&Command{}, &Command{}}, {&Status{}, &Status{}}, {&CommandResult{}, &CommandResult{}}} {
			if get(text, pair[0]) != nil {
				continue
			}
			var tags kmsg.Tags
			Put(&tags, pair[0])
			_, err := Get(&tags, pair[1])
			require.NoError(t, err)
			require.Equal(t, pair[0], pair[1])
		}
	})
}
