package cluster

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// failureRecorder records a failure instead of failing the test.
type failureRecorder struct {
	testing.TB
	failure string
}

func (r *failureRecorder) Errorf(format string, args ...any) {
	r.failure += fmt.Sprintf(format, args...)
}
func (r *failureRecorder) FailNow() { runtime.Goexit() }

func TestEventuallyWaitsForEachKindOfCheckUntilItsTimeout(t *testing.T) {
	for saw, wait := range map[string]func(t testing.TB, ready func() bool){
		"false": func(t testing.TB, ready func() bool) { Eventually(t, time.Minute, ready, "broker %d", 1) },
		"an error": func(t testing.TB, ready func() bool) {
			Eventually(t, time.Minute, func() error { return map[bool]error{false: errors.New("an error")}[ready()] }, "broker %d", 1)
		},
		"a text": func(t testing.TB, ready func() bool) {
			Eventually(t, time.Minute, func() string { return map[bool]string{false: "a text"}[ready()] }, "broker %d", 1)
		},
		"an assertion": func(t testing.TB, ready func() bool) {
			Eventually(t, time.Minute, func(c *assert.CollectT) { require.True(c, ready(), "an assertion") }, "broker %d", 1)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			failureIfReadyAfter := func(d time.Duration) string {
				r, began, done := &failureRecorder{TB: t}, time.Now(), make(chan struct{})
				go func() {
					defer close(done)
					wait(r, func() bool { return time.Since(began) > d })
				}()
				<-done
				return r.failure
			}
			assert.Empty(t, failureIfReadyAfter(59*time.Second), saw)
			failure := failureIfReadyAfter(61 * time.Second)
			assert.Contains(t, failure, saw)
			assert.Contains(t, failure, "broker 1")
		})
	}
}
