package commandtest

import (
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/app/faults"
)

// Requests chooses requests of clients. Those of the test's own clients count too.
type Requests struct {
	API    string // Kafka's name, such as DeleteGroups
	Topic  string // "": any; package faults says which APIs can be chosen by topic
	Broker int    // 0: any
	After  int    // so many matching requests are handled as usual first
	Count  int    // 0: until the fault is removed
}

// Fault lasts until Remove, or the end of the test.
type Fault struct {
	cluster *Cluster
	skip    *faults.Fault // takes the requests of After, if any
	fault   *faults.Fault
}

// Fail responds with an error such as GROUP_AUTHORIZATION_FAILED, and does not apply the requests.
// Clients retry a retriable error, so a test of a failure takes one that is not.
func (c *Cluster) Fail(r Requests, errorName string) *Fault {
	c.t.Helper()
	return c.inject(r, faults.Rule{Error: errorName})
}

// LoseResponse applies the requests, and then closes their connections.
func (c *Cluster) LoseResponse(r Requests) *Fault {
	c.t.Helper()
	return c.inject(r, faults.Rule{LoseResponse: true})
}

// Hold keeps the requests waiting until Remove. With Begin and Await, a test can change the cluster
// between two steps of a command. The command's client gives a request up after some seconds.
func (c *Cluster) Hold(r Requests) *Fault {
	c.t.Helper()
	return c.inject(r, faults.Rule{Delay: patience})
}

// Count leaves the requests as they are, and only counts them in Hits. Only the oldest fault that
// matches a request hits it, so a later fault for the same requests has no effect.
func (c *Cluster) Count(r Requests) *Fault {
	c.t.Helper()
	return c.inject(r, faults.Rule{Delay: time.Nanosecond})
}

func (c *Cluster) inject(r Requests, rule faults.Rule) *Fault {
	c.t.Helper()
	require.True(c.t, c.prefix == "" || r.Topic != "", "a fault without a topic needs a cluster of its own")
	add := func(rule faults.Rule, count int) *faults.Fault {
		rule.API, rule.Topic, rule.Broker, rule.Count = r.API, r.Topic, r.Broker, count
		added, err := c.servers.Faults().Add(rule)
		require.NoError(c.t, err)
		return added
	}
	f := &Fault{cluster: c}
	if r.After > 0 {
		f.skip = add(faults.Rule{Delay: time.Nanosecond}, r.After)
	}
	f.fault = add(rule, r.Count)
	c.t.Cleanup(f.Remove)
	return f
}

// Hits counts the requests that the fault has hit, without those of After.
func (f *Fault) Hits() int { return f.fault.Hits() }

// Await returns when the fault has hit a request.
func (f *Fault) Await() {
	f.cluster.t.Helper()
	f.cluster.Eventually(func(t *assert.CollectT) { assert.Positive(t, f.Hits(), "requests for %+v", f.fault.Rule) })
}

// Remove ends the fault. The requests that it holds go on.
func (f *Fault) Remove() {
	f.fault.Remove()
	if f.skip != nil {
		f.skip.Remove()
	}
}
