package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
)

// Mirrors describes the mirror with that name, or with "" all. It returns extension.ErrNoMirrors if no
// broker knows mirrors.
func (c *Cluster) Mirrors(ctx context.Context, name string) ([]mirrorstate.Status, error) {
	all, err := c.queryMirrors(ctx, mirrorstate.Query{Name: name})
	if err == nil && name != "" && len(all.Mirrors) == 0 {
		err = &NotFoundError{Kind: "mirror", Name: name}
	}
	return all.Mirrors, err
}

// MirrorOrigins says what each mirrored or promoted topic is a copy of.
func (c *Cluster) MirrorOrigins(ctx context.Context) (map[string]mirrorstate.Origin, error) {
	all, err := c.queryMirrors(ctx, mirrorstate.Query{Origins: true})
	return all.Origins, err
}

func (c *Cluster) queryMirrors(ctx context.Context, q mirrorstate.Query) (mirrorstate.Overview, error) {
	brokers, controller, err := c.Brokers(ctx)
	if err != nil {
		return mirrorstate.Overview{}, err
	}
	var ids []int32
	for _, b := range brokers {
		ids = append(ids, b.ID)
	}
	return c.mirrorsFrom(ctx, ids, controller, q)
}

// mirrorsFrom asks brokers in turn. The controller is first, since only it knows the last sync.
func (c *Cluster) mirrorsFrom(ctx context.Context, brokers []int32, controller int32, q mirrorstate.Query) (none mirrorstate.Overview, _ error) {
	if len(brokers) == 0 {
		return none, errNoBroker
	} else if at := slices.Index(brokers, controller); at > 0 {
		brokers[0], brokers[at] = controller, brokers[0]
	}
	var failures []error
	for _, id := range brokers {
		ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
		query := extension.LogDirsQuery{Mirrors: &q}
		all, err := callLogDirs(ctx, retryOnceRequestor{c.client.Broker(int(id))}, extension.MirrorsSubject, query)
		cancel()
		if all != nil && all.Error == "" {
			return *all, nil
		} else if all != nil {
			err = errors.New(all.Error)
		}
		if err != nil && !isUnsupported(err) {
			if failures = append(failures, err); len(failures) == maxLossFailures {
				break
			}
		}
	}
	return none, append(failures, extension.ErrNoMirrors)[0]
}

// mayBeMirrored relies on the high leader epochs that every mirrored topic gets.
func mayBeMirrored(t Topic) bool {
	return slices.ContainsFunc(t.Partitions, func(p Partition) bool { return p.LeaderEpoch >= mirrorstate.EpochMargin/2 })
}

// MirrorsOf maps the mirrored topics to their mirrors. It sends no request if none of the given
// topics can be mirrored.
func (c *Cluster) MirrorsOf(ctx context.Context, topics []Topic) (map[string]*mirrorstate.Status, error) {
	if !slices.ContainsFunc(topics, mayBeMirrored) {
		return nil, nil
	}
	list, err := c.Mirrors(ctx, "")
	if errors.Is(err, extension.ErrNoMirrors) {
		err = nil
	}
	return mirrorstate.ByTopic(list), err
}

// readMirrors asks the Barnabas brokers that reach ZooKeeper. If there is none, other findings say why.
func (c *Cluster) readMirrors(ctx context.Context, s *Snapshot) {
	brokers := slices.DeleteFunc(slices.Sorted(maps.Keys(s.Damage)), func(id int32) bool { return s.Damage[id] == nil || s.ZooKeeper.Failed[id] != nil })
	switch {
	case s.ZooKeeper.State == ZooKeeperUnavailable:
		s.MirrorsErr = errNoZooKeeper
	case len(s.Damage) == 0:
		s.MirrorsErr = errors.New("no broker has described its log directories, which needs Describe on the cluster")
	case !slices.ContainsFunc(slices.Collect(maps.Values(s.Damage)), func(d *extension.StorageStatus) bool { return d != nil }):
		s.MirrorsErr = extension.ErrNoMirrors
	case len(brokers) == 0:
		s.MirrorsErr = errNoZooKeeper
	case s.Losses == nil && s.Unread.Has(LossesCheck):
		s.MirrorsErr = errors.New("the brokers cannot read ZooKeeper") // do not wait for them again
	default:
		all, err := c.mirrorsFrom(ctx, brokers, s.Controller, mirrorstate.Query{})
		s.Mirrors, s.MirrorsErr = all.Mirrors, err
		if !errors.Is(s.MirrorsErr, extension.ErrNoMirrors) && slices.ContainsFunc(s.Topics, mayBeMirrored) {
			s.recordFetchFailure(OtherCheck, "mirrors", s.MirrorsErr)
		}
	}
}

// electionTime is how long a wait for a controller needs no explanation.
const electionTime = 5 * time.Second

// ChangeMirror sends a command to the controller, and again while that changes or does not respond.
// A refusal is an error, and comes with its result.
// If there is no controller, it tells progress once that it waits.
func (c *Cluster) ChangeMirror(ctx context.Context, command mirrorstate.Command, progress func(string)) (*mirrorstate.Result, error) {
	if err := command.Validate(); err != nil {
		return nil, err
	}
	_, controller, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	explain := sync.OnceFunc(func() { progress("Waiting for a controller: none is active, or it does not respond.") })
	for {
		r, err := c.sendMirrorCommand(ctx, controller, command)
		if !IsUnreachable(err) && !errors.Is(err, kerr.NotController) && !errors.Is(err, kerr.RequestTimedOut) {
			return r, err
		}
		if time.Since(began) > electionTime && !errors.Is(err, kerr.RequestTimedOut) && ctx.Err() == nil {
			explain()
		}
		if !wait.For(ctx, 500*time.Millisecond) {
			return nil, fmt.Errorf("the controller has not completed the command, which may still take effect, and may be repeated: %s", Explain(err))
		}
		if _, current, err := c.Brokers(ctx); err == nil {
			controller = current
		}
	}
}

func (c *Cluster) sendMirrorCommand(ctx context.Context, controller int32, command mirrorstate.Command) (*mirrorstate.Result, error) {
	if controller < 0 {
		return nil, kerr.NotController
	}
	r, err := extension.RunMirrorCommand(ctx, c.client.Broker(int(controller)), command)
	switch {
	case errors.Is(err, extension.ErrNoMirrors), isUnsupported(err):
		return nil, fmt.Errorf("broker %d is the controller, and %w", controller, extension.ErrNoMirrors)
	case err != nil && !IsUnreachable(err) && !c.isController(ctx, controller):
		return nil, kerr.NotController // the client forgets a broker that has stopped
	case err != nil:
		return nil, err
	case r.Code == kerr.ResourceNotFound.Code:
		return nil, &NotFoundError{Kind: "mirror", Name: command.Name}
	}
	return r, ErrorOf(r.Code, &r.Message)
}

func (c *Cluster) isController(ctx context.Context, id int32) bool {
	brokers, controller, err := c.Brokers(ctx)
	return err == nil && controller == id && slices.ContainsFunc(brokers, func(b Broker) bool { return b.ID == id })
}
