package logreport

import (
	"encoding/hex"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

func TestTheFieldsCrossTheWireInFlexibleVersionsOnly(t *testing.T) {
	p := topicref.TopicPartition{Topic: "orders", Partition: 3}
	log := Log{Doubt: Suspect, End: 9, HighWatermark: 7, Committed: 12, Epochs: []Epoch{{5, 8}, {2, 0}}, SameBoot: true}
	for version := int16(3); version <= 7; version++ {
		req, resp := &kmsg.LeaderAndISRRequest{Version: version}, &kmsg.LeaderAndISRResponse{Version: version}
		Ask(req, []topicref.TopicPartition{p})
		Attach(resp, []Report{{p, log}})
		gotReq, gotResp := &kmsg.LeaderAndISRRequest{Version: version}, &kmsg.LeaderAndISRResponse{Version: version}
		require.NoError(t, gotReq.ReadFrom(req.AppendTo(nil)))
		require.NoError(t, gotResp.ReadFrom(resp.AppendTo(nil)))
		compared, asked := Asked(gotReq)
		assert.Equal(t, version >= 4, asked)
		assert.Equal(t, version >= 4, compared[p])
		if version >= 4 {
			assert.Equal(t, map[topicref.TopicPartition]Log{p: log}, Attached(gotResp))
		} else {
			assert.Nil(t, Attached(gotResp))
		}
	}
}

func TestTheFormatPage(t *testing.T) {
	text, err := os.ReadFile("../FORMAT.md")
	require.NoError(t, err)
	assert.True(t, strings.Contains(string(text), fmt.Sprintf("`%#x` (%[1]d)", tag)), "the tag is missing")
	_, section, _ := strings.Cut(string(text), "\n## Log reports\n")
	for _, of := range []reflect.Type{reflect.TypeFor[topicref.TopicPartition](), reflect.TypeFor[Log](), reflect.TypeFor[Epoch]()} {
		for _, f := range reflect.VisibleFields(of) {
			assert.Contains(t, section, "`"+f.Name+"`")
		}
	}

	example := regexp.MustCompile("```logreport\n>(.*)\n<(.*)\n").FindStringSubmatch(strings.ReplaceAll(section, " ", ""))
	require.NotNil(t, example)
	p := topicref.TopicPartition{Topic: "orders", Partition: 3}
	log := Log{Doubt: Suspect, End: 9, HighWatermark: 7, Committed: 12, Epochs: []Epoch{{5, 8}, {2, 0}}}
	req, resp := &kmsg.LeaderAndISRRequest{}, &kmsg.LeaderAndISRResponse{}
	Ask(req, []topicref.TopicPartition{p})
	Attach(resp, []Report{{p, log}})
	require.Equal(t, example[1], hex.EncodeToString(readerOf(&req.UnknownTags, tag).Src))
	require.Equal(t, example[2], hex.EncodeToString(readerOf(&resp.UnknownTags, tag).Src))
	compared, _ := Asked(req)
	assert.Equal(t, map[topicref.TopicPartition]bool{p: true}, compared)
	assert.Equal(t, map[topicref.TopicPartition]Log{p: log}, Attached(resp))
}

func TestAMalformedFieldCountsAsAbsent(t *testing.T) {
	resp := &kmsg.LeaderAndISRResponse{}
	Attach(resp, []Report{{topicref.TopicPartition{Topic: "orders", Partition: 3}, Log{Epochs: []Epoch{{5, 8}}}}})
	whole := readerOf(&resp.UnknownTags, tag).Src
	for n := range whole {
		resp.UnknownTags.Set(tag, whole[:n])
		assert.Nil(t, Attached(resp), "%d bytes", n)
	}
	req := &kmsg.LeaderAndISRRequest{}
	req.UnknownTags.Set(tag, []byte{0x7f, 0xff, 0xff, 0xff, 0})
	_, asked := Asked(req)
	assert.False(t, asked)
}
