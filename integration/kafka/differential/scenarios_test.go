package differential

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

// randomAPIs are the APIs for which random requests are generated. The others that Kafka advertises
// are inter-broker APIs that would change the broker under test: LeaderAndIsr, StopReplica,
// UpdateMetadata, ControlledShutdown, AlterPartition and AllocateProducerIds.
var randomAPIs = []kmsg.Key{
	kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.OffsetCommit, kmsg.OffsetFetch, kmsg.FindCoordinator, kmsg.JoinGroup, kmsg.Heartbeat, kmsg.LeaveGroup, kmsg.SyncGroup, kmsg.DescribeGroups,
	kmsg.ListGroups, kmsg.SASLHandshake, kmsg.ApiVersions, kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.DeleteRecords, kmsg.InitProducerID, kmsg.OffsetForLeaderEpoch, kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn,
	kmsg.EndTxn, kmsg.WriteTxnMarkers, kmsg.TxnOffsetCommit, kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeConfigs, kmsg.AlterConfigs, kmsg.AlterReplicaLogDirs, kmsg.DescribeLogDirs,
	kmsg.SASLAuthenticate, kmsg.CreatePartitions, kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken, kmsg.DeleteGroups, kmsg.ElectLeaders,
	kmsg.IncrementalAlterConfigs, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments, kmsg.OffsetDelete, kmsg.DescribeClientQuotas, kmsg.AlterClientQuotas, kmsg.DescribeUserSCRAMCredentials,
	kmsg.AlterUserSCRAMCredentials, kmsg.UpdateFeatures, kmsg.DescribeCluster, kmsg.DescribeProducers, kmsg.DescribeTransactions, kmsg.ListTransactions, kmsg.ConsumerGroupHeartbeat, kmsg.ConsumerGroupDescribe,
}

// scenario sends a meaningful sequence of requests.
type scenario func(g *generator, send func(kmsg.Request))

var scenarios = []scenario{groupLifecycle, staticMember, transaction, idempotence, topicLifecycle, recordsAndOffsets, topicConfigs, brokerConfigs, quotas, credentials, acls}

// createSeedTopics creates the topics that a seed's requests use.
func createSeedTopics(g *generator, send func(kmsg.Request)) {
	req := g.emptyRequest(kmsg.CreateTopics).(*kmsg.CreateTopicsRequest)
	req.TimeoutMillis = 60_000
	for _, name := range []string{orders, events, configs} {
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = g.name(name), 1, 1
		if name == orders {
			t.NumPartitions = 3
		}
		req.Topics = append(req.Topics, t)
	}
	send(req)
	for p := range 2 {
		send(produceTo(g, g.name(orders), int32(p), nil, g.batch(nil, 3)))
	}
	send(produceTo(g, g.name(events), 0, nil, g.batch(nil, 3)))
	for _, group := range []string{"g1", "g2", "g3", "static"} {
		commit := g.emptyRequest(kmsg.OffsetCommit).(*kmsg.OffsetCommitRequest)
		commit.SetVersion(max(commit.Version, 2))
		commit.Group, commit.Generation = g.name(group), -1
		t := kmsg.NewOffsetCommitRequestTopic()
		t.Topic, t.Partitions = g.name(events), []kmsg.OffsetCommitRequestTopicPartition{kmsg.NewOffsetCommitRequestTopicPartition()}
		commit.Topics = append(commit.Topics, t)
		send(commit)
	}
}

// produceTo returns a Produce request whose version can carry a batch of format 2.
func produceTo(g *generator, topic string, partition int32, transaction *string, batch []byte) *kmsg.ProduceRequest {
	req := g.emptyRequest(kmsg.Produce).(*kmsg.ProduceRequest)
	req.SetVersion(max(req.Version, 7))
	req.Acks, req.TimeoutMillis, req.TransactionID = -1, 30_000, transaction
	t := kmsg.NewProduceRequestTopic()
	t.Topic = topic
	p := kmsg.NewProduceRequestTopicPartition()
	p.Partition, p.Records = partition, batch
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	return req
}

// groupLifecycle has a member join, rejoin with its assigned id, lead, commit and leave, with
// occasional mistakes.
func groupLifecycle(g *generator, send func(kmsg.Request)) {
	group := pick(g, g.name("g1"), g.name("g2"))
	member := memberSymbol(group)
	leaveGroup(g, send, group, member, nil)
	for range 2 {
		join := g.emptyRequest(kmsg.JoinGroup).(*kmsg.JoinGroupRequest)
		join.Group, join.MemberID, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.ProtocolType = group, member, 600_000, 600_000, "consumer"
		if g.oneIn(2) {
			join.MemberID = ""
			leaveGroup(g, send, group, member, nil)
		}
		for _, name := range []string{"range", "roundrobin"} {
			p := kmsg.NewJoinGroupRequestProtocol()
			p.Name, p.Metadata = name, subscription(g.name(orders))
			join.Protocols = append(join.Protocols, p)
		}
		send(join)
		if join.MemberID == "" && join.Version >= 4 {
			join.MemberID = member
			send(join)
		}
	}
	describeAndListGroups(g, send, group)
	for range 3 {
		sendMemberRequests(g, send, group, member, nil)
	}
	if g.oneIn(2) {
		leaveGroup(g, send, group, member, nil)
	}
	describeAndListGroups(g, send, group)
}

// staticMember replaces a static member by another with the same instance id.
func staticMember(g *generator, send func(kmsg.Request)) {
	group, instance := g.name("static"), new(g.name("instance"))
	for range 2 {
		join := g.emptyRequest(kmsg.JoinGroup).(*kmsg.JoinGroupRequest)
		join.SetVersion(max(join.Version, 5))
		join.Group, join.InstanceID, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.ProtocolType = group, instance, 600_000, 600_000, "consumer"
		p := kmsg.NewJoinGroupRequestProtocol()
		p.Name, p.Metadata = "range", subscription(g.name(pick(g, orders, events)))
		join.Protocols = append(join.Protocols, p)
		send(join)
		sendMemberRequests(g, send, group, memberSymbol(group), instance)
		sendMemberRequests(g, send, group, pick(g, memberSymbol(group), "another"), instance)
	}
	if g.oneIn(2) {
		leaveGroup(g, send, group, pick(g, memberSymbol(group), ""), instance)
	}
	describeAndListGroups(g, send, group)
}

func subscription(topics ...string) []byte {
	m := kmsg.NewConsumerMemberMetadata()
	m.Topics = topics
	return m.AppendTo(nil)
}

func leaveGroup(g *generator, send func(kmsg.Request), group, member string, instance *string) {
	req := g.emptyRequest(kmsg.LeaveGroup).(*kmsg.LeaveGroupRequest)
	req.Group, req.MemberID = group, member
	m := kmsg.NewLeaveGroupRequestMember()
	m.MemberID, m.InstanceID = member, instance
	req.Members = append(req.Members, m)
	send(req)
}

func describeAndListGroups(g *generator, send func(kmsg.Request), group string) {
	req := g.emptyRequest(kmsg.DescribeGroups).(*kmsg.DescribeGroupsRequest)
	req.Groups = []string{group}
	send(req)
	send(g.randomRequest(kmsg.ListGroups))
}

// sendMemberRequests sends a member's usual requests: sync, heartbeat, offset commit and offset
// fetch.
func sendMemberRequests(g *generator, send func(kmsg.Request), group, member string, instance *string) {
	generation := pick(g, int32(generationSymbol), generationSymbol, generationSymbol, generationSymbol, generationSymbol-1, generationSymbol+1, -1)
	sync := g.emptyRequest(kmsg.SyncGroup).(*kmsg.SyncGroupRequest)
	sync.Group, sync.MemberID, sync.InstanceID, sync.Generation, sync.ProtocolType, sync.Protocol = group, member, instance, generation, new("consumer"), new(pick(g, "range", "range", "range", "roundrobin"))
	a := kmsg.NewSyncGroupRequestGroupAssignment()
	a.MemberID, a.MemberAssignment = member, []byte("mine")
	sync.GroupAssignment = append(sync.GroupAssignment, a)
	send(sync)
	beat := g.emptyRequest(kmsg.Heartbeat).(*kmsg.HeartbeatRequest)
	beat.Group, beat.MemberID, beat.InstanceID, beat.Generation = group, member, instance, generation
	send(beat)
	commit := g.randomRequest(kmsg.OffsetCommit).(*kmsg.OffsetCommitRequest)
	commit.Group, commit.MemberID, commit.InstanceID, commit.Generation = group, member, instance, generation
	send(commit)
	fetch := g.randomRequest(kmsg.OffsetFetch).(*kmsg.OffsetFetchRequest)
	fetch.Group = group
	for i := range fetch.Groups {
		fetch.Groups[i].Group = group
	}
	send(fetch)
	if g.oneIn(3) {
		deletion := g.randomRequest(kmsg.OffsetDelete).(*kmsg.OffsetDeleteRequest)
		deletion.Group = group
		send(deletion)
	}
}

// transaction runs one transaction, sometimes with a fenced producer or in the wrong order.
func transaction(g *generator, send func(kmsg.Request)) {
	id := pick(g, g.name("t1"), g.name("t2"))
	begin := g.emptyRequest(kmsg.InitProducerID).(*kmsg.InitProducerIDRequest)
	begin.TransactionalID, begin.TransactionTimeoutMillis, begin.ProducerID, begin.ProducerEpoch = &id, 600_000, -1, -1
	send(begin)
	if g.oneIn(4) {
		begin.SetVersion(max(begin.Version, 3))
		begin.ProducerID, begin.ProducerEpoch = producerSymbol, pick(g, int16(epochSymbol), epochSymbol-1)
		send(begin)
	}
	epoch := func() int16 {
		return pick(g, int16(epochSymbol), epochSymbol, epochSymbol, epochSymbol, epochSymbol, epochSymbol, epochSymbol-1, epochSymbol+1)
	}
	if !g.oneIn(5) {
		add := g.emptyRequest(kmsg.AddPartitionsToTxn).(*kmsg.AddPartitionsToTxnRequest)
		add.SetVersion(min(add.Version, 3))
		add.TransactionalID, add.ProducerID, add.ProducerEpoch = id, producerSymbol, epoch()
		t := kmsg.NewAddPartitionsToTxnRequestTopic()
		t.Topic, t.Partitions = g.name(orders), []int32{0, 1}
		add.Topics = append(add.Topics, t)
		send(add)
	}
	for sequence := range 1 + g.r.IntN(2) {
		who := &record.Producer{ID: producerSymbol, Epoch: epoch(), BaseSequence: int32(sequence), Transactional: true}
		send(produceTo(g, g.name(orders), 0, &id, g.batch(who, 1)))
	}
	verify := g.emptyRequest(kmsg.AddPartitionsToTxn).(*kmsg.AddPartitionsToTxnRequest)
	verify.SetVersion(max(verify.Version, 4))
	v := kmsg.NewAddPartitionsToTxnRequestTransaction()
	v.TransactionalID, v.ProducerID, v.ProducerEpoch, v.VerifyOnly = id, producerSymbol, epoch(), g.oneIn(2)
	t := kmsg.NewAddPartitionsToTxnRequestTransactionTopic()
	t.Topic, t.Partitions = g.name(orders), []int32{0, 2}
	v.Topics = append(v.Topics, t)
	verify.Transactions = append(verify.Transactions, v)
	send(verify)
	if g.oneIn(2) {
		offsets := g.emptyRequest(kmsg.AddOffsetsToTxn).(*kmsg.AddOffsetsToTxnRequest)
		offsets.TransactionalID, offsets.ProducerID, offsets.ProducerEpoch, offsets.Group = id, producerSymbol, epoch(), g.name("g3")
		send(offsets)
		commit := g.randomRequest(kmsg.TxnOffsetCommit).(*kmsg.TxnOffsetCommitRequest)
		commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group, commit.MemberID, commit.InstanceID, commit.Generation = id, producerSymbol, epoch(), g.name("g3"), "", nil, -1
		send(commit)
		fetch := g.randomRequest(kmsg.OffsetFetch).(*kmsg.OffsetFetchRequest)
		fetch.Group = g.name("g3")
		for i := range fetch.Groups {
			fetch.Groups[i].Group = g.name("g3")
		}
		send(fetch)
	}
	describeTransactionState(g, send, id)
	end := g.emptyRequest(kmsg.EndTxn).(*kmsg.EndTxnRequest)
	end.TransactionalID, end.ProducerID, end.ProducerEpoch, end.Commit = id, producerSymbol, epoch(), g.oneIn(2)
	send(end)
	if g.oneIn(2) {
		end.Commit = g.oneIn(2)
		send(end)
	}
	describeTransactionState(g, send, id)
}

// describeTransactionState sends the requests that show the effects of transactions.
func describeTransactionState(g *generator, send func(kmsg.Request), id string) {
	t := g.emptyRequest(kmsg.DescribeTransactions).(*kmsg.DescribeTransactionsRequest)
	t.TransactionalIDs = []string{id}
	send(t)
	send(g.randomRequest(kmsg.ListTransactions))
	send(g.randomRequest(kmsg.DescribeProducers))
	send(g.randomRequest(kmsg.ListOffsets))
	send(g.randomRequest(kmsg.Fetch))
}

// idempotence runs an idempotent producer that sends sequence gaps, duplicates and old epochs.
func idempotence(g *generator, send func(kmsg.Request)) {
	begin := g.emptyRequest(kmsg.InitProducerID).(*kmsg.InitProducerIDRequest)
	begin.TransactionTimeoutMillis, begin.ProducerID, begin.ProducerEpoch = 600_000, -1, -1
	send(begin)
	sequence := int32(0)
	for range 6 {
		who := &record.Producer{ID: producerSymbol, Epoch: pick(g, int16(epochSymbol), epochSymbol, epochSymbol, epochSymbol+1, epochSymbol-1), BaseSequence: sequence + pick(g, int32(0), 0, 0, 0, 1, -1, 100)}
		if who.BaseSequence < 0 {
			who.BaseSequence = 0
		}
		n := 1 + g.r.IntN(2)
		send(produceTo(g, g.name(events), 0, nil, g.batch(who, n)))
		sequence += int32(n)
	}
	send(g.randomRequest(kmsg.DescribeProducers))
}

// topicLifecycle creates, grows, describes and deletes topics.
func topicLifecycle(g *generator, send func(kmsg.Request)) {
	for _, key := range []kmsg.Key{kmsg.CreateTopics, kmsg.CreateTopics, kmsg.Metadata, kmsg.CreatePartitions, kmsg.CreatePartitions, kmsg.DescribeConfigs, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments,
		kmsg.DescribeLogDirs, kmsg.DeleteTopics, kmsg.Metadata} {
		send(g.randomRequest(key))
	}
	if g.oneIn(2) {
		return
	}
	made := g.emptyRequest(kmsg.CreateTopics).(*kmsg.CreateTopicsRequest)
	made.TimeoutMillis = 60_000
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = g.uniqueName("topic"), -1, -1
	for p := range 2 {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition, a.Replicas = int32(p), []int32{1}
		t.ReplicaAssignment = append(t.ReplicaAssignment, a)
	}
	for _, c := range [][2]string{{"message.timestamp.type", pick(g, "CreateTime", "CreateTime", "LogAppendTime")}, {"max.message.bytes", pick(g, "100", "100000")}, {"cleanup.policy", pick(g, "compact", "delete")}} {
		e := kmsg.NewCreateTopicsRequestTopicConfig()
		e.Name, e.Value = c[0], new(c[1])
		if c[1] != "LogAppendTime" { // LogAppendTime would make responses depend on the clock
			t.Configs = append(t.Configs, e)
		}
	}
	made.Topics = append(made.Topics, t)
	send(made)
	for range 3 {
		req := g.randomRequest(kmsg.Produce).(*kmsg.ProduceRequest)
		for i := range req.Topics {
			req.Topics[i].Topic = t.Topic
		}
		send(req)
	}
	for _, key := range []kmsg.Key{kmsg.Fetch, kmsg.ListOffsets, kmsg.DeleteRecords, kmsg.ListOffsets} {
		req := g.randomRequest(key)
		switch r := req.(type) {
		case *kmsg.FetchRequest:
			r.SetVersion(min(r.Version, 12))
			for i := range r.Topics {
				r.Topics[i].Topic = t.Topic
			}
		case *kmsg.ListOffsetsRequest:
			for i := range r.Topics {
				r.Topics[i].Topic = t.Topic
			}
		case *kmsg.DeleteRecordsRequest:
			for i := range r.Topics {
				r.Topics[i].Topic = t.Topic
			}
		}
		send(req)
	}
}

// recordsAndOffsets produces records, deletes some, and reads records and offsets.
func recordsAndOffsets(g *generator, send func(kmsg.Request)) {
	for range 2 {
		for _, key := range []kmsg.Key{kmsg.Produce, kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.DeleteRecords, kmsg.ListOffsets, kmsg.Fetch} {
			send(g.randomRequest(key))
		}
	}
}

func topicConfigs(g *generator, send func(kmsg.Request)) {
	for range 4 {
		send(g.randomRequest(kmsg.IncrementalAlterConfigs))
		req := g.emptyRequest(kmsg.DescribeConfigs).(*kmsg.DescribeConfigsRequest)
		req.IncludeSynonyms = g.oneIn(2)
		r := kmsg.NewDescribeConfigsRequestResource()
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeTopic, g.name(configs)
		req.Resources = append(req.Resources, r)
		send(req)
	}
	send(g.randomRequest(kmsg.AlterConfigs))
	send(g.randomRequest(kmsg.DescribeConfigs))
}

func brokerConfigs(g *generator, send func(kmsg.Request)) {
	for range 3 {
		req := g.randomRequest(kmsg.IncrementalAlterConfigs).(*kmsg.IncrementalAlterConfigsRequest)
		for i := range req.Resources {
			req.Resources[i].ResourceType, req.Resources[i].ResourceName = kmsg.ConfigResourceTypeBroker, pick(g, "", "1")
		}
		send(req)
		for _, name := range []string{"", "1"} {
			req := g.emptyRequest(kmsg.DescribeConfigs).(*kmsg.DescribeConfigsRequest)
			req.IncludeSynonyms = g.oneIn(2)
			r := kmsg.NewDescribeConfigsRequestResource()
			r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, name
			req.Resources = append(req.Resources, r)
			send(req)
		}
	}
}

func quotas(g *generator, send func(kmsg.Request)) {
	for range 4 {
		send(g.randomRequest(kmsg.AlterClientQuotas))
		send(g.randomRequest(kmsg.DescribeClientQuotas))
	}
	all := g.emptyRequest(kmsg.DescribeClientQuotas).(*kmsg.DescribeClientQuotasRequest)
	send(all)
}

func credentials(g *generator, send func(kmsg.Request)) {
	for range 3 {
		send(g.randomRequest(kmsg.AlterUserSCRAMCredentials))
		send(g.randomRequest(kmsg.DescribeUserSCRAMCredentials))
	}
	send(g.emptyRequest(kmsg.DescribeUserSCRAMCredentials))
}

func acls(g *generator, send func(kmsg.Request)) {
	for range 3 {
		send(g.randomRequest(kmsg.CreateACLs))
		send(g.randomRequest(kmsg.DescribeACLs))
	}
	deletion := g.randomRequest(kmsg.DeleteACLs).(*kmsg.DeleteACLsRequest)
	for i := range deletion.Filters {
		deletion.Filters[i].Principal = new("User:" + g.name("alice"))
	}
	send(deletion)
	send(g.randomRequest(kmsg.DescribeACLs))
}

// generateRequests sends all requests of one seed: scenarios, with random requests in between.
func generateRequests(g *generator, requests int, send func(kmsg.Request)) {
	n := 0
	count := func(req kmsg.Request) {
		n++
		send(req)
	}
	createSeedTopics(g, count)
	for at := g.seed; n < requests; at++ {
		scenarios[at%len(scenarios)](g, count)
		for range 12 {
			count(g.randomRequest(pick(g, randomAPIs...)))
		}
	}
}
