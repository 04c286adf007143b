package zkstate

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// Cluster-wide znodes: the cluster id and the broker id sequence.

// Paths of the cluster-wide znodes.
const (
	ClusterPath        = "/cluster"
	ClusterIDPath      = "/cluster/id"
	BrokerSequencePath = "/brokers/seqid"
	ConsumersPath      = "/consumers"
)

// EncodeClusterID returns the data of ClusterIDPath. Unlike in other znodes, the version field is a
// JSON string.
func EncodeClusterID(id string) []byte {
	var w jsonWriter
	w.open('{')
	w.key("version")
	w.str("1")
	w.key("id")
	w.str(id)
	w.close('}')
	return w.buf
}

// DecodeClusterID reads the data of ClusterIDPath.
func DecodeClusterID(data []byte) (string, error) {
	if _, recovering := DecodeRecoveringClusterID(data); recovering {
		return "", errors.New("'barnabas recover zookeeper' has not finished writing the znodes; run it again")
	}
	o := parseObject("cluster id", data)
	return o.str("id"), o.malformedError()
}

const recoveringPrefix = "barnabas recover has not finished; run it again for cluster "

// EncodeRecoveringClusterID returns the data of ClusterIDPath while the tree is being rebuilt. It is
// not JSON, so that Kafka does not start either.
func EncodeRecoveringClusterID(id string) []byte { return []byte(recoveringPrefix + id) }

// DecodeRecoveringClusterID reads what EncodeRecoveringClusterID returns.
func DecodeRecoveringClusterID(data []byte) (id string, ok bool) {
	return strings.CutPrefix(string(data), recoveringPrefix)
}

// JoinCluster creates the missing directories that every broker expects, and returns the cluster
// id. If the cluster has no id yet, proposed becomes it.
func (c *Client) JoinCluster(ctx context.Context, proposed string) (string, error) {
	creates := append(createOpsWithParents(append(slices.Clone(persistentPaths), ClusterPath)), Create(ClusterIDPath, EncodeClusterID(proposed)))
	data, err := c.createMissing(ctx, creates)
	if err != nil {
		return "", err
	}
	return DecodeClusterID(data[len(data)-1])
}

// ClusterID reads the cluster's id, without creating one as JoinCluster does.
func (c *Client) ClusterID(ctx context.Context) (string, error) {
	r, err := c.One(ctx, Get(ClusterIDPath))
	if err != nil {
		return "", err
	}
	return DecodeClusterID(r.Data)
}

// NextBrokerSequence returns an unused sequence number for a generated broker id; the caller adds
// reserved.broker.max.id. The numbers start at 1. If a response from ZooKeeper is lost, one number
// is skipped.
func (c *Client) NextBrokerSequence(ctx context.Context) (int32, error) {
	for {
		r, err := c.One(ctx, Set(BrokerSequencePath, []byte{}, AnyVersion))
		switch {
		case err == nil:
			return r.Stat.Version, nil
		case errors.Is(err, ErrNoNode):
			if err := c.CreateRecursive(ctx, BrokerSequencePath, nil); err != nil {
				return 0, err
			}
		case errors.Is(err, ErrConnectionLoss) && ctx.Err() == nil:
		default:
			return 0, err
		}
	}
}
