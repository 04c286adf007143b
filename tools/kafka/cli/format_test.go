package cli

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestARandomIdIsNeverTakenForAnOption(t *testing.T) {
	seen := map[string]bool{}
	for range 1000 {
		id := RandomUUID()
		assert.Len(t, id, 22)
		assert.NotEqual(t, byte('-'), id[0])
		assert.False(t, seen[id])
		seen[id] = true
	}
}
