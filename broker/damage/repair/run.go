package repair

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
)

// Ask sends a request to a broker at the highest version that both know, up to the request's own.
type Ask func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)

// Run repairs until ctx ends. Each log directory has its own Repairer and connections, because a
// failing disk takes seconds for each bad block.
func Run(ctx context.Context, cfg Config, connect func() (ask Ask, disconnect func())) {
	var running sync.WaitGroup
	defer running.Wait()
	var signals []chan struct{}
	for _, dir := range cfg.Logs.Dirs() {
		cfg.Dir = dir.Path
		r, signal := New(cfg), make(chan struct{}, 1)
		signals = append(signals, signal)
		running.Go(func() {
			ask, disconnect := connect()
			defer disconnect()
			r.run(ctx, ask, signal)
		})
	}
	for {
		select {
		case <-ctx.Done():
			return
		case <-cfg.Logs.RepairSignal():
		}
		for _, signal := range signals {
			wait.Signal(signal)
		}
	}
}

func (r *Repairer) run(ctx context.Context, ask Ask, signal <-chan struct{}) {
	defer func() {
		if r.attempt != nil {
			r.end(time.Now(), nil)
		}
		for _, s := range r.waiting {
			s.dropCopy()
		}
	}()
	for ctx.Err() == nil {
		broker, req, sleep := r.Next(time.Now())
		if req != nil {
			request, cancel := context.WithTimeout(ctx, requestTimeout)
			resp, err := ask(request, broker, req)
			cancel()
			if ctx.Err() == nil {
				r.Respond(time.Now(), resp, err)
			}
			continue
		}
		var due <-chan time.Time
		if sleep >= 0 {
			due = time.After(sleep)
		}
		select {
		case <-ctx.Done():
		case <-due:
		case <-signal:
			// Each failed read signals, so the pause bounds how often the logs are looked at.
			time.Sleep(time.Millisecond)
		}
	}
}
