package watchdog

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheLastCompleteMessageCounts(t *testing.T) {
	const first, second = `{"settings":{"zookeeper.connect":"a:1"},"session":7,"password":"AQI="}` + "\n", `{"settings":{"zookeeper.connect":"a:1"},"session":-8,"password":"Aw=="}` + "\n"
	for _, c := range []struct {
		name, input string
		session     int64
	}{
		{"nothing", "", 0},
		{"one session", first, 7},
		{"two sessions", first + second, -8},
		{"a truncated line", first + second[:20], 7},
		{"a line without a newline", first + strings.TrimSuffix(second, "\n"), 7},
	} {
		t.Run(c.name, func(t *testing.T) {
			last, err := readLast(strings.NewReader(c.input))
			require.NoError(t, err)
			require.Equal(t, c.session, last.Session)
		})
	}
	_, err := readLast(strings.NewReader("nonsense\n"))
	require.Error(t, err)
	require.NoError(t, message{}.closeSession(), "without a session there is nothing to close")
}
