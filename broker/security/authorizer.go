package security

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/api"
	"barnabas/broker/zkwatch/notify"
	"barnabas/config"
	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
)

// Authorizer enforces the ACLs in ZooKeeper, like Kafka's AclAuthorizer, and follows their changes.
type Authorizer struct {
	*admin.ACLs
	zk      *zkstate.Client
	log     *logrus.Entry
	cluster []byte // content of the cluster id znode when the ACLs were first loaded

	rangeWarnings []string // what reportRanges found last; used only by Follow
}

var _ api.Authorizer = (*Authorizer)(nil)

// NewAuthorizer loads all ACLs. It returns nil if authorizer.class.name is not set.
func NewAuthorizer(ctx context.Context, zk *zkstate.Client, v *config.Values, log *logrus.Entry) (*Authorizer, error) {
	policy, err := Policy(v)
	if policy == nil {
		return nil, err
	}
	a := &Authorizer{ACLs: admin.NewACLs(zk, *policy), zk: zk, log: log}
	if err := zk.RetryOnSessionLoss(ctx, "loading ACLs", func() error { return a.load(ctx) }); err != nil {
		return nil, err
	}
	return a, nil
}

// Policy reads the authorizer's configs. It returns nil if authorizer.class.name is not set.
func Policy(v *config.Values) (*acl.Policy, error) {
	if v.String("authorizer.class.name") == "" {
		return nil, nil
	}
	superUsers, err := acl.ParseSuperUsers(v.String("super.users"))
	if err != nil {
		return nil, fmt.Errorf("super.users: %w", err)
	}
	return &acl.Policy{SuperUsers: superUsers, AllowUnlisted: v.Bool("allow.everyone.if.no.acl.found")}, nil
}

// load reads all ACLs. It refuses to read from a ZooKeeper that has lost its data, since with
// allow.everyone.if.no.acl.found an empty set of ACLs would allow everything.
func (a *Authorizer) load(ctx context.Context) error {
	id, err := a.zk.One(ctx, zkstate.Get(zkstate.ClusterIDPath))
	if err != nil && !errors.Is(err, zkstate.ErrNoNode) {
		return err
	}
	if a.cluster != nil && !bytes.Equal(a.cluster, id.Data) {
		return fmt.Errorf("%s changed from %s to %q; the previous ACLs stay in effect", zkstate.ClusterIDPath, a.cluster, id.Data)
	}
	a.cluster = id.Data
	return a.Load(ctx)
}

// Follow applies change notifications, and reloads everything in each new session, until ctx ends.
func (a *Authorizer) Follow(ctx context.Context, events <-chan zkstate.Event) {
	literal, prefixed := notify.NewReader(a.zk, zkstate.ACLChangesPath), notify.NewReader(a.zk, zkstate.ExtendedACLChangesPath)
	a.resync(ctx, literal, prefixed)
	report := time.After(rangeReportDelay) // nil while none is due
	for {
		select {
		case <-ctx.Done():
			return
		case <-report:
			report = nil
			a.reportRanges(ctx)
		case e, open := <-events:
			changed := e.Kind == zkstate.SessionStarted || e.Kind == zkstate.Connected ||
				e.Path == literal.Dir() || e.Path == prefixed.Dir() || e.Path == zkstate.BrokerIDsPath
			if changed && report == nil {
				report = time.After(rangeReportDelay)
			}
			switch {
			case !open:
				return
			case e.Kind == zkstate.SessionStarted:
				a.resync(ctx, literal, prefixed)
			case e.Kind == zkstate.Connected:
				a.catchUp(ctx, literal, zkstate.DecodeACLChange)
				a.catchUp(ctx, prefixed, zkstate.DecodeExtendedACLChange)
			case e.Path == literal.Dir():
				a.catchUp(ctx, literal, zkstate.DecodeACLChange)
			case e.Path == prefixed.Dir():
				a.catchUp(ctx, prefixed, zkstate.DecodeExtendedACLChange)
			}
		}
	}
}

// resync sets the watches before it reloads all ACLs, so that no change is lost in between.
func (a *Authorizer) resync(ctx context.Context, readers ...*notify.Reader) {
	var errs []error
	for _, c := range readers {
		if _, err := c.Next(ctx); !errors.Is(err, notify.ErrMissed) {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(append(errs, a.load(ctx))...); err != nil && ctx.Err() == nil {
		a.log.WithError(err).Error("Could not load ACLs; retrying in the next ZooKeeper session")
	}
}

func (a *Authorizer) catchUp(ctx context.Context, c *notify.Reader, decode func([]byte) (zkstate.Resource, error)) {
	payloads, err := c.Next(ctx)
	if errors.Is(err, notify.ErrMissed) {
		a.log.Warnf("Reloading all ACLs: %s: %v", c.Dir(), err)
		a.resync(ctx)
		return
	}
	if err != nil {
		if ctx.Err() == nil {
			a.log.WithError(err).Error("Could not read ACL change notifications; retrying in the next ZooKeeper session")
		}
		return
	}
	if len(payloads) == 0 {
		return
	}
	changed := map[zkstate.Resource]bool{}
	for _, data := range payloads {
		r, err := decode(data)
		if err != nil {
			a.log.WithError(err).Errorf("Ignoring malformed ACL change notification %q", data)
			continue
		}
		if changed[r] {
			continue
		}
		changed[r] = true
		a.log.Infof("ACLs changed in %s", r.Path())
	}
	if err := a.Reread(ctx, slices.Collect(maps.Keys(changed))...); err != nil && ctx.Err() == nil {
		a.log.WithError(err).Error("Could not reload changed ACLs; the previous ACLs stay in effect")
	}
}
