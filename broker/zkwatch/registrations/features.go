package registrations

import (
	"context"
	"errors"
	"sync/atomic"

	"barnabas/broker/zkwatch/notify"
	"barnabas/zkstate"
)

// Features watches the znode of finalised features (KIP-584). A ZooKeeper cluster finalises no
// feature, but ApiVersions returns the znode's version as the features epoch.
type Features struct {
	zk      *zkstate.Client
	version atomic.Int64 // -1 if the znode does not exist
}

// NewFeatures returns Features that know of no znode yet.
func NewFeatures(zk *zkstate.Client) *Features {
	f := &Features{zk: zk}
	f.version.Store(-1)
	return f
}

// Epoch returns the features epoch, or -1 if there is none.
func (f *Features) Epoch() int64 { return f.version.Load() }

// Follow reads the znode now and at each change until ctx ends. A failed read is repeated in the
// next session.
func (f *Features) Follow(ctx context.Context, events <-chan zkstate.Event) {
	notify.Follow(ctx, events, zkstate.FeaturePath, f.refresh)
}

// refresh reads the znode's version and sets a watch in one call, even if the znode does not exist.
func (f *Features) refresh(ctx context.Context) {
	r, err := f.zk.One(ctx, zkstate.Exists(zkstate.FeaturePath).Watched())
	switch {
	case err == nil:
		f.version.Store(int64(r.Stat.Version))
	case errors.Is(err, zkstate.ErrNoNode):
		f.version.Store(-1)
	}
}
