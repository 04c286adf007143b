package throttle

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/wait"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Cluster is what the commands need; *cluster.Cluster is one.
type Cluster interface {
	Client
	Brokers(ctx context.Context) ([]cluster.Broker, int32, error)
	Moves(ctx context.Context) (cluster.Moves, error)
	ThrottledTopics(ctx context.Context) ([]string, error)
	SetThrottledReplicas(ctx context.Context, throttles map[string]cluster.ThrottledReplicas) error
	EndThrottles(ctx context.Context, topics []string, brokers []int32) error
}

// Record holds the claims of the native commands on one cluster. They are in a file, so that a
// later command restores what an earlier one has set.
type Record struct {
	Cluster Cluster
	Path    string // "" keeps the claims only in memory
	Note    func(text string)

	claims  Claims
	unsaved error // why the claims are only in memory
	alive   []int32
	noted   map[string]bool
}

const (
	stepPause   = 100 * time.Millisecond
	callTimeout = 2 * time.Minute // of one call, including the wait for another command's lock
)

// Skipped are the brokers that did not get the rate.
type Skipped struct {
	Down   []int32 // not registered
	Hidden []int32 // have an earlier rate that they do not report
}

// Set throttles reassignments, waits until the brokers report that, and then calls start, if it is
// not nil. No other command restores the configs in between. active are those already running.
func (r *Record) Set(ctx context.Context, active, planned cluster.Moves, rate int64, start func() error) (skipped Skipped, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	unlock, err := r.open(ctx, true)
	if err != nil {
		return skipped, err
	}
	defer unlock()
	all := cluster.Moves{}
	maps.Copy(all, active)
	maps.Copy(all, planned)
	if _, err := r.catchUp(ctx, r.saved(ctx), active, nil); err != nil {
		return skipped, err
	}
	wanted := Configs(all, rate)
	for _, w := range wanted {
		if w.Topic == "" && !slices.Contains(r.alive, w.Broker) && !slices.Contains(skipped.Down, w.Broker) {
			skipped.Down = append(skipped.Down, w.Broker)
		}
	}
	for {
		result, err := r.step(ctx, wanted, true)
		for _, k := range result.Kept {
			skipped.Hidden = append(plan.Without(skipped.Hidden, []int32{k.Broker}), k.Broker)
		}
		switch {
		case err != nil:
			return skipped, err
		case !result.Applied && len(result.Writes) == 0:
			return skipped, errors.New(result.Waiting)
		case result.Applied && start == nil:
			return skipped, nil
		case result.Applied:
			return skipped, start()
		}
		if !wait.For(ctx, stepPause) {
			return skipped, fmt.Errorf("the brokers did not report the throttle: %w", ctx.Err())
		}
	}
}

// Restore gives the claimed configs their earlier values, except those that running reassignments
// need. It also removes the throttle that another tool has set for the ended reassignments. It
// goes on when ctx is cancelled, since the throttle would stay otherwise.
func (r *Record) Restore(ctx context.Context, ended cluster.Moves) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	saved := r.saved(ctx)
	if len(ended)+len(r.claims)+len(saved) == 0 && !r.exists() {
		return nil
	}
	unlock, err := r.open(ctx, len(saved) > 0)
	if err != nil {
		return err
	}
	defer unlock()
	active, err := r.Cluster.Moves(ctx)
	if err != nil {
		return err
	}
	configs, failure := r.catchUp(ctx, saved, ended, active)
	if configs == nil {
		return failure
	}
	if len(saved.inForce(configs)) < len(saved) { // another tool has removed a wildcard
		failure = errors.Join(failure, updateSaved(ctx, r.Cluster, nil))
	}
	wanted := Configs(throttled(active, configs), 0)
	for {
		result, err := r.step(ctx, wanted, false)
		failure = errors.Join(failure, err)
		if err != nil && len(result.Writes) > 0 {
			return failure
		}
		if !result.Restoring {
			r.noteRest(result)
			return failure
		}
		if !wait.For(ctx, stepPause) {
			return errors.Join(failure, fmt.Errorf("the brokers did not report the restored throttle configs: %w", ctx.Err()))
		}
	}
}

// RemoveAll removes the throttles of topics and brokers, also those of other tools, and forgets all
// earlier values.
func (r *Record) RemoveAll(ctx context.Context, topics []string, brokers []int32) error {
	if err := r.Cluster.EndThrottles(ctx, topics, brokers); err != nil {
		return err
	}
	return errors.Join(replaceSaved(ctx, r.Cluster, r.saved(ctx), nil), r.forget())
}

// saved returns the earlier values that the cluster keeps. A command goes on without them: a user who
// may not describe broker configs cannot have set a throttle either.
func (r *Record) saved(ctx context.Context) Earlier {
	saved, err := readSaved(ctx, r.Cluster)
	if err != nil && !errors.Is(err, kerr.ClusterAuthorizationFailed) {
		r.note("Warning: " + err.Error())
	}
	return saved
}

func (r *Record) noteRest(last Result) {
	switch {
	case last.Waiting != "":
		r.note(last.Waiting + " and 'barnabas reassign watch' is run")
	case len(r.claims) > 0:
		r.note("Running reassignments still need the throttle; 'barnabas reassign watch' removes it when they end")
	}
}

// catchUp refreshes the claims, inherits the saved ones, and adopts another tool's throttle of the
// reassignments. The configs that it returns include the lists of the others' topics.
func (r *Record) catchUp(ctx context.Context, saved Earlier, moves, others cluster.Moves) (map[Key]string, error) {
	alive, err := aliveBrokers(ctx, r.Cluster)
	if err != nil {
		return nil, err
	}
	r.alive = alive
	keys := append(r.claims.Keys(Configs(moves, 0)), saved.keys()...)
	for at := range others {
		keys = append(keys, followers(at.Topic))
	}
	configs, _, unread := r.read(ctx, keys)
	for _, text := range r.claims.refresh(configs) {
		r.note(text)
	}
	r.claims.inherit(saved, configs)
	foreign := r.claims.foreign(moves, configs)
	if len(foreign) == 0 {
		return configs, unread
	}
	topics, err := r.Cluster.ThrottledTopics(ctx)
	if err != nil {
		return nil, err
	}
	lists, err := r.Cluster.ThrottledReplicasOf(ctx, topics)
	if err != nil {
		return nil, err
	}
	for topic, list := range lists {
		configs[leaders(topic)], configs[followers(topic)] = list.Leaders, list.Followers
	}
	r.claims.adopt(foreign, configs)
	return configs, unread
}

func aliveBrokers(ctx context.Context, c Cluster) (ids []int32, _ error) {
	brokers, _, err := c.Brokers(ctx)
	for _, b := range brokers {
		ids = append(ids, b.ID)
	}
	return ids, err
}

// read is Read. A broker that fails is not queried again, so that each step does not wait for it.
func (r *Record) read(ctx context.Context, keys []Key) (map[Key]string, map[string]bool, error) {
	configs, deleted, err := Read(ctx, r.Cluster, keys, r.alive)
	for _, k := range keys {
		if _, read := configs[k]; !read && k.Topic == "" {
			r.alive = slices.DeleteFunc(r.alive, func(id int32) bool { return id == k.Broker })
		}
	}
	return configs, deleted, err
}

func (r *Record) step(ctx context.Context, wanted []Write, enforce bool) (Result, error) {
	keys := r.claims.Keys(nil)
	if enforce {
		keys = r.claims.Keys(wanted)
	}
	configs, deleted, unread := r.read(ctx, keys)
	if unread != nil && enforce {
		return Result{}, unread
	}
	result := r.claims.Step(Input{Wanted: wanted, Enforce: enforce, Configs: configs, Alive: r.alive, Deleted: deleted})
	for _, text := range result.Notes {
		r.note(text)
	}
	r.save()
	accepted, err := Apply(ctx, r.Cluster, result.Changes)
	r.claims.Acknowledge(accepted)
	return result, errors.Join(unread, err)
}

// note passes each text on once.
func (r *Record) note(text string) {
	if r.noted == nil {
		r.noted = map[string]bool{}
	}
	if !r.noted[text] {
		r.noted[text] = true
		r.Note(text)
	}
}
