package plans

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/runner"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/tools/workflow/throttle"
)

// This file does the I/O for package runner: it reads views, saves plans and sends the requests.

const (
	stepPause     = time.Second
	progressPause = 200 * time.Millisecond // after a step that changed something
	keptPlans     = 100
	keptDrafts    = 16
)

// planRegistry holds one cluster's plans. A plan in the list is never modified, only replaced.
type planRegistry struct {
	mu      sync.Mutex
	store   runner.Store // "": no data directory
	list    []*runner.Plan
	nextID  int
	faults  map[int]string // of each plan's last step
	damaged error          // files that could not be read
	drafts  []*draft
}

func planRegistryOf(c *core.Console) *planRegistry { return core.StateOf[planRegistry](c) }

// Extension has the planner's routes, and resumes the open plans.
func Extension() core.Extension { return core.Extension{Routes: planRoutes, Start: resumePlans} }

// resumePlans loads the stored plans and continues the open ones.
func resumePlans(c *core.Console) {
	b := planRegistryOf(c)
	if c.Data.Path == "" {
		return
	}
	b.store, b.faults = runner.Store(filepath.Join(c.Data.Path, "plans")), map[int]string{}
	b.list, b.damaged = b.store.Load()
	if b.damaged != nil {
		c.Log.Errorf("Some reassignment plans cannot be read, and their throttles may still be set: %v", b.damaged)
	}
	b.nextID = b.store.NextID()
	for _, p := range slices.Clone(b.list) {
		if p.Open() {
			c.Log.Infof("Resuming reassignment plan %d (%q)", p.ID, p.Goal)
			c.Workers.Start(func() { runPlan(c, p.ID) })
		}
	}
}

// get returns a plan and the error of its last step.
func (b *planRegistry) get(id int) (*runner.Plan, string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range b.list {
		if p.ID == id {
			return p, b.faults[id], nil
		}
	}
	return nil, "", &cluster.NotFoundError{Kind: "plan", Name: strconv.Itoa(id)}
}

// all returns the plans, newest first.
func (b *planRegistry) all() []*runner.Plan {
	b.mu.Lock()
	defer b.mu.Unlock()
	list := slices.Clone(b.list)
	slices.Reverse(list)
	return list
}

// Reassigning returns the id of the plan that has yet to finish reassigning a topic.
func Reassigning(c *core.Console, topic string) (id int, found bool) {
	unfinished := func(m runner.Reassignment) bool { return m.Topic == topic && (m.State == runner.Pending || m.Active()) }
	for _, p := range planRegistryOf(c).all() {
		if slices.ContainsFunc(p.Reassignments, unfinished) {
			return p.ID, true
		}
	}
	return 0, false
}

// add stores a new plan, and removes the oldest closed ones beyond keptPlans.
func (b *planRegistry) add(p *runner.Plan) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.store == "" {
		return errors.New("running a plan requires a data directory, so that its throttle is removed after a crash: set --data-dir or barnabas.console.data.dir, or download the plan")
	}
	for _, other := range b.list {
		if !other.Over() {
			return fmt.Errorf("plan %d is still %s: wait for its end or cancel it", other.ID, other.State)
		}
	}
	p.ID = b.nextID
	b.nextID++
	if err := b.store.Save(p); err != nil {
		_ = b.store.Remove(p.ID) // a file that was renamed but not synced must not run after a restart
		return fmt.Errorf("the plan was not started because it cannot be saved: %w", err)
	}
	excess := len(b.list) + 1 - keptPlans
	b.list = append(slices.DeleteFunc(b.list, func(old *runner.Plan) bool {
		if excess <= 0 || old.Open() || b.store.Remove(old.ID) != nil {
			return false
		}
		excess--
		return true
	}), p)
	return nil
}

// update changes a plan. The change takes effect only if it is saved.
func (b *planRegistry) update(id int, change func(*runner.Plan) error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := slices.IndexFunc(b.list, func(p *runner.Plan) bool { return p.ID == id })
	if at < 0 {
		return &cluster.NotFoundError{Kind: "plan", Name: strconv.Itoa(id)}
	}
	p := b.list[at].Clone()
	if err := change(p); err != nil || reflect.DeepEqual(p, b.list[at]) {
		return err
	}
	if err := b.store.Save(p); err != nil {
		return fmt.Errorf("cannot save the plan: %w", err)
	}
	b.list[at] = p
	return nil
}

// runPlan steps a plan until it is closed or the console stops. Failed steps are repeated.
func runPlan(c *core.Console, id int) {
	for {
		before, lastFault, err := planRegistryOf(c).get(id)
		if err != nil || !before.Open() {
			return
		}
		ctx, cancel := context.WithTimeout(c.Running, core.RequestTimeout)
		sent, err := stepPlan(ctx, c, before)
		cancel()
		if c.Running.Err() != nil {
			return
		}
		if err != nil && err.Error() != lastFault {
			c.Log.Warnf("Reassignment plan %d: %v; retrying", id, err)
		}
		planRegistryOf(c).mu.Lock()
		planRegistryOf(c).faults[id] = core.Fault(err)
		planRegistryOf(c).mu.Unlock()
		pause := stepPause
		if after, _, missing := planRegistryOf(c).get(id); missing == nil {
			if after.Over() && !before.Over() {
				c.NoteAction(core.User{Name: after.User}, after.State == runner.Incomplete, fmt.Sprintf("plan %d (%s) is %s: %d of %s reassigned",
					id, after.Goal, after.State, after.Count(runner.Done), core.Plural(len(after.Reassignments), "partition")))
				c.Invalidate()
			}
			if err == nil && (sent || after.Count(runner.Pending) != before.Count(runner.Pending)) {
				pause = progressPause
			}
		}
		select {
		case <-c.Running.Done():
			return
		case <-time.After(pause):
		}
	}
}

// stepPlan does one step, and reports whether it changed the cluster.
func stepPlan(ctx context.Context, c *core.Console, p *runner.Plan) (sent bool, err error) {
	r := c.Cluster
	v, unread, err := planView(ctx, r, p)
	if err != nil {
		return false, err
	}
	var e runner.Effects
	if err := planRegistryOf(c).update(p.ID, func(p *runner.Plan) error { e = p.Step(v, time.Now()); return nil }); err != nil {
		return false, err
	}
	accepted, err := throttle.Apply(ctx, r, e.Changes)
	failures := []error{unread, err}
	if len(accepted) > 0 {
		failures = append(failures, planRegistryOf(c).update(p.ID, func(p *runner.Plan) error { p.Claims.Acknowledge(accepted); return nil }))
	}
	if len(e.Cancel) > 0 {
		refused, err := r.Reassign(ctx, e.Cancel, nil)
		for at, why := range refused {
			// The next views show that the reassignment has ended, or that it is abandoned.
			if !errors.Is(why, kerr.NoReassignmentInProgress) && !reassignment.RefusedForDeletion(why) {
				err = fmt.Errorf("cannot cancel the reassignment of %v: %w", at, why)
			}
		}
		if refused != nil {
			err = errors.Join(err, planRegistryOf(c).update(p.ID, func(p *runner.Plan) error { p.Withdrawn(e.Cancel, refused); return nil }))
		}
		failures = append(failures, err)
	}
	if len(e.Submit) > 0 {
		refused, err := r.Reassign(ctx, e.Submit.Partitions(), e.Submit)
		for at, why := range refused {
			if kerr.IsRetriable(why) { // it may have started; the next view shows that
				delete(e.Submit, at)
				err = fmt.Errorf("partition %v: %w", at, why)
			}
		}
		if refused != nil {
			err = errors.Join(err, planRegistryOf(c).update(p.ID, func(p *runner.Plan) error { p.Submitted(e.Submit, refused); return nil }))
		}
		failures = append(failures, err)
	}
	if len(e.Elect) > 0 {
		refused, err := reassignment.Elect(ctx, r, cluster.ElectPreferred, e.Elect)
		if err == nil {
			err = planRegistryOf(c).update(p.ID, func(p *runner.Plan) error { p.Elected(e.Elect, refused); return nil })
		}
		failures = append(failures, err)
	}
	if len(e.MoveLeaders) > 0 {
		// It waits for longer than a step may take. A leader that stays moves with its reassignment.
		ctx, cancel := context.WithTimeout(c.Running, time.Minute)
		defer cancel()
		_, err := reassignment.MoveLeaders(ctx, r, e.MoveLeaders)
		failures = append(failures, err)
	}
	return len(e.Writes)+len(e.Submit)+len(e.Elect)+len(e.MoveLeaders) > 0, errors.Join(failures...)
}

// planView reads what the plan's next step needs. unread is why some configs are missing.
func planView(ctx context.Context, r core.Cluster, p *runner.Plan) (v runner.View, unread, err error) {
	listed, err := r.Moves(ctx)
	if err != nil {
		return v, nil, err
	}
	brokers, _, err := r.Brokers(ctx)
	if err != nil {
		return v, nil, err
	}
	if len(brokers) == 0 { // a broker that has just started would report every topic as deleted
		return v, nil, cluster.ErrNoMetadata
	}
	for _, b := range brokers {
		v.Alive = append(v.Alive, b.ID)
	}
	running, abandoned, err := reassignment.SplitAbandoned(ctx, r, listed)
	if err != nil {
		return v, nil, err
	}
	v.Reassigning, v.Abandoned = plan.Assignment{}, abandoned
	for at, m := range running {
		v.Reassigning[at] = m.Target()
	}
	topics, keys := p.Needs()
	var failed map[string]error
	if v.Replicas, failed, err = r.Replicas(ctx, topics); err != nil {
		return v, nil, err
	}
	for topic, why := range failed {
		if !errors.Is(why, kerr.UnknownTopicOrPartition) {
			return v, nil, fmt.Errorf("topic %s: %w", topic, why)
		}
	}
	if growing := p.Growing(); len(growing) > 0 {
		if v.ISR, err = r.ISRs(ctx, growing); err != nil {
			return v, nil, err
		}
	}
	if p.NeedsWorld(v) {
		if v.World, err = drainedWorld(ctx, r, p); err != nil {
			return v, nil, err
		}
	}
	v.Configs, _, unread = throttle.Read(ctx, r, keys, v.Alive)
	return v, unread, nil
}

// drainedWorld reads the cluster for a drain. It first lets the brokers learn of the reassignments
// that are done, or a lagging broker's metadata would ask for another round.
func drainedWorld(ctx context.Context, r core.Cluster, p *runner.Plan) (*cluster.World, error) {
	if _, done := p.Assignments(runner.Done); len(done) > 0 {
		if _, err := r.AwaitReplicas(ctx, done); err != nil {
			return nil, err
		}
	}
	w, err := r.World(ctx)
	if err != nil {
		return nil, err
	}
	return w, selectTopics(w, p.Drain.Topics, p.Drain.Match)
}
