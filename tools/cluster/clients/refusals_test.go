package clients

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
)

func TestWhichRefusalsAreProblems(t *testing.T) {
	const second = minute / 60
	for name, c := range map[string]struct {
		cause                extension.Cause
		seconds              int64
		first, last, written Age
		deleted              *Age
		problem              bool
	}{
		"an existence check":              {cause: extension.UnknownTopic, seconds: 2, first: second},
		"a check twice a minute":          {cause: extension.UnknownTopic, seconds: 21, first: 10 * minute},
		"a misspelt topic":                {cause: extension.UnknownTopic, seconds: 12, first: minute, problem: true},
		"deleted while the client ran":    {cause: extension.UnknownTopic, seconds: 60, first: minute, deleted: new(minute)},
		"deleted before the client began": {cause: extension.UnknownTopic, seconds: 60, first: minute, deleted: new(2 * day), problem: true},
		"fenced by two deployments":       {cause: extension.ProducerFenced, seconds: 2, first: 3 * minute},
		"fenced again and again":          {cause: extension.ProducerFenced, seconds: 6, first: 3 * minute, problem: true},
		"one reset":                       {cause: extension.OutOfRange, seconds: 1},
		"refused once, then crashed":      {cause: extension.NoKey, seconds: 1, first: 4 * minute, last: 4 * minute, written: 5 * minute, problem: true},
		"some records are refused":        {cause: extension.NoKey, seconds: 10, first: 10 * minute, last: 2 * minute, problem: true},
		"fixed":                           {cause: extension.NoKey, seconds: 60, first: minute, last: 6 * second},
		"of a later release":              {cause: "new", seconds: 60, first: minute},
	} {
		client := extension.Client{First: day, Topics: []extension.ClientTopic{{Topic: "t", Written: c.written}}, Refusals: []extension.Refusal{{
			Cause: c.cause, Name: "t", Seconds: c.seconds, Deleted: c.deleted, Episode: extension.Episode{Count: 4 * c.seconds, First: c.first, Last: c.last},
		}}}
		problems := Merge(time.Time{}, map[int32]*extension.Clients{1: report(client)}, nil).Clients[0].Problems
		assert.Equal(t, c.problem, problems != nil, "%s: %v", name, problems)
	}
}
