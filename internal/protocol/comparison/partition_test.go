package comparison

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/topicref"
)

var t0 = topicref.TopicPartition{Topic: "t"}

func endsAt(end int64) Range { return Range{End: end} }

func startsAt(start int64) Range { return Range{Start: start, End: 9} }

func TestJudgeEnd(t *testing.T) {
	unknown := verdict{effect: Unknown, text: "the end offset of t-0 could not be compared"}
	for name, c := range map[string]struct {
		partition partition
		want      verdict
	}{
		"equal":                    {partition{original: endsAt(9), copied: endsAt(9)}, agree},
		"both are empty":           {partition{original: endsAt(0), copied: endsAt(0)}, agree},
		"unknown in the original":  {partition{original: endsAt(-1), copied: endsAt(9)}, unknown},
		"unknown in the copy":      {partition{original: endsAt(9), copied: endsAt(-1)}, unknown},
		"unknown on both sides":    {partition{original: endsAt(-1), copied: endsAt(-1)}, unknown},
		"shorter, while following": {partition{original: endsAt(9), copied: endsAt(8), following: true}, agree},
		"shorter": {partition{original: endsAt(9), copied: endsAt(8)},
			verdict{effect: Skips, text: "t-0 ends at offset 8 instead of 9"}},
		"longer": {partition{original: endsAt(9), copied: endsAt(10)},
			verdict{effect: Harmless, text: "t-0 ends at offset 10 instead of 9"}},
	} {
		c.partition.name = t0
		assert.Equal(t, c.want, c.partition.judgeEnd(), name)
	}
}

func TestJudgeStart(t *testing.T) {
	unknown := verdict{effect: Unknown, text: "the start offset of t-0 could not be compared"}
	later := verdict{effect: Harmless, text: "t-0 starts at offset 6 instead of 2"}
	for name, c := range map[string]struct {
		partition partition
		want      verdict
	}{
		"equal":                    {partition{original: startsAt(2), copied: startsAt(2)}, agree},
		"the end is unknown too":   {partition{original: startsAt(2), copied: Range{Start: -1, End: -1}}, agree},
		"unknown in the original":  {partition{original: startsAt(-1), copied: startsAt(2)}, unknown},
		"unknown in the copy":      {partition{original: startsAt(2), copied: startsAt(-1)}, unknown},
		"earlier, while following": {partition{original: startsAt(2), copied: startsAt(0), following: true}, agree},
		"earlier": {partition{original: startsAt(2), copied: startsAt(0), firstRetained: 2},
			verdict{effect: Harmless, text: "t-0 starts at offset 0 instead of 2"}},
		"retained records are deleted": {partition{original: startsAt(2), copied: startsAt(6), firstRetained: 2},
			verdict{effect: Skips, text: "t-0 lacks offsets 2 to 5, which the source has and which have not expired"}},
		"only expired records are deleted": {partition{original: startsAt(2), copied: startsAt(6), firstRetained: 6}, later},
		"none is known to be retained":     {partition{original: startsAt(2), copied: startsAt(6), firstRetained: -1}, later},
		"an application has purged them":   {partition{original: startsAt(2), copied: startsAt(6), firstRetained: 2, purged: true}, later},
		"deleted, while following":         {partition{original: startsAt(2), copied: startsAt(6), firstRetained: 2, following: true}, later},
	} {
		c.partition.name = t0
		assert.Equal(t, c.want, c.partition.judgeStart(), name)
	}
}

func TestJudgeOffset(t *testing.T) {
	moved := func(from, to int64) position {
		return position{inOriginal: true, original: from, inCopy: true, copied: to}
	}
	resumed := func(g position) position {
		g.resumed = true
		return g
	}
	whole := partition{original: endsAt(9), copied: endsAt(9)}
	following := partition{original: endsAt(9), copied: endsAt(3), following: true}
	for name, c := range map[string]struct {
		partition partition
		group     position
		want      verdict
	}{
		"equal":                         {whole, moved(5, 5), agree},
		"no offset on either side":      {whole, position{}, agree},
		"only in the copy":              {whole, position{inCopy: true, copied: 9}, agree},
		"absent, while following":       {following, position{inOriginal: true, original: 5}, agree},
		"absent from a partial list":    {whole, position{inOriginal: true, original: 5, incomplete: true}, agree},
		"behind, while following":       {following, moved(5, 2), agree},
		"beyond a copy that will grow":  {following, moved(5, 5), agree},
		"beyond both ends alike":        {whole, moved(12, 12), agree},
		"lowered to the end":            {whole, moved(12, 9), agree},
		"lowered to a short copy":       {partition{original: endsAt(9), copied: endsAt(7)}, moved(9, 7), agree},
		"lowered, in a longer copy":     {partition{original: endsAt(9), copied: endsAt(15)}, moved(12, 9), agree},
		"the copy's end is unknown":     {partition{original: endsAt(9), copied: endsAt(-1)}, moved(5, 5), agree},
		"raised to both starts":         {partition{original: startsAt(4), copied: startsAt(4)}, moved(1, 4), agree},
		"behind by deleted records":     {partition{original: startsAt(0), copied: startsAt(5)}, moved(5, 2), agree},
		"unread records expire anyway":  {partition{original: startsAt(0), copied: startsAt(7), expires: true}, moved(5, 7), agree},
		"unread records may be gone":    {partition{original: startsAt(-1), copied: startsAt(7)}, moved(5, 7), agree},
		"resumed, and has read nothing": {whole, resumed(moved(5, 5)), agree},
		"further beyond the end": {whole, moved(12, 13),
			verdict{effect: Skips, text: "group g has offset 13 for t-0, which ends at 9"}},
		"beyond an empty copy": {partition{original: endsAt(9), copied: endsAt(0)}, moved(5, 5),
			verdict{effect: Skips, text: "group g has offset 5 for t-0, which ends at 0"}},
		"ahead, beyond deleted records": {partition{original: startsAt(0), copied: startsAt(7)}, moved(5, 8),
			verdict{effect: Skips, text: "group g has offset 8 instead of 5 for t-0"}},
		"absent": {whole, position{inOriginal: true, original: 5},
			verdict{effect: Resets, text: "group g has no offset instead of 5 for t-0"}},
		"ahead": {whole, moved(5, 6),
			verdict{effect: Skips, text: "group g has offset 6 instead of 5 for t-0"}},
		"behind": {whole, moved(5, 4),
			verdict{effect: Repeats, text: "group g has offset 4 instead of 5 for t-0"}},
		"behind, with unknown ends": {partition{original: endsAt(-1), copied: endsAt(-1)}, moved(5, 4),
			verdict{effect: Repeats, text: "group g has offset 4 instead of 5 for t-0"}},
		"beyond a short copy": {partition{original: endsAt(9), copied: endsAt(7)}, moved(9, 9),
			verdict{effect: Skips, text: "group g has offset 9 for t-0, which ends at 7"}},
		"has consumed from the copy": {whole, resumed(moved(5, 12)),
			verdict{effect: Harmless, text: "group g has consumed t-0 from offset 5 to 12 here"}},
		"unread records are deleted": {partition{original: startsAt(0), copied: startsAt(7)}, moved(5, 7),
			verdict{effect: Skips, text: "group g has yet to read offsets 5 to 6 of t-0, which are deleted here"}},
	} {
		c.partition.name = t0
		c.group.group = "g"
		assert.Equal(t, c.want, c.partition.judgeOffset(c.group), name)
	}
}
