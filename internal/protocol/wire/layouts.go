package wire

// layouts says how the body of each request is laid out, over all versions, in the notation that
// parseLayouts reads:
//
//	1 2 4 8 16      a number, boolean or id of that many bytes
//	s s?            a string, a nullable string
//	b b?            bytes, nullable bytes
//	[ … ] [? … ]    an array, a nullable array; the brackets hold the fields of one element
//	t               tagged fields, none of them known
//	t{0:4 | 1:s 2}  tagged fields, with the layouts of the known tags 0 and 1
//	x@3+ x@0-2      field x exists since version 3, or in versions 0 to 2
//	x?10+           field x may be null since version 10
//
// Tagged fields, and lengths in their compact form, are there when the version is flexible. A test
// compares every line with what kmsg encodes.
var layouts = map[int16]string{
	// Produce
	0: "s?@3+ 2 4 [s@0-12 16@13+ [4 b? t] t] t",
	// Fetch
	1: "4@0-14 4 4 4@3+ 1@4+ 4@7+ 4@7+ [s@0-12 16@13+ [4 4@9+ 8 4@12+ 8@5+ 4 t{0:16 | 1:8}] t] [s@7-12 16@13+ [4] t]@7+ s@11+ t{0:s? | 1:4 8 t}",
	// ListOffsets
	2: "4 1@2+ [s [4 4@4+ 8 4@0-0 t] t] 4@10+ t",
	// Metadata
	3: "[?1+ 16@10+ s?10+ t] 1@4+ 1@8-10 1@8+ t",
	// LeaderAndISR
	4: "4 1@7+ 4 8@2+ 1@5+ [s@0-1 4 4 4 4 [4] 4 [4] [4]@3+ [4]@3+ 1@1+ 1@6+ t]@0-1 " +
		"[s 16@5+ [s@0-1 4 4 4 4 [4] 4 [4] [4]@3+ [4]@3+ 1@1+ 1@6+ t] t]@2+ [4 s 4 t] t",
	// StopReplica
	5: "4 1@4+ 4 8@1+ 1@0-2 [s 4@0-0 [4]@1-2 [4 4 1 t]@3+ t] t",
	// UpdateMetadata
	6: "4 1@8+ 4 8@5+ [s@0-4 4 4 4 4 [4] 4 [4] [4]@4+ t]@0-4 " +
		"[s 16@7+ [s@0-4 4 4 4 4 [4] 4 [4] [4]@4+ t] t]@5+ [4 s@0-0 4@0-0 [4 s s@3+ 2 t]@1+ s?@2+ t] t",
	// ControlledShutdown
	7: "4 8@2+ t",
	// OffsetCommit
	8: "s 4@1+ s@1+ s?@7+ 8@2-4 [s@0-9 16@10+ [4 8 8@1-1 4@6+ s? t] t] t",
	// OffsetFetch
	9: "s@0-7 [?2+ s [4] t]@0-7 [s s?@9+ 4@9+ [? s@8-9 16@10+ [4] t] t]@8+ 1@7+ t",
	// FindCoordinator
	10: "s@0-3 1@1+ [s]@4+ t",
	// JoinGroup
	11: "s 4 4@1+ s s?@5+ s [s b t] s?@8+ t",
	// Heartbeat
	12: "s 4 s s?@3+ t",
	// LeaveGroup
	13: "s s@0-2 [s s? s?@5+ t]@3+ t",
	// SyncGroup
	14: "s 4 s s?@3+ s?@5+ s?@5+ [s b t] t",
	// DescribeGroups
	15: "[s] 1@3+ t",
	// ListGroups
	16: "[s]@4+ [s]@5+ t",
	// SASLHandshake
	17: "s",
	// ApiVersions
	18: "s@3+ s@3+ s?@5+ 4@5+ t",
	// CreateTopics
	19: "[s 4 2 [4 [4] t] [s s? t] t] 4 1@1+ t",
	// DeleteTopics
	20: "[s]@0-5 [s? 16 t]@6+ 4 t",
	// DeleteRecords
	21: "[s [4 8 t] t] 4 t",
	// InitProducerID
	22: "s? 4 8@3+ 2@3+ t",
	// OffsetForLeaderEpoch
	23: "4@3+ [s [4 4@2+ 4 t] t] t",
	// AddPartitionsToTxn
	24: "s@0-3 8@0-3 2@0-3 [s [4] t]@0-3 [s 8 2 1 [s [4] t] t]@4+ t",
	// AddOffsetsToTxn
	25: "s 8 2 s t",
	// EndTxn
	26: "s 8 2 1 t",
	// WriteTxnMarkers
	27: "[8 2 1 [s [4] t] 4 1@2+ t] t",
	// TxnOffsetCommit
	28: "s s 8 2 4@3+ s@3+ s?@3+ [s@0-5 16@6+ [4 8 4@2+ s? t] t] t",
	// DescribeACLs
	29: "1 s? 1@1+ s? s? 1 1 t",
	// CreateACLs
	30: "[1 s 1@1+ s s 1 1 t] t",
	// DeleteACLs
	31: "[1 s? 1@1+ s? s? 1 1 t] t",
	// DescribeConfigs
	32: "[1 s [? s] t] 1@1+ 1@3+ t",
	// AlterConfigs
	33: "[1 s [s s? t] t] 1 t",
	// AlterReplicaLogDirs
	34: "[s [s [4] t] t] t",
	// DescribeLogDirs
	35: "[? s [4] t] t",
	// SASLAuthenticate
	36: "b t",
	// CreatePartitions
	37: "[s 4 [? [4] t] t] 4 1 t",
	// CreateDelegationToken
	38: "s?@3+ s?@3+ [s s t] 8 t",
	// RenewDelegationToken
	39: "b 8 t",
	// ExpireDelegationToken
	40: "b 8 t",
	// DescribeDelegationToken
	41: "[? s s t] t",
	// DeleteGroups
	42: "[s] t",
	// ElectLeaders
	43: "1@1+ [? s [4] t] 4 t",
	// IncrementalAlterConfigs
	44: "[1 s [s 1 s? t] t] 1 t",
	// AlterPartitionReassignments
	45: "4 1@1+ [s [4 [? 4] t] t] t",
	// ListPartitionReassignments
	46: "4 [? s [4] t] t",
	// OffsetDelete
	47: "s [s [4]]",
	// DescribeClientQuotas
	48: "[s 1 s? t] 1 t",
	// AlterClientQuotas
	49: "[[s s? t] [s 8 1 t] t] 1 t",
	// DescribeUserSCRAMCredentials
	50: "[? s t] t",
	// AlterUserSCRAMCredentials
	51: "[s 1 t] [s 1 4 b b t] t",
	// AlterPartition
	56: "4 8 [s@0-1 16@2+ [4 4 [4]@0-2 [4 8 t]@3+ 1@1+ 4 t] t] t",
	// UpdateFeatures
	57: "4 [s 2 1@0-0 1@1+ t] 1@1+ t",
	// Envelope
	58: "b b? b t",
	// DescribeCluster
	60: "1 1@1+ 1@2+ t",
	// DescribeProducers
	61: "[s [4] t] t",
	// DescribeTransactions
	65: "[s] t",
	// ListTransactions
	66: "[s] [8] 8@1+ s?@2+ t",
	// AllocateProducerIDs
	67: "4 8 t",
	// ConsumerGroupHeartbeat
	68: "s s 4 s? s? 4 [? s] s?@1+ s? [? 16 [4] t] t",
	// ConsumerGroupDescribe
	69: "[s] 1 t",
	// ShareGroupHeartbeat
	76: "s s 4 s? [? s] t",
	// ShareGroupDescribe
	77: "[s] 1 t",
	// ShareFetch
	78: "s? s? 4 4 4 4 4@1+ 4@1+ 1@2+ 1@2+ [16 [4 4@0-0 [8 8 [1] t] t] t] [16 [4] t] t",
	// ShareAcknowledge
	79: "s? s? 4 1@2+ [16 [4 [8 8 [1] t] t] t] t",
	// WriteShareGroupState
	85: "s [16 [4 4 4 8 4@1+ [8 8 1 2 t] t] t] t",
	// DescribeShareGroupOffsets
	90: "[s [? s [4] t] t] t",
	// AlterShareGroupOffsets
	91: "s [s [4 8 t] t] t",
	// DeleteShareGroupOffsets
	92: "s [s t] t",
}
