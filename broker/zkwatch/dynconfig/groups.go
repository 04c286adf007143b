package dynconfig

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/zkwatch/notify"
	"barnabas/config"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/zkstate"
)

// Groups holds the configs of consumer and share groups. Few groups have any, so every change
// rereads the configs of all groups.
type Groups struct {
	zk    *zkstate.Client
	table groupconfig.Broker
	log   *logrus.Entry

	defaults *groupconfig.Values
	loading  chan struct{}     // held during a load, and guards the next two fields
	stored   map[string]string // the znodes' data by group
	syncedAt time.Time         // when the last successful Sync began
	byGroup  atomic.Pointer[map[string]*groupconfig.Values]
}

// NewGroups returns a Groups without overrides. Load reads them.
func NewGroups(zk *zkstate.Client, static *config.Values, log *logrus.Entry) *Groups {
	g := &Groups{zk: zk, table: static.String, log: log, loading: make(chan struct{}, 1)}
	g.defaults = g.table.Values(nil)
	g.byGroup.Store(&map[string]*groupconfig.Values{})
	return g
}

// Of returns a group's effective configs. It does not block.
func (g *Groups) Of(group string) *groupconfig.Values {
	return cmp.Or((*g.byGroup.Load())[group], g.defaults)
}

// DeadLetterTopics returns the dead-letter topics of all groups, each once.
func (g *Groups) DeadLetterTopics() (names []string) {
	for _, v := range *g.byGroup.Load() {
		if v.DeadLetterTopic != "" {
			names = append(names, v.DeadLetterTopic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Timeouts returns a consumer group's session timeout and heartbeat interval.
func (g *Groups) Timeouts(group string) (sessionMs, heartbeatMs int32) {
	t := g.Of(group).Consumer
	return t.SessionMs, t.HeartbeatMs
}

// Follow applies changes until ctx ends.
func (g *Groups) Follow(ctx context.Context, events <-chan zkstate.Event) {
	notify.Follow(ctx, events, zkstate.GroupConfigsPath, func(ctx context.Context) {
		if err := g.Load(ctx); err != nil && ctx.Err() == nil {
			g.log.WithError(err).Warn("Could not read the group configs; retrying at the next change or ZooKeeper connection")
		}
	})
}

// Load reads the configs of all groups, and sets the watch for the next change.
func (g *Groups) Load(ctx context.Context) error {
	g.loading <- struct{}{}
	defer func() { <-g.loading }()
	return g.load(ctx)
}

// Sync applies every change that was made before the call. Concurrent calls share a load.
func (g *Groups) Sync(ctx context.Context) error {
	called := time.Now()
	select {
	case g.loading <- struct{}{}:
		defer func() { <-g.loading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if g.syncedAt.After(called) {
		return nil
	}
	began := time.Now()
	if _, err := g.zk.One(ctx, zkstate.Sync(zkstate.GroupConfigsPath)); err != nil {
		return err
	}
	if err := g.load(ctx); err != nil {
		return err
	}
	g.syncedAt = began
	return nil
}

func (g *Groups) load(ctx context.Context) error {
	listed, err := g.zk.Do(ctx, []zkstate.Op{zkstate.Exists(zkstate.GroupConfigsPath).Watched(), zkstate.Children(zkstate.GroupConfigsPath)})
	if err != nil {
		return err
	}
	if err := listed[1].Err; err != nil && !errors.Is(err, zkstate.ErrNoNode) {
		return err
	}
	names := slices.Sorted(slices.Values(listed[1].Children))
	reads := make([]zkstate.Op, len(names))
	for i, name := range names {
		reads[i] = zkstate.Get(zkstate.EntityPath(zkstate.GroupEntity, name))
	}
	results, err := g.zk.Do(ctx, reads)
	if err != nil {
		return err
	}
	before, stored, byGroup := *g.byGroup.Load(), map[string]string{}, map[string]*groupconfig.Values{}
	for i, r := range results {
		if errors.Is(r.Err, zkstate.ErrNoNode) {
			continue // the znode was deleted after it was listed
		}
		group, nameErr := zkstate.DesanitizeName(names[i])
		if data, known := g.stored[group]; known && r.Err == nil && data == string(r.Data) {
			stored[group], byGroup[group] = data, before[group]
			continue
		}
		c, dataErr := zkstate.DecodeEntityConfig(r.Data)
		if err := errors.Join(r.Err, nameErr, dataErr); err != nil {
			g.log.WithError(err).Warnf("Ignoring the unreadable group configs in %s", reads[i].Path)
			continue
		}
		stored[group], byGroup[group] = string(r.Data), g.table.Values(c)
		g.logOverrides(group, c)
	}
	for _, group := range slices.Sorted(maps.Keys(g.stored)) {
		if _, kept := stored[group]; !kept {
			g.log.Infof("Group %q: config overrides removed", group)
		}
	}
	g.stored = stored
	g.byGroup.Store(&byGroup)
	return nil
}

func (g *Groups) logOverrides(group string, c zkstate.EntityConfig) {
	var applied []string
	for _, k := range g.table.Keys() {
		text, set := c[k.Name]
		value, valid := g.table.Value(k, c)
		switch {
		case !set:
			continue
		case !valid:
			g.log.Warnf("Group %q: ignoring %s=%q, which is not valid", group, k.Name, text)
		case !strings.EqualFold(value, config.Trim(text)):
			g.log.Warnf("Group %q: %s=%s is outside this broker's bounds; using %s", group, k.Name, config.Trim(text), value)
		}
		applied = append(applied, k.Name+"="+value)
	}
	g.log.Infof("Group %q: config overrides %q", group, applied)
}
