package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The pause between two checks is a twentieth of the time waited so far, within these limits. A
// short wait then ends promptly, and a long one leaves the CPU to the brokers.
const (
	minPause = 5 * time.Millisecond
	maxPause = 200 * time.Millisecond
)

// Check tests for a state. It passes if it returns true, nil or "", or if none of its assertions
// fails. An error or a string describes what it saw instead.
type Check interface {
	func() bool | func() error | func() string | func(*assert.CollectT)
}

// Eventually repeats a check until it passes. After the timeout it fails the test with the message
// and the last result. It is for states that brokers reach asynchronously, not for giving a wrong
// result another try.
//
// A check that returns its result runs on the caller's goroutine, so it may itself fail the test.
func Eventually[C Check](t testing.TB, timeout time.Duration, check C, msgAndArgs ...any) {
	t.Helper()
	var run func() (passed bool, saw any)
	switch check := any(check).(type) {
	case func() bool:
		run = func() (bool, any) { return check(), "false" }
	case func() error:
		run = func() (bool, any) { err := check(); return err == nil, err }
	case func() string:
		run = func() (bool, any) { saw := check(); return saw == "", saw }
	case func(*assert.CollectT):
		// Only testify can read a CollectT, and it polls at a fixed interval.
		require.EventuallyWithT(t, check, timeout, maxPause/2, msgAndArgs...)
		return
	}
	for began := time.Now(); ; time.Sleep(min(max(time.Since(began)/20, minPause), maxPause)) {
		passed, saw := run()
		if passed {
			return
		}
		if time.Since(began) > timeout {
			require.FailNow(t, fmt.Sprintf("the check still fails after %s: %v", timeout, saw), msgAndArgs...)
		}
	}
}
