// Package offsetreset makes the decisions of an offset reset for the native commands, the console and
// the kafka-* tools: whether a group may be reset, which partitions get which offsets, and what to warn of.
package offsetreset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/input/units"
	"barnabas/tools/plan"
)

// Client reads what a reset needs; *cluster.Cluster is one.
type Client interface {
	warning.Source
	CheckGiven(ctx context.Context, given cluster.GivenOffsets) error
	Scope(ctx context.Context, args []string) ([]plan.Partition, error)
	NewOffsets(ctx context.Context, r cluster.Reset, partitions []plan.Partition, committed map[plan.Partition]int64) (
		map[plan.Partition]int64, []cluster.Clamped, error)
	TypeOfNewGroup(ctx context.Context, name string) string
}

// Modes are the names of the flags and of the console's choices.
var Modes = []string{"to-earliest", "to-latest", "to-offset", "shift-by", "to-datetime", "by-duration", "from-file"}

// Parse returns the reset of a mode and its value. Kafka's tools have a stricter syntax of their own.
func Parse(mode, value string, now time.Time) (cluster.Reset, error) {
	switch mode {
	case "to-earliest":
		return cluster.Reset{Mode: cluster.ToEarliest}, nil
	case "to-latest":
		return cluster.Reset{Mode: cluster.ToLatest}, nil
	case "to-offset":
		n, err := units.Count(value)
		return cluster.Reset{Mode: cluster.ToOffset, Number: n}, err
	case "shift-by":
		n, err := units.Count(value)
		return cluster.Reset{Mode: cluster.ShiftBy, Number: n}, err
	case "to-datetime":
		at, err := units.Time(value, now)
		return cluster.Reset{Mode: cluster.ToTime, Number: max(0, at.UnixMilli())}, err
	case "by-duration":
		back, err := units.Duration(value)
		return cluster.Reset{Mode: cluster.ToTime, Number: max(0, now.Add(-back).UnixMilli())}, err
	case "from-file":
		return cluster.Reset{Mode: cluster.ToGiven}, nil
	}
	return cluster.Reset{}, fmt.Errorf("%q is not a reset strategy", mode)
}

// CheckInactive returns an error that lists the group's members, if it has any.
func CheckInactive(d kadm.DescribedGroup) error {
	if cluster.Inactive(d) {
		return nil
	}
	if d.Err != nil {
		return d.Err
	}
	var members []string
	for _, m := range d.Members {
		members = append(members, fmt.Sprintf("%s (%s, %s)", m.MemberID, m.ClientID, m.ClientHost))
	}
	slices.Sort(members)
	return errors.New("the group is " + d.State + "; stop its members first: " + strings.Join(members, ", "))
}

// Request is a reset of one group.
type Request struct {
	Group     string
	Reset     cluster.Reset
	File      cluster.GivenOffsets // the offsets for cluster.ToGiven
	Topics    []string             // TOPIC or TOPIC:0,1; none for all partitions in Committed
	Committed map[plan.Partition]int64
	Share     bool // a group that does not exist is created as a share group
}

// FileError says which line of a file names a partition that does not exist.
type FileError struct{ error }

func (e FileError) Unwrap() error { return e.error }

// Offsets returns the new offsets, and those of them that had to be moved into their log.
func (r Request) Offsets(ctx context.Context, c Client) (map[plan.Partition]int64, []cluster.Clamped, error) {
	partitions := cluster.PartitionsOf(r.Committed)
	var err error
	switch {
	case r.Reset.Mode == cluster.ToGiven:
		r.Reset.Given = r.File.Offsets
		err = c.CheckGiven(ctx, r.File)
		if _, unknown := errors.AsType[*cluster.ImpossibleResetError](err); unknown {
			err = FileError{err}
		}
	case len(r.Topics) > 0:
		partitions, err = c.Scope(ctx, r.Topics)
	}
	if err != nil {
		return nil, nil, err
	}
	return c.NewOffsets(ctx, r.Reset, partitions, r.Committed)
}

// Warnings returns what the new offsets skip, and whether they create the group.
func (r Request) Warnings(ctx context.Context, c Client, to map[plan.Partition]int64) warning.List {
	warnings := warning.ResetOffsets(ctx, c, r.Group, r.Committed, to)
	if r.Share { // the user has chosen the type
		return warnings
	}
	return append(warnings, warning.NewGroupType(r.Group, c.TypeOfNewGroup(ctx, r.Group))...)
}

// TopicsOf returns the sorted topics of offsets. An offset means nothing in a topic that is created
// again, so these must be the same topics when a user has confirmed the reset.
func TopicsOf(offsets map[plan.Partition]int64) (topics []string) {
	for _, p := range cluster.PartitionsOf(offsets) {
		topics = append(topics, p.Topic)
	}
	return slices.Compact(topics)
}

// HiddenFromReset is the remark on a reset of all of a group's topics, if the user may not see them all.
const HiddenFromReset = "ACLs may hide topics from this user. If the group has offsets for such topics, those stay as they are"
