package mirroring

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/broker/acl"
	"barnabas/broker/internal/statetopic"
	"barnabas/broker/peer"
	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/clientauth"
	"barnabas/internal/engine/mirror"
	"barnabas/internal/extension"
	"barnabas/internal/mirrors"
)

const (
	sourceTimeout = 10 * time.Second
	namesPerCall  = 500
)

// security decrypts a source's properties, and reads the files that they name.
func (s *Service) security(stored mirrors.Source) (peer.Security, error) {
	plain, err := s.secrets.Decrypt(stored)
	if err != nil {
		return peer.Security{}, err
	}
	// Otherwise Alter on Cluster would let a client have any file of a broker sent to it as a token.
	options, url := config.ServerJavaOptions(), strings.TrimSpace(plain.Properties["sasl.oauthbearer.token.endpoint.url"])
	if url != "" && !strings.HasPrefix(strings.ToLower(url), "http") && config.AllowedTokenURLs(options) == nil {
		return peer.Security{}, errors.New("a token file must be listed in the brokers' system property org.apache.kafka.sasl.oauthbearer.allowed.urls")
	}
	security, err := clientauth.Read(plain.Properties, options)
	return peer.Security(security), err
}

// source implements mirror.Source.
type source struct {
	owner  *cluster
	stored mirrors.Source
	client *kgo.Client
	failed bool // the next pass reads the key stores again

	brokers        []int32 // from the last Metadata response, like the next field
	offsetsOffline bool
	groups         map[string]bool // those that had offsets at the last call of Groups
}

func (c *cluster) Source(stored mirrors.Source) (mirror.Source, error) {
	if c.source != nil && c.source.stored.Equal(stored) && !c.source.failed {
		return c.source, nil
	}
	security, err := c.s.security(stored)
	if err != nil {
		return nil, err
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.OffsetFetch), 9) // the last with topic names
	opts := []kgo.Opt{kgo.SeedBrokers(stored.BootstrapServers...), kgo.ClientID(c.s.clientID(c.name)), kgo.MaxVersions(versions),
		kgo.RetryTimeout(sourceTimeout / 2), kgo.RequestRetries(2 + len(stored.BootstrapServers)), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.DisableClientMetrics(), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			dialer := &net.Dialer{Timeout: connectTimeout / 2}
			if security.TLS != nil {
				return (&tls.Dialer{NetDialer: dialer, Config: security.TLS(addr)}).DialContext(ctx, network, addr)
			}
			return dialer.DialContext(ctx, network, addr)
		})}
	if security.SASL != nil {
		opts = append(opts, kgo.SASL(security.SASL))
	}
	next := &source{owner: c, stored: stored}
	if next.client, err = kgo.NewClient(opts...); err != nil {
		return nil, err
	}
	if c.source != nil && c.source.stored.Equal(stored) {
		next.groups = c.source.groups
	}
	c.disconnect()
	c.source = next
	return next, nil
}

func (c *cluster) disconnect() {
	if c.source != nil {
		c.source.client.Close()
	}
}

// send splits a request among the brokers, and calls each for every response. It returns the first error.
func send[R kmsg.Response](s *source, req kmsg.Request, each func(R) error) (err error) {
	ctx, cancel := context.WithTimeout(s.owner.sourceCtx, sourceTimeout)
	defer cancel()
	for _, shard := range s.client.RequestSharded(ctx, req) {
		if shard.Err == nil {
			shard.Err = each(shard.Resp.(R))
		}
		err = cmp.Or(err, shard.Err)
	}
	return err
}

func (s *source) Metadata(rights bool) (*mirror.SourceMetadata, error) {
	m := &mirror.SourceMetadata{Topics: map[string]mirror.SourceTopic{}}
	err := send(s, &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: rights}, func(resp *kmsg.MetadataResponse) error {
		if resp.Version < 9 {
			return errors.New("a source needs Kafka 2.4 or later")
		}
		m.ClusterID, s.brokers, s.offsetsOffline = *cmp.Or(resp.ClusterID, new("")), nil, false
		for _, b := range resp.Brokers {
			s.brokers = append(s.brokers, b.NodeID)
		}
		for _, t := range resp.Topics {
			name, to := *cmp.Or(t.Topic, new("")), mirror.SourceTopic{Err: kerr.ErrorForCode(t.ErrorCode), Partitions: len(t.Partitions)}
			if id := topicref.TopicID(t.TopicID); id != (topicref.TopicID{}) {
				to.ID = id.String()
			}
			to.Unreadable = rights && t.AuthorizedOperations != math.MinInt32 && t.AuthorizedOperations&(1<<kmsg.ACLOperationRead) == 0
			for i, p := range t.Partitions {
				if to.Epoch = max(to.Epoch, p.LeaderEpoch); i == 0 || len(p.Replicas) < to.Replicas { // a reassignment adds replicas
					to.Replicas = len(p.Replicas)
				}
				s.offsetsOffline = s.offsetsOffline || name == statetopic.Offsets && p.Leader < 0
			}
			m.Topics[name] = to
		}
		return nil
	})
	s.failed = err != nil
	return m, err
}

func (s *source) Configs(topics []string) (all map[string]mirror.SourceConfigs, err error) {
	all = map[string]mirror.SourceConfigs{}
	for names := range slices.Chunk(topics, namesPerCall) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range names {
			req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
		}
		err := send(s, req, func(resp *kmsg.DescribeConfigsResponse) error {
			for _, r := range resp.Resources {
				to := mirror.SourceConfigs{Err: kerr.ErrorForCode(r.ErrorCode), Values: map[string]string{}, Overrides: map[string]bool{}}
				if errors.Is(to.Err, kerr.TopicAuthorizationFailed) {
					to.Err = errors.New("the source's account lacks DescribeConfigs on it")
				}
				for _, c := range r.Configs {
					if c.Value != nil {
						to.Values[c.Name], to.Overrides[c.Name] = *c.Value, c.Source == kmsg.ConfigSourceDynamicTopicConfig
					}
				}
				all[r.ResourceName] = to
			}
			return nil
		})
		if err != nil {
			return all, err
		}
	}
	return all, nil
}

func (s *source) Groups(selected func(string) bool, final bool) (all []mirror.SourceGroup, err error) {
	// A listing lacks, without an error, the groups whose coordinator is down. Asking for their offsets fails.
	states := map[string]string{}
	for name := range s.groups {
		states[name] = ""
	}
	err = send(s, kmsg.NewPtrListGroupsRequest(), func(resp *kmsg.ListGroupsResponse) error {
		for _, g := range resp.Groups {
			if !strings.EqualFold(g.GroupType, "share") {
				states[g.Group] = g.GroupState
			}
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	if s.offsetsOffline {
		err = cmp.Or(err, fmt.Errorf("a partition of %s has no leader", statetopic.Offsets))
	}
	maps.DeleteFunc(states, func(name, _ string) bool { return !selected(name) })
	found, known := map[string]*mirror.SourceGroup{}, map[string]bool{}
	for names := range slices.Chunk(slices.Sorted(maps.Keys(states)), namesPerCall) {
		req := &kmsg.OffsetFetchRequest{RequireStable: final}
		for _, name := range names {
			known[name] = true
			req.Groups = append(req.Groups, kmsg.OffsetFetchRequestGroup{Group: name, MemberEpoch: -1})
		}
		err = cmp.Or(err, send(s, req, func(resp *kmsg.OffsetFetchResponse) (err error) {
			for _, g := range resp.Groups {
				to, failure := readOffsets(g)
				if failure != nil {
					err = cmp.Or(err, fmt.Errorf("group %q: %w", g.Group, failure))
				}
				if found[g.Group] = to; failure == nil && len(to.Offsets) == 0 {
					delete(known, g.Group)
				}
			}
			return err
		}))
	}
	if s.groups = known; final && err == nil {
		err = s.readMembers(found, states)
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		all = append(all, *found[name])
	}
	return all, err
}

func readOffsets(g kmsg.OffsetFetchResponseGroup) (*mirror.SourceGroup, error) {
	to, err := &mirror.SourceGroup{GroupOffsets: mirrors.GroupOffsets{Group: g.Group}}, kerr.ErrorForCode(g.ErrorCode)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode)); p.ErrorCode == 0 && p.Offset >= 0 {
				to.Offsets = append(to.Offsets, mirrors.Offset{Topic: t.Topic, Partition: p.Partition, Offset: p.Offset, Metadata: *cmp.Or(p.Metadata, new(""))})
			}
		}
	}
	return to, err
}

// readMembers describes the groups that were not listed as empty. DescribeGroups knows only classic groups,
// and ListGroups has states only from Kafka 2.6 on.
func (s *source) readMembers(groups map[string]*mirror.SourceGroup, states map[string]string) error {
	req := kmsg.NewPtrDescribeGroupsRequest()
	for name, g := range groups {
		if state := states[name]; state != "Empty" && state != "Dead" {
			g.HasMembers, req.Groups = state != "", append(req.Groups, name)
		}
	}
	if len(req.Groups) == 0 {
		return nil
	}
	return send(s, req, func(resp *kmsg.DescribeGroupsResponse) error {
		for _, d := range resp.Groups {
			if err := kerr.ErrorForCode(d.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				return fmt.Errorf("group %q: %w", d.Group, err)
			}
			if g := groups[d.Group]; g != nil && len(d.Members) > 0 {
				g.HasMembers, g.Subscribed = true, subscribed(d)
			}
		}
		return nil
	})
}

// subscribed returns the topics of a group's members, or nil if any are unknown.
func subscribed(g kmsg.DescribeGroupsResponseGroup) (topics []string) {
	for _, m := range g.Members {
		var metadata kmsg.ConsumerMemberMetadata
		if g.ProtocolType != "consumer" || metadata.ReadFrom(m.ProtocolMetadata) != nil {
			return nil
		}
		topics = append(topics, metadata.Topics...)
	}
	return topics
}

func (s *source) Ends(partitions map[string]int) (map[string][]int64, error) {
	req, ends := kmsg.NewPtrListOffsetsRequest(), map[string][]int64{}
	for name, count := range partitions {
		t := kmsg.ListOffsetsRequestTopic{Topic: name}
		for i := range int32(count) {
			t.Partitions = append(t.Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: i, CurrentLeaderEpoch: -1, Timestamp: -1})
		}
		req.Topics, ends[name] = append(req.Topics, t), slices.Repeat([]int64{-1}, count)
	}
	return ends, send(s, req, func(resp *kmsg.ListOffsetsResponse) error {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.Partition >= 0 && int(p.Partition) < len(ends[t.Topic]) {
					ends[t.Topic][p.Partition] = p.Offset
				}
			}
		}
		return nil
	})
}

func (s *source) ACLs() (all []acl.Binding, err error) {
	req := &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	err = send(s, req, func(resp *kmsg.DescribeACLsResponse) error {
		for _, r := range resp.Resources {
			for _, a := range r.ACLs {
				all = append(all, acl.Binding{Pattern: acl.Pattern{Resource: r.ResourceType, Name: r.ResourceName, Type: r.ResourcePatternType},
					Entry: acl.Entry{Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType}})
			}
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return all, err
}

// Origins asks a few brokers, since one may be down or be Kafka's.
func (s *source) Origins() (_ map[string]mirrors.Origin, err error) {
	for _, id := range s.brokers[:min(len(s.brokers), 3)] {
		ctx, cancel := context.WithTimeout(s.owner.sourceCtx, connectTimeout)
		o, resp, failure := extension.MirrorsSubject.Call(ctx, s.client.Broker(int(id)), extension.LogDirsQuery{Mirrors: &mirrors.Query{Origins: true}})
		cancel()
		switch {
		case failure != nil:
			err = failure
		case o == nil:
			err = cmp.Or(err, kerr.ErrorForCode(resp.ErrorCode))
		case o.Error != "":
			err = errors.New(o.Error)
		default:
			return o.Origins, nil
		}
	}
	return nil, err
}
