package console

import (
	"context"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAReadingFromBeforeAChangeIsNotReused(t *testing.T) {
	c := serve(t, newFake(), nil).console
	var value shared[int32]
	var readings atomic.Int32
	began, release := make(chan struct{}), make(chan struct{})
	load := func(context.Context) (int32, error) {
		n := readings.Add(1)
		if n == 1 {
			close(began)
			<-release
		}
		return n, nil
	}
	go func() { _, _ = value.get(t.Context(), c, time.Hour, load) }()
	<-began
	value.forget()
	close(release)
	got, err := value.get(t.Context(), c, time.Hour, load)
	require.NoError(t, err)
	assert.EqualValues(t, 2, got)
}

func TestCreatingATopicWaitsForTheBrokers(t *testing.T) {
	f := newFake()
	serve(t, f, nil).post("/do/create-topic", url.Values{"topic": {"fresh"}, "step": {"do"}})
	assert.Len(t, f.deeds(), 1)
	assert.GreaterOrEqual(t, f.looked, f.learnsAt)
}
