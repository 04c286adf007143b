package zkstate

import (
	"context"
	"errors"
	"time"

	"barnabas/internal/base/wait"
)

// sessionRetryPause is the pause before RetryOnSessionLoss tries again.
const sessionRetryPause = 50 * time.Millisecond

// RetryOnSessionLoss calls op, and retries it after ErrSessionExpired or ErrConnectionLoss, which
// are common on a slow machine that has just booted. An Apache Kafka broker exits in that case. It
// is for startup steps that are idempotent and not bound to a session: reads, creating required
// paths, and the first registration. The argument what describes the step for the log.
func (c *Client) RetryOnSessionLoss(ctx context.Context, what string, op func() error) error {
	for {
		err := op()
		if !errors.Is(err, ErrSessionExpired) && !errors.Is(err, ErrConnectionLoss) {
			return err
		}
		c.log.WithError(err).Warnf("Lost the ZooKeeper connection or session while %s; retrying", what)
		if !wait.For(ctx, sessionRetryPause) {
			return err
		}
	}
}
