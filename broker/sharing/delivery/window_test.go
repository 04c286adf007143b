package delivery

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIsolatingAnEmptyRangeAddsNoOffsets(t *testing.T) {
	w := window{start: 5}
	assert.Empty(t, slices.Collect(w.isolate(10, 9)))
	assert.EqualValues(t, 5, w.end())
}
