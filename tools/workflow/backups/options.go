package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

const day = 24 * time.Hour

// Options returns what the backup remembers, which is nothing for a new one. It fails for an encrypted
// backup without its keys, so that no run goes on without encryption.
func (p *Place) Options(ctx context.Context) (backupstore.Options, error) {
	c, err := p.readCatalog(ctx)
	if errors.Is(err, backupstore.ErrEmpty) {
		return backupstore.Options{}, nil
	} else if err != nil {
		return backupstore.Options{}, p.Failure(err)
	}
	newest, err := p.LatestPoint(ctx, c.Points)
	return c.Options(newest), p.Failure(err)
}

// Options takes the newest intact point, or nil.
func (c *Catalog) Options(newest *backupstore.Point) backupstore.Options {
	o := c.State.Options()
	if o.RetentionMs == 0 && newest != nil {
		o = newest.Options
	}
	if n := len(c.Points); o.RetentionMs == 0 && n > 0 {
		// 1.1.0 has the retention only in the state, which is lost. This one keeps all points.
		o.RetentionMs = max(7*day, c.Points[n-1].Time.Sub(c.Points[0].Time).Truncate(day)+day).Milliseconds()
	}
	// Of the scope, 1.1.0 has stored only the last run's topics. If that run has left out earlier ones, it
	// may have been started by hand, and the usual run without a pattern must still copy all.
	var cursors struct{ Selection mirrorstate.Selection }
	if len(o.Scope.Topics.Include) == 0 && json.Unmarshal(c.State.Cursors, &cursors) == nil {
		o.Scope.Topics = cursors.Selection
		if c.leavesOutEarlierTopics(cursors.Selection) {
			o.Scope.Topics.Include = union(cursors.Selection.Include, []string{".*"})
		}
	}
	return o
}

func (c *Catalog) leavesOutEarlierTopics(s mirrorstate.Selection) bool {
	filter, err := (&mirrorstate.Definition{Topics: mirrorstate.Selection{Include: s.Include}}).Filter()
	return err == nil && slices.ContainsFunc(c.State.Unlisted, func(u backupstore.Unlisted) bool { return !filter.Matches(u.Topic) })
}

// Recall replaces the options that were not given by those that the backup remembers.
func (j *Job) Recall(stored backupstore.Options, given func(option string) bool) {
	var recalled backupstore.Options
	if d := time.Duration(stored.RetentionMs) * time.Millisecond; !given("retention") && d > 0 && d != j.Retention {
		j.Retention, recalled.RetentionMs = d, stored.RetentionMs
	}
	if d := time.Duration(stored.IntervalMs) * time.Millisecond; !given("interval") && d > 0 && d != j.Interval {
		j.Interval, recalled.IntervalMs = d, stored.IntervalMs
	}
	old, scope := stored.Scope, backupstore.Scope{Topics: j.Topics, Groups: j.Groups, NoACLs: j.NoACLs, NoQuotas: j.NoQuotas}
	if len(old.Topics.Include) == 0 {
		j.Remembered, j.Recalled = scope, OptionsText(recalled)
		if j.Once { // a single run never narrows the later ones
			j.Remembered = backupstore.Scope{Topics: mirrorstate.Selection{Include: []string{".*"}}}
		}
		return
	}
	// A remembered exclusion must not hide what this run names.
	sameTopics := !given("topic") && !given("match")
	for _, s := range []*backupstore.Scope{&scope, &recalled.Scope} {
		keep(sameTopics, &s.Topics.Include, old.Topics.Include)
		keep(sameTopics && !given("exclude-topic"), &s.Topics.Exclude, old.Topics.Exclude)
		keep(!given("group"), &s.Groups.Include, old.Groups.Include)
		keep(!given("group") && !given("exclude-group"), &s.Groups.Exclude, old.Groups.Exclude)
		keep(!given("no-acls"), &s.NoACLs, old.NoACLs)
		keep(!given("no-quotas"), &s.NoQuotas, old.NoQuotas)
	}
	j.Topics, j.Groups, j.NoACLs, j.NoQuotas = scope.Topics, scope.Groups, scope.NoACLs, scope.NoQuotas
	// After a point of one topic that was taken by hand, the usual run must still copy the others.
	if j.Remembered, j.Recalled = scope, OptionsText(recalled); j.Once {
		j.Remembered = backupstore.Scope{Topics: wider(old.Topics, j.Topics), Groups: wider(old.Groups, j.Groups),
			NoACLs: old.NoACLs && j.NoACLs, NoQuotas: old.NoQuotas && j.NoQuotas}
	}
}

func keep[T any](leftOut bool, option *T, stored T) {
	if leftOut {
		*option = stored
	}
}

// wider returns a selection that has all that a stored one has, and the patterns that another includes.
func wider(stored, other mirrorstate.Selection) mirrorstate.Selection {
	if len(stored.Include) > 0 { // none selects all
		stored.Include = union(stored.Include, other.Include)
	}
	return stored
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// OptionsText returns options as the arguments of `backup run`.
func OptionsText(o backupstore.Options) string {
	var args []string
	add := func(set bool, text string) {
		if set {
			args = append(args, text)
		}
	}
	patterns := func(option string, all []string) {
		for _, pattern := range all {
			args = append(args, fmt.Sprintf("--%s '%s'", option, strings.ReplaceAll(pattern, "'", `'\''`)))
		}
	}
	add(o.RetentionMs > 0, "--retention "+phrase.Days(time.Duration(o.RetentionMs)*time.Millisecond))
	add(o.IntervalMs > 0, "--interval "+phrase.Days(time.Duration(o.IntervalMs)*time.Millisecond))
	if !slices.Equal(o.Scope.Topics.Include, []string{".*"}) {
		patterns("match", o.Scope.Topics.Include)
	}
	patterns("exclude-topic", o.Scope.Topics.Exclude)
	patterns("group", o.Scope.Groups.Include)
	patterns("exclude-group", o.Scope.Groups.Exclude)
	add(o.Scope.NoACLs, "--no-acls")
	add(o.Scope.NoQuotas, "--no-quotas")
	return strings.Join(args, " ")
}
