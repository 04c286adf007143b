package notify

import (
	"context"

	"barnabas/zkstate"
)

// Follow calls refresh at once, on each new connection, and whenever the znode at path or its list
// of children changes, until ctx ends. Each call of refresh must set the watch for the next.
func Follow(ctx context.Context, events <-chan zkstate.Event, path string, refresh func(context.Context)) {
	refresh(ctx)
	for {
		select {
		case <-ctx.Done():
			return
		case e, open := <-events:
			if !open {
				return
			}
			if e.Kind == zkstate.SessionStarted || e.Kind == zkstate.Connected || e.Path == path {
				refresh(ctx)
			}
		}
	}
}
