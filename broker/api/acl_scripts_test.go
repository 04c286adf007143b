package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/storage/record"
	"barnabas/zkstate/admin"
)

// Scripts that send the same requests under several sets of ACLs. Depending on the API, a denial is
// an error code, an omission from the response, or an unknown topic.

// aclScripts are the scripts by name. root is a super user.
var aclScripts = map[string]aclScript{
	"enforced": {settings: []string{authorizerOn, superUsers}, play: enforcedScript},
	"unlisted": {settings: []string{authorizerOn, superUsers, "allow.everyone.if.no.acl.found=true"}, play: allowIfNoACLScript},
	"disabled": {play: noAuthorizerScript},
	"tokens":   {settings: []string{authorizerOn, superUsers, tokensOn}, play: tokensScript},
}

const (
	authorizerOn = "authorizer.class.name=kafka.security.authorizer.AclAuthorizer"
	superUsers   = "super.users=User:ANONYMOUS;User:nobody"
	tokensOn     = "delegation.token.secret.key=secret"
)

type aclScript struct {
	settings []string // broker configs, as key=value
	play     func(*aclRun)
}

// anyACL matches every ACL.
var anyACL = acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}

// noAuthorizerScript runs against a broker without an authorizer.
func noAuthorizerScript(p *aclRun) {
	one := acl.Filter{Resource: kmsg.ACLResourceTypeTopic, Name: new("one"), Type: kmsg.ACLResourcePatternTypeLiteral, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
	for version := range int16(4) {
		p.request("alice", version, describeACLsOf(one))
		p.request("alice", version, deleteACLsOf(one, one))
		p.request("alice", version, deleteACLsOf())
		b := acl.Binding{Pattern: literal(kmsg.ACLResourceTypeTopic, "one"), Entry: acl.Entry{Principal: "nobody", Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow}}
		p.request("alice", version, createACLsOf(b, b))
		p.request("alice", version, createACLsOf())
	}
	p.sendGroupRequests()
	p.sendMetadataRequests(true)
	p.heading("there are no tokens")
	p.everyTokenAPI("alice", []byte("hmac"))
}

// allowIfNoACLScript runs with allow.everyone.if.no.acl.found.
func allowIfNoACLScript(p *aclRun) {
	request := func() {
		p.sendMetadataRequests(true)
		p.sendRecordRequests()
		p.request("alice", 4, kmsg.NewPtrInitProducerIDRequest())
	}
	p.heading("nothing is listed")
	request()
	p.heading("one topic is listed, for another client, and may be read by all")
	p.allow("bob", "*", kmsg.ACLOperationRead, literal(kmsg.ACLResourceTypeTopic, "one"))
	p.allow("*", "*", kmsg.ACLOperationRead, prefixed(kmsg.ACLResourceTypeTopic, "tw"))
	request()
	p.heading("writing is denied everywhere, the cluster is listed")
	p.deny("alice", "*", kmsg.ACLOperationWrite, literal(kmsg.ACLResourceTypeTopic, "*"))
	p.allow("bob", "*", kmsg.ACLOperationDescribe, literal(kmsg.ACLResourceTypeCluster, acl.ClusterName))
	request()
	p.request("root", 3, deleteACLsOf(anyACL))
}

// enforcedScript sends all requests under several sets of ACLs.
func enforcedScript(p *aclRun) {
	p.heading("the lists themselves")
	p.manageACLs()

	p.heading("nothing is allowed")
	p.sendAllRequests(false)

	p.heading("a topic, a group and a transaction may be described")
	p.allow("alice", "127.0.0.1", kmsg.ACLOperationDescribe, literal(kmsg.ACLResourceTypeTopic, "one"))
	p.allow("alice", "*", kmsg.ACLOperationDescribe, literal(kmsg.ACLResourceTypeGroup, "g"))
	p.allow("alice", "*", kmsg.ACLOperationDescribe, literal(kmsg.ACLResourceTypeTransactionalId, "t1"))
	p.sendAllRequests(false)

	p.heading("reading one topic, writing those that begin with tw")
	p.allow("alice", "*", kmsg.ACLOperationRead, literal(kmsg.ACLResourceTypeTopic, "one"))
	p.allow("alice", "*", kmsg.ACLOperationWrite, prefixed(kmsg.ACLResourceTypeTopic, "tw"))
	p.allow("alice", "*", kmsg.ACLOperationCreate, prefixed(kmsg.ACLResourceTypeTopic, "pre-"))
	p.allow("alice", "*", kmsg.ACLOperationRead, prefixed(kmsg.ACLResourceTypeGroup, "g"))
	p.allow("alice", "*", kmsg.ACLOperationWrite, literal(kmsg.ACLResourceTypeTransactionalId, "t1"))
	p.sendAllRequests(false)

	p.heading("settings, and deleting")
	p.allow("*", "*", kmsg.ACLOperationAlterConfigs, literal(kmsg.ACLResourceTypeTopic, "one"))
	p.allow("alice", "*", kmsg.ACLOperationDescribeConfigs, prefixed(kmsg.ACLResourceTypeTopic, "pre-"))
	p.allow("alice", "*", kmsg.ACLOperationDelete, literal(kmsg.ACLResourceTypeGroup, "g"))
	p.allow("alice", "*", kmsg.ACLOperationAlter, literal(kmsg.ACLResourceTypeTopic, "two"))
	p.sendAllRequests(false)

	p.heading("everything on every topic, but not writing here and reading there, and not from another host")
	p.allow("alice", "*", kmsg.ACLOperationAll, literal(kmsg.ACLResourceTypeTopic, "*"))
	p.allow("alice", "*", kmsg.ACLOperationAll, literal(kmsg.ACLResourceTypeGroup, "*"))
	p.deny("*", "*", kmsg.ACLOperationWrite, prefixed(kmsg.ACLResourceTypeTopic, "tw"))
	p.deny("alice", "127.0.0.1", kmsg.ACLOperationRead, literal(kmsg.ACLResourceTypeTopic, "one"))
	p.deny("alice", "*", kmsg.ACLOperationDelete, literal(kmsg.ACLResourceTypeTopic, "one"))
	p.deny("alice", "10.9.8.7", kmsg.ACLOperationAll, literal(kmsg.ACLResourceTypeTopic, "two"))
	p.sendAllRequests(false)

	p.heading("rights on the cluster alone")
	p.request("root", 3, deleteACLsOf(anyACL))
	for _, op := range []kmsg.ACLOperation{kmsg.ACLOperationDescribe, kmsg.ACLOperationCreate, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationIdempotentWrite} {
		p.allow("alice", "*", op, literal(kmsg.ACLResourceTypeCluster, acl.ClusterName))
	}
	p.sendAllRequests(true)

	p.heading("what could be written to somewhere")
	p.request("root", 3, deleteACLsOf(anyACL))
	init := func() { p.request("alice", 4, kmsg.NewPtrInitProducerIDRequest()) }
	p.allow("alice", "*", kmsg.ACLOperationWrite, prefixed(kmsg.ACLResourceTypeTopic, "w"))
	init()
	p.deny("alice", "*", kmsg.ACLOperationWrite, prefixed(kmsg.ACLResourceTypeTopic, "w"))
	init()
	p.allow("alice", "*", kmsg.ACLOperationAll, literal(kmsg.ACLResourceTypeTopic, "wide"))
	init()
	p.allow("*", "*", kmsg.ACLOperationWrite, literal(kmsg.ACLResourceTypeTopic, "narrow"))
	init()
	p.deny("*", "127.0.0.1", kmsg.ACLOperationAll, literal(kmsg.ACLResourceTypeTopic, "*"))
	init()
	p.request("root", 3, deleteACLsOf(anyACL))
}

func literal(resource kmsg.ACLResourceType, name string) acl.Pattern {
	return acl.Pattern{Resource: resource, Name: name, Type: kmsg.ACLResourcePatternTypeLiteral}
}

func prefixed(resource kmsg.ACLResourceType, name string) acl.Pattern {
	return acl.Pattern{Resource: resource, Name: name, Type: kmsg.ACLResourcePatternTypePrefixed}
}

func (p *aclRun) allow(user, host string, op kmsg.ACLOperation, on acl.Pattern) {
	p.request("root", 3, createACLsOf(acl.Binding{Pattern: on, Entry: acl.Entry{Principal: "User:" + user, Host: host, Operation: op, Permission: kmsg.ACLPermissionTypeAllow}}))
}

func (p *aclRun) deny(user, host string, op kmsg.ACLOperation, on acl.Pattern) {
	p.request("root", 3, createACLsOf(acl.Binding{Pattern: on, Entry: acl.Entry{Principal: "User:" + user, Host: host, Operation: op, Permission: kmsg.ACLPermissionTypeDeny}}))
}

func createACLsOf(bindings ...acl.Binding) *kmsg.CreateACLsRequest {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, b := range bindings {
		c := kmsg.NewCreateACLsRequestCreation()
		c.ResourceType, c.ResourceName, c.ResourcePatternType = b.Resource, b.Name, b.Type
		c.Principal, c.Host, c.Operation, c.PermissionType = b.Principal, b.Host, b.Operation, b.Permission
		req.Creations = append(req.Creations, c)
	}
	return req
}

func deleteACLsOf(filters ...acl.Filter) *kmsg.DeleteACLsRequest {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, f := range filters {
		to := kmsg.NewDeleteACLsRequestFilter()
		to.ResourceType, to.ResourceName, to.ResourcePatternType = f.Resource, f.Name, f.Type
		to.Principal, to.Host, to.Operation, to.PermissionType = f.Principal, f.Host, f.Operation, f.Permission
		req.Filters = append(req.Filters, to)
	}
	return req
}

func describeACLsOf(f acl.Filter) *kmsg.DescribeACLsRequest {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourceName, req.ResourcePatternType = f.Resource, f.Name, f.Type
	req.Principal, req.Host, req.Operation, req.PermissionType = f.Principal, f.Host, f.Operation, f.Permission
	return req
}

// manageACLs creates, describes and deletes valid and invalid ACLs, and leaves none behind.
func (p *aclRun) manageACLs() {
	entry := func(principal, host string, op kmsg.ACLOperation, permission kmsg.ACLPermissionType) acl.Entry {
		return acl.Entry{Principal: principal, Host: host, Operation: op, Permission: permission}
	}
	reading := entry("User:bob", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow)
	topic := func(name string) acl.Binding {
		return acl.Binding{Pattern: literal(kmsg.ACLResourceTypeTopic, name), Entry: reading}
	}
	for version := range int16(4) {
		p.request("root", version, createACLsOf(topic("one"), topic("one"), topic("*")))
	}
	p.request("root", 1, createACLsOf(acl.Binding{Pattern: prefixed(kmsg.ACLResourceTypeTopic, "o"), Entry: reading}))
	p.request("root", 3, createACLsOf(
		topic(""), topic("a/b"), topic("."),
		acl.Binding{Pattern: literal(kmsg.ACLResourceTypeCluster, "another"), Entry: reading},
		acl.Binding{Pattern: literal(kmsg.ACLResourceTypeCluster, acl.ClusterName), Entry: reading},
		acl.Binding{Pattern: literal(kmsg.ACLResourceTypeUser, "User:carol"), Entry: entry("User:bob", "*", kmsg.ACLOperationCreateTokens, kmsg.ACLPermissionTypeDeny)},
		acl.Binding{Pattern: literal(kmsg.ACLResourceTypeDelegationToken, "token"), Entry: entry("Group:a:b", "no host at all", kmsg.ACLOperationDescribe, kmsg.ACLPermissionTypeAllow)},
		acl.Binding{Pattern: literal(kmsg.ACLResourceTypeTopic, "three"), Entry: entry("nobody", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow)},
		acl.Binding{Pattern: literal(kmsg.ACLResourceTypeTopic, "four"), Entry: entry("User:ü", "*", kmsg.ACLOperationIdempotentWrite, kmsg.ACLPermissionTypeDeny)},
		acl.Binding{Pattern: literal(kmsg.ACLResourceTypeTopic, "five"), Entry: entry("User:bob", "*", 99, kmsg.ACLPermissionTypeDeny)},
		acl.Binding{Pattern: literal(99, "six"), Entry: reading},
		acl.Binding{Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: "seven", Type: 99}, Entry: reading},
		acl.Binding{Pattern: literal(kmsg.ACLResourceTypeTopic, "eight"), Entry: entry("User:bob", "*", kmsg.ACLOperationRead, 99)},
	))
	for _, bad := range []acl.Binding{
		{Pattern: literal(kmsg.ACLResourceTypeAny, "one"), Entry: reading},
		{Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: "one", Type: kmsg.ACLResourcePatternTypeMatch}, Entry: reading},
		{Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: "one", Type: kmsg.ACLResourcePatternTypeAny}, Entry: reading},
		{Pattern: literal(kmsg.ACLResourceTypeTopic, "one"), Entry: entry("User:bob", "*", kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAllow)},
		{Pattern: literal(kmsg.ACLResourceTypeTopic, "one"), Entry: entry("User:bob", "*", kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAny)},
		{Pattern: literal(kmsg.ACLResourceTypeTopic, "one"), Entry: entry("User:bob", "*", 0, kmsg.ACLPermissionTypeAllow)},
	} {
		p.request("root", 3, createACLsOf(topic("good"), bad))
	}
	all, one := anyACL, anyACL
	one.Resource, one.Name = kmsg.ACLResourceTypeTopic, new("one")
	match, wrong, bobs, elsewhere, reads, unknown, strange := one, one, all, all, all, one, one
	match.Type = kmsg.ACLResourcePatternTypeMatch
	wrong.Type = kmsg.ACLResourcePatternTypePrefixed
	bobs.Principal = new("User:bob")
	elsewhere.Host = new("no host at all")
	reads.Operation, reads.Permission = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
	unknown.Type = 0
	strange.Type, strange.Operation = 99, 99
	for _, f := range []acl.Filter{all, one, match, wrong, bobs, elsewhere, reads, strange, unknown} {
		p.request("root", 3, describeACLsOf(f))
	}
	literals := all
	literals.Type = kmsg.ACLResourcePatternTypeLiteral
	p.request("root", 0, describeACLsOf(literals))
	p.request("root", 1, describeACLsOf(all))
	p.request("root", 3, deleteACLsOf(unknown))
	p.request("root", 3, deleteACLsOf(strange))
	nothing := one
	nothing.Name = new("nothing")
	p.request("root", 3, deleteACLsOf(nothing))
	p.request("root", 0, deleteACLsOf(elsewhere))
	p.request("root", 3, deleteACLsOf(match, one))
	p.request("root", 3, deleteACLsOf())
	p.request("root", 2, deleteACLsOf(reads, all))
	p.request("root", 3, describeACLsOf(all))
}

// sendAllRequests sends every request that has no effect on later requests. If cluster is set, the
// user has cluster permissions, and the requests that would reach the controller are omitted.
func (p *aclRun) sendAllRequests(cluster bool) {
	p.sendMetadataRequests(cluster)
	p.sendRecordRequests()
	p.sendGroupRequests()
	p.sendTransactionRequests()
	p.sendConfigRequests()
	p.sendTopicRequests(cluster)
	if !cluster {
		p.sendClusterRequests()
	}
}

func (p *aclRun) sendMetadataRequests(cluster bool) {
	names := func(create bool, topics ...string) *kmsg.MetadataRequest {
		req := kmsg.NewPtrMetadataRequest()
		req.AllowAutoTopicCreation, req.IncludeClusterAuthorizedOperations, req.IncludeTopicAuthorizedOperations = create, true, true
		for i := range topics {
			t := kmsg.NewMetadataRequestTopic()
			t.Topic = &topics[i]
			req.Topics = append(req.Topics, t)
		}
		return req
	}
	p.request("alice", 9, names(false, "one", "two", "nope", offsetsTopic, "in valid"))
	p.request("alice", 4, names(false, "one", "two", "nope"))
	p.request("alice", 12, names(false))
	p.request("alice", 0, names(false))
	if !cluster {
		p.request("alice", 9, names(true, "auto-made"))
	}
	byID := kmsg.NewPtrMetadataRequest()
	for _, topic := range []string{"one", "two"} {
		t := kmsg.NewMetadataRequestTopic()
		t.TopicID = p.topicID(topic)
		byID.Topics = append(byID.Topics, t)
	}
	p.request("alice", 12, byID)
	described := kmsg.NewPtrDescribeClusterRequest()
	described.IncludeClusterAuthorizedOperations = true
	p.request("alice", 1, described)
}

func (p *aclRun) sendRecordRequests() {
	produce := kmsg.NewPtrProduceRequest()
	produce.Acks, produce.TimeoutMillis = 1, 1000
	fetch := kmsg.NewPtrFetchRequest()
	fetch.MaxBytes, fetch.ReplicaID = 1000, -1
	offsets := kmsg.NewPtrListOffsetsRequest()
	offsets.ReplicaID = -1
	epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
	epochs.ReplicaID = -2
	remove := kmsg.NewPtrDeleteRecordsRequest()
	for _, topic := range []string{"one", "two", "nope"} {
		one := produceOne(1, topic, 0, oneBatch(p.t, "x"))
		produce.Topics = append(produce.Topics, one.Topics...)
		f := kmsg.NewFetchRequestTopic()
		f.Topic = topic
		fp := kmsg.NewFetchRequestTopicPartition()
		fp.Partition, fp.FetchOffset, fp.PartitionMaxBytes = 0, 1000, 100
		f.Partitions = append(f.Partitions, fp)
		fetch.Topics = append(fetch.Topics, f)
		o := kmsg.NewListOffsetsRequestTopic()
		o.Topic = topic
		op := kmsg.NewListOffsetsRequestTopicPartition()
		op.Timestamp, op.MaxNumOffsets = -2, 1
		o.Partitions = append(o.Partitions, op)
		offsets.Topics = append(offsets.Topics, o)
		e := kmsg.NewOffsetForLeaderEpochRequestTopic()
		e.Topic = topic
		ep := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		ep.CurrentLeaderEpoch = -1
		e.Partitions = append(e.Partitions, ep)
		epochs.Topics = append(epochs.Topics, e)
		d := kmsg.NewDeleteRecordsRequestTopic()
		d.Topic = topic
		d.Partitions = append(d.Partitions, kmsg.NewDeleteRecordsRequestTopicPartition())
		remove.Topics = append(remove.Topics, d)
	}
	p.request("alice", 8, produce)
	p.request("alice", 3, produce)
	p.request("alice", 11, fetch)
	p.request("alice", 4, fetch)
	follower := *fetch
	follower.ReplicaID = 7
	p.request("alice", 12, &follower)
	fetch.Topics = fetch.Topics[:2]
	for i := range fetch.Topics {
		fetch.Topics[i].TopicID = p.topicID(fetch.Topics[i].Topic)
	}
	p.request("alice", 13, fetch)
	p.request("alice", 7, offsets)
	p.request("alice", 0, offsets)
	p.request("alice", 4, epochs)
	p.request("alice", 2, remove)
}

func (p *aclRun) sendGroupRequests() {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey, find.CoordinatorKeys = "g", []string{"g", "h"}
	p.request("alice", 3, find)
	p.request("alice", 4, find)
	for _, group := range []string{"g", "h"} {
		join := joinOf(group, "", nil, "one")
		join.SessionTimeoutMillis = 0
		p.request("alice", 0, join)
		p.request("alice", 9, join)
		p.request("alice", 5, syncOf(group, 1, "member", nil, nil))
		p.request("alice", 4, heartbeatOf(group, 1, "member", nil))
		p.request("alice", 2, leaveOf(group, "member", nil))
		p.request("alice", 5, leaveOf(group, "member", nil))
		commit := commitOf(group, -1, "", nil, "one", 3)
		commit.Topics = append(commit.Topics, commitOf(group, -1, "", nil, "two", 4).Topics...)
		commit.Topics = append(commit.Topics, commitOf(group, -1, "", nil, "nope", 5).Topics...)
		p.request("alice", 8, commit)
		for _, version := range []int16{1, 3, 7, 9} {
			p.request("alice", version, offsetFetchOf(version, group, "two", 0))
			p.request("alice", version, offsetFetchOf(version, group, "one", 0))
		}
		p.request("alice", 9, offsetFetchOf(9, group, ""))
		p.request("alice", 7, offsetFetchOf(7, group, ""))
		describe := describeOf(group)
		describe.IncludeAuthorizedOperations = true
		p.request("alice", 5, describe)
	}
	p.request("alice", 4, kmsg.NewPtrListGroupsRequest())
	p.request("alice", 0, offsetDeleteOf("g", "nope", 0))
	p.request("alice", 0, offsetDeleteOf("g", "two", 1))
	p.request("alice", 2, deleteOf("gone", "hidden"))
}

func (p *aclRun) sendTransactionRequests() {
	anonymous := txn.Producer{ID: 77_000, Epoch: 0}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorType, find.CoordinatorKeys = transactionCoordinator, []string{"t1", "t2"}
	p.request("alice", 4, find)
	p.request("alice", 4, kmsg.NewPtrInitProducerIDRequest())
	for _, id := range []string{"t1", "t2"} {
		p.request("alice", 4, initProducerIDOf(id, 0, nil))
		p.request("alice", 3, addPartitionsOf(id, anonymous, "two", 0))
		mixed := addPartitionsOf(id, anonymous, "two", 0)
		mixed.Topics = append(mixed.Topics, addPartitionsOf(id, anonymous, "one", 0).Topics...)
		mixed.Topics = append(mixed.Topics, addPartitionsOf(id, anonymous, offsetsTopic, 0).Topics...)
		p.request("alice", 3, mixed)
		p.request("alice", 3, addOffsetsOf(id, anonymous, "g"))
		p.request("alice", 3, addOffsetsOf(id, anonymous, "h"))
		p.request("alice", 3, endTxnOf(id, anonymous, true))
		commit := txnCommitOf(id, anonymous, "h", "one", 1)
		p.request("alice", 3, commit)
		commit = txnCommitOf(id, anonymous, "g", "nope", 1)
		commit.Topics = append(commit.Topics, txnCommitOf(id, anonymous, "g", "two", 1).Topics...)
		p.request("alice", 3, commit)
		b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: anonymous.ID, Transactional: true}})
		b.Append(goldenTime, nil, []byte("x"))
		batch, err := b.Build()
		if err != nil {
			p.t.Fatal(err)
		}
		produce := produceOne(1, "nope", 0, batch)
		produce.TransactionID = new(id)
		p.request("alice", 8, produce)
	}
	p.request("alice", 0, producersOf("one", 0))
	p.request("alice", 0, producersOf("nope", 0))
	p.request("alice", 0, transactionsOf("t1", "t2"))
	p.request("alice", 0, kmsg.NewPtrListTransactionsRequest())
}

func (p *aclRun) sendConfigRequests() {
	describe := kmsg.NewPtrDescribeConfigsRequest()
	for _, r := range []struct {
		kind      kmsg.ConfigResourceType
		name, key string
	}{
		{kmsg.ConfigResourceTypeTopic, "one", "cleanup.policy"}, {kmsg.ConfigResourceTypeTopic, "two", "cleanup.policy"},
		{kmsg.ConfigResourceTypeTopic, "nope", "cleanup.policy"}, {kmsg.ConfigResourceTypeBroker, "1", "background.threads"},
	} {
		to := kmsg.NewDescribeConfigsRequestResource()
		to.ResourceType, to.ResourceName, to.ConfigNames = r.kind, r.name, []string{r.key}
		describe.Resources = append(describe.Resources, to)
	}
	p.request("alice", 1, describe)
	alter := kmsg.NewPtrAlterConfigsRequest()
	increment := kmsg.NewPtrIncrementalAlterConfigsRequest()
	alter.ValidateOnly, increment.ValidateOnly = true, true
	for _, topic := range []string{"one", "two"} {
		a := kmsg.NewAlterConfigsRequestResource()
		a.ResourceType, a.ResourceName = kmsg.ConfigResourceTypeTopic, topic
		a.Configs = append(a.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: "retention.ms", Value: new("1000")})
		alter.Resources = append(alter.Resources, a)
		i := kmsg.NewIncrementalAlterConfigsRequestResource()
		i.ResourceType, i.ResourceName = kmsg.ConfigResourceTypeTopic, topic
		i.Configs = append(i.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "retention.ms", Value: new("1000")})
		increment.Resources = append(increment.Resources, i)
	}
	broker := kmsg.NewIncrementalAlterConfigsRequestResource()
	broker.ResourceType, broker.ResourceName = kmsg.ConfigResourceTypeBroker, "1"
	broker.Configs = append(broker.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "background.threads", Value: new("11")})
	increment.Resources = append(increment.Resources, broker)
	p.request("alice", 1, alter)
	p.request("alice", 1, increment)
	p.request("alice", 1, kmsg.NewPtrDescribeClientQuotasRequest())
	quotas := kmsg.NewPtrAlterClientQuotasRequest()
	quotas.ValidateOnly, quotas.Entries = true, append(quotas.Entries, quotaEntry("user=alice", setQuota("producer_byte_rate", 5)))
	p.request("alice", 1, quotas)
	scram := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	scram.Users = append(scram.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: "nobody"})
	p.request("alice", 0, scram)
}

func (p *aclRun) sendTopicRequests(cluster bool) {
	create := kmsg.NewPtrCreateTopicsRequest()
	create.ValidateOnly, create.TimeoutMillis = true, 1000
	for _, topic := range []string{"made", "pre-made", "one", topicref.ClusterMetadata} {
		create.Topics = append(create.Topics, createTopic(topic, 1, 1, nil))
	}
	p.request("alice", 7, create)
	p.request("alice", 4, create)
	enlarge := kmsg.NewPtrCreatePartitionsRequest()
	enlarge.ValidateOnly, enlarge.TimeoutMillis = true, 1000
	for _, topic := range []string{"one", "two"} {
		t := kmsg.NewCreatePartitionsRequestTopic()
		t.Topic, t.Count = topic, 1
		enlarge.Topics = append(enlarge.Topics, t)
	}
	p.request("alice", 3, enlarge)
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TimeoutMillis, remove.TopicNames = 1000, []string{"nope", "one"}
	p.request("alice", 5, remove)
	t := kmsg.NewDeleteTopicsRequestTopic()
	t.TopicID = p.topicID("one")
	remove.Topics = append(remove.Topics, t)
	p.request("alice", 6, remove)
	if !cluster {
		elect := kmsg.NewPtrElectLeadersRequest()
		elect.TimeoutMillis = 1000
		for _, version := range []int16{0, 2} {
			elect.Topics = []kmsg.ElectLeadersRequestTopic{{Topic: "one", Partitions: []int32{0}}}
			p.request("alice", version, elect)
		}
		elect.Topics = nil
		p.request("alice", 2, elect)
	}
}

// sendClusterRequests sends the requests that need cluster permissions.
func (p *aclRun) sendClusterRequests() {
	order := kmsg.NewPtrLeaderAndISRRequest()
	order.ControllerID, order.BrokerEpoch = 1, -1
	state := kmsg.NewLeaderAndISRRequestTopicState()
	state.Topic, state.TopicID = "one", p.topicID("one")
	state.PartitionStates = append(state.PartitionStates, kmsg.NewLeaderAndISRRequestTopicPartition())
	order.TopicStates = append(order.TopicStates, state)
	p.request("alice", 4, order)
	p.request("alice", 7, order)
	stop := kmsg.NewPtrStopReplicaRequest()
	stop.ControllerID, stop.BrokerEpoch = 1, -1
	stop.Topics = append(stop.Topics, kmsg.StopReplicaRequestTopic{Topic: "one", PartitionStates: []kmsg.StopReplicaRequestTopicPartitionState{{LeaderEpoch: 1}}})
	p.request("alice", 3, stop)
	update := kmsg.NewPtrUpdateMetadataRequest()
	update.ControllerID, update.BrokerEpoch = 1, -1
	p.request("alice", 8, update)
	shutdown := kmsg.NewPtrControlledShutdownRequest()
	shutdown.BrokerID = 9
	p.request("alice", 3, shutdown)
	isr := kmsg.NewPtrAlterPartitionRequest()
	isr.BrokerID = 9
	p.request("alice", 3, isr)
	p.request("alice", 0, kmsg.NewPtrAllocateProducerIDsRequest())
	p.request("alice", 1, markersOf("one", 0, txn.Producer{ID: 77_000}, 1, true))
	verify := kmsg.NewPtrAddPartitionsToTxnRequest()
	verify.Transactions = append(verify.Transactions, verifyOf("t1", txn.Producer{ID: 77_000}, true, "one", 0))
	p.request("alice", 4, verify)

	move := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	move.TimeoutMillis = 1000
	move.Topics = append(move.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: "one", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{1}}}})
	p.request("alice", 0, move)
	moves := kmsg.NewPtrListPartitionReassignmentsRequest()
	moves.TimeoutMillis = 1000
	p.request("alice", 0, moves)
	dirs := kmsg.NewPtrAlterReplicaLogDirsRequest()
	dirs.Dirs = append(dirs.Dirs, kmsg.AlterReplicaLogDirsRequestDir{Dir: "/nowhere", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "one", Partitions: []int32{0}}}})
	p.request("alice", 2, dirs)
	p.request("alice", 1, kmsg.NewPtrDescribeLogDirsRequest())
	p.request("alice", 4, kmsg.NewPtrDescribeLogDirsRequest())
	scram := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	scram.Deletions = append(scram.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: "nobody", Mechanism: int8(admin.ScramSHA256)})
	p.request("alice", 0, scram)

	for _, version := range []int16{1, 3} {
		p.request("alice", version, describeACLsOf(anyACL))
		p.request("alice", version, deleteACLsOf(anyACL, anyACL))
		p.request("alice", version, createACLsOf(acl.Binding{Pattern: literal(kmsg.ACLResourceTypeTopic, "one"),
			Entry: acl.Entry{Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow}}))
	}
}
