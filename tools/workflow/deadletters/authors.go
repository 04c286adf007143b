package deadletters

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config/textfile"
	"barnabas/internal/protocol/acl"
)

// authors is what is known of the principals that can have written the letters for one topic. A
// letter does not name its author, and a redrive writes with the rights of its operator.
type authors struct {
	unrestricted bool     // there is no authorizer, so they may write to any topic themselves
	outsiders    []string // may write letters but not to the topic; nil if the ACLs cannot be read
}

// authorsFor reads the ACLs once for each topic.
func (t *Topic) authorsFor(ctx context.Context, topic string) (authors, error) {
	if a, known := t.authors[topic]; known {
		return a, nil
	}
	a, err := t.readAuthors(ctx, topic)
	if err == nil {
		t.authors[topic] = a
	}
	return a, err
}

func (t *Topic) readAuthors(ctx context.Context, topic string) (authors, error) {
	var all []acl.Binding
	for _, filter := range []acl.Filter{acl.TopicFilter(topic), acl.TopicFilter(t.Name), clusterACLs} {
		found, err := t.src.ACLs(ctx, filter)
		switch {
		case errors.Is(err, kerr.SecurityDisabled):
			return authors{unrestricted: true}, nil
		case errors.Is(err, kerr.ClusterAuthorizationFailed):
			return authors{}, nil
		case err != nil:
			return authors{}, err
		}
		all = append(all, found...)
	}
	// Brokers do not reveal the value of allow.everyone.if.no.acl.found, only whether it is set.
	policy, _ := t.src.ACLPolicy(ctx)
	found, err := outsiders(acl.Policy{AllowUnlisted: !policy.UnlistedKnown}, all, t.Name, topic)
	return authors{outsiders: found}, err
}

var clusterACLs = acl.Filter{Resource: kmsg.ACLResourceTypeCluster, Type: kmsg.ACLResourcePatternTypeAny,
	Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAllow}

// outsiders returns the principals that may write to the dead-letter topic but not to the origin.
// The brokers are not among them; they are those with ClusterAction.
func outsiders(policy acl.Policy, all []acl.Binding, deadLetterTopic, origin string) (found []string, _ error) {
	grouped := acl.GroupByPattern(all)
	gained, err := acl.GainedOperations(policy, grouped.OfTopic(origin), grouped.OfTopic(deadLetterTopic))
	for _, principal := range slices.Sorted(maps.Keys(gained)) {
		isBroker := slices.ContainsFunc(all, func(b acl.Binding) bool {
			return clusterACLs.Matches(b) && b.Principal == principal &&
				(b.Operation == kmsg.ACLOperationClusterAction || b.Operation == kmsg.ACLOperationAll)
		})
		if !isBroker && slices.Contains(gained[principal], kmsg.ACLOperationWrite) {
			found = append(found, principal)
		}
	}
	return found, err
}

// doubt returns why a letter may be forged, or "". If barred, no choice sends it.
func (a authors) doubt(hasOriginal bool) (why string, barred bool) {
	switch {
	case len(a.outsiders) > 0:
		// A forged letter for an original repeats a record, which an operator may accept. Any
		// other would put the author's own content into the topic.
		return textfile.List(a.outsiders, ", ") + " may write letters, but not to its topic", !hasOriginal
	case !a.unrestricted && !hasOriginal:
		// Today's ACLs do not show who could write when the letter was written.
		return "only the letter has its content, which its author chose", false
	}
	return "", false
}
