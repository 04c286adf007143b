package wire

import (
	"encoding/binary"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
)

var tooLongText = strings.Repeat("x", maxStringBytes+1)

// asReceived returns what a client decodes of a response, or nil if the response has no encoding.
func asReceived(t *testing.T, version int16, resp kmsg.Response) kmsg.Response {
	t.Helper()
	h := Header{Key: resp.Key(), Version: version}
	frame := AppendResponse(nil, h, resp)
	if frame == nil {
		return nil
	}
	require.EqualValues(t, len(frame)-4, binary.BigEndian.Uint32(frame))
	got := kmsg.ResponseForKey(resp.Key())
	got.SetVersion(version)
	require.NoError(t, got.ReadFrom(frame[len(appendResponseHeader(nil, h, resp.IsFlexible())):]))
	return got
}

func TestALongConfigFailsOnlyItsResourceInEveryVersion(t *testing.T) {
	resource := func(name, value string) kmsg.DescribeConfigsResponseResource {
		synonyms := []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{{Name: "list", Value: new(value + "!")}}
		return kmsg.DescribeConfigsResponseResource{ResourceName: name, Configs: []kmsg.DescribeConfigsResponseResourceConfig{
			{Name: "list", Value: &value, ConfigSynonyms: synonyms},
		}}
	}
	resources := func() []kmsg.DescribeConfigsResponseResource {
		return []kmsg.DescribeConfigsResponseResource{resource("wide", tooLongText), resource("fits", tooLongText[2:])}
	}
	sent := &kmsg.DescribeConfigsResponse{Resources: resources()}
	for version := range int16(5) {
		got := asReceived(t, version, sent).(*kmsg.DescribeConfigsResponse).Resources
		assert.Equal(t, "wide", got[0].ResourceName)
		assert.Equal(t, kerr.UnknownServerError.Code, got[0].ErrorCode)
		assert.Contains(t, *got[0].ErrorMessage, "a string of 32769 bytes")
		assert.Empty(t, got[0].Configs)
		assert.Zero(t, got[1].ErrorCode)
		assert.Equal(t, tooLongText[2:], *got[1].Configs[0].Value)
	}
	assert.True(t, reflect.DeepEqual(resources(), sent.Resources), "the handler's response is unchanged")
}

func TestALongErrorMessageKeepsItsEndsAndItsCode(t *testing.T) {
	for _, padding := range []string{"", "a", "aa"} {
		message := "Topic " + padding + strings.Repeat("€", maxStringBytes) + " is illegal"
		for _, version := range []int16{2, 7} {
			sent := &kmsg.CreateTopicsResponse{Topics: []kmsg.CreateTopicsResponseTopic{{Topic: "t", ErrorCode: 17, ErrorMessage: &message}}}
			got := asReceived(t, version, sent).(*kmsg.CreateTopicsResponse).Topics[0]
			assert.EqualValues(t, 17, got.ErrorCode)
			assert.Regexp(t, `^Topic a*€+\[\d+ bytes left out\]€+ is illegal$`, *got.ErrorMessage)
			assert.True(t, utf8.ValidString(*got.ErrorMessage))
		}
	}
}

func TestAResponseWithoutAFieldForTheErrorHasNoEncoding(t *testing.T) {
	resp := &kmsg.MetadataResponse{ClusterID: &tooLongText}
	assert.Empty(t, Encode(Header{Key: resp.Key(), Version: 2}, resp).Parts)
}

// eachString gives every list in v one element, and visits the strings.
func eachString(v reflect.Value, visit func(reflect.Value)) {
	switch v.Kind() {
	case reflect.String:
		visit(v)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		eachString(v.Elem(), visit)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		eachString(v.Index(0), visit)
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() {
				eachString(field, visit)
			}
		}
	}
}

func TestNoLongStringIsSentOrGivesAnInvalidFrame(t *testing.T) {
	for _, api := range apis.Table {
		resp := kmsg.ResponseForKey(int16(api.Key))
		var fields []reflect.Value
		eachString(reflect.ValueOf(resp).Elem(), func(v reflect.Value) { fields = append(fields, v) })
		for _, field := range fields {
			field.SetString(tooLongText)
			for version := range resp.MaxVersion() + 1 {
				asReceived(t, version, resp)
				assert.Less(t, len(AppendResponse(nil, Header{Key: resp.Key(), Version: version}, resp)), maxStringBytes)
			}
			field.SetString("")
		}
	}
}
