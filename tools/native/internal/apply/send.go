package apply

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/acl"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/workflow/definitions"
)

// send makes the changes of one request, or only validates them. It leaves a refusal in the change that
// it concerns, and returns the error of the request as a whole.
func send(c *command.Call, files *definitions.Set, request []*definitions.Change, validateOnly bool) error {
	switch request[0].Action {
	case definitions.AddACL, definitions.RemoveACL:
		return sendACLs(c, request, validateOnly)
	case definitions.SetQuota, definitions.RemoveQuota:
		failed, err := c.Cluster.AlterEachQuota(c.Ctx, files.QuotaSpecs(request), validateOnly)
		for _, change := range request {
			change.Err = failed[change.Entity.Parts().Key()]
		}
		return refuseAll(request, err)
	}
	failed, err := sendTopics(c, files, request, validateOnly)
	for _, change := range request {
		change.Err = failed[change.Topic]
	}
	return err
}

// refuseAll gives a broker's refusal to each change, and returns any other error.
func refuseAll(request []*definitions.Change, err error) error {
	if _, refused := errors.AsType[*kerr.Error](err); !refused {
		return err
	}
	for _, change := range request {
		change.Err = err
	}
	return nil
}

func sendTopics(c *command.Call, files *definitions.Set, request []*definitions.Change, validateOnly bool) (failed map[string]error, _ error) {
	switch request[0].Action {
	case definitions.CreateTopic:
		specs := each(request, func(change *definitions.Change) cluster.TopicSpec { return files.TopicSpec(change.Topic) })
		return c.Cluster.CreateEachTopic(c.Ctx, specs, validateOnly)
	case definitions.SetPartitions:
		return c.Cluster.EnlargeEach(c.Ctx, each(request, func(change *definitions.Change) cluster.Enlargement {
			return cluster.Enlargement{Topic: change.Topic, Count: files.Topics[change.Topic].Partitions}
		}), validateOnly)
	case definitions.DeleteTopic:
		names := each(request, func(change *definitions.Change) string { return change.Topic })
		if validateOnly {
			return c.Cluster.CheckDeletions(c.Ctx, names)
		}
		failed, err := c.Cluster.DeleteEachTopic(c.Ctx, names)
		for name, why := range failed {
			if errors.Is(why, kerr.UnknownTopicOrPartition) { // an earlier run or attempt has deleted it
				delete(failed, name)
			}
		}
		return failed, err
	}
	return c.Cluster.AlterEachTopicConfig(c.Ctx, files.ConfigChanges(request), validateOnly)
}

func sendACLs(c *command.Call, request []*definitions.Change, validateOnly bool) (err error) {
	bindings, adding := each(request, bindingOf), request[0].Action == definitions.AddACL
	if validateOnly {
		if err := c.Cluster.CheckMayAlterACLs(c.Ctx); err != nil || !adding {
			return refuseAll(request, err)
		}
	}
	var failed []error
	switch {
	case validateOnly:
		failed, err = c.Cluster.CheckNewACLs(c.Ctx, bindings)
	case adding:
		failed, err = c.Cluster.AddACLs(c.Ctx, bindings)
	default:
		err = c.Cluster.RemoveACLs(c.Ctx, each(bindings, exactly))
	}
	for i, why := range failed {
		request[i].Err = why
	}
	return err
}

func bindingOf(change *definitions.Change) acl.Binding { return change.ACL }

// exactly returns the filter that matches one ACL and no other.
func exactly(b acl.Binding) acl.Filter {
	return acl.Filter{Resource: b.Resource, Name: &b.Name, Type: b.Type, Principal: &b.Principal, Host: &b.Host, Operation: b.Operation, Permission: b.Permission}
}

func each[From, To any](list []From, convert func(From) To) []To {
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = convert(item)
	}
	return converted
}
