package site

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
)

func TestARowChangesWhenABrokerStops(t *testing.T) {
	f := consoletest.NewFake()
	s := consoletest.Serve(t, f, nil)
	w := s.Watch("/brokers")
	defer w.Close()
	w.Until("event: seen")
	silent := consoletest.ThreeBrokers()
	silent.Silent[3] = errors.New("connection refused")
	delete(silent.Views, 3)
	f.Set(silent, nil)
	w.Until("event: region")
	assert.Contains(t, w.Until("data:"), "does not respond")
}

func TestAFailureIsReportedAndTheStreamContinues(t *testing.T) {
	f := consoletest.NewFake()
	s := consoletest.Serve(t, f, nil)
	w := s.Watch("/")
	defer w.Close()
	w.Until("event: seen")
	f.Set(nil, errors.New("unable to dial"))
	w.Until("event: fault")
	w.Until("unable to dial")
	f.Set(consoletest.ThreeBrokers(), nil)
	w.Until("event: seen")
}

func TestOneLoopServesAllWatchersOfAViewAndEndsWithTheLast(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	one, two := s.Watch("/topics"), s.Watch("/topics")
	one.Until("event: seen")
	two.Until("event: region")
	s.Console.Views.Mu.Lock()
	assert.Len(t, s.Console.Views.ByKey, 1)
	s.Console.Views.Mu.Unlock()
	one.Close()
	two.Close()
	assert.Eventually(t, func() bool {
		s.Console.Views.Mu.Lock()
		defer s.Console.Views.Mu.Unlock()
		return len(s.Console.Views.ByKey) == 0 && s.Console.Views.Watchers == 0
	}, time.Minute, 10*time.Millisecond)
}

func TestWatchersBeyondTheLimitAreRefused(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	s.Console.Views.Mu.Lock()
	s.Console.Views.Watchers = core.MaxWatchers
	s.Console.Views.Mu.Unlock()
	a := s.Get("/events?view=/")
	assert.Equal(t, http.StatusServiceUnavailable, a.Code)
	assert.NotEmpty(t, a.Header.Get("Retry-After"))
	assert.Equal(t, http.StatusNotFound, s.Get("/events?view=/topic/messages?name=orders").Code, "what stands still cannot be watched")
	assert.Equal(t, http.StatusNotFound, s.Get("/events?view=/nope").Code)
}

func TestConcurrentRequestsShareOneSnapshot(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	var one core.Shared[int]
	reads, proceed := make(chan struct{}, 10), make(chan struct{})
	load := func(context.Context) (int, error) {
		reads <- struct{}{}
		<-proceed
		return 7, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	codes := make(chan int, 10)
	for range 10 {
		go func() {
			n, _ := one.Get(ctx, s.Console, time.Minute, load)
			codes <- n
		}()
	}
	<-reads
	close(proceed)
	for range 10 {
		assert.Equal(t, 7, <-codes)
	}
	assert.Empty(t, reads)
	one.Forget()
	_, err := one.Get(ctx, s.Console, time.Minute, load)
	require.NoError(t, err)
	assert.Len(t, reads, 1)
}
