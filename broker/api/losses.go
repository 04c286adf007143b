package api

import (
	"context"

	"barnabas/internal/protocol/extension"
)

// Losses lists and clears the losses of committed records that the controller has recorded.
type Losses interface {
	List(ctx context.Context, topic string) (*extension.Losses, error)
	Clear(context.Context, extension.ClearLosses) error
}

func (d *Dispatcher) listLosses(ctx context.Context, topic string) *extension.Losses {
	list, err := d.deps.Losses.List(ctx, topic)
	if err != nil {
		return &extension.Losses{Topics: []extension.TopicLosses{}, Error: extension.Clip(err.Error())}
	}
	return list
}

func (d *Dispatcher) clearLosses(ctx context.Context, c extension.ClearLosses) error {
	err := d.deps.Losses.Clear(ctx, c)
	if err == nil {
		d.log.Infof("Cleared the data losses of topic %s at an operator's request", c.Topic)
	}
	return err
}
