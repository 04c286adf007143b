package finding

// An application's fault is at most a warning: it must not stop a rolling restart.
var applicationRules = []Rule{
	rule("client_records_too_large", Warning, Now, "A topic refuses a producer's batches because they are too large.",
		"send smaller batches or compress them, or raise the topic's limit"),
	rule("client_records_refused", Warning, Now, "A topic refuses a producer's records: they have no key or are invalid, or the topic is read-only.",
		"correct the producer, or the topic's config that the error refers to; retries do not help"),
	rule("client_timestamps_wrong", Warning, Soon, "A producer's timestamps are more than a year ahead, or in seconds.",
		"make the producer send milliseconds since 1970 and check its clock, or let the broker set the timestamps. Records that are already written keep their timestamps: "+
			"remove those from the future with 'barnabas topic delete-records' once they are consumed, or set retention.bytes"),
	rule("client_unknown_topic", Warning, Now, "A client has kept asking for a missing topic for 10 s, or asks for an invalid name. A topic that was deleted while the client ran is not reported.",
		"correct the name in the client, or create the topic"),
	rule("client_cannot_create_topic", Warning, Now, "A new topic's replication factor exceeds the number of brokers, counting those that are down.",
		"ask for fewer replicas, or add brokers. For a topic that is created automatically, lower default.replication.factor or create the topic yourself"),
	rule("client_offset_out_of_range", Warning, Now, "A consumer has kept fetching an offset outside the log for 10 s.",
		"set auto.offset.reset to earliest or latest, or reset the offset that the consumer has stored; if records expired unread, consider a longer retention"),
	rule("client_cannot_join_group", Warning, Now, "A coordinator refuses a consumer's assignors, session timeout or instance id, or the group is full.",
		"correct the consumer's config that the finding names", "group_rebalancing group_stuck_at_offset"),
	rule("client_removed_from_group", Warning, Now, "A consumer has exceeded `max.poll.interval.ms`, or its commits keep failing with `UNKNOWN_MEMBER_ID`.",
		"raise max.poll.interval.ms, or process fewer records between polls; if the whole process pauses, raise session.timeout.ms. "+
			"A consumer that assigns its partitions itself needs a group.id of its own", "group_rebalancing group_stuck_at_offset"),
	rule("client_maybe_too_slow", Note, Now, "In the last 5 minutes a consumer left without a reason and joined again on the same connection, as librdkafka does after `max.poll.interval.ms`.",
		"raise max.poll.interval.ms, or process fewer records between polls; ignore this if the application unsubscribes and subscribes again",
		"group_rebalancing"),
	rule("client_fenced", Note, Now, "In the last 5 minutes a consumer or a transactional producer was fenced, which stops most clients for good.",
		"give each instance its own group.instance.id or transactional.id; ignore this if a new instance replaced it"),
	rule("transaction_open_long", Note, Now, "A transaction has been open for over a minute, and `read_committed` consumers wait for it.",
		"make that producer commit or abort, or lower its transaction.timeout.ms; ignore this if it commits rarely by design, as at a Flink checkpoint"),
	rule("topic_maybe_misspelt", Note, Now, "Two topics have nearly the same name. One has only producers and the other has consumers, or one has only consumers and the other has producers.",
		"if the name is a typo, correct it in the client, and delete the topic once its records are dealt with. "+
			"With auto.create.topics.enable=false a typo is an error"),
	rule("group_maybe_shared", Note, Now, "Two members of a group read the same topic, but have unrelated client ids or different subscriptions.",
		"give each application its own group.id, so that each gets all records; ignore this during a rollout that changes the client id or the topics"),
	rule("retention_maybe_in_seconds", Note, Standing, "`retention.ms` is a whole number of days if read as seconds, so records may be deleted a thousand times too early.",
		"if days were meant, multiply retention.ms by 1000, and check that the disks have space for that"),
	rule("records_skipped", Note, Now, "In the last 5 minutes a consumer's offset was outside the log, and the consumer continued where `auto.offset.reset` says.",
		"if retention deleted records before they were consumed, raise the retention or make the consumer faster; ignore this if the topic was re-created or its records deleted on purpose"),
	rule("partition_hot", Note, Soon, "One partition has nearly all the records of a topic that is being written, so one consumer does all the work.",
		"check that the producer's key is not constant, and that it sets no fixed partition; ignore this if partitions were added lately"),
	rule("client_transactions_fail", Warning, Now, "A transactional producer keeps being fenced, or its timeout is too long.",
		"give each running producer its own transactional.id; if there is only one, its transactions take longer than transaction.timeout.ms"),
}
