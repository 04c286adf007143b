package clients

import (
	"context"
	"time"
)

// throttle limits events to a rate per second. A negative rate is unlimited.
type throttle struct {
	began     time.Time
	perSecond int64
}

// wait returns when event n, counted from 0, is due. At a rate of 0 it never is.
func (p throttle) wait(ctx context.Context, n int64) error {
	const slack = 2 * time.Millisecond // shorter sleeps overshoot
	if p.perSecond < 0 {
		return ctx.Err()
	}
	if p.perSecond == 0 {
		<-ctx.Done()
		return ctx.Err()
	}
	due := p.began.Add(time.Duration(float64(n) / float64(p.perSecond) * float64(time.Second)))
	left := time.Until(due)
	if left < slack {
		return ctx.Err()
	}
	timer := time.NewTimer(left)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
