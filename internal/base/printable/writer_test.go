package printable

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAWriterShowsEscapeSequencesAsText(t *testing.T) {
	var out strings.Builder
	w := &Writer{To: &out}
	for _, b := range []byte("g\x1b[35m\tä\u009b\r\n") { // a write may end inside a character
		n, err := w.Write([]byte{b})
		require.NoError(t, err)
		assert.Equal(t, 1, n)
	}
	assert.Equal(t, "g␛[35m\tä\ufffd␍\n", out.String())
}
