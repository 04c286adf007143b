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
	allAPIs    = apis.Served(apis.All)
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

func TestWhatTheFeaturesAdd(t *testing.T) {
	var share []string
	consumer := map[int16]int16{}
	for _, api := range apis.Table {
		if api.Needs == apis.ShareGroups {
			share = append(share, fmt.Sprintf("%d:%d-%d", api.Key, api.Min, api.MaxWith(apis.ShareGroups)))
			assert.GreaterOrEqual(t, api.Min, api.FirstFlexible(), api.Name)
		}
		if api.Later.Needs == apis.ConsumerProtocol {
			consumer[api.Key] = api.Later.Max
		}
	}
	assert.Equal(t, []string{"76:1-1", "77:1-1", "78:1-2", "79:1-2", "85:0-1", "90:0-1", "91:0-0", "92:0-0"}, share)
	assert.Equal(t, map[int16]int16{8: 10, 9: 10, 15: 6, 68: 1, 69: 1}, consumer)
}

func TestOnlyADecoderWithAFeatureDecodesWhatItAdds(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	decode := func(frame []byte) (Header, kmsg.Request, error) {
		h, body, err := everything.parseHeader(frame, nil)
		if err != nil {
			return h, nil, err
		}
		req, err := everything.DecodeRequest(h, body)
		return h, req, err
	}
	for _, api := range apis.Table {
		for _, version := range api.Versions() {
			sent := randomRequest(rnd, api.Key, version)
			frame := kmsg.NewRequestFormatter(kmsg.FormatterClientID("c")).AppendRequest(nil, sent, 1)[4:]
			_, _, err := ParseHeader(frame)
			added := !api.Serves(apis.Default, version)
			require.Equal(t, added, err != nil, api.Name)
			if !added {
				continue
			}
			h, got, err := decode(frame)
			require.NoError(t, err, api.Name)
			require.Equal(t, sent.AppendTo(nil), got.AppendTo(nil), api.Name)
			require.Equal(t, "c", *h.ClientID)
			_, _, err = decode(frame[:8+rnd.IntN(len(frame)-8)])
			require.ErrorIs(t, err, ErrMalformed, api.Name)
		}
	}
}
