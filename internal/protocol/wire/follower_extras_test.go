package wire

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/cleanup"
)

func TestFollowerExtrasAreReadAsTheyWereWritten(t *testing.T) {
	purges := &cleanup.Purges{Below: 3, Epochs: make([]cleanup.EpochStart, 20)} // its size takes two bytes
	for _, x := range []FollowerExtras{{}, {LowAcks: true}, {ArrivedMs: 7}, {Purges: purges}, {true, 7, purges}} {
		tags := x.Tags()
		assert.Equal(t, x, FollowerExtrasIn(&tags))
	}
}
