package faults

import (
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/protocol/apis"
	"barnabas/internal/protocol/wire"
)

// fill gives each list of a request one entry, and sets its names and topic ids.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				fill(field)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.String:
		v.SetString("orders")
	case reflect.Int32:
		v.SetInt(7)
	case reflect.Array:
		v.Set(reflect.ValueOf([16]byte{1}))
	}
}

// missingErrors says in which versions of an API a fault's error does not reach the client.
func missingErrors(t *testing.T, api apis.API) (missing []string) {
	key := kmsg.Key(api.Key)
	for _, version := range api.Versions() {
		name := fmt.Sprint(api.Name, " v", version)
		sent, req := key.Request(), key.Request()
		fill(reflect.ValueOf(sent).Elem())
		sent.SetVersion(version)
		req.SetVersion(version)
		require.NoError(t, req.ReadFrom(sent.AppendTo(nil)), name)
		var topic topicFilter
		if slices.Contains(failByTopic, key) || slices.Contains(failWithTopic, key) {
			topic = topicFilter{"orders", [16]byte{1}}
			assert.False(t, topicFilter{name: "other"}.isIn(req), name)
		}
		assert.True(t, topic.isIn(req), name)

		amend, hasRest := splitOff(req, topic, 29)
		assert.Equal(t, key == kmsg.Metadata || key == kmsg.ShareFetch || key == kmsg.ShareAcknowledge, hasRest, name)
		built, resp := req.ResponseKind(), req.ResponseKind()
		if m, isMetadata := built.(*kmsg.MetadataResponse); isMetadata {
			m.Topics = []kmsg.MetadataResponseTopic{{Topic: new("orders")}}
		}
		amend(built)
		require.NoError(t, resp.ReadFrom(built.AppendTo(nil)), name)
		text := fmt.Sprintf("%+v", resp)
		if !strings.Contains(text, "ErrorCode:29") || strings.Contains(text, "Partition:0") {
			missing = append(missing, name+" cannot get an injected error: add the lists of its response to requestLists")
		}
		if topic.name != "" {
			assert.True(t, topic.isBelow(reflect.ValueOf(resp).Elem()), "%s: %s", name, text)
		}
	}
	return missing
}

func TestEveryVersionOfEveryAPIGetsItsError(t *testing.T) {
	for _, api := range apis.Table {
		_, err := NewSet(1).Add(Rule{API: api.Name, Error: "29"})
		if api.Sender != apis.Client {
			assert.Error(t, err, api.Name)
			continue
		}
		assert.NoError(t, err, api.Name)
		assert.Empty(t, missingErrors(t, api))
	}
}

func TestAMadeUpAPIIsToldThatItCannotFail(t *testing.T) {
	lists := requestLists["Groups"]
	t.Cleanup(func() { requestLists["Groups"] = lists })
	delete(requestLists, "Groups") // as if its list had a new name
	madeUp := apis.API{Key: kmsg.DeleteGroups.Int16(), Name: "MadeUp"}
	assert.Equal(t, []string{"MadeUp v0 cannot get an injected error: add the lists of its response to requestLists"}, missingErrors(t, madeUp))
}

// appender acknowledges each topic of a produce request.
type appender struct {
	wire.Handler
	topics []string
}

func (a *appender) Handle(r *wire.Request) {
	header, body, _ := wire.ParseHeader(r.Frame)
	req, _ := wire.DecodeRequest(header, body)
	resp := kmsg.NewPtrProduceResponse()
	for _, t := range req.(*kmsg.ProduceRequest).Topics {
		a.topics = append(a.topics, t.Topic)
		resp.Topics = append(resp.Topics, kmsg.ProduceResponseTopic{Topic: t.Topic, Partitions: make([]kmsg.ProduceResponseTopicPartition, 1)})
	}
	r.Reply(wire.Encode(header, resp))
}

func TestWhatAFaultDoesToAProduceRequestOfTwoTopics(t *testing.T) {
	for _, c := range []struct {
		rule Rule
		acks int16
		want string // the topics that were appended to, and the outcome
	}{
		{Rule{Topic: "a", Error: "19"}, 1, "[b] b=0 a=19"},
		{Rule{Error: "not_enough_replicas"}, 1, "[] a=19 b=19"},
		{Rule{Topic: "c", Error: "19"}, 1, "[a b] a=0 b=0"},
		{Rule{Broker: 2, Error: "19"}, 1, "[a b] a=0 b=0"},
		{Rule{Topic: "a", Error: "19"}, 0, "[b] closed"},
		{Rule{Topic: "b", LoseResponse: true}, 1, "[a b] closed"},
	} {
		next := new(appender)
		h := Handler{
			Handler: next, Faults: NewSet(2), Broker: 1, Spared: "INTERNAL", Cluster: metadata.NewCache(),
			Log: logrus.NewEntry(&logrus.Logger{Out: io.Discard}),
		}
		c.rule.API = "Produce"
		_, err := h.Faults.Add(c.rule)
		require.NoError(t, err)
		one := make([]kmsg.ProduceRequestTopicPartition, 1)
		req := &kmsg.ProduceRequest{Version: 9, Acks: c.acks, Topics: []kmsg.ProduceRequestTopic{{Topic: "a", Partitions: one}, {Topic: "b", Partitions: one}}}
		var got string
		done := func(response wire.Response, failure error) {
			if got = fmt.Sprint(next.topics); failure != nil {
				got += " closed"
				return
			}
			resp := &kmsg.ProduceResponse{Version: 9}
			require.NoError(t, readResponse(response, resp))
			for _, topic := range resp.Topics {
				got += fmt.Sprintf(" %s=%d", topic.Topic, topic.Partitions[0].ErrorCode)
			}
		}
		h.Handle(wire.NewRequest(new(wire.Conn), kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)[4:], time.Now(), outcome(done)))
		assert.Equal(t, c.want, got, "%+v", c.rule)
	}
}

func TestARuleThatCannotWorkIsRefused(t *testing.T) {
	for want, rule := range map[string]Rule{
		"unknown API":               {API: "Send", Delay: 1},
		"authenticated clients":     {API: "SaslHandshake", Delay: 1},
		"cannot be chosen by topic": {API: "Heartbeat", Topic: "orders", Delay: 1},
		"no broker 4":               {API: "Fetch", Broker: 4, Delay: 1},
		"cannot be negative":        {API: "Fetch", Count: -1, Delay: 1},
		"needs a delay":             {API: "Fetch"},
		"not both":                  {API: "Fetch", Error: "1", LoseResponse: true},
		"unknown error":             {API: "Fetch", Error: "0"},
	} {
		_, err := NewSet(3).Add(rule)
		assert.ErrorContains(t, err, want)
	}
}
