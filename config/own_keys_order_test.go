package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// The lookup is a binary search, so a key in the wrong place is unknown, or hides another.
func TestEveryOwnKeyIsFound(t *testing.T) {
	for _, k := range ownKeys {
		assert.NotNil(t, LookupBroker(k.Name), k.Name)
	}
}
