package printable

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestHiddenCharactersAreReplaced(t *testing.T) {
	assert.Equal(t, "␛[31m␊␡\ufffd\ufffd\ufffd\ufffd", Line("\x1b[31m\n\x7f\u009b\u202e\u2066\u061c"))
	assert.Equal(t, "a\n␉b", Except("a\n\tb", "\n"))
	const ordinary = "größe שלום 注文 1\u202f000 👩\u200d💻"
	assert.Equal(t, ordinary, Line(ordinary))
}
