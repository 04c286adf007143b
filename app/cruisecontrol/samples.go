package cruisecontrol

import (
	"encoding/binary"
	"math"
	"strconv"
	"strings"
	"time"

	"barnabas/broker/metrics/mbean"
)

// The scopes of samples.
const (
	ofBroker = iota
	ofTopic
	ofPartition
)

// sample is one value of one of Cruise Control's raw metric types.
type sample struct {
	scope, kind byte
	topic       string
	partition   int32
	value       float64
}

// source says which attribute a type of sample is.
type source struct {
	kind               byte
	pattern, attribute string
}

const (
	meterRate = "" // the moving rate that fits the reporting interval
	cpuKind   = 5

	topicMetrics   = "kafka.server:type=BrokerTopicMetrics,name="
	requestMetrics = "kafka.network:type=RequestMetrics,name="
	flushTime      = "kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs"
	system         = "java.lang:type=OperatingSystem"
)

// sources are the types 0 to 62, except 11 and 12: replication bytes by topic, which Kafka lacks.
var sources = append([]source{
	{0, topicMetrics + "BytesInPerSec", meterRate},
	{1, topicMetrics + "BytesOutPerSec", meterRate},
	{2, topicMetrics + "BytesInPerSec,topic=*", meterRate},
	{3, topicMetrics + "BytesOutPerSec,topic=*", meterRate},
	{4, "kafka.log:type=Log,name=Size,topic=*,partition=*", "Value"},
	{cpuKind, system, "ProcessCpuLoad"},
	{6, topicMetrics + "ReplicationBytesInPerSec", meterRate},
	{7, topicMetrics + "ReplicationBytesOutPerSec", meterRate},
	{8, topicMetrics + "TotalProduceRequestsPerSec", meterRate},
	{9, topicMetrics + "TotalFetchRequestsPerSec", meterRate},
	{10, topicMetrics + "MessagesInPerSec", meterRate},
	{13, topicMetrics + "TotalProduceRequestsPerSec,topic=*", meterRate},
	{14, topicMetrics + "TotalFetchRequestsPerSec,topic=*", meterRate},
	{15, topicMetrics + "MessagesInPerSec,topic=*", meterRate},
	{19, "kafka.server:type=KafkaRequestHandlerPool,name=RequestHandlerAvgIdlePercent", meterRate},
	{20, "kafka.network:type=RequestChannel,name=RequestQueueSize", "Value"},
	{21, "kafka.network:type=RequestChannel,name=ResponseQueueSize", "Value"},
	{40, flushTime, "FiveMinuteRate"},
	{41, flushTime, "Max"},
	{42, flushTime, "Mean"},
	{61, flushTime, "50thPercentile"},
	{62, flushTime, "999thPercentile"},
}, requestSources()...)

var requestTypes = []string{"Produce", "FetchConsumer", "FetchFollower"}

const firstRequestRate = 16 // then one for each of requestTypes

func requestSources() (all []source) {
	for r, request := range requestTypes {
		all = append(all, source{byte(firstRequestRate + r), requestMetrics + "RequestsPerSec,request=" + request + ",version=*", meterRate})
		for t, times := range []string{"RequestQueueTimeMs", "TotalTimeMs", "LocalTimeMs"} {
			name, offset := requestMetrics+times+",request="+request, byte(6*t+2*r)
			all = append(all, source{22 + offset, name, "Max"}, source{23 + offset, name, "Mean"},
				source{43 + offset, name, "50thPercentile"}, source{44 + offset, name, "999thPercentile"})
		}
	}
	return all
}

func rateFor(interval time.Duration) string {
	switch {
	case interval <= time.Minute:
		return "OneMinuteRate"
	case interval <= 5*time.Minute:
		return "FiveMinuteRate"
	}
	return "FifteenMinuteRate"
}

// samplesOf reads one report from a table. The rates of a request's versions are added up; the Java
// reporter sends each, and Cruise Control then takes their average.
func samplesOf(table *mbean.Table, interval time.Duration) (all []sample) {
	for _, from := range sources {
		pattern, _ := mbean.ParsePattern(from.pattern) // the test of the types covers each
		attribute := from.attribute
		if attribute == meterRate {
			attribute = rateFor(interval)
		}
		// A request type without a bean has had no request, so its rate is 0.
		total, known := sample{kind: from.kind}, strings.HasSuffix(from.pattern, "version=*")
		for _, b := range table.Query(pattern) {
			value, isNumber := number(b.Value(attribute))
			// The Java reporter takes the topic from a scope in which dots separate the keys.
			s := sample{scope: ofTopic, kind: from.kind, topic: strings.ReplaceAll(mbean.Property(b.Name, "topic"), ".", "_"), value: value}
			if partition, err := strconv.ParseInt(mbean.Property(b.Name, "partition"), 10, 32); err == nil {
				s.scope, s.partition = ofPartition, int32(partition)
			}
			switch {
			case !isNumber:
			case s.topic != "":
				all = append(all, s)
			default:
				total.value, known = total.value+value, true
			}
		}
		if known {
			all = append(all, total)
		}
	}
	return all
}

func number(value any) (float64, bool) {
	switch value := value.(type) {
	case int32:
		return float64(value), true
	case int64:
		return float64(value), true
	case float64:
		return value, true
	}
	return 0, false
}

// key keeps the samples of a topic in one partition, and likewise those of a broker.
func (s sample) key(broker int32) []byte {
	if s.scope == ofTopic {
		return []byte(s.topic)
	}
	return strconv.AppendInt(nil, int64(broker), 10)
}

func (s sample) encode(broker int32, at time.Time) []byte {
	const version = 0
	b := append(make([]byte, 0, 31+len(s.topic)), s.scope, version, s.kind)
	b = binary.BigEndian.AppendUint64(b, uint64(at.UnixMilli()))
	b = binary.BigEndian.AppendUint32(b, uint32(broker))
	if s.scope != ofBroker {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s.topic))), s.topic...)
	}
	if s.scope == ofPartition {
		b = binary.BigEndian.AppendUint32(b, uint32(s.partition))
	}
	return binary.BigEndian.AppendUint64(b, math.Float64bits(s.value))
}
