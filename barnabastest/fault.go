package barnabastest

import (
	"time"

	"barnabas/app/faults"
)

// Fault chooses requests of clients, and says what happens to them. It needs an API, and one of
// Delay, Error and LoseResponse. Delay can be combined with either of the others.
type Fault struct {
	// API is a name of Kafka's protocol, such as "Produce", "Fetch" or "OffsetCommit".
	API string
	// Topic, if set, chooses only the requests that name this topic, or whose share session has it.
	Topic string
	// Broker, if set, chooses only the requests to the broker with this id.
	Broker int
	// Count, if set, ends the fault after so many requests.
	Count int

	// Delay holds back the request, and the later ones of its connection. It is still applied if
	// the client has given up meanwhile.
	Delay time.Duration
	// Error fails the request without applying it. It is the name of an error code, such as
	// "NOT_ENOUGH_REPLICAS", or its number. With a Topic, the request's other topics are handled
	// as usual, except in OffsetFetch, OffsetDelete, AddPartitionsToTxn and DescribeShareGroupOffsets,
	// and for an error about a share group or its session.
	Error string
	// LoseResponse applies the request, and closes the connection in place of the response.
	LoseResponse bool

	_ struct{} // requires field names, so that fields can be added
}

// Injection is a fault that was injected.
type Injection struct{ fault *faults.Fault }

// Inject applies a fault to the requests that arrive from now on. A fetch that already waits for
// records is not hit, nor is any request between brokers. If several faults match a request, the
// oldest one hits it.
func (c *Cluster) Inject(f Fault) *Injection {
	c.t.Helper()
	fault, err := c.cluster.Faults().Add(faults.Rule{
		API: f.API, Topic: f.Topic, Broker: f.Broker, Count: f.Count, Delay: f.Delay, Error: f.Error, LoseResponse: f.LoseResponse,
	})
	c.must(err)
	return &Injection{fault}
}

// Hits returns how many requests the fault has hit, with those that it is delaying.
func (i *Injection) Hits() int { return i.fault.Hits() }

// Remove ends the fault. The requests that it is delaying go on at once.
func (i *Injection) Remove() { i.fault.Remove() }
