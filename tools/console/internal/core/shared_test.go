package core

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestASlowWatcherIsDropped(t *testing.T) {
	c := &Console{}
	slow := make(chan message, 1)
	v := &view{latest: map[string]message{}, watchers: map[chan message]bool{slow: true}}
	c.broadcast(v, "verdict", message{"region", "one"})
	c.broadcast(v, "verdict", message{"region", "two"})
	assert.Empty(t, v.watchers)
	assert.Equal(t, "one", (<-slow).data)
	_, open := <-slow
	assert.False(t, open, "so that he comes back, and is told how things are")
	assert.Equal(t, "two", v.latest["verdict"].data)
}

func TestAFailureIsNotKeptForLong(t *testing.T) {
	slow := Shared[int]{took: time.Minute, err: errors.New("unable to dial")}
	assert.Equal(t, time.Second, slow.validFor(time.Second, false))
	slow.err = nil
	assert.Equal(t, maxReuse, slow.validFor(time.Second, false))
}
