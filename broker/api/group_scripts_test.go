package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupScripts lists the scripts by name. A script's name is also the prefix of its group ids.
var groupScripts = map[string]func(*groupRun){
	"rebalance":    rebalanceScript,
	"versions":     versionsScript,
	"static":       staticScript,
	"refusals":     refusalsScript,
	"offsets":      offsetsScript,
	"listed":       listGroupsScript,
	"coordinators": coordinatorsScript,
}

func groupScriptNames() []string { return slices.Sorted(maps.Keys(groupScripts)) }

// isDeliberateDifference reports whether a transcript line differs from Kafka's deliberately.
func isDeliberateDifference(kafka, ours string) bool {
	switch {
	case strings.Contains(kafka, `"Group":"offsets nobody"`) && strings.Contains(kafka, "OffsetFetch v1"):
		return true
	}
	return kafka == ours
}

// subscription encodes a consumer's subscription in version 0.
func subscription(topics ...string) []byte {
	m := kmsg.NewConsumerMemberMetadata()
	m.Topics = topics
	return m.AppendTo(nil)
}

func joinOf(group, member string, instance *string, topics ...string) *kmsg.JoinGroupRequest {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.MemberID, req.InstanceID, req.ProtocolType = group, member, instance, "consumer"
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 30_000, 60_000
	for _, name := range []string{"range", "roundrobin"} {
		p := kmsg.NewJoinGroupRequestProtocol()
		p.Name, p.Metadata = name, subscription(topics...)
		req.Protocols = append(req.Protocols, p)
	}
	return req
}

func syncOf(group string, generation int32, member string, instance *string, assignments map[string]string) *kmsg.SyncGroupRequest {
	req := kmsg.NewPtrSyncGroupRequest()
	req.Group, req.Generation, req.MemberID, req.InstanceID = group, generation, member, instance
	req.ProtocolType, req.Protocol = new("consumer"), new("range")
	for _, id := range slices.Sorted(maps.Keys(assignments)) {
		a := kmsg.NewSyncGroupRequestGroupAssignment()
		a.MemberID, a.MemberAssignment = id, []byte(assignments[id])
		req.GroupAssignment = append(req.GroupAssignment, a)
	}
	sortBy(req.GroupAssignment, func(a kmsg.SyncGroupRequestGroupAssignment) string { return string(a.MemberAssignment) })
	return req
}

func heartbeatOf(group string, generation int32, member string, instance *string) *kmsg.HeartbeatRequest {
	req := kmsg.NewPtrHeartbeatRequest()
	req.Group, req.Generation, req.MemberID, req.InstanceID = group, generation, member, instance
	return req
}

func leaveOf(group, member string, instance *string) *kmsg.LeaveGroupRequest {
	req := kmsg.NewPtrLeaveGroupRequest()
	req.Group, req.MemberID = group, member
	m := kmsg.NewLeaveGroupRequestMember()
	m.MemberID, m.InstanceID = member, instance
	req.Members = append(req.Members, m)
	return req
}

func commitOf(group string, generation int32, member string, instance *string, topic string, offsets ...int64) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation, req.MemberID, req.InstanceID = group, generation, member, instance
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = topic
	for i, o := range offsets {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = int32(i), o, 0, new(fmt.Sprintf("m%d", o))
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// offsetFetchOf builds an OffsetFetch request for the given partitions of a topic, or for all
// offsets if none is given.
func offsetFetchOf(version int16, group, topic string, partitions ...int32) *kmsg.OffsetFetchRequest {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = true
	if version < 8 {
		req.Group = group
		if partitions != nil {
			t := kmsg.NewOffsetFetchRequestTopic()
			t.Topic, t.Partitions = topic, partitions
			req.Topics = append(req.Topics, t)
		}
		return req
	}
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	if partitions != nil {
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.Partitions = topic, partitions
		g.Topics = append(g.Topics, t)
	}
	req.Groups = append(req.Groups, g)
	return req
}

func describeOf(groups ...string) *kmsg.DescribeGroupsRequest {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups, req.IncludeAuthorizedOperations = groups, true
	return req
}

func deleteOf(groups ...string) *kmsg.DeleteGroupsRequest {
	req := kmsg.NewPtrDeleteGroupsRequest()
	req.Groups = groups
	return req
}

func offsetDeleteOf(group, topic string, partitions ...int32) *kmsg.OffsetDeleteRequest {
	req := kmsg.NewPtrOffsetDeleteRequest()
	req.Group = group
	t := kmsg.NewOffsetDeleteRequestTopic()
	t.Topic = topic
	for _, id := range partitions {
		p := kmsg.NewOffsetDeleteRequestTopicPartition()
		p.Partition = id
		t.Partitions = append(t.Partitions, p)
	}
	req.Topics = append(req.Topics, t)
	return req
}

// joinNewMember adds a dynamic member to a group with two JoinGroup requests, and returns its
// member id and generation.
func (p *groupRun) joinNewMember(client, group string, topics ...string) (string, int32) {
	id := p.request(client, 9, joinOf(group, "", nil, topics...)).(*kmsg.JoinGroupResponse).MemberID
	r := p.request(client, 9, joinOf(group, id, nil, topics...)).(*kmsg.JoinGroupResponse)
	return id, r.Generation
}

func rebalanceScript(p *groupRun) {
	const g = "rebalance"
	p.heading("the first member joins in two steps and assigns")
	a, gen := p.joinNewMember("a", g, "one")
	p.request("a", 4, heartbeatOf(g, gen, a, nil))
	p.request("a", 9, commitOf(g, gen, a, nil, "one", 5))
	p.request("a", 5, syncOf(g, gen, a, nil, map[string]string{a: "A1"}))
	p.request("a", 5, syncOf(g, gen, a, nil, nil))
	p.request("a", 4, heartbeatOf(g, gen, a, nil))
	p.request("a", 4, heartbeatOf(g, gen+1, a, nil))
	p.request("a", 4, heartbeatOf(g, gen, "stranger", nil))
	p.request("x", 5, describeOf(g))

	p.heading("commits of members and others")
	p.request("a", 9, commitOf(g, gen, a, nil, "one", 7))
	p.request("a", 9, commitOf(g, gen-1, a, nil, "one", 8))
	p.request("x", 9, commitOf(g, gen, "stranger", nil, "one", 8))
	p.request("x", 9, commitOf(g, -1, "", nil, "one", 8))
	p.request("x", 9, offsetFetchOf(9, g, "one", 0))

	p.heading("a second member joins")
	b := p.request("b", 9, joinOf(g, "", nil, "one", "two")).(*kmsg.JoinGroupResponse).MemberID
	p.request("a", 4, heartbeatOf(g, gen, a, nil))
	p.send("b", 9, joinOf(g, b, nil, "one", "two"))
	p.request("a", 4, heartbeatOf(g, gen, a, nil))
	p.request("a", 9, commitOf(g, gen, a, nil, "one", 9))
	p.request("a", 5, syncOf(g, gen, a, nil, nil))
	p.request("x", 5, describeOf(g))
	p.request("a", 9, joinOf(g, a, nil, "one"))
	p.await("b")
	gen++
	p.request("x", 5, describeOf(g))
	p.request("b", 4, heartbeatOf(g, gen, b, nil))
	p.request("b", 9, commitOf(g, gen, b, nil, "one", 10))
	p.request("b", 9, joinOf(g, b, nil, "one", "two"))
	p.request("a", 9, joinOf(g, a, nil, "one"))
	p.send("b", 5, syncOf(g, gen, b, nil, nil))
	p.request("a", 5, syncOf(g, gen, a, nil, map[string]string{a: "A2", b: "B2"}))
	p.await("b")
	p.request("b", 9, joinOf(g, b, nil, "one", "two"))
	p.request("x", 5, describeOf(g))

	p.heading("what members hold stays")
	p.request("x", 2, deleteOf(g, g))
	p.request("x", 0, offsetDeleteOf(g, "one", 0))
	p.request("x", 0, offsetDeleteOf(g, "two", 0, 5))

	p.heading("a follower changes what it says, the leader does not come")
	p.send("b", 9, joinOf(g, b, nil, "two"))
	p.request("a", 4, heartbeatOf(g, gen, a, nil))
	p.request("a", 5, leaveOf(g, a, nil))
	p.await("b")
	gen++
	p.request("b", 5, syncOf(g, gen, b, nil, map[string]string{b: "B3"}))
	p.request("a", 4, heartbeatOf(g, gen, a, nil))
	p.request("a", 5, leaveOf(g, a, nil))
	p.request("x", 0, offsetDeleteOf(g, "one", 0))
	p.request("x", 9, offsetFetchOf(9, g, "one", 0))

	p.heading("a pending member that leaves, and the last one")
	c := p.request("c", 9, joinOf(g, "", nil, "one")).(*kmsg.JoinGroupResponse).MemberID
	p.request("c", 5, leaveOf(g, c, nil))
	p.request("c", 9, joinOf(g, c, nil, "one"))
	p.request("b", 9, commitOf(g, gen, b, nil, "two", 1, 2))
	p.request("b", 5, leaveOf(g, b, nil))
	p.request("x", 5, describeOf(g))
	p.request("x", 9, commitOf(g, -1, "", nil, "two", 3))
	p.request("x", 9, offsetFetchOf(9, g, ""))
	p.request("x", 0, offsetDeleteOf(g, "two", 0))
	p.request("x", 9, offsetFetchOf(9, g, ""))
	p.request("x", 2, deleteOf(g))
	p.request("x", 2, deleteOf(g))
	p.request("x", 5, describeOf(g))
	p.request("x", 0, offsetDeleteOf(g, "two", 0))
	p.request("x", 9, offsetFetchOf(9, g, "two", 0))
}

func versionsScript(p *groupRun) {
	for v := int16(0); v <= 9; v++ {
		p.heading(fmt.Sprintf("JoinGroup %d", v))
		g := fmt.Sprintf("versions-%d", v)
		r := p.request("a", v, joinOf(g, "", nil, "one")).(*kmsg.JoinGroupResponse)
		if v >= 4 {
			r = p.request("a", v, joinOf(g, r.MemberID, nil, "one")).(*kmsg.JoinGroupResponse)
		}
		p.request("a", min(v, 5), syncOf(g, r.Generation, r.MemberID, nil, map[string]string{r.MemberID: "A"}))
		p.request("a", min(v, 4), heartbeatOf(g, r.Generation, r.MemberID, nil))
		p.request("a", max(v, 1), commitOf(g, r.Generation, r.MemberID, nil, "two", 4, 5, 6))
		p.request("a", max(v, 1), offsetFetchOf(max(v, 1), g, "two", 0, 1, 2))
		if v >= 2 {
			p.request("a", v, offsetFetchOf(v, g, ""))
		}
		p.request("x", min(v, 5), describeOf(g, "versions nobody"))
		p.request("a", min(v, 5), leaveOf(g, "stranger", nil))
		p.request("a", min(v, 5), leaveOf(g, r.MemberID, nil))
		p.request("x", min(v, 2), deleteOf(g, "versions nobody"))
	}
}

func staticScript(p *groupRun) {
	const g = "static"
	one, two := new("i-one"), new("i-two")
	p.heading("a static member joins in one step")
	first := p.request("a", 5, joinOf(g, "", one, "one")).(*kmsg.JoinGroupResponse)
	a, gen := first.MemberID, first.Generation
	p.request("a", 3, syncOf(g, gen, a, one, map[string]string{a: "A1"}))
	p.request("a", 3, heartbeatOf(g, gen, a, one))
	p.request("a", 3, heartbeatOf(g, gen, a, two))
	p.request("a", 9, commitOf(g, gen, a, one, "one", 1))

	p.heading("it comes again, before version 9 and since")
	a2 := p.request("a", 8, joinOf(g, "", one, "one")).(*kmsg.JoinGroupResponse).MemberID
	p.request("a", 5, syncOf(g, gen, a2, one, nil))
	p.request("a", 3, heartbeatOf(g, gen, a, one))
	p.request("a", 3, heartbeatOf(g, gen, a, nil))
	p.request("a", 9, commitOf(g, gen, a, one, "one", 2))
	p.request("a", 9, joinOf(g, a, one, "one"))
	p.request("a", 5, syncOf(g, gen, a, one, nil))
	p.request("a", 5, leaveOf(g, a, one))
	a3 := p.request("a", 9, joinOf(g, "", one, "one")).(*kmsg.JoinGroupResponse).MemberID
	p.request("a", 5, syncOf(g, gen, a3, one, nil))
	p.request("x", 5, describeOf(g))

	p.heading("another joins")
	p.send("b", 9, joinOf(g, "", two, "two"))
	p.request("a", 4, heartbeatOf(g, gen, a3, one))
	p.send("a", 9, joinOf(g, a3, one, "one"))
	b := p.await("b").(*kmsg.JoinGroupResponse).MemberID
	p.await("a")
	gen++
	p.send("b", 5, syncOf(g, gen, b, two, nil))
	p.request("a", 5, syncOf(g, gen, a3, one, map[string]string{a3: "A2", b: "B2"}))
	p.await("b")
	p.request("x", 5, describeOf(g))

	p.heading("a commit with an instance id and without membership")
	p.request("b", 9, commitOf(g, -1, "", two, "one", 3))
	p.request("b", 9, commitOf(g, gen, b, two, "one", 4))

	p.heading("the follower comes again; then it is removed by its instance id")
	b2 := p.request("b", 9, joinOf(g, "", two, "two")).(*kmsg.JoinGroupResponse).MemberID
	p.request("b", 5, syncOf(g, gen, b2, two, nil))
	p.request("x", 5, leaveOf(g, "", new("i-nobody")))
	p.request("x", 5, leaveOf(g, "", two))
	p.request("b", 4, heartbeatOf(g, gen, b2, two))
	p.request("a", 4, heartbeatOf(g, gen, a3, one))
	p.request("a", 9, joinOf(g, a3, one, "one"))
	p.request("x", 4, leaveOf(g, "", one))
	p.request("x", 5, describeOf(g))
}

func refusalsScript(p *groupRun) {
	const g = "refusals"
	p.heading("no name of a group")
	p.request("a", 9, joinOf("", "", nil, "one"))
	p.request("a", 5, syncOf("", 1, "m", nil, nil))
	p.request("a", 4, heartbeatOf("", 1, "m", nil))
	p.request("a", 5, leaveOf("", "m", nil))
	p.request("a", 2, leaveOf("", "m", nil))
	p.request("a", 9, commitOf("", -1, "", nil, "one", 1))
	p.request("a", 9, offsetFetchOf(9, "", "one", 0))
	p.request("a", 5, describeOf(""))
	p.request("a", 0, offsetDeleteOf("", "one", 0))
	p.request("a", 2, deleteOf(""))

	p.heading("session timeouts")
	for _, ms := range []int32{0, 5999, 1_800_001, -1} {
		for _, v := range []int16{0, 5, 9} {
			req := joinOf(g, "", nil, "one")
			req.SessionTimeoutMillis = ms
			p.request("a", v, req)
		}
	}

	p.heading("nobody knows the member, or the group")
	for _, v := range []int16{0, 5, 9} {
		p.request("a", v, joinOf("refusals nobody", "m", nil, "one"))
	}
	p.request("a", 5, syncOf("refusals nobody", 1, "m", nil, nil))
	p.request("a", 0, syncOf("refusals nobody", 1, "m", nil, nil))
	p.request("a", 4, heartbeatOf("refusals nobody", 1, "m", nil))
	for v := int16(0); v <= 5; v++ {
		p.request("a", v, leaveOf("refusals nobody", "m", nil))
	}
	p.request("a", 9, commitOf("refusals nobody", 1, "m", nil, "one", 1))
	p.request("a", 0, offsetDeleteOf("refusals nobody", "one", 0))

	p.heading("protocols")
	empty := joinOf(g, "", nil, "one")
	empty.Protocols = nil
	p.request("a", 9, empty)
	untyped := joinOf(g, "", nil, "one")
	untyped.ProtocolType = ""
	p.request("a", 9, untyped)
	m, gen := p.joinNewMember("a", g, "one")
	other := joinOf(g, "", nil, "one")
	other.ProtocolType = "connect"
	p.request("b", 9, other)
	strange := joinOf(g, "", nil, "one")
	strange.Protocols = strange.Protocols[:1]
	strange.Protocols[0].Name = "strange"
	p.request("b", 9, strange)
	p.request("b", 5, strange)
	wrong := syncOf(g, gen, m, nil, nil)
	wrong.ProtocolType = new("connect")
	p.request("a", 5, wrong)
	wrong.ProtocolType, wrong.Protocol = new("consumer"), new("roundrobin")
	p.request("a", 5, wrong)
	wrong.ProtocolType = nil
	p.request("a", 5, wrong)
	p.request("a", 4, syncOf(g, gen+1, m, nil, nil))
	p.request("a", 4, syncOf(g, gen, "stranger", nil, nil))
	p.request("a", 9, joinOf(g, "stranger", nil, "one"))
	p.request("a", 9, joinOf(g, "stranger", new("i"), "one"))

	p.heading("the new protocol")
	beat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	beat.Group, beat.MemberID = "new", "m"
	p.request("a", 0, beat)
	describe := kmsg.NewPtrConsumerGroupDescribeRequest()
	describe.Groups = []string{"new", "newer"}
	p.request("a", 0, describe)
}

func offsetsScript(p *groupRun) {
	const g = "offsets"
	for v := int16(0); v <= 9; v++ {
		p.heading(fmt.Sprintf("version %d, without membership", v))
		p.request("a", v, commitOf(g, -1, "", nil, "two", int64(v)))
		p.request("a", v, commitOf(g, -1, "", nil, "nowhere", 1))
		p.request("a", v, offsetFetchOf(v, g, "two", 0, 1, 2))
		p.request("a", v, offsetFetchOf(v, g, "nowhere", 0))
		if v >= 1 {
			p.request("a", v, offsetFetchOf(v, "offsets nobody", "two", 0))
		}
		if v >= 2 {
			p.request("a", v, offsetFetchOf(v, g, ""))
		}
	}
	p.heading("metadata")
	long := commitOf(g, -1, "", nil, "two", 1, 2)
	long.Topics[0].Partitions[0].Metadata = new(strings.Repeat("x", 4097))
	long.Topics[0].Partitions[1].Metadata = new(strings.Repeat("ä", 4096))
	p.request("a", 9, long)
	long.Topics[0].Partitions = long.Topics[0].Partitions[:1]
	p.request("a", 9, long)
	p.request("a", 0, long)
	null := commitOf(g, -1, "", nil, "two", 11)
	null.Topics[0].Partitions[0].Metadata, null.Topics[0].Partitions[0].LeaderEpoch = nil, -1
	p.request("a", 9, null)
	p.request("a", 9, offsetFetchOf(9, g, "two", 0))

	p.heading("nothing, a generation of nobody, a group of several")
	none := commitOf(g, -1, "", nil, "two")
	p.request("a", 9, none)
	none.Topics = nil
	p.request("a", 9, none)
	p.request("a", 9, commitOf(g, 3, "m", nil, "two", 1))
	p.request("a", 9, commitOf("offsets new", 0, "m", nil, "two", 1))
	p.request("a", 9, commitOf(g, -1, "m", nil, "two", 1))
	p.request("a", 9, commitOf(g, -1, "", new("i"), "two", 1))
	several := offsetFetchOf(9, g, "two", 0)
	several.Groups = append(several.Groups, offsetFetchOf(9, "offsets nobody", "two", 1).Groups[0], offsetFetchOf(9, g, "").Groups[0])
	p.request("a", 9, several)
	p.request("a", 9, offsetFetchOf(9, g, "two", []int32{}...))
	p.request("x", 5, describeOf(g))
}

func listGroupsScript(p *groupRun) {
	m, gen := p.joinNewMember("a", "listed-members", "one")
	p.request("a", 5, syncOf("listed-members", gen, m, nil, map[string]string{m: "A"}))
	p.request("a", 9, commitOf("listed-simple", -1, "", nil, "one", 1))
	req := kmsg.NewPtrListGroupsRequest()
	for v := int16(0); v <= 5; v++ {
		p.request("x", v, req)
	}
	for _, states := range [][]string{{"Stable"}, {"stable", "EMPTY"}, {"Empty"}, {"Nonsense"}, {""}} {
		req.StatesFilter = states
		p.request("x", 4, req)
	}
	req.StatesFilter = nil
	for _, types := range [][]string{{"classic"}, {"Classic"}, {"consumer"}, {"nonsense"}, {"consumer", "classic"}} {
		req.TypesFilter = types
		p.request("x", 5, req)
	}
}

func coordinatorsScript(p *groupRun) {
	for v := int16(0); v <= 6; v++ {
		for _, kind := range []int8{0, 2, 3, -1} {
			if v == 0 && kind != 0 {
				continue
			}
			req := kmsg.NewPtrFindCoordinatorRequest()
			req.CoordinatorType, req.CoordinatorKey, req.CoordinatorKeys = kind, "a group", []string{"a group", "", "a group"}
			p.request("a", v, req)
		}
	}
}
