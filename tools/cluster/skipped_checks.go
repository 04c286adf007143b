package cluster

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// CheckKind tells apart the skipped checks that a decision depends on.
type CheckKind uint8

const (
	OtherCheck CheckKind = iota
	GroupsCheck
	LossesCheck
	BrokerConfigsCheck // of one broker
	HiddenTopicsCheck  // ACLs may keep topics out of the snapshot
)

// SkipCause tells apart the reasons for a skipped check that a decision depends on.
type SkipCause uint8

const (
	OtherCause SkipCause = iota
	NotAuthorized
	OffsetsOffline // see ErrGroupsMissing
)

func skipCauseOf(err error) SkipCause {
	switch {
	case isDenied(err), errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		return NotAuthorized
	case errors.Is(err, ErrGroupsMissing):
		return OffsetsOffline
	}
	return OtherCause
}

// SkippedCheck is a part of a snapshot that could not be fetched.
type SkippedCheck struct {
	Kind      CheckKind
	Cause     SkipCause
	What, Why string
	Optional  bool // it does not affect the health status
}

func (c SkippedCheck) String() string { return c.What + ": " + c.Why }

// HiddenTopics is the remark on a snapshot or a planner's input that may lack topics.
var HiddenTopics = SkippedCheck{
	Kind: HiddenTopicsCheck, Optional: true,
	What: "hidden topics", Why: "seeing all replicas needs Describe on the cluster and on every topic",
}

// SkippedChecks are in the order in which they were tried.
type SkippedChecks []SkippedCheck

// Has reports whether a check of that kind was skipped.
func (list SkippedChecks) Has(kind CheckKind) bool {
	return slices.ContainsFunc(list, func(c SkippedCheck) bool { return c.Kind == kind })
}

// Optional returns the checks that do not affect the health status.
func (list SkippedChecks) Optional() SkippedChecks {
	return slices.DeleteFunc(slices.Clone(list), func(c SkippedCheck) bool { return !c.Optional })
}

// Texts returns a line for each check.
func (list SkippedChecks) Texts() (texts []string) {
	for _, c := range list {
		texts = append(texts, c.String())
	}
	return texts
}
