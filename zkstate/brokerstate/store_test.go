package brokerstate

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheFieldsOfAnotherVersionAreUnknown(t *testing.T) {
	assert.Equal(t, new("a"), decodeRack([]byte(`{"version":1,"rack":"a"}`)))
	assert.Nil(t, decodeRack([]byte(`{"version":2,"rack":"a"}`)))
	assert.EqualValues(t, 7, decodeSince([]byte(`{"version":1,"since":7}`)))
	assert.Zero(t, decodeSince([]byte(`{"version":2,"since":7}`)))
}

func TestOnlyALaterVersionIsKeptFromOverwriting(t *testing.T) {
	assert.True(t, isOfLaterRelease([]byte(`{"version":2,"rack":["a"]}`)))
	assert.False(t, isOfLaterRelease([]byte(`{"version":1,"rack":"a"}`)))
	assert.False(t, isOfLaterRelease([]byte(`{`)))
}
