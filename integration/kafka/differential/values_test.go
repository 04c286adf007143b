package differential

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/record"
)

// generator makes the requests of one seed. It never sees responses, and uses symbols for values
// that come from them (see symbols_test.go).
type generator struct {
	r             *rand.Rand
	seed          int
	requestCounts map[int16]int // number of requests, by API
	apis          map[int16]kmsg.ApiVersionsResponseApiKey
	pools         map[string][]any // values to choose from, keyed by "Field" or by "API/Field"
	uniqueNames   int
}

func newGenerator(seed int, apis map[int16]kmsg.ApiVersionsResponseApiKey) *generator {
	g := &generator{r: rand.New(rand.NewPCG(uint64(seed), 391)), seed: seed, requestCounts: map[int16]int{}, apis: apis}
	g.pools = g.valuePools()
	return g
}

// name returns a name with the seed as its prefix, so that seeds do not affect each other.
func (g *generator) name(short string) string { return "s" + strconv.Itoa(g.seed) + "-" + short }

// uniqueName is a name that no other request has.
func (g *generator) uniqueName(short string) string {
	g.uniqueNames++
	return g.name(short) + "-" + strconv.Itoa(g.uniqueNames)
}

// emptyRequest returns an empty request of an API. Versions rotate, so a few dozen requests cover
// all.
func (g *generator) emptyRequest(key kmsg.Key) kmsg.Request {
	api := g.apis[key.Int16()]
	span := int(api.MaxVersion-api.MinVersion) + 1
	req := kmsg.RequestForKey(key.Int16())
	req.SetVersion(api.MinVersion + int16((g.seed*3+g.requestCounts[key.Int16()]*5)%span))
	if span%5 == 0 {
		req.SetVersion(api.MinVersion + int16((g.seed*3+g.requestCounts[key.Int16()])%span))
	}
	g.requestCounts[key.Int16()]++
	return req
}

// randomRequest returns a request of the given API with all fields drawn from their value pools.
func (g *generator) randomRequest(key kmsg.Key) kmsg.Request {
	req := g.emptyRequest(key)
	g.fill(reflect.ValueOf(req).Elem(), kmsg.NameForKey(key.Int16()))
	g.avoidIncomparable(req)
	return req
}

func (g *generator) fill(v reflect.Value, api string) {
	for i := range v.NumField() {
		field := v.Type().Field(i).Name
		if field == "Version" || field == "UnknownTags" {
			continue
		}
		g.value(v.Field(i), api, field)
	}
}

func (g *generator) value(v reflect.Value, api, field string) {
	switch {
	case field == "Records":
		v.SetBytes(g.records())
	case v.Kind() == reflect.Struct:
		g.fill(v, api)
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		g.list(v, api, field)
	default:
		choices, ok := g.pools[api+"/"+field]
		if !ok {
			choices = g.pools[field]
		}
		if len(choices) == 0 {
			panic("no pool for " + api + "/" + field)
		}
		g.set(v, choices[g.r.IntN(len(choices))])
	}
}

// set assigns a pool value to a field. nil means null for nullable fields, and leaves the others
// alone.
func (g *generator) set(v reflect.Value, value any) {
	switch {
	case value == nil:
		v.SetZero()
	case v.Kind() == reflect.Pointer:
		p := reflect.New(v.Type().Elem())
		p.Elem().Set(reflect.ValueOf(value).Convert(v.Type().Elem()))
		v.Set(p)
	case v.Type() == reflect.TypeFor[[16]byte]():
		v.Set(reflect.ValueOf(topicSymbol(value.(string))))
	default:
		v.Set(reflect.ValueOf(value).Convert(v.Type()))
	}
}

// list fills an array: rarely null or empty, mostly with one or two elements, sometimes with a
// duplicate.
func (g *generator) list(v reflect.Value, api, field string) {
	n := 1
	switch d := g.r.IntN(100); {
	case d < 6:
		v.SetZero()
		return
	case d < 10:
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		return
	case d < 35:
		n = 2
	case d < 45:
		n = 3
	}
	for range n {
		e := reflect.New(v.Type().Elem()).Elem()
		g.value(e, api, field)
		v.Set(reflect.Append(v, e))
	}
	if g.r.IntN(12) == 0 {
		v.Set(reflect.Append(v, v.Index(0)))
	}
}

// avoidIncomparable changes requests that would take long, such as joins that wait for other
// members, and those to which Kafka never responds.
func (g *generator) avoidIncomparable(req kmsg.Request) {
	switch r := req.(type) {
	case *kmsg.JoinGroupRequest:
		if r.MemberID == "" {
			r.Group, r.InstanceID = g.uniqueName("group"), nil
		}
	case *kmsg.OffsetFetchRequest: // Add a group, because Kafka does not respond to a request without one.
		if r.Version >= 8 && len(r.Groups) == 0 {
			r.Groups = []kmsg.OffsetFetchRequestGroup{kmsg.NewOffsetFetchRequestGroup()}
			r.Groups[0].Group = g.name("g1")
		}
	// Keep one config per topic: if several are invalid, hash order decides which one Kafka names.
	case *kmsg.CreateTopicsRequest:
		for i := range r.Topics {
			r.Topics[i].Configs = r.Topics[i].Configs[:min(1, len(r.Topics[i].Configs))]
		}
	case *kmsg.WriteTxnMarkersRequest:
		// Keep one marker and remove duplicate partitions. Several markers of one producer race
		// with each other, and a duplicate partition makes the request wait forever.
		r.Markers = slices.DeleteFunc(r.Markers[:min(1, len(r.Markers))], func(m kmsg.WriteTxnMarkersRequestMarker) bool { return len(m.Topics) == 0 })
		for i := range r.Markers {
			m := &r.Markers[i]
			m.Topics = m.Topics[:min(1, len(m.Topics))]
			for j := range m.Topics {
				m.Topics[j].Partitions = slices.Compact(slices.Sorted(slices.Values(append(m.Topics[j].Partitions, 0))))
			}
		}
	case *kmsg.ProduceRequest:
		// Remove duplicate partitions: their response depends on which of the entries is invalid.
		seen := map[string]bool{}
		for i := range r.Topics {
			t := &r.Topics[i]
			t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(p kmsg.ProduceRequestTopicPartition) bool {
				if r.Version < 3 && len(p.Records) > smallestBatch && p.Records[magicAt] == 2 {
					return true // record batches need Produce v3 or later
				}
				key := fmt.Sprint(t.Topic, p.Partition)
				again := seen[key]
				seen[key] = true
				return again
			})
		}
	case *kmsg.AddPartitionsToTxnRequest:
		// Send exactly one transaction: a duplicate, or none, makes Kafka throw an exception while
		// it responds.
		if r.Version >= 4 {
			r.Transactions = r.Transactions[:min(1, len(r.Transactions))]
			if len(r.Transactions) == 0 {
				r.SetVersion(3)
			}
		}
	case *kmsg.TxnOffsetCommitRequest:
		// Use a separate group: Kafka creates a group even for a refused commit, and keeps it until
		// the next cleanup.
		r.Group = g.name("g3")
	// Remove empty topics and duplicate partitions, which would make fetch sessions differ. The
	// responses within a session contain only changes.
	case *kmsg.FetchRequest:
		r.Topics = slices.DeleteFunc(r.Topics, func(t kmsg.FetchRequestTopic) bool { return len(t.Partitions) == 0 })
		seen := map[string]bool{} // it is unspecified which duplicate entry a session keeps
		for i := range r.Topics {
			t := &r.Topics[i]
			t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(p kmsg.FetchRequestTopicPartition) bool {
				key := fmt.Sprint(t.Topic, t.TopicID, p.Partition)
				again := seen[key]
				seen[key] = true
				return again
			})
		}
		r.Topics = slices.DeleteFunc(r.Topics, func(t kmsg.FetchRequestTopic) bool { return len(t.Partitions) == 0 })
	case *kmsg.AlterConfigsRequest:
		// Remove duplicate resources: they make Kafka throw an exception, and throw again while it
		// builds the error response.
		seen := map[string]bool{}
		r.Resources = slices.DeleteFunc(r.Resources, func(of kmsg.AlterConfigsRequestResource) bool {
			key := fmt.Sprint(of.ResourceType, of.ResourceName)
			again := seen[key]
			seen[key] = true
			return again
		})
		for i := range r.Resources {
			r.Resources[i].Configs = r.Resources[i].Configs[:min(1, len(r.Resources[i].Configs))]
		}
	case *kmsg.IncrementalAlterConfigsRequest:
		for i := range r.Resources {
			r.Resources[i].Configs = r.Resources[i].Configs[:min(1, len(r.Resources[i].Configs))]
		}
	}
}

// oneIn returns true with probability 1/n.
func (g *generator) oneIn(n int) bool { return g.r.IntN(n) == 0 }

// pick returns one of the values at random.
func pick[T any](g *generator, of ...T) T { return of[g.r.IntN(len(of))] }

const (
	firstTime = int64(1_600_000_000_000) // first record timestamp; brokers keep the producer's timestamps
	aDay      = 24 * 60 * 60 * 1000
)

// records returns a Produce payload: batches of all codecs, old message formats, or garbage.
func (g *generator) records() []byte {
	switch g.r.IntN(14) {
	// The payload is empty but never null: Kafka would not respond to null records with illegal
	// acks.
	case 0, 1:
		return []byte{}
	case 2:
		return []byte("nonsense")
	case 3, 4:
		// Use no compression: the two brokers would recompress the messages with different
		// libraries.
		m := record.NewMessageBuilder(nil, nil, record.MessageOptions{Magic: int8(g.r.IntN(2)), Codec: record.None})
		for i := range 1 + g.r.IntN(3) {
			m.Append(&record.Record{Offset: int64(i), Timestamp: firstTime + int64(g.r.IntN(5000)), Key: []byte("k"), Value: []byte("v" + strconv.Itoa(i))})
		}
		set, err := m.Build()
		if err != nil {
			panic(err)
		}
		return set
	}
	b := g.batch(nil, 1+g.r.IntN(3))
	switch g.r.IntN(12) {
	case 0:
		b[len(b)-1] ^= 1 // corrupt the batch, so that its checksum is wrong
	case 1:
		b = b[:len(b)-1]
	case 2:
		b = append(b, g.batch(nil, 1)...) // two batches
	case 3:
		binary.BigEndian.PutUint64(b, 7) // a base offset other than 0
	case 4:
		b[16] = byte(g.r.IntN(5)) // overwrite the magic byte
	}
	return b
}

// batch is a batch of n records.
func (g *generator) batch(p *record.Producer, n int) []byte {
	b := record.NewBuilder(record.BuilderOptions{Codec: pick(g, record.None, record.None, record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd), Producer: p})
	for i := range n {
		key := []byte("key-" + strconv.Itoa(g.r.IntN(4)))
		if g.oneIn(10) {
			key = nil
		}
		var headers []record.Header
		if g.oneIn(5) {
			headers = append(headers, record.Header{Key: "h", Value: []byte("1")})
		}
		b.Append(firstTime+int64(g.r.IntN(5000)), key, []byte("value-"+strconv.Itoa(i)), headers...)
	}
	batch, err := b.Build()
	if err != nil {
		panic(err)
	}
	return batch
}

func repeated(v any, n int) []any {
	var all []any
	for range n {
		all = append(all, v)
	}
	return all
}

func joinPools(lists ...[]any) []any {
	var all []any
	for _, l := range lists {
		all = append(all, l...)
	}
	return all
}

func poolOf[T any](vs ...T) []any {
	var all []any
	for _, v := range vs {
		all = append(all, v)
	}
	return all
}

// The topics that createSeedTopics creates for each seed, and one that never exists.
const (
	orders  = "orders"  // three partitions; the target of most requests
	events  = "events"  // one partition
	configs = "configs" // used only for config changes, which take effect with a delay
	missing = "missing"
)

const unknownID = "?" // stands for the id of a topic that does not exist

// valuePools returns the value pools. CreatePartitions gets no topic name that is an invalid
// ZooKeeper path (empty, "." or ".."): Kafka then fails the whole request, although it has already
// grown the earlier topics.
func (g *generator) valuePools() map[string][]any {
	n := g.name
	own := joinPools(repeated(n(orders), 6), repeated(n(events), 3))
	illegal := poolOf("", ".", "..", "bad name!", strings.Repeat("x", 250), "täst")
	internal := poolOf("__consumer_offsets", "__transaction_state")
	topics := joinPools(own, repeated(n(missing), 2), internal, illegal[:4])
	mutable := joinPools(own, own, poolOf(n(missing), n("new"), n("new"), n("other"), n("a.b"), n("a_b")), illegal)
	ids := joinPools(repeated(n(orders), 4), poolOf(n(events), n(missing), unknownID, "__consumer_offsets"), []any{nil})
	nullable := func(vs []any) []any { return joinPools(vs, []any{nil, nil}) }
	partitions := joinPools(repeated(0, 5), poolOf(1, 2, 1, 3, -1, math.MaxInt32))
	epochs := joinPools(repeated(-1, 5), poolOf(0, 0, 1, 5, -2, math.MaxInt32))
	offsets := poolOf(int64(0), int64(1), int64(2), int64(5), int64(-1), int64(-2), int64(1000), int64(math.MaxInt64))
	groups := poolOf(n("g1"), n("g1"), n("g2"), n("g2"), n("static"), n("nobody"), "")
	members := poolOf("", memberSymbol(n("g1")), memberSymbol(n("g2")), memberSymbol(n("static")), "nobody")
	transactions := poolOf(n("t1"), n("t1"), n("t2"), n("t3"), "")
	texts := poolOf("", "text", "more text")
	topicKeys := poolOf("retention.ms", "cleanup.policy", "min.insync.replicas", "compression.type", "max.message.bytes", "unclean.leader.election.enable", "follower.replication.throttled.replicas",
		"leader.replication.throttled.replicas", "segment.bytes", "message.timestamp.type", "message.format.version", "min.cleanable.dirty.ratio", "preallocate", "remote.storage.enable",
		"local.retention.ms", "compression.gzip.level", "nonsense", "", "cleanup.policy", "flush.messages", "message.timestamp.before.max.ms", "message.downconversion.enable", "index.interval.bytes")
	brokerKeys := poolOf("log.retention.ms", "log.cleanup.policy", "compression.type", "background.threads", "num.io.threads", "min.insync.replicas", "leader.replication.throttled.rate",
		"follower.replication.throttled.rate", "broker.id", "zookeeper.connect", "log.flush.interval.messages", "metric.reporters",
		"ssl.keystore.location", "nonsense", "advertised.listeners", "log.cleaner.threads", "auto.create.topics.enable", "unclean.leader.election.enable", "listener.name.plaintext.ssl.cipher.suites",
		"log.message.timestamp.type", "producer.id.expiration.ms", "num.recovery.threads.per.data.dir", "log.retention.hours", "sasl.enabled.mechanisms", "message.max.bytes")
	configValues := poolOf("1", "2", "100000", "-1", "0", "delete", "compact", "compact,delete", "true", "false", "", "abc", "gzip", "producer", "*", "0:1,1:1", "CreateTime", "2.8-IV1", "0.5", "none", " 7 ",
		"9223372036854775807", "delete,delete")
	return map[string][]any{
		"Topic": topics, "CreateTopics/Topic": mutable, "CreatePartitions/Topic": joinPools(own, own, illegal[3:], poolOf(n(missing), n("new"))), "DeleteTopics/Topic": nullable(joinPools(poolOf(n(missing), n("new"), n("new"), n("other"), n("a.b"), n("a_b")), illegal)),
		"TopicNames": joinPools(poolOf(n(missing), n("new"), n("new"), n("other"), n("a.b"), n("a_b")), illegal), "DeleteTopics/TopicID": joinPools(poolOf(n("new"), n("other"), n(missing), unknownID), repeated(nil, 4)),
		"Metadata/Topic": nullable(joinPools(topics, topics, poolOf(n("auto"), n("auto2")))), "TopicID": ids, "Metadata/TopicID": joinPools(ids, repeated(nil, 12)),
		"SubscribedTopicNames": topics, "WriteTxnMarkers/Topic": own,
		"Partition": partitions, "Partitions": partitions, "CreateTopics/Partition": poolOf(0, 0, 1, 1, 2, -1), "DescribeLogDirs/Topic": joinPools(own, poolOf(n(missing))),
		"Replicas": joinPools(repeated(1, 8), poolOf(2, 0, -1, 1)), "NumPartitions": poolOf(-1, 1, 2, 3, 0, -2, 4), "ReplicationFactor": poolOf(-1, -1, 1, 1, 0, 2, -2, 3), "Count": poolOf(1, 2, 3, 4, 5, 6, 0, -1),
		"CurrentLeaderEpoch": epochs, "LeaderEpoch": epochs, "LastFetchedEpoch": repeated(-1, 1), "FetchOffset": offsets, "Offset": offsets, "LogStartOffset": poolOf(-1, 0, -1),
		"PartitionMaxBytes": poolOf(1<<20, 1<<20, 100, 1, 0), "MaxBytes": poolOf(1<<20, 1<<20, 200, 1, 0, math.MaxInt32), "MinBytes": poolOf(0, 1, 1, -1, 1000), "MaxWaitMillis": poolOf(0, 0, 5, -1),
		"IsolationLevel": poolOf(0, 1, 0, 1, 2, -1), "Fetch/IsolationLevel": poolOf(0, 1, 0, 1, 0, 1, 2, -1), "Fetch/ReplicaID": joinPools(repeated(-1, 12), poolOf(-2)), "Fetch/ID": poolOf(-1), "Fetch/Topic": joinPools(own, own, poolOf(n(missing), "bad name!")), "Fetch/TopicID": joinPools(repeated(n(orders), 4), poolOf(n(events), n(missing), unknownID)), "Fetch/SessionID": poolOf(0, 0, 0, 0, 12345), "SessionEpoch": poolOf(-1, -1, -1, 0, 0, 1), "ReplicaDirectoryID": repeated(nil, 1), "HighWatermark": poolOf(int64(-1)),
		"ReplicaID": joinPools(repeated(-1, 12), poolOf(-2)), "ID": joinPools(repeated(-1, 12), poolOf(-2, 7)), "Epoch": poolOf(int64(-1)), "ClusterID": poolOf(nil, nil, any("other")), "NodeID": poolOf(-1, 1),
		"Rack": texts, "Timestamp": poolOf(int64(-1), int64(-2), int64(-3), int64(-4), int64(-5), int64(-6), firstTime+1000, firstTime-5, firstTime+2500, int64(math.MaxInt64), int64(0), firstTime+1_000_000),
		"MaxNumOffsets": poolOf(1, 2, 10, 0, 1), "TimeoutMillis": poolOf(30_000, 30_000, 10_000, 60_000), "AllowAutoTopicCreation": poolOf(true, false, false),
		"IncludeClusterAuthorizedOperations": poolOf(true, false), "IncludeTopicAuthorizedOperations": poolOf(true, false), "IncludeAuthorizedOperations": poolOf(true, false),
		"Acks": poolOf(1, 1, 1, -1, -1, -1, 0, 2, -2), "TransactionID": nullable(repeated(nil, 8)),
		"Group": groups, "Groups": groups, "CoordinatorKey": joinPools(groups, transactions), "CoordinatorKeys": joinPools(groups, transactions), "CoordinatorType": poolOf(0, 0, 0, 1, 1, 1, 2, -1),
		"Generation": poolOf(-1, 0, 1, generationSymbol, generationSymbol, generationSymbol+1, 100), "MemberID": members, "InstanceID": joinPools(repeated(nil, 5), poolOf(any(n("instance")), any("")))[:7],
		"RetentionTimeMillis": poolOf(int64(-1), int64(1000), int64(0)), "Metadata": texts, "MemberEpoch": poolOf(-1, 0, 1), "RequireStable": poolOf(true, false), "JoinGroup/Metadata": poolOf([]byte(nil), []byte("meta")),
		"OffsetCommit/Metadata": joinPools(texts, []any{nil, strings.Repeat("m", 4097)}), "TxnOffsetCommit/Metadata": joinPools(texts, []any{nil, strings.Repeat("m", 4097)}),
		"SessionTimeoutMillis": poolOf(600_000, 600_000, 600_000, 600_000, 5999, 1_800_001, 0, -1), "RebalanceTimeoutMillis": poolOf(600_000), "ProtocolType": poolOf("consumer", "consumer", "consumer", "connect", ""),
		"Protocol": poolOf(any("range"), any("range"), any("other"), nil), "JoinGroup/Name": poolOf("range", "range", "range", "roundrobin"), "Reason": poolOf(nil, any("because")), "MemberAssignment": poolOf([]byte("mine"), []byte{}),
		"StatesFilter": poolOf("Stable", "Empty", "Dead", "stable", "PreparingRebalance", "Nonsense"), "TypesFilter": poolOf("classic", "consumer", "Classic", "nonsense"),
		"Mechanism": poolOf("PLAIN", "SCRAM-SHA-256"), "ClientSoftwareName": poolOf("twin", "twin", "bad name!", "", "-x"), "ClientSoftwareVersion": poolOf("1.0", "1.0", "", "1.0-"),
		"CreateTopics/Name": topicKeys, "Value": nullable(configValues), "ValidateOnly": poolOf(true, false, false), "CreateTopics/TimeoutMillis": poolOf(30_000), "DeleteTopics/TimeoutMillis": poolOf(30_000),
		"CreatePartitions/TimeoutMillis": poolOf(30_000), "TransactionalID": transactions, "TransactionalIDs": transactions, "InitProducerID/TransactionalID": nullable(transactions), "TransactionTimeoutMillis": poolOf(600_000, 600_000, 600_000, 900_000, 900_001, 0, -1),
		"ProducerID": poolOf(int64(-1), int64(0), producerSymbol, producerSymbol, producerSymbol, int64(999_999), int64(-2)), "ProducerEpoch": poolOf(-1, 0, epochSymbol, epochSymbol, epochSymbol, epochSymbol+1, epochSymbol-1, math.MaxInt16),
		"WriteTxnMarkers/ProducerID": poolOf(int64(777), int64(778)), "WriteTxnMarkers/ProducerEpoch": poolOf(0, 0, 1, -1), "CoordinatorEpoch": poolOf(0, 0, 1, -1), "TransactionVersion": poolOf(0), "Committed": poolOf(true, false),
		"Commit": poolOf(true, false), "VerifyOnly": poolOf(true, false), "WriteTxnMarkers/Partition": partitions,
		"ResourceType": poolOf(0, 1, 2, 3, 4, 5, 6, 7, 8, -1), "ResourceName": nullable(poolOf(n(orders), n(missing), "*", "", n("g1"), "kafka-cluster")), "ResourcePatternType": poolOf(0, 1, 2, 3, 3, 4, 4, 5, -1),
		"Principal": nullable(poolOf("User:"+n("alice"), "User:"+n("bob"), "User:*", "alice", "", "Group:x")), "Host": nullable(poolOf("*", "10.0.0.1", "")), "Operation": poolOf(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, -1), "PermissionType": poolOf(0, 1, 2, 3, 2, 3, 4),
		"DescribeConfigs/ResourceType": poolOf(2, 2, 2, 4, 4, 8, 16, 0, 3, 32), "DescribeConfigs/ResourceName": poolOf(n(orders), n(configs), n(configs), n(missing), "", "1", "1", "2", "abc", "__consumer_offsets", "bad name!"),
		"ConfigNames": joinPools(topicKeys, brokerKeys), "IncludeSynonyms": poolOf(true, false), "IncludeDocumentation": poolOf(true, false),
		"AlterConfigs/ResourceType": poolOf(2, 2, 2, 4, 8, 0, 16), "AlterConfigs/ResourceName": poolOf(n(configs), n(configs), n(configs), n(missing), "", "2", "abc", "bad name!"), "AlterConfigs/Name": joinPools(topicKeys, brokerKeys[:5]),
		"IncrementalAlterConfigs/ResourceType": poolOf(2, 2, 2, 4, 8, 0, 16), "IncrementalAlterConfigs/ResourceName": poolOf(n(configs), n(configs), n(configs), n(missing), "", "1", "2", "abc", "bad name!"), "IncrementalAlterConfigs/Name": joinPools(topicKeys, topicKeys, brokerKeys),
		"Op": poolOf(0, 0, 1, 2, 2, 3, 3, 4, -1), "Dir": poolOf("/nowhere", "relative", ""), "SASLAuthBytes": poolOf([]byte("\x00a\x00b"), []byte{}),
		"OwnerPrincipalType": poolOf(nil, any("User")), "OwnerPrincipalName": poolOf(nil, any("alice")), "PrincipalType": poolOf("User", "Group", ""), "PrincipalName": poolOf("alice", ""), "MaxLifetimeMillis": poolOf(int64(-1), int64(1000)),
		"HMAC": poolOf([]byte("hmac"), []byte{}), "RenewTimeMillis": poolOf(int64(-1), int64(1000)), "ExpiryPeriodMillis": poolOf(int64(-1), int64(1000)), "ElectionType": poolOf(0, 1, 0, 1, 2, -1),
		"AllowReplicationFactorChange": poolOf(true, false), "EntityType": poolOf("user", "client-id", "ip", "user", "nonsense", ""), "MatchType": poolOf(0, 1, 2, 0, 3, -1), "Match": nullable(poolOf(n("alice"), n("client"), "10.0.0.1", "")), "Strict": poolOf(true, false),
		"Type": poolOf("user", "client-id", "ip", "user", "nonsense"), "AlterClientQuotas/Name": nullable(poolOf(n("alice"), n("client"), "10.0.0."+strconv.Itoa(1+g.seed%200), "not an address", "")),
		"Key": poolOf("producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate", "nonsense"), "AlterClientQuotas/Value": poolOf(1e6, 1e9, 2e6+0.5), "Remove": poolOf(false, false, false, true),
		"Name": poolOf(n("alice"), n("alice"), n("bob"), n("nobody"), ""), "AlterUserSCRAMCredentials/Mechanism": poolOf(1, 2, 1, 2, 0, 3, -1), "Iterations": poolOf(4096, 4096, 8192, 16384, 4095, 16385, 0, -1), "Salt": poolOf([]byte("salt"), []byte("pepper"), []byte{}),
		"SaltedPassword": poolOf([]byte("secret"), []byte{}), "Feature": poolOf("metadata.version", "kraft.version", "nonsense", ""), "MaxVersionLevel": poolOf(0, 1, 2, 30), "AllowDowngrade": poolOf(true, false), "UpgradeType": poolOf(0, 1, 2, 3, 4),
		"EndpointType": poolOf(1, 1, 1, 2, 0), "IncludeFencedBrokers": poolOf(false, true), "StateFilters": poolOf("Ongoing", "Empty", "CompleteCommit", "CompleteAbort", "nonsense", "ongoing", "Dead"), "ProducerIDFilters": poolOf(producerSymbol, int64(0), int64(-1), int64(12345)),
		"DurationFilterMillis": poolOf(int64(-1), int64(-1), int64(0), int64(3_600_000), int64(-2)), "TransactionalIDPattern": poolOf[any](nil), "SubscribedTopicRegex": poolOf[any](nil), "RackID": poolOf[any](nil), "ServerAssignor": poolOf[any](nil),
	}
}
