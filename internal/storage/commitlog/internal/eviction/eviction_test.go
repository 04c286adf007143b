package eviction

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func TestOnlyABrokersDirectoryNamesParse(t *testing.T) {
	for _, name := range []string{DirName(now, Truncated), "20260102T030405Z-truncated-12"} {
		at, cause, ok := ParseDirName(name)
		assert.Equal(t, []any{now, Truncated, true}, []any{at, cause, ok})
	}
	for _, name := range []string{"", "backup", "x-damaged", "20260102T030405Z-mine", "20260102T030405Z-damaged-copy"} {
		_, _, ok := ParseDirName(name)
		assert.False(t, ok, name)
	}
}

func TestObsolete(t *testing.T) {
	const day = 24 * time.Hour
	log := Log{Start: 100, Cleaned: 200, MaxAgeMs: day.Milliseconds()}
	later := &File{Cause: Damaged, Base: 300, Since: now}
	for name, c := range map[string]struct {
		f    File
		age  time.Duration
		gone bool
	}{
		"repaired":               {File{Cause: Damaged, Base: 200}, time.Second, false},
		"partly deleted":         {File{Cause: Damaged, Base: 99}, 0, true},
		"compacted":              {File{Cause: Damaged, Base: 199}, 0, true},
		"superseded":             {File{Cause: Damaged, Base: 300}, time.Second, true},
		"held":                   {File{Cause: Damaged, Held: true}, 2 * day, false},
		"the operator's":         {File{}, 2 * day, false},
		"truncated, deleted":     {File{Cause: Truncated, End: 100}, 0, true},
		"truncated, in part":     {File{Cause: Truncated, End: 101}, 0, false},
		"truncated, end unknown": {File{Cause: Recovery, End: -1}, 0, false},
		"truncated, same base":   {File{Cause: Truncated, Base: 300}, time.Second, false},
		"past retention":         {File{Cause: Truncated, Base: 500}, 2 * day, true},
		"foreign":                {File{Cause: Foreign, End: 5}, 2 * time.Hour, true},
		"recent":                 {File{Cause: Truncated, End: 5, Protection: Recent}, 2 * day, false},
		"reported":               {File{Cause: Truncated, End: 5, Protection: Reported}, 20 * day, false},
		"a mirror's, skipped":    {File{Cause: Mirror, End: 5}, time.Hour, false},
		"a mirror's, expired":    {File{Cause: Mirror, End: 5}, 2 * day, true},
	} {
		c.f.Since = now.Add(-c.age)
		assert.Equal(t, c.gone, Obsolete(&c.f, []*File{&c.f, later}, log, now) != "", name)
	}
}

func TestALastCopyOutlastsItsFindingAndTheGracePeriod(t *testing.T) {
	for name, c := range map[string]struct {
		cause       Cause
		age         time.Duration
		reportedFor time.Duration
		want        Protection
	}{
		"new":                 {cause: Truncated, want: Recent},
		"a new foreign file":  {cause: Foreign, age: Grace - time.Second, want: Recent},
		"old":                 {cause: Recovery, age: Grace, want: Unprotected},
		"old, still reported": {cause: Truncated, age: 9 * Grace, reportedFor: time.Second, want: Reported},
		"a repaired segment":  {cause: Damaged, reportedFor: time.Hour, want: Unprotected},
	} {
		f := &File{Cause: c.cause, Since: now.Add(-c.age)}
		assert.Equal(t, c.want, ProtectionOf(f, Log{ReportedUntil: now.Add(c.reportedFor)}, now), name)
	}
}

func TestAFindingDoesNotProtectTheFilesOfEarlierLosses(t *testing.T) {
	const day = 24 * time.Hour
	log := Log{ReportedSince: now.Add(-2 * day), ReportedUntil: now.Add(day)}
	for age, want := range map[time.Duration]Protection{
		day: Reported, 2*day + time.Minute: Reported, 3 * day: Recent, Grace: Unprotected,
	} {
		assert.Equal(t, want, ProtectionOf(&File{Cause: Mirror, Since: now.Add(-age)}, log, now), age)
	}
}

func TestWhichLastCopiesGoForSpace(t *testing.T) {
	for name, c := range map[string]struct {
		file                File
		overLimit, fullDisk bool
	}{
		"unprotected": {file: File{Cause: Truncated}, overLimit: true, fullDisk: true},
		"recent":      {file: File{Cause: Truncated, Protection: Recent}, fullDisk: true},
		"reported":    {file: File{Cause: Truncated, Protection: Reported}},
		"a mirror's":  {file: File{Cause: Mirror}},
	} {
		c.file.Bytes = 10
		assert.Equal(t, c.overLimit, len(OverLimit([]*File{&c.file}, 0)) > 0, name)
		assert.Equal(t, c.fullDisk, len(ForSpace([]*File{&c.file}, 10)) > 0, name)
	}
}

func TestLastCopiesGoLastAndOnlyIfThatHelps(t *testing.T) {
	var files []*File
	for i, f := range []File{{Cause: Damaged, Held: true}, {Cause: Truncated}, {Cause: Damaged}, {Cause: Recovery}, {Cause: Damaged}, {}} {
		f.Path, f.Bytes, f.Since = string(rune('a'+i)), 10, now.Add(time.Duration(i)*time.Second)
		files = append([]*File{&f}, files...)
	}
	paths := func(files []*File) (all string) {
		for _, f := range files {
			all += f.Path
		}
		return all
	}
	for limit, want := range map[int64]string{60: "", 59: "c", 20: "ce", 19: "ceb", 0: "cebd"} {
		assert.Equal(t, want, paths(OverLimit(files, limit)), "limit %d", limit)
	}
	for need, want := range map[int64]string{0: "", 10: "c", 21: "ceb", 40: "cebd", 41: "ce"} {
		assert.Equal(t, want, paths(ForSpace(files, need)), "need %d", need)
	}
	assert.Equal(t, "ce", paths(Repaired(files, 21)))
}

func TestARepairedSegmentStaysAtEachBoundary(t *testing.T) {
	log := Log{Start: 100, MaxAgeMs: 1000}
	repaired := func(base int64, age time.Duration) *File {
		return &File{Cause: Damaged, Base: base, Since: now.Add(-age)}
	}
	assert.Empty(t, Obsolete(repaired(100, time.Second), nil, log, now))
	assert.Equal(t, "it has records below the log start offset", Obsolete(repaired(99, time.Second), nil, log, now))
	assert.Equal(t, "it is older than the topic keeps records", Obsolete(repaired(100, time.Second+time.Millisecond), nil, log, now))

	truncatedLater := &File{Cause: Truncated, Base: 100, Since: now}
	assert.Empty(t, Obsolete(repaired(100, time.Second), []*File{truncatedLater}, log, now), "that is no copy of the segment")
}

func TestAnOperatorsFileIsNoLastCopy(t *testing.T) {
	assert.False(t, (&File{}).LastCopy())
}
