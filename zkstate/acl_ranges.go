package zkstate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
)

// ACLRangesPath has a child for each broker that has enforced ACLs whose host is a CIDR range
// (KIP-1276), with the broker epoch of that registration. Kafka 3.9 and Barnabas 1.0.0 store such
// ACLs and ignore them. A registration cannot say this itself: it has no features below
// inter.broker.protocol.version 2.7, and is gone while the broker is down.
const ACLRangesPath = "/cluster/barnabas_acl_ranges"

func aclRangesPath(broker int32) string { return ACLRangesPath + "/" + strconv.Itoa(int(broker)) }

// DeclareACLRanges records that the broker with this registration enforces CIDR ranges.
func (c *Client) DeclareACLRanges(ctx context.Context, broker int32, brokerEpoch int64) error {
	var w jsonWriter
	w.open('{')
	w.key("version")
	w.int(1)
	w.key("broker_epoch")
	w.int(brokerEpoch)
	w.close('}')
	return c.setOrCreate(ctx, aclRangesPath(broker), w.buf)
}

// BrokersIgnoringACLRanges returns, in order, the registered brokers that have not declared CIDR
// ranges in this registration, and the brokers that are down, have replicas and never declared them.
func (c *Client) BrokersIgnoringACLRanges(ctx context.Context) (live, down []int32, err error) {
	if _, err := c.One(ctx, Sync(BrokerIDsPath)); err != nil && !errors.Is(err, ErrNoNode) {
		return nil, nil, err
	}
	var registered, declared, topics map[string]Result
	for path, to := range map[string]*map[string]Result{BrokerIDsPath: &registered, ACLRangesPath: &declared, TopicsPath: &topics} {
		if *to, err = c.readChildren(ctx, path); err != nil {
			return nil, nil, err
		}
	}
	for name, registration := range registered {
		id, err := strconv.ParseInt(name, 10, 32)
		if err == nil && parseObject("ACL ranges", declared[name].Data).number("broker_epoch") != registration.Stat.Czxid {
			live = append(live, int32(id))
		}
	}
	slices.Sort(live)
	replicas := map[int32]bool{}
	for _, topic := range topics {
		assignment, _ := DecodeTopicAssignment(topic.Data) // no broker serves a malformed topic
		for _, p := range assignment.Partitions {
			for _, id := range p.Replicas {
				replicas[id] = true
			}
		}
	}
	return live, slices.DeleteFunc(slices.Sorted(maps.Keys(replicas)), func(id int32) bool {
		_, isLive := registered[strconv.Itoa(int(id))]
		_, hasDeclared := declared[strconv.Itoa(int(id))]
		return isLive || hasDeclared
	}), nil
}

// readChildren reads the children of a znode by name. A missing znode has none.
func (c *Client) readChildren(ctx context.Context, path string) (map[string]Result, error) {
	list, err := c.One(ctx, Children(path))
	if err != nil && !errors.Is(err, ErrNoNode) {
		return nil, err
	}
	var reads []Op
	for _, name := range list.Children {
		reads = append(reads, Get(path+"/"+name))
	}
	results, err := c.Do(ctx, reads)
	if err != nil {
		return nil, err
	}
	found := map[string]Result{}
	for i, r := range results {
		if r.Err == nil {
			found[list.Children[i]] = r
		} else if !errors.Is(r.Err, ErrNoNode) {
			return nil, r.Err
		}
	}
	return found, nil
}
