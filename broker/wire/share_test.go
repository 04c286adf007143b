package wire

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareRequestsDecodeToWhatWasEncoded(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	for _, api := range ShareAPIs {
		for version := api.Min; version <= api.Max; version++ {
			for range 50 {
				sent := randomRequest(rnd, api.Key, version)
				frame := kmsg.NewRequestFormatter().AppendRequest(nil, sent, 1)[4:]
				h, _, _ := ParseHeader(frame)
				require.True(t, IsShare(h))
				got, err := DecodeConsumerProtocol(&h, frame)
				require.NoError(t, err, api.Name)
				require.Equal(t, sent.AppendTo(nil), got.AppendTo(nil), api.Name)
				_, err = DecodeConsumerProtocol(&h, frame[:8+rnd.IntN(len(frame)-8)])
				require.ErrorIs(t, err, ErrMalformed, api.Name)
			}
		}
	}
}
