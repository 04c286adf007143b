package wire

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/apis"
)

// everything decodes all of allAPIs, which has each API with all its versions.
var (
	everything = Decoder{apis.All}
	allAPIs    = viewOf(apis.Served(apis.All))
)

func missingLayouts(table []apis.API) (missing []string) {
	for _, api := range table {
		if parsedLayouts[api.Key] == nil {
			missing = append(missing, api.Name+" has no entry in layouts, which bounds what decoding allocates")
		}
	}
	return missing
}

func TestEveryAPIHasALayout(t *testing.T) {
	assert.Empty(t, missingLayouts(apis.Table))
	assert.Equal(t, []string{"MadeUp has no entry in layouts, which bounds what decoding allocates"},
		missingLayouts([]apis.API{{Key: kmsg.DescribeQuorum.Int16(), Name: "MadeUp"}}))
}

func TestTheReleasedViewsKeepTheirValues(t *testing.T) {
	var share []string
	for _, api := range ShareAPIs {
		share = append(share, fmt.Sprintf("%d:%d-%d", api.Key, api.Min, api.Max))
		_, listed := Lookup(api.Key)
		assert.False(t, listed, api.Name)
		assert.True(t, api.Flexible(api.Min), api.Name)
	}
	assert.Equal(t, []string{"76:1-1", "77:1-1", "78:1-2", "79:1-2", "85:0-1", "90:0-1", "91:0-0", "92:0-0"}, share)

	added := map[int16]int16{}
	for key := range int16(kmsg.MaxKey) {
		if version, ok := ConsumerProtocolVersion(key); ok {
			added[key] = version
		}
	}
	assert.Equal(t, map[int16]int16{8: 10, 9: 10, 15: 6, 68: 1, 69: 1}, added)
}

func TestTheReleasedFunctionsDecodeWhatAFeatureAdds(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	for _, api := range apis.Table {
		for _, version := range api.Versions() {
			sent := randomRequest(rnd, api.Key, version)
			frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, sent, 1)[4:]
			h, _, err := ParseHeader(frame)
			added := !api.Serves(apis.Default, version)
			require.Equal(t, added, err != nil, api.Name)
			require.Equal(t, added, IsShare(h) || IsConsumerProtocol(h), api.Name)
			if !added {
				continue
			}
			got, err := DecodeConsumerProtocol(&h, frame)
			require.NoError(t, err, api.Name)
			require.Equal(t, sent.AppendTo(nil), got.AppendTo(nil), api.Name)
			require.Equal(t, "c", *h.ClientID)
			_, err = DecodeConsumerProtocol(&h, frame[:8+rnd.IntN(len(frame)-8)])
			require.ErrorIs(t, err, ErrMalformed, api.Name)
		}
	}
}
