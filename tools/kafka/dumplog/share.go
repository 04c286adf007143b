package dumplog

// The records of share groups (KIP-932). Their fields have the names and the order of Kafka 4.4.

// See internal/protocol/sharestate/FORMAT.md.
const (
	privateStateTag = 0x4251
	lossesTag       = 0x4252
)

// shareGroupTypes are in __consumer_offsets.
var shareGroupTypes = []internalType{
	{"ShareGroupMemberMetadata", []string{"groupId", "memberId"}, 0, shareMemberValue},
	{"ShareGroupMetadata", []string{"groupId"}, 0, shareGroupValue},
	{"ShareGroupTargetAssignmentMetadata", []string{"groupId"}, 0, epochValue("assignmentEpoch", "assignmentTimestamp")},
	{"ShareGroupTargetAssignmentMember", []string{"groupId", "memberId"}, 0, targetAssignmentValue},
	{"ShareGroupCurrentMemberAssignment", []string{"groupId", "memberId"}, 0, shareAssignmentValue},
	{"ShareGroupStatePartitionMetadata", []string{"groupId"}, 0, sharePartitionsValue},
}

// shareStateTypes are in __share_group_state.
var shareStateTypes = []internalType{
	{"ShareSnapshot", []string{"groupId", "topicId", "partition"}, 0, shareStateValue(true)},
	{"ShareUpdate", []string{"groupId", "topicId", "partition"}, 0, shareStateValue(false)},
}

func shareMemberValue(r *internalReader, o *object) {
	o.maybe("rackId", r.CompactNullableString()).text("clientId", r.CompactString()).text("clientHost", r.CompactString())
	o.raw("subscribedTopicNames", r.strings())
	r.tags(nil)
}

func shareGroupValue(r *internalReader, o *object) {
	o.number("epoch", int64(r.Int32())).number("metadataHash", r.Int64())
	r.tags(nil)
}

func shareAssignmentValue(r *internalReader, o *object) {
	o.number("memberEpoch", int64(r.Int32())).number("previousMemberEpoch", int64(r.Int32())).number("state", int64(r.Int8()))
	o.raw("assignedPartitions", r.assignment(false))
	r.tags(nil)
}

func sharePartitionsValue(r *internalReader, o *object) {
	topic := func(o *object) { o.text("topicId", topicID(r.Uuid())).text("topicName", r.CompactString()) }
	partitions := func(o *object) { topic(o); o.raw("partitions", r.int32s()) }
	o.raw("initializingTopics", r.structs(partitions)).raw("initializedTopics", r.structs(partitions)).raw("deletingTopics", r.structs(topic))
	r.tags(nil)
}

// shareStateValue also shows the states that the broker's decoder refuses, such as overlapping ranges.
func shareStateValue(snapshot bool) func(*internalReader, *object) {
	return func(r *internalReader, o *object) {
		o.number("snapshotEpoch", int64(r.Int32()))
		if snapshot {
			o.number("stateEpoch", int64(r.Int32()))
		}
		o.number("leaderEpoch", int64(r.Int32())).number("startOffset", r.Int64())
		var rest object // follows tag 0
		if snapshot {
			rest.number("createTimestamp", r.Int64()).number("writeTimestamp", r.Int64())
		}
		rest.raw("stateBatches", r.structs(func(o *object) {
			o.number("firstOffset", r.Int64()).number("lastOffset", r.Int64())
			o.number("deliveryState", int64(r.Int8())).number("deliveryCount", int64(r.Int16()))
		}))
		r.tagged(tagReaders{
			0: func(f *internalReader) { o.number("deliveryCompleteCount", int64(f.Int32())) },
			privateStateTag: func(f *internalReader) {
				rest.raw("barnabas", new(object).number("logEpoch", int64(f.Int32())).number("dead", f.Int64()).number("unsent", f.Int64()).end())
			},
			lossesTag: func(f *internalReader) {
				losses := new(object)
				for _, name := range []string{"expired", "expiredTimestamp", "dropped", "droppedTimestamp", "floor"} {
					losses.number(name, f.Int64())
				}
				rest.raw("barnabasLosses", losses.end())
			},
		})
		o.merge(rest.end())
	}
}
