package mirrorstate

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A mirror's errors reach other brokers and the tools only as text. The text of an error that the
// source has returned contains the name of Kafka's error code, which is the same in every release.

func namesCode(text string, codes ...*kerr.Error) bool {
	return slices.ContainsFunc(codes, func(code *kerr.Error) bool { return strings.Contains(text, code.Message) })
}

// TopicDenied reports whether Error is that the source has denied access to the topic.
func (s PartitionStatus) TopicDenied() bool { return namesCode(s.Error, kerr.TopicAuthorizationFailed) }

// IsDenial reports whether one of Sync.Errors is that the mirror's account lacks an ACL.
func IsDenial(text string) bool {
	return namesCode(text, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
		kerr.TransactionalIDAuthorizationFailed)
}
