package damagelist

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzDamageList(f *testing.F) {
	f.Add((&List{Ranges: []Range{{Damage: Damage{From: 1, To: 2}}}, Accepted: []Span{{3, 4}}, Stale: true}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if d, err := Parse(data); err == nil {
			again, err := Parse(d.Encode())
			require.NoError(t, err)
			require.Equal(t, d.Encode(), again.Encode())
		}
	})
}
