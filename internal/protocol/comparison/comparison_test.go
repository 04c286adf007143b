package comparison

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
)

func side(topic string, start, end, offset int64) Side {
	s := Side{Topics: map[string]Topic{topic: {Partitions: []Range{{start, end}}, Configs: map[string]string{}}}}
	s.SetOffset("g", topic, 0, offset)
	return s
}

func effects(all Differences) (list []Effect) {
	for _, d := range all {
		list = append(list, d.Effect)
	}
	return list
}

func TestOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		was, is         [3]int64 // start, end, the group's offset
		want, following []Effect
	}{
		"equal":                    {was: [3]int64{0, 9, 5}, is: [3]int64{0, 9, 5}},
		"group ahead":              {[3]int64{0, 9, 5}, [3]int64{0, 9, 6}, []Effect{Skips}, []Effect{Skips}},
		"group behind":             {[3]int64{0, 9, 5}, [3]int64{0, 9, 4}, []Effect{Repeats}, nil},
		"no offset":                {[3]int64{0, 9, 5}, [3]int64{0, 9, -1}, []Effect{Resets}, nil},
		"short copy":               {[3]int64{0, 9, 9}, [3]int64{0, 7, 7}, []Effect{Skips}, nil},
		"own group beyond the end": {[3]int64{0, 9, -1}, [3]int64{0, 9, 12}, []Effect{Skips}, []Effect{Skips}},
		"beyond both ends":         {was: [3]int64{0, 9, 12}, is: [3]int64{0, 9, 12}},
		"raised to the start":      {was: [3]int64{4, 9, 1}, is: [3]int64{4, 9, 4}},
		"read records deleted":     {[3]int64{0, 9, 5}, [3]int64{5, 9, 5}, []Effect{Harmless}, []Effect{Harmless}},
		"unread records deleted":   {[3]int64{0, 9, 5}, [3]int64{6, 9, 5}, []Effect{Skips, Harmless}, []Effect{Harmless}},
		"unknown end":              {[3]int64{0, -1, 5}, [3]int64{0, 9, 5}, []Effect{Unknown}, []Effect{Unknown}},
	} {
		was, is := side("t", c.was[0], c.was[1], c.was[2]), side("t", c.is[0], c.is[1], c.is[2])
		assert.Equal(t, c.want, effects(Compare(was, is, Options{})), name)
		assert.Equal(t, c.following, effects(Compare(was, is, Options{Following: true})), name)
	}
}

func TestUnreadOffsetsAreUnknownAndProgressIsHarmless(t *testing.T) {
	is := side("t", 0, 9, -1)
	is.GroupsErr = errors.New("no coordinator")
	assert.Equal(t, []Effect{Unknown}, effects(Compare(side("t", 0, 9, 5), is, Options{})))
	is = side("t", 0, 9, 8)
	is.Groups["g"] = Group{Offsets: is.Groups["g"].Offsets, Resumed: true}
	assert.Equal(t, []Effect{Harmless}, effects(Compare(side("t", 0, 9, 5), is, Options{})))
}

func TestANewNameChangesAccessAndConfigs(t *testing.T) {
	read := func(principal, topic string, permission kmsg.ACLPermissionType) acl.Binding {
		return acl.Binding{Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: topic, Type: kmsg.ACLResourcePatternTypeLiteral},
			Entry: acl.Entry{Principal: principal, Host: "*", Operation: kmsg.ACLOperationRead, Permission: permission}}
	}
	was, is := side("old", 0, 9, 5), side("new", 0, 9, 5)
	was.Access.ACLs = []acl.Binding{read("User:audit", "*", kmsg.ACLPermissionTypeAllow), read("User:audit", "old", kmsg.ACLPermissionTypeDeny),
		read("User:shop", "old", kmsg.ACLPermissionTypeAllow)}
	is.Access = was.Access
	was.Topics["old"].Configs["retention.ms"], is.Topics["new"].Configs["retention.ms"] = "5", "-1"
	var texts []string
	for _, d := range Compare(was, is, Options{Renames: map[string]string{"old": "new"}}) {
		texts = append(texts, d.Text)
	}
	assert.Equal(t, []string{"User:audit may read topic new, and could not before", "User:shop lacks Read on topic new; it has no group, so it may be a backup or a mirror",
		"topic new has retention.ms=-1 instead of 5"}, texts)
}

func TestRetentionThatRunsEarlierInTheCopyIsHarmless(t *testing.T) {
	was, is := side("t", 0, 9, 2), side("t", 6, 9, 6)
	was.Topics["t"].Configs["retention.ms"], is.Topics["t"].Configs["retention.ms"] = "5", "5"
	assert.Empty(t, Compare(was, is, Options{Live: true}).Harmful())
	assert.Len(t, Compare(was, is, Options{}).Harmful(), 1, "a backup deletes nothing")
	is.Topics["t"].Configs["retention.ms"] = "1"
	assert.Len(t, Compare(was, is, Options{Live: true}).Harmful(), 1)
}

func TestACopyThatLacksUnexpiredRecordsIsNotEqual(t *testing.T) {
	for name, c := range map[string]struct {
		firstRetained int64
		group         int64
		failedBack    bool
		following     bool
		want          Effect
	}{
		"not expired, no group":        {firstRetained: 0, group: -1, want: Skips},
		"not expired, all read":        {firstRetained: 5, group: 9, want: Skips},
		"expired":                      {firstRetained: 6, group: -1, want: Harmless},
		"none is retained, or unknown": {firstRetained: -1, group: -1, want: Harmless},
		"purged before a failback":     {firstRetained: 0, group: 6, failedBack: true, want: Harmless},
		"unread after a failback":      {firstRetained: 0, group: -1, failedBack: true, want: Skips},
		"still following":              {firstRetained: 0, group: -1, following: true, want: Harmless},
	} {
		was, is := side("t", 0, 9, c.group), side("t", 6, 9, c.group)
		original, copied := was.Topics["t"], is.Topics["t"]
		original.FirstRetained = []int64{c.firstRetained}
		copied.FailedBack = c.failedBack
		was.Topics["t"] = original
		is.Topics["t"] = copied
		assert.Equal(t, []Effect{c.want}, effects(Compare(was, is, Options{Live: true, Following: c.following})), name)
	}
}

func TestOfAnAbsentTopicOnlyThatIsReported(t *testing.T) {
	assert.Equal(t, []string{"topic t does not exist"}, lines(Compare(side("t", 0, 9, 5), Side{}, Options{})))
}

func TestAGroupThatCouldNotBeReadIsUnknown(t *testing.T) {
	copied := side("t", 0, 9, -1)
	copied.Groups = map[string]Group{"g": {Err: assert.AnError}}
	assert.Equal(t, []Effect{Unknown}, effects(Compare(side("t", 0, 9, 5), copied, Options{})))
}

func TestEachGroupIsListedOnceForEachOfItsTopics(t *testing.T) {
	var s Side
	s.SetOffset("g", "t", 0, 0)
	s.SetOffset("g", "t", 1, 5)
	s.SetOffset("g", "u", 0, 5)
	s.SetOffset("h", "t", 0, 5)
	s.SetOffset("h", "u", 0, -1)
	assert.Equal(t, map[string][]string{"t": {"g", "h"}, "u": {"g"}}, s.groupsByTopic())
	assert.True(t, s.HasOffset("g", "t", 0))
}

func TestDifferencesAreSortedByHarmAndListedOnce(t *testing.T) {
	intended := Difference{Effect: Closes, Text: "intended", MayBeIntended: true}
	closes := Difference{Effect: Closes, Text: "closes"}
	skips := Difference{Effect: Skips, Text: "skips"}
	assert.Equal(t, Differences{skips, closes, intended}, Differences{intended, closes, skips, closes}.Sorted())
	assert.Nil(t, Differences(nil).Sorted(), "not compared")
	assert.NotNil(t, Differences{}.Sorted(), "equal")
}
