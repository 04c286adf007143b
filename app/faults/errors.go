package faults

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// An error response is built by reflection: kmsg gives the lists of a response the names of the
// request's lists. A test checks the result for each API of clients, in every version.
var (
	// failByTopic are the APIs in which one topic fails while the others are handled.
	failByTopic = []kmsg.Key{
		kmsg.Produce, kmsg.Fetch, kmsg.ListOffsets, kmsg.Metadata, kmsg.OffsetCommit, kmsg.TxnOffsetCommit,
		kmsg.OffsetForLeaderEpoch, kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.DeleteRecords,
		kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.AlterShareGroupOffsets, kmsg.DeleteShareGroupOffsets,
	}
	// failWithTopic are those that can be chosen by topic, but fail as a whole.
	failWithTopic = []kmsg.Key{kmsg.OffsetFetch, kmsg.AddPartitionsToTxn, kmsg.OffsetDelete, kmsg.DescribeShareGroupOffsets}
)

// requestLists names the lists of a request from which each list of a response gets its entries.
var requestLists = map[string][]string{
	"Topics": {"Topics", "TopicNames"}, "Partitions": {"Partitions"}, "Groups": {"Groups", "GroupIDs"}, "Resources": {"Resources"},
	"Transactions": {"Transactions"}, "TransactionStates": {"TransactionalIDs"}, "Markers": {"Markers"},
	"Coordinators": {"CoordinatorKeys"}, "Entries": {"Entries"}, "Entity": {"Entity"},
	"Results": {"Creations", "Filters", "Deletions", "Upsertions"},
}

// splitOff removes what fails from req. If it has a rest, the broker must handle that. amend adds
// the errors to the broker's response, or else to an empty one.
func splitOff(req kmsg.Request, topic topicFilter, code int16) (amend func(kmsg.Response), hasRest bool) {
	switch req := req.(type) {
	case *kmsg.MetadataRequest: // only its response has the brokers, and the names of all topics
		req.AllowAutoTopicCreation = false
		return func(resp kmsg.Response) { failMetadata(resp.(*kmsg.MetadataResponse), topic, code) }, true
	case *kmsg.FetchRequest:
		req.MaxWaitMillis = 0 // an error ends a fetch's wait
	case *kmsg.DescribeLogDirsRequest: // before version 3, only a directory can have an error
		return func(resp kmsg.Response) {
			dirs := resp.(*kmsg.DescribeLogDirsResponse)
			dirs.ErrorCode = code
			if req.Version < 3 {
				dirs.Dirs = []kmsg.DescribeLogDirsResponseDir{{ErrorCode: code}}
			}
		}, false
	case *kmsg.AlterReplicaLogDirsRequest: // the response has the topics of all directories in one list
		return func(resp kmsg.Response) {
			for _, dir := range req.Dirs {
				failLists(reflect.ValueOf(dir), reflect.ValueOf(resp).Elem(), code)
			}
		}, false
	}
	whole := reflect.ValueOf(req).Elem()
	if !slices.Contains(failByTopic, kmsg.Key(req.Key())) || failsShareGroup(req, code) {
		return func(resp kmsg.Response) { failEntry(whole, reflect.ValueOf(resp).Elem(), code) }, false
	}
	failed := reflect.New(whole.Type()).Elem()
	for _, list := range requestLists["Topics"] {
		for i, entry := range entries(whole, list) {
			if i == 0 {
				whole.FieldByName(list).SetZero()
			}
			to := failed
			if !topic.matches(entry) {
				to, hasRest = whole, true
			}
			to.FieldByName(list).Set(reflect.Append(to.FieldByName(list), entry))
		}
	}
	switch req := req.(type) { // the broker must see each request of a session, since it counts them
	case *kmsg.ShareFetchRequest:
		withhold(req, failed.Interface().(kmsg.ShareFetchRequest).Topics)
		hasRest = true
	case *kmsg.ShareAcknowledgeRequest:
		hasRest = true
	}
	return func(resp kmsg.Response) { failLists(failed, reflect.ValueOf(resp).Elem(), code) }, hasRest
}

func failMetadata(resp *kmsg.MetadataResponse, topic topicFilter, code int16) {
	for i, t := range resp.Topics {
		if topic.matches(reflect.ValueOf(t)) {
			resp.Topics[i].ErrorCode, resp.Topics[i].Partitions = code, nil
		}
	}
}

// failLists adds a failed entry to the lists of resp for each entry in those of req.
func failLists(req, resp reflect.Value, code int16) {
	for name, sources := range requestLists {
		list := resp.FieldByName(name)
		if list.Kind() != reflect.Slice {
			continue
		}
		for _, asked := range entries(req, sources...) {
			entry := reflect.New(list.Type().Elem())
			entry.Interface().(interface{ Default() }).Default()
			failEntry(asked, entry.Elem(), code)
			list.Set(reflect.Append(list, entry.Elem()))
		}
	}
}

// failEntry fills resp, which responds to req: a struct, or just a name or a partition's number.
func failEntry(req, resp reflect.Value, code int16) {
	for i := range resp.NumField() {
		switch field, name := resp.Field(i), resp.Type().Field(i).Name; name {
		case "ErrorCode":
			field.SetInt(int64(code))
		case "AcknowledgeErrorCode":
			if len(entries(req, "AcknowledgementBatches")) > 0 {
				field.SetInt(int64(code))
			}
		case "BaseOffset", "Offset", "StartOffset", "HighWatermark", "LowWatermark", "NodeID", "Port", "ProducerEpoch":
			field.SetInt(-1)
		case "CurrentLeader":
			field.FieldByName("LeaderID").SetInt(-1)
			field.FieldByName("LeaderEpoch").SetInt(-1)
		case "User": // of SCRAM credentials
			field.Set(req.FieldByName("Name"))
		case "ProducerID":
			if _, isMarker := req.Interface().(kmsg.WriteTxnMarkersRequestMarker); isMarker {
				field.Set(req.FieldByName(name))
			}
		case "RecordBatches", "Records":
			field.SetBytes([]byte{}) // not null
		case "Topic", "TopicID", "Partition", "Group", "GroupID", "Key", "TransactionalID", "ResourceType", "ResourceName", "Type", "Name":
			from := req
			if req.Kind() == reflect.Struct {
				from = req.FieldByName(name)
			}
			switch {
			case !from.IsValid():
			case from.Type() == field.Type():
				field.Set(from)
			case from.Addr().Type() == field.Type():
				field.Set(from.Addr())
			}
		}
	}
	failLists(req, resp, code)
}
