package api

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/broker/partition"
	"barnabas/broker/undeleting"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/undelete"
)

// undeleteService is the broker's part in keeping deleted topics; *undeleting.Service implements it.
type undeleteService interface {
	Step(req partition.StopReplicas, step *undelete.Step, done func(undelete.Report, error))
	Kept() *undelete.KeptLogs
	TopicsDeleted(partitions []topicref.TopicPartition, topics map[string]undeleting.DeletedTopic)
}

// errLateControl rejects a request that the controller has repeated and gone past.
var errLateControl = fmt.Errorf("%w: the controller sent the request before an undelete", kerr.StaleControllerEpoch)

// handleUndeleteCommand passes a tool's command on to the controller. It returns false for an
// ordinary DeleteTopics request.
func (d *Dispatcher) handleUndeleteCommand(c *call, req *kmsg.DeleteTopicsRequest) bool {
	if d.deps.Undelete == nil || len(req.Topics)+len(req.TopicNames) > 0 {
		return false
	}
	command, err := extension.DeleteTopics.Receive(req, d.extensionAuthorizer(c))
	respond := func(r undelete.Result) {
		c.auditCommand(describeUndeleteCommand(command), r.Code, r.Pending)
		resp := kmsg.NewPtrDeleteTopicsResponse()
		extension.UndeleteSubject.Respond(resp, &r)
		c.respond(resp)
	}
	var missing string
	if command != nil {
		missing = d.missingACL(c, command)
	}
	switch {
	case errors.Is(err, extension.ErrDenied):
		respond(undelete.Result{Code: kerr.TopicAuthorizationFailed.Code, Message: "it needs Describe on a topic"})
	case err != nil:
		respond(undelete.Result{Code: kerr.InvalidRequest.Code, Message: err.Error()})
	case command == nil:
		return false
	case missing != "":
		respond(undelete.Result{Code: kerr.TopicAuthorizationFailed.Code, Message: "it needs " + missing})
	default:
		checked := kmsg.NewPtrDeleteTopicsRequest()
		checked.Version = req.Version
		undelete.Attach(&checked.UnknownTags, command)
		d.deps.Controller.Do(checked, func(resp kmsg.Response) {
			r, _ := undelete.Read[undelete.Result](&resp.(*kmsg.DeleteTopicsResponse).UnknownTags)
			r.Topics = slices.DeleteFunc(r.Topics, func(t undelete.Deleted) bool {
				return !d.allows(c.subject, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTopic, t.Topic)
			})
			if r.Saved != nil {
				d.hideSaved(c, command.Name(), r.Saved)
			}
			respond(r)
		})
	}
	return true
}

// missingACL names a permission that the client lacks. ACLs go by name, so under a new name a topic
// could get readers that it did not have; only one of its readers may give it such a name.
func (d *Dispatcher) missingACL(c *call, command *undelete.Command) string {
	switch {
	case command.Verb == undelete.List:
	case !d.mayTopic(c, kmsg.ACLOperationDelete, command.Topic):
		return "Delete on topic " + command.Topic
	case command.Verb == undelete.Purge:
	case !d.mayClusterQuietly(c, kmsg.ACLOperationCreate) && !d.mayTopic(c, kmsg.ACLOperationCreate, command.Name()):
		return "Create on topic " + command.Name()
	case command.Name() != command.Topic && !d.mayTopic(c, kmsg.ACLOperationRead, command.Topic):
		return "Read on topic " + command.Topic
	case command.Name() != command.Topic && !command.WiderAccess && d.deps.Authorizer != nil:
		if d.widensAccess(command.Topic, command.Name()) {
			return fmt.Sprintf("--allow-wider-access, since the ACLs of %s allow more than those of %s", command.Name(), command.Topic)
		}
	}
	return ""
}

// widensAccess is checked here too, since the client may not be allowed to read the ACLs.
func (d *Dispatcher) widensAccess(old, name string) bool {
	var policy acl.Policy
	entries := func(topic string) []acl.Entry {
		found := d.deps.Authorizer.Find(acl.TopicFilter(topic))
		if len(found) == 0 {
			policy.AllowUnlisted = d.allows(&acl.Subject{}, kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, topic)
		}
		return acl.TopicEntries(found, topic)
	}
	before, after := entries(old), entries(name)
	gains, err := acl.Gains(policy, before, after)
	return err != nil || len(gains) > 0
}

// hideSaved removes what the client may not describe.
func (d *Dispatcher) hideSaved(c *call, topic string, saved *undelete.Saved) {
	if !d.allows(c.subject, kmsg.ACLOperationDescribeConfigs, kmsg.ACLResourceTypeTopic, topic) {
		saved.Configs = nil
	}
	maps.DeleteFunc(saved.Groups, func(group string, _ map[int32]int64) bool {
		return !d.allows(c.subject, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, group)
	})
}

func (d *Dispatcher) undeleteStep(c *call, req partition.StopReplicas, step *undelete.Step) {
	d.deps.Undelete.Step(req, step, func(report undelete.Report, err error) {
		resp := kmsg.NewPtrStopReplicaResponse()
		resp.ErrorCode, _ = errorCodeAndMessage(err)
		undelete.Attach(&resp.UnknownTags, report)
		c.respond(resp)
	})
}

// deletedTopicsIn returns the topics with an id whose deletion a request announces.
func deletedTopicsIn(req *kmsg.UpdateMetadataRequest, before *metadata.Snapshot) map[string]undeleting.DeletedTopic {
	topics := map[string]undeleting.DeletedTopic{}
	for i := range req.TopicStates {
		t := &req.TopicStates[i]
		if t.TopicID != ([16]byte{}) && len(t.PartitionStates) > 0 && t.PartitionStates[0].Leader == metadata.LeaderDuringDelete {
			known := before.TopicByID(t.TopicID)
			topics[t.Topic] = undeleting.DeletedTopic{
				ID: topicref.TopicID(t.TopicID).String(), First: known != nil && len(t.PartitionStates) >= len(known.Partitions),
			}
		}
	}
	return topics
}
