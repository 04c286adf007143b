package mirrorshell

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator/statetopic"
	"barnabas/broker/metadata"
	"barnabas/broker/mirror"
	"barnabas/broker/mirror/restore"
	"barnabas/broker/mirror/sourceclient"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

const (
	zkTimeout     = 30 * time.Second
	probeTimeout  = 3 * connectTimeout
	commitTimeout = 10 * time.Second
	// commitRetries is how long commits wait for the offsets topic to be created and loaded.
	commitRetries = 2 * time.Second
)

// cluster implements mirror.Cluster, for one goroutine.
type cluster struct {
	s         *Service
	name      string
	zkTimeout time.Duration // if not the default
	sourceCtx context.Context

	stored mirrorstate.Source // of client or backup
	client *sourceclient.Client
	backup *restore.Source
}

func (c *cluster) zkContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.s.ctx, cmp.Or(c.zkTimeout, zkTimeout))
}

func (c *cluster) Read(ops ...zkstate.Op) ([]zkstate.Result, error) {
	ctx, cancel := c.zkContext()
	defer cancel()
	return c.s.cfg.ZK.Do(ctx, ops)
}

func (c *cluster) Multi(ops ...zkstate.Op) error {
	ctx, cancel := c.zkContext()
	defer cancel()
	_, err := c.s.cfg.ZK.Multi(ctx, ops)
	return err
}

func (c *cluster) Unaware(withDown bool) (live, down []int32, err error) {
	ctx, cancel := c.zkContext()
	defer cancel()
	return c.s.cfg.ZK.BrokersIgnoringMirrors(ctx, withDown)
}

func (c *cluster) Now() time.Time { return time.Now() }

// NewTopicID makes a version 4 UUID that no command line takes for an option.
func (c *cluster) NewTopicID() (id topicref.TopicID) {
	_, _ = rand.Read(id[:]) // never fails
	id[0], id[6], id[8] = id[0]&0x7f, id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id
}

func (c *cluster) Ask(req mirrorstate.PeerRequest) map[int32]mirrorstate.PeerResponse {
	requests, timeout := map[int32]mirrorstate.PeerRequest{c.s.cfg.BrokerID: req}, responseWait
	for id := range c.s.cfg.Metadata.Load().Brokers {
		requests[id] = req
	}
	if req.Probe != nil {
		timeout = probeTimeout + time.Second
	}
	return c.s.ask(requests, timeout)
}

// ask sends requests to brokers, all at once.
func (s *Service) ask(requests map[int32]mirrorstate.PeerRequest, timeout time.Duration) map[int32]mirrorstate.PeerResponse {
	ctx, cancel := context.WithTimeout(s.ctx, timeout)
	defer cancel()
	ids := slices.Collect(maps.Keys(requests))
	responses := make([]*mirrorstate.PeerResponse, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() {
			if id == s.cfg.BrokerID {
				responses[i] = s.serve(ctx, requests[id])
				return
			}
			r, _, err := extension.MirrorPeerSubject.Call(ctx, extension.RequestorFunc(func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
				return s.peers.Request(ctx, id, req, extension.OffsetForLeaderEpoch.MinVersion)
			}), requests[id])
			responses[i] = cmp.Or(r, mirrorstate.NoResponse(cmp.Or(err, extension.ErrNoMirrors)))
		})
	}
	all.Wait()
	byBroker := map[int32]mirrorstate.PeerResponse{}
	for i, id := range ids {
		byBroker[id] = *responses[i]
	}
	return byBroker
}

func (c *cluster) Commit(commits []mirrorstate.GroupOffsets) []error {
	s, errs := c.s, slices.Repeat([]error{kerr.CoordinatorNotAvailable}, len(commits))
	if s.cfg.Metadata.Load().Topic(statetopic.Offsets) == nil {
		if err := s.cfg.CreateOffsetsTopic(s.ctx); err != nil {
			return slices.Repeat([]error{err}, len(commits))
		}
	}
	moving := func(err error) bool {
		return err == kerr.CoordinatorNotAvailable || err == kerr.NotCoordinator || err == kerr.CoordinatorLoadInProgress
	}
	for until := time.Now().Add(commitRetries); ; {
		snapshot, requests, sent := s.cfg.Metadata.Load(), map[int32]mirrorstate.PeerRequest{}, map[int32][]int{}
		for i, g := range commits {
			p := snapshot.Partition(statetopic.Offsets, s.cfg.Groups.PartitionFor(g.Group))
			if moving(errs[i]) && p != nil && p.Leader != metadata.NoLeader {
				requests[p.Leader], sent[p.Leader] = mirrorstate.PeerRequest{Commits: append(requests[p.Leader].Commits, g)}, append(sent[p.Leader], i)
			}
		}
		for id, resp := range s.ask(requests, commitTimeout) {
			for n, i := range sent[id] {
				errs[i] = errors.New(resp.Error)
				if n < len(resp.Codes) {
					errs[i] = kerr.ErrorForCode(resp.Codes[n])
				}
			}
		}
		if !slices.ContainsFunc(errs, moving) || time.Now().After(until) || !wait.For(s.ctx, commitRetries/20) {
			return errs
		}
	}
}

func (c *cluster) ACLs() mirror.ACLs {
	if c.s.cfg.ACLs == nil {
		return nil
	}
	return localACLs{c}
}

type localACLs struct{ *cluster }

func (a localACLs) List() []acl.Binding {
	return a.s.cfg.ACLs.Find(acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny})
}

func (a localACLs) Create(bindings []acl.Binding) error {
	ctx, cancel := a.zkContext()
	defer cancel()
	return cmp.Or(a.s.cfg.ACLs.Create(ctx, bindings)...)
}

func (a localACLs) Delete(bindings []acl.Binding) (err error) {
	ctx, cancel := a.zkContext()
	defer cancel()
	var filters []acl.Filter
	for _, b := range bindings {
		filters = append(filters, acl.Filter{Resource: b.Resource, Name: &b.Name, Type: b.Type, Principal: &b.Principal, Host: &b.Host,
			Operation: b.Operation, Permission: b.Permission})
	}
	for _, deleted := range slices.Concat(a.s.cfg.ACLs.Delete(ctx, filters)...) {
		err = cmp.Or(err, deleted.Err)
	}
	return err
}
