// Package migrate decides whether a cluster of Apache Kafka can move to Barnabas, and plans the
// steps. Gather and CheckHost read the Facts and change nothing; Judge is a function of the Facts.
package migrate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/apis"
	"barnabas/tools/cluster"
	"barnabas/zkstate"
)

// Facts are what was read from a cluster and from one broker's host.
type Facts struct {
	Snapshot *cluster.Snapshot // with Protocols, and every topic config
	Configs  map[int32]Configs
	Unread   map[int32]error // why a broker is missing from Configs or from the Protocols

	RangeACLs    []acl.Binding // the ACLs whose host is a CIDR range
	RangeACLsErr error

	Znodes    *Znodes // nil if ZooKeeper was not read
	ZnodesErr error   // why; nil if it was not tried
	Host      *Host   // nil without a config file
	Logs      []Logs
}

// Configs are a broker's configs by where they are set. Brokers hide passwords and the keys that
// they do not know; these are in Hidden, and have an empty value.
type Configs struct {
	Static, ClusterWide, PerBroker map[string]string
	Defaults                       map[string]string // those in effect, by the broker's release
	Hidden                         map[string]bool
}

// Znodes are the facts that only ZooKeeper has.
type Znodes struct {
	ClusterID string
	JMXPorts  map[int32]int32
	KRaft     error // describes the KRaft controller, if there is one
	Migration bool  // /migration exists
}

// Gather reads the Facts that brokers report.
func Gather(ctx context.Context, c *cluster.Cluster) (*Facts, error) {
	c.AllTopicConfigs = true
	s, err := c.Snapshot(ctx, time.Now(), false)
	if err != nil {
		return nil, err
	}
	f := &Facts{Snapshot: s, Configs: map[int32]Configs{}}
	s.Protocols, f.Unread = c.Protocols(ctx, s.Answering())
	described, failed := c.DescribeBrokers(ctx, s.Answering())
	maps.Copy(f.Unread, failed)
	for id, list := range described {
		f.Configs[id] = layersOf(list)
	}
	f.RangeACLs, f.RangeACLsErr = readRangeACLs(ctx, c)
	return f, ctx.Err()
}

// layersOf sorts the synonyms of a DescribeConfigs response, which also have the overridden values.
func layersOf(list []cluster.DescribedSetting) Configs {
	c := Configs{map[string]string{}, map[string]string{}, map[string]string{}, map[string]string{}, map[string]bool{}}
	layers := map[kmsg.ConfigSource]map[string]string{
		kmsg.ConfigSourceStaticBrokerConfig:         c.Static,
		kmsg.ConfigSourceDynamicDefaultBrokerConfig: c.ClusterWide,
		kmsg.ConfigSourceDynamicBrokerConfig:        c.PerBroker,
	}
	for _, s := range list {
		if s.IsDefault() && s.Value != nil {
			c.Defaults[s.Name] = *s.Value
		}
		for _, from := range s.Synonyms {
			layer := layers[from.Source]
			switch {
			case from.Source == kmsg.ConfigSourceDefaultConfig && from.Name == apis.IBPKey && from.Value != nil:
				c.Defaults[apis.IBPKey] = *from.Value
			case layer == nil:
			case from.Value == nil:
				layer[from.Name], c.Hidden[from.Name] = "", true
			default:
				layer[from.Name] = *from.Value
			}
		}
	}
	return c
}

// ZooKeeperConnect is the brokers' zookeeper.connect, if a server of it has responded to this
// machine.
func (f *Facts) ZooKeeperConnect() string {
	ids := slices.Sorted(maps.Keys(f.Configs))
	if len(ids) == 0 || f.Snapshot.ZooKeeper.Count(cluster.ServerServing) == 0 {
		return ""
	}
	return f.Configs[ids[0]].Static["zookeeper.connect"]
}

// ReadZnodes sets Znodes or ZnodesErr.
func (f *Facts) ReadZnodes(ctx context.Context, zk *zkstate.Client) {
	f.Znodes, f.ZnodesErr = readZnodes(ctx, zk)
}

func readZnodes(ctx context.Context, zk *zkstate.Client) (*Znodes, error) {
	z := &Znodes{JMXPorts: map[int32]int32{}}
	var err error
	z.ClusterID, err = zk.ClusterID(ctx)
	if errors.Is(err, zkstate.ErrNoNode) {
		return z, nil // a wrong chroot
	} else if err != nil {
		return nil, err
	}
	live, err := zk.LiveBrokers(ctx)
	if err != nil {
		return nil, err
	}
	for _, b := range live {
		if b.JMXPort > 0 {
			z.JMXPorts[b.ID] = b.JMXPort
		}
	}
	z.KRaft = zk.CheckNotKRaft(ctx)
	if z.KRaft != nil && !errors.Is(z.KRaft, zkstate.ErrKRaftController) {
		return nil, z.KRaft
	}
	migration, err := zk.One(ctx, zkstate.Get(zkstate.MigrationPath))
	z.Migration = len(migration.Data) > 0
	if err != nil && !errors.Is(err, zkstate.ErrNoNode) {
		return nil, err
	}
	return z, nil
}
