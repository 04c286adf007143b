package netserver

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyTheRequestsSoonAfterASlowOneAreExpectedToBeSlow(t *testing.T) {
	var s slowness
	var expected []int
	for request := range 24 {
		if s.expected() {
			expected = append(expected, request)
		}
		if request == 3 || request == 5 || request == 15 {
			s.record(5 * time.Millisecond)
		} else {
			s.record(50 * time.Microsecond)
		}
	}
	require.Equal(t, []int{4, 5, 6, 7, 8, 9, 16, 17, 18, 19}, expected)
}
