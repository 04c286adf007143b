package broker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sirupsen/logrus"

	"barnabas/admin"
	"barnabas/broker/acl"
	"barnabas/broker/api"
	"barnabas/broker/internal/notify"
	"barnabas/config"
	"barnabas/zkstate"
)

// authorizer decides by the access lists in ZooKeeper, as AclAuthorizer does, and follows their changes.
type authorizer struct {
	*admin.ACLs
	zk      *zkstate.Client
	log     *logrus.Entry
	cluster []byte // the node of the cluster's id, as it was when the lists were first read
}

var _ api.Authorizer = (*authorizer)(nil)

// newAuthorizer reads every access list; nil where none is configured.
func newAuthorizer(ctx context.Context, zk *zkstate.Client, v *config.Values, log *logrus.Entry) (*authorizer, error) {
	if v.String("authorizer.class.name") == "" {
		return nil, nil
	}
	superUsers, err := acl.ParseSuperUsers(v.String("super.users"))
	if err != nil {
		return nil, fmt.Errorf("super.users: %w", err)
	}
	policy := acl.Policy{SuperUsers: superUsers, AllowUnlisted: v.Bool("allow.everyone.if.no.acl.found")}
	a := &authorizer{ACLs: admin.NewACLs(zk, policy), zk: zk, log: log}
	if err := zk.ThroughSessions(ctx, "loading ACLs", func() error { return a.load(ctx) }); err != nil {
		return nil, err
	}
	return a, nil
}

// load reads every list, but not from a ZooKeeper that has lost its data: allow.everyone.if.no.acl.found would then open all to all.
func (a *authorizer) load(ctx context.Context) error {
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

// follow reads what notifications tell of, and everything in each new session, until ctx ends.
func (a *authorizer) follow(ctx context.Context, events <-chan zkstate.Event) {
	literal, prefixed := notify.NewReader(a.zk, zkstate.ACLChangesPath), notify.NewReader(a.zk, zkstate.ExtendedACLChangesPath)
	a.startAgain(ctx, literal, prefixed)
	for {
		select {
		case <-ctx.Done():
			return
		case e, open := <-events:
			switch {
			case !open:
				return
			case e.Kind == zkstate.SessionStarted:
				a.startAgain(ctx, literal, prefixed)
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

// startAgain leaves the watches before it reads everything, so that no change falls between.
func (a *authorizer) startAgain(ctx context.Context, lists ...*notify.Reader) {
	var errs []error
	for _, c := range lists {
		if _, err := c.Next(ctx); !errors.Is(err, notify.ErrMissed) {
			errs = append(errs, err)
		}
	}
	if err := errors.Join(append(errs, a.load(ctx))...); err != nil && ctx.Err() == nil {
		a.log.WithError(err).Error("Could not load ACLs; retrying in the next ZooKeeper session")
	}
}

func (a *authorizer) catchUp(ctx context.Context, c *notify.Reader, decode func([]byte) (zkstate.Resource, error)) {
	news, err := c.Next(ctx)
	if errors.Is(err, notify.ErrMissed) {
		a.log.Warnf("Reloading all ACLs: %s: %v", c.Dir(), err)
		a.startAgain(ctx)
		return
	}
	if err != nil {
		if ctx.Err() == nil {
			a.log.WithError(err).Error("Could not read ACL change notifications; retrying in the next ZooKeeper session")
		}
		return
	}
	if len(news) == 0 {
		return
	}
	told := map[zkstate.Resource]bool{}
	for _, data := range news {
		r, err := decode(data)
		if err != nil {
			a.log.WithError(err).Errorf("Ignoring malformed ACL change notification %q", data)
			continue
		}
		if told[r] {
			continue
		}
		told[r] = true
		a.log.Infof("ACLs changed in %s", r.Path())
	}
	if err := a.Reread(ctx, slices.Collect(maps.Keys(told))...); err != nil && ctx.Err() == nil {
		a.log.WithError(err).Error("Could not reload changed ACLs; the previous ACLs stay in effect")
	}
}
