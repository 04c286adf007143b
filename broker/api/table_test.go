package api

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/wire"
)

func TestEveryAPIOfTheTableIsWhole(t *testing.T) {
	for _, api := range apis.Table {
		t.Run(api.Name, func(t *testing.T) {
			for _, missing := range missingFrom(t, api) {
				t.Error(missing)
			}
		})
	}
	for key := range handlers {
		assert.NotNil(t, apis.Lookup(key), "%s has a handler and no row in apis.Table", kmsg.NameForKey(key))
	}
}

func TestAMadeUpAPIIsToldWhatItLacks(t *testing.T) {
	madeUp := apis.API{Key: kmsg.DescribeQuorum.Int16(), Name: "DescribeQuorum"}
	assert.Equal(t, []string{"DescribeQuorum has no handler: add one to handlers"}, missingFrom(t, madeUp))

	api := *apis.Lookup(kmsg.AlterShareGroupOffsets.Int16())
	careful := handlers[api.Key]
	t.Cleanup(func() { handlers[api.Key] = careful })
	handlers[api.Key] = handle(func(_ *Dispatcher, c *call, req *kmsg.AlterShareGroupOffsetsRequest) {
		resp := kmsg.NewPtrAlterShareGroupOffsetsResponse()
		for range req.Topics {
			resp.Topics = append(resp.Topics, kmsg.AlterShareGroupOffsetsResponseTopic{Topic: req.GroupID})
		}
		c.Request.Reply(wire.Encode(c.header, resp))
	})
	missing := strings.Join(missingFrom(t, api), "\n")
	for _, want := range []string{"is not authorized", "does not authorize its topics", "is not counted", "is not logged", "is not bounded"} {
		assert.Contains(t, missing, "AlterShareGroupOffsets v0 "+want)
	}
}

// missingFrom sends requests of every version of an API, and says what its handler lacks.
func missingFrom(t *testing.T, api apis.API) (missing []string) {
	if handlers[api.Key] == nil {
		return []string{api.Name + " has no handler: add one to handlers"}
	}
	w := newFullWorld(t)
	w.t = t
	for _, check := range []func(*world, kmsg.Request) string{missingAuthorization, missingTopicAuthorization, missingCount, missingLogLine} {
		for _, version := range api.Versions() {
			if what := check(w, sampleRequest(api.Key, version)); what != "" {
				missing = append(missing, fmt.Sprintf("%s v%d %s", api.Name, version, what))
			}
		}
	}
	if api.Sender == apis.Broker { // a client with ClusterAction is trusted
		w.d.deps.Authorizer = denyAll{}
	}
	for _, version := range slices.Compact([]int16{api.Min, api.MaxWith(apis.All)}) {
		requests := largeRequests(api.Key, version)
		for _, shape := range slices.Sorted(maps.Keys(requests)) {
			if shape == storesGroupPerPartition[kmsg.Key(api.Key)] {
				continue
			}
			if what := missingBound(w, requests[shape]); what != "" {
				missing = append(missing, fmt.Sprintf("%s v%d %s (%s)", api.Name, version, what, shape))
			}
		}
	}
	w.d.deps.Authorizer = nil
	sendOddRequests(w, api)
	return missing
}

// allowedTypes is an authorizer that decides by the resource type, and counts its denials.
type allowedTypes struct {
	arbitraryAuthorizer
	types   []kmsg.ACLResourceType
	denials *atomic.Int64
}

func (allowedTypes) Generation() uint64 { return 0 }

func (allowedTypes) Policy() acl.Policy { return acl.Policy{} }

func (a allowedTypes) Allows(s acl.Subject, op kmsg.ACLOperation, resource kmsg.ACLResourceType, _ string) bool {
	return a.AllowsAny(s, op, resource)
}

func (a allowedTypes) AllowsAny(_ acl.Subject, _ kmsg.ACLOperation, resource kmsg.ACLResourceType) bool {
	allowed := slices.Contains(a.types, resource)
	if !allowed {
		a.denials.Add(1)
	}
	return allowed
}

// isDenied sends a request with ACLs for only some resource types. It reports whether the client gets
// an authorization error.
func (w *world) isDenied(req kmsg.Request, allowed ...kmsg.ACLResourceType) (denied bool) {
	authorizer := allowedTypes{types: allowed, denials: new(atomic.Int64)}
	w.d.deps.Authorizer = authorizer
	o := w.handle("PLAINTEXT", frame(req))
	if o.response != nil {
		eachErrorCode(reflect.ValueOf(decodeResponse(w.t, req.Key(), req.GetVersion(), o.response)).Elem(), func(code int16) {
			denied = denied || code != 0 && strings.HasSuffix(kerr.TypedErrorForCode(code).Message, "AUTHORIZATION_FAILED")
		})
	}
	if _, omits := omitsWhatIsDenied[kmsg.Key(req.Key())]; omits {
		return authorizer.denials.Load() > 0
	}
	return denied || errors.Is(o.closed, kerr.ClusterAuthorizationFailed)
}

// omitsWhatIsDenied has the APIs whose response, as in Kafka, need not have an authorization error.
var omitsWhatIsDenied = map[kmsg.Key]string{
	kmsg.ListGroups:      "it lists only the allowed groups",
	kmsg.DescribeLogDirs: "before version 3 it has no error code, and lists nothing",
	kmsg.OffsetDelete:    "the error about a group without offsets hides those of its topics",
}

// needsNoACL has the APIs that every client may use, as in Kafka.
var needsNoACL = map[kmsg.Key]string{
	kmsg.ApiVersions:             "it precedes authentication",
	kmsg.SASLHandshake:           "it is authentication",
	kmsg.SASLAuthenticate:        "it is authentication",
	kmsg.DescribeCluster:         "Metadata tells every client the same",
	kmsg.CreateDelegationToken:   "a client needs no ACL for its own token; see the script tokens",
	kmsg.RenewDelegationToken:    "the token names its renewers",
	kmsg.ExpireDelegationToken:   "the token names its renewers",
	kmsg.DescribeDelegationToken: "it lists a client's own tokens, and those that ACLs allow; see the script tokens",
	kmsg.ListTransactions:        "it lists only the allowed transactional ids; see the script enforced",
}

func missingAuthorization(w *world, req kmsg.Request) string {
	if needsNoACL[kmsg.Key(req.Key())] != "" || w.isDenied(req) {
		return ""
	}
	return "is not authorized: a client without ACLs gets no authorization error. Call Dispatcher.may, or add it to needsNoACL"
}

// missingTopicAuthorization checks that the ACLs of a group or a transaction do not open its topics.
func missingTopicAuthorization(w *world, req kmsg.Request) string {
	namesTopics := false
	eachValue(reflect.ValueOf(req).Elem(), "", func(path string, _ reflect.Value) {
		namesTopics = namesTopics || strings.HasSuffix(path, "Topics") || strings.HasSuffix(path, "TopicNames")
	})
	if fetch, ok := req.(*kmsg.ShareFetchRequest); ok { // a session cannot be opened with acknowledgements
		fetch.Topics[0].Partitions[0].AcknowledgementBatches = nil
	}
	if ack, ok := req.(*kmsg.ShareAcknowledgeRequest); ok {
		w.d.deps.Authorizer = nil
		w.request(&kmsg.ShareFetchRequest{Version: 1, GroupID: ack.GroupID, MemberID: ack.MemberID})
		ack.ShareSessionEpoch = 1
	}
	if !namesTopics || w.isDenied(req, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId) {
		return ""
	}
	return "does not authorize its topics: call Dispatcher.mayTopic for each"
}

// countedRequests is a Meter that passes on each request's key and version.
type countedRequests chan [2]int16

func (c countedRequests) Answered(key, version int16, _ time.Duration) { c <- [2]int16{key, version} }

func (countedRequests) Fetched(bool, time.Duration) {}

func missingCount(w *world, req kmsg.Request) string {
	counted := make(countedRequests, 10)
	w.d.deps.Authorizer = nil
	w.d.deps.Meter = counted
	defer func() { w.d.deps.Meter = nil }()
	w.handle("PLAINTEXT", frame(req))
	if len(counted) == 1 && <-counted == [2]int16{req.Key(), req.GetVersion()} {
		return ""
	}
	return "is not counted once in the request metrics: respond with call.respond"
}

func missingLogLine(w *world, req kmsg.Request) string {
	logger, lines := test.NewNullLogger()
	logger.SetLevel(logrus.DebugLevel)
	w.d.requests = logrus.NewEntry(logger)
	defer logger.SetLevel(logrus.InfoLevel)
	w.handle("PLAINTEXT", frame(req))
	if len(lines.AllEntries()) != 1 {
		return "is not logged once in the request log: respond with call.respond"
	}
	_, hasGroup := reflect.TypeOf(req).Elem().FieldByName("GroupID")
	if hasGroup && !strings.Contains(lines.LastEntry().Message, `"groupId":"one"`) {
		return "is not logged with its group"
	}
	return ""
}

// storesGroupPerPartition has the requests that write a record for each existing partition that they
// name. Kafka's format has the group's name in each. A heartbeat's records are written after its
// response, so their memory would be counted for the next request.
var storesGroupPerPartition = map[kmsg.Key]string{
	kmsg.OffsetCommit:           "distinct .Topics[].Partitions, .Group long",
	kmsg.TxnOffsetCommit:        "distinct .Topics[].Partitions, .Group long",
	kmsg.AlterShareGroupOffsets: "distinct .Topics[].Partitions, .GroupID long",
	kmsg.ShareGroupHeartbeat:    "equal .SubscribedTopicNames, .GroupID long",
}

// missingBound checks that a request's memory grows with its size, and not with a product of sizes.
func missingBound(w *world, req kmsg.Request) string {
	const perEntry, perByte = 8 << 10, 64
	request := frame(req)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	w.handle("PLAINTEXT", request)
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > uint64(largeRequestEntries*perEntry+len(request)*perByte) {
		return fmt.Sprintf("is not bounded: a request of %d KiB allocates %d KiB. Copy no name for each entry, and see repeatsTooOften",
			len(request)>>10, took>>10)
	}
	return ""
}

// sendOddRequests requires that extreme values cause no panic, and no response that cannot be decoded.
func sendOddRequests(w *world, api apis.API) {
	const perAPI = 200
	rnd := rand.New(rand.NewPCG(1, uint64(api.Key)))
	versions := api.Versions()
	type sent struct {
		version int16
		done    <-chan outcome
	}
	var all []sent
	for i := range perAPI {
		version := versions[i%len(versions)]
		if ack := kmsg.ShareAcknowledge.Int16(); api.Key == ack || api.Key == kmsg.ShareFetch.Int16() {
			w.lockRecords()
		}
		all = append(all, sent{version, w.start("PLAINTEXT", frame(oddRequest(rnd, api.Key, version)))})
	}
	w.d.Disconnected(w.conns["PLAINTEXT"])
	w.d.Close()
	for _, s := range all {
		select {
		case o := <-s.done:
			if o.response != nil {
				decodeResponse(w.t, api.Key, s.version, o.response)
			}
		default: // it waits for a timeout that it chose itself
		}
	}
}

// lockRecords opens a new share session, in which epoch 1 can acknowledge records.
func (w *world) lockRecords() {
	resp := w.request(&kmsg.ShareFetchRequest{
		Version: 2, GroupID: new(sampleName), MemberID: new(sampleName), MaxBytes: 1 << 20, MaxRecords: 3, BatchSize: 3,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: [16]byte{1}, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	})
	require.Zero(w.t, resp.(*kmsg.ShareFetchResponse).ErrorCode)
}
