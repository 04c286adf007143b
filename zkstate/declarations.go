package zkstate

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
)

// declare records below parent that the broker with this registration has a feature.
func (c *Client) declare(ctx context.Context, parent string, broker int32, brokerEpoch int64) error {
	var w jsonWriter
	w.open('{')
	w.key("version")
	w.int(1)
	w.key("broker_epoch")
	w.int(brokerEpoch)
	w.close('}')
	return c.setOrCreate(ctx, parent+"/"+strconv.Itoa(int(broker)), w.buf)
}

// undeclared returns, in order, the registered brokers that have not declared a feature in this
// registration, and with withDown the brokers that are down, have replicas and never declared it.
func (c *Client) undeclared(ctx context.Context, parent string, withDown bool) (live, down []int32, err error) {
	if _, err := c.One(ctx, Sync(BrokerIDsPath)); err != nil && !errors.Is(err, ErrNoNode) {
		return nil, nil, err
	}
	var registered, declared, topics map[string]Result
	for path, to := range map[string]*map[string]Result{BrokerIDsPath: &registered, parent: &declared, TopicsPath: &topics} {
		if path == TopicsPath && !withDown {
			continue
		}
		if *to, err = c.readChildren(ctx, path); err != nil {
			return nil, nil, err
		}
	}
	for name, registration := range registered {
		id, err := strconv.ParseInt(name, 10, 32)
		if err == nil && parseObject(parent, declared[name].Data).number("broker_epoch") != registration.Stat.Czxid {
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
