package admin

import (
	"context"
	"errors"
	"slices"

	"barnabas/zkstate"
	"barnabas/zkstate/admin/audit"
)

// The limits of a multi with the configs of several topics.
const (
	configsPerMulti     = 100
	configBytesPerMulti = 128 << 10
)

// configBatch carries out the config changes of one request, in order. It writes those of consecutive
// topics in one multi, so that ZooKeeper syncs once and each broker reads their notifications together.
type configBatch struct {
	admin        *Admin
	validateOnly bool

	pending []pendingConfig
	ops     []zkstate.Op
	bytes   int
}

type pendingConfig struct {
	*configWrite
	edit   configEdit
	result *AlterResult
}

// alter changes the resource of result. Its error is final only after flush.
func (b *configBatch) alter(ctx context.Context, result *AlterResult, edit configEdit) {
	r := result.Resource
	if r.Type != ResourceTopic || b.validateOnly {
		b.flush(ctx)
		result.Err = asRetriableError(b.admin.alterResourceConfig(ctx, r, edit, b.validateOnly))
		return
	}
	repeated := slices.ContainsFunc(b.pending, func(p pendingConfig) bool { return p.name == r.Name })
	if repeated || len(b.pending) == configsPerMulti || b.bytes >= configBytesPerMulti {
		b.flush(ctx)
	}
	w, err := b.admin.prepareConfig(ctx, r, edit)
	if err != nil {
		result.Err = asRetriableError(err)
		return
	}
	path, data := zkstate.EntityPath(w.entityType, w.name), w.configs.Encode(w.order...)
	write := zkstate.Set(path, data, w.version)
	if w.version == zkstate.AnyVersion {
		write = zkstate.Create(path, data)
	}
	b.pending = append(b.pending, pendingConfig{w, edit, result})
	b.ops = append(b.ops, write, zkstate.ConfigNotification(w.entityType, w.name))
	b.bytes += len(data)
}

// flush writes the pending changes. If the multi fails, each topic is written alone, and gets its own result.
func (b *configBatch) flush(ctx context.Context) {
	if len(b.pending) == 0 {
		return
	}
	_, err := b.admin.zk.Multi(ctx, b.ops)
	outdated := errors.Is(err, zkstate.ErrBadVersion) || errors.Is(err, zkstate.ErrNoNode) || errors.Is(err, zkstate.ErrNodeExists)
	for _, p := range b.pending {
		switch {
		case err == nil:
			audit.NoteConfigs(ctx, p.entityType, p.name, p.stored, p.configs)
		case outdated: // another request has changed or deleted some topic since it was read
			p.result.Err = asRetriableError(b.admin.alterResourceConfig(ctx, p.result.Resource, p.edit, false))
		default:
			p.result.Err = asRetriableError(b.admin.writeConfig(ctx, p.configWrite))
		}
	}
	b.pending, b.ops, b.bytes = nil, nil, 0
}
