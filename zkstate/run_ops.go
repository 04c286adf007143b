package zkstate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

// Do runs operations, up to Config.MaxInFlight at a time, and returns one Result for each, in
// order. Operations on the same node, or on a node and its ancestor, run in the given order unless
// both are reads. While no server is reachable, it waits.
//
// All operations belong to one session: the current one, or the next if the last has expired. When
// it expires, they fail with ErrSessionExpired. The returned error is non-nil only if nothing was
// attempted: the client is closed, the generation in ctx has ended, or ctx is done. Otherwise each
// Result has its own error.
func (c *Client) Do(ctx context.Context, ops []Op) ([]Result, error) {
	if c.bulk.accepts(ops) {
		end := c.beginObserving(ops)
		if results, done := c.readInBulk(ctx, ops); done {
			end(results)
			return results, nil
		}
	}
	units := make([]requestUnit, len(ops))
	for i := range ops {
		units[i] = requestUnit{ops: ops[i : i+1 : i+1]}
	}
	outcomes, err := c.pipeline(ctx, units, dependencies(ops))
	if err != nil {
		return nil, err
	}
	results := make([]Result, len(ops))
	for i, o := range outcomes {
		results[i] = o.results[0]
	}
	return results, nil
}

// Multi runs operations atomically. If it fails, the error is that of the failing operation, which
// the results identify; the others have ErrRolledBack. Creates return their path, and sets their
// Stat.
func (c *Client) Multi(ctx context.Context, ops []Op) ([]Result, error) {
	outcomes, err := c.pipeline(ctx, []requestUnit{{ops: ops, multi: true}}, make([][]int, 1))
	if err != nil {
		return nil, err
	}
	return outcomes[0].results, outcomes[0].err
}

// One runs a single operation, and returns its Result.Err as the error.
func (c *Client) One(ctx context.Context, op Op) (Result, error) {
	rs, err := c.Do(ctx, []Op{op})
	if err != nil {
		return Result{Err: err}, err
	}
	return rs[0], rs[0].Err
}

// OnRequest sets a callback that receives the latency of every request except bulk reads.
func (c *Client) OnRequest(observe func(time.Duration)) { c.onRequest.Store(&observe) }

// observer is called before a request is sent. The function that it returns, unless that is nil,
// gets the results before the caller does. It gets none for a bulk read that is given up.
type observer func([]Op) func([]Result)

// Observe shows all later requests to o, which must not block.
func (c *Client) Observe(o observer) { c.observer.Store(&o) }

func (c *Client) beginObserving(ops []Op) func([]Result) {
	if o := c.observer.Load(); o != nil {
		if end := (*o)(ops); end != nil {
			return end
		}
	}
	return func([]Result) {}
}

// requestUnit is one request to the server: a single operation or a multi.
type requestUnit struct {
	ops   []Op
	multi bool
	// splitOnFailure marks a batch whose ops[0] is a check. If the multi fails, each other
	// operation is retried in its own multi with that check.
	splitOnFailure bool
}

func (u requestUnit) writes() bool {
	for _, op := range u.ops {
		if op.Kind.Writes() {
			return true
		}
	}
	return false
}

type outcome struct {
	results []Result
	err     error
}

func (u requestUnit) failedOutcome(err error) outcome {
	o := outcome{results: make([]Result, len(u.ops)), err: err}
	for i, op := range u.ops {
		o.results[i] = Result{Err: err, Path: op.Path}
	}
	return o
}

// pipeline runs units concurrently. Unit i starts only after the earlier units listed in waits[i]
// have finished.
//
// A request cannot be cancelled once it is sent. So when ctx is done, pipeline returns while
// workers may still wait for responses. They end within the session timeout, and their results are
// dropped.
func (c *Client) pipeline(ctx context.Context, units []requestUnit, waits [][]int) ([]outcome, error) {
	if len(units) == 0 {
		return nil, nil
	}
	g, err := c.generationOf(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.beginCall(); err != nil {
		return nil, err
	}
	defer c.stopped.Done()
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	r := &pipelineRun{client: c, g: g, ctx: ctx, units: units, dependsOn: waits,
		finished: make([]chan struct{}, len(units)), arrived: make(chan indexedOutcome, len(units)), started: make([]atomic.Bool, len(units))}
	for i := range r.finished {
		r.finished[i] = make(chan struct{})
	}
	for range min(c.cfg.MaxInFlight, len(units)) {
		c.stopped.Add(1)
		go r.work()
	}
	return r.collect(), nil
}

// beginCall registers a running call, so that Close waits for it.
func (c *Client) beginCall() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.closed {
		return ErrClosed
	}
	c.stopped.Add(1)
	return nil
}

type indexedOutcome struct {
	i int
	outcome
}

// pipelineRun is the state of one call of pipeline.
type pipelineRun struct {
	client    *Client
	g         *generation
	ctx       context.Context
	units     []requestUnit
	dependsOn [][]int
	kraft     kraftCheck
	next      atomic.Int64
	started   []atomic.Bool       // whether each unit was handed to the connection
	finished  []chan struct{}     // closed when the unit has its outcome
	arrived   chan indexedOutcome // buffered for all units, so no worker blocks
}

func (r *pipelineRun) work() {
	defer r.client.stopped.Done()
	for {
		i := int(r.next.Add(1) - 1)
		if i >= len(r.units) {
			return
		}
		for _, j := range r.dependsOn[i] {
			<-r.finished[j] // This cannot deadlock: j < i, so another worker has already taken unit j.
		}
		end := r.client.beginObserving(r.units[i].ops)
		o := r.attemptUnlessKRaft(r.units[i], &r.started[i])
		end(o.results)
		r.arrived <- indexedOutcome{i, o}
		close(r.finished[i])
	}
}

func (r *pipelineRun) collect() []outcome {
	outcomes := make([]outcome, len(r.units))
	for n := 0; n < len(r.units); n++ {
		select {
		case a := <-r.arrived:
			outcomes[a.i] = a.outcome
			continue
		case <-r.ctx.Done():
		}
		for i := range outcomes {
			if outcomes[i].results != nil {
				continue
			}
			err := r.ctx.Err()
			if r.started[i].Load() && r.units[i].writes() {
				err = fmt.Errorf("%w: %w", ErrConnectionLoss, err)
			}
			outcomes[i] = r.units[i].failedOutcome(err)
		}
		return outcomes
	}
	return outcomes
}

// attempt runs one unit until it has a final result. Reads, and requests that were certainly not
// executed, are retried while the session may be alive.
func (c *Client) attempt(ctx context.Context, g *generation, u requestUnit, started *atomic.Bool) outcome {
	if err := c.checkUnit(u); err != nil {
		if u.splitOnFailure {
			return c.attemptEach(ctx, g, u, started)
		}
		return u.failedOutcome(err)
	}
	for {
		if err := g.wait(ctx); err != nil {
			return u.failedOutcome(err)
		}
		if err := c.checkServerLimit(ctx, g, u); err != nil {
			return u.failedOutcome(err)
		}
		started.Store(true)
		sent := time.Now()
		o := c.send(g, u)
		if observe := c.onRequest.Load(); observe != nil {
			(*observe)(time.Since(sent))
		}
		switch {
		case errors.Is(o.err, zk.ErrNoServer), errors.Is(o.err, zk.ErrSessionExpired), errors.Is(o.err, zk.ErrSessionMoved),
			errors.Is(o.err, errThrottled):
			// The request was not executed: it was never sent, or the server dropped it.
			started.Store(false)
		case !outcomeUnknown(o.err):
			if u.splitOnFailure && o.err != nil && fencedError(o) != ErrFenced {
				return c.attemptEach(ctx, g, u, started)
			}
			return o
		case g.endReason() != nil:
			return u.failedOutcome(g.endReason())
		case u.writes():
			return u.failedOutcome(ErrConnectionLoss)
		}
		if err := g.pause(ctx); err != nil {
			return u.failedOutcome(err)
		}
	}
}

// attemptEach runs the operations of a failed batch one at a time, in order, each in a multi with
// the batch's check.
func (c *Client) attemptEach(ctx context.Context, g *generation, u requestUnit, started *atomic.Bool) outcome {
	all := outcome{results: make([]Result, 1, len(u.ops))}
	for _, op := range u.ops[1:] {
		o := c.attempt(ctx, g, requestUnit{ops: []Op{u.ops[0], op}, multi: true}, started)
		r := o.results[1]
		if r.Err != nil {
			r.Err = fencedError(o)
		}
		all.results = append(all.results, r)
	}
	return all
}

func (c *Client) checkUnit(u requestUnit) error {
	for _, op := range u.ops {
		if err := checkPath(op.Path); err != nil {
			return err
		}
		if u.multi && op.Kind.multiRequestBuilder() == nil {
			return fmt.Errorf("%w: %v cannot be part of a multi", ErrBadArguments, op.Kind)
		}
		if !u.multi && op.Kind == OpCheck {
			return fmt.Errorf("%w: check is only valid in a multi", ErrBadArguments)
		}
	}
	if size := u.size(c.chroot); size > c.cfg.MaxPacketBytes {
		return fmt.Errorf("%w: %d bytes at %s, and the client's jute.maxbuffer is %d (-Djute.maxbuffer in KAFKA_OPTS)",
			ErrTooLarge, size, u.ops[len(u.ops)-1].Path, c.cfg.MaxPacketBytes)
	}
	return nil
}

// send gives one unit to go-zookeeper and waits for the response.
func (c *Client) send(g *generation, u requestUnit) outcome {
	if u.multi {
		return c.sendMulti(g, u)
	}
	r := c.sendOne(g, u.ops[0])
	r.Err = translateError(r.Err)
	return outcome{results: []Result{r}, err: r.Err}
}

func (c *Client) sendOne(g *generation, op Op) (r Result) {
	conn, path := g.conn, underChroot(c.chroot, op.Path)
	r.Path = op.Path
	var stat *zk.Stat
	switch op.Kind {
	case OpGet:
		if op.Watch {
			r.Data, stat, _, r.Err = conn.GetW(path)
		} else {
			r.Data, stat, r.Err = conn.Get(path)
		}
	case OpExists:
		var found bool
		if op.Watch {
			found, stat, _, r.Err = conn.ExistsW(path)
		} else {
			found, stat, r.Err = conn.Exists(path)
		}
		if r.Err == nil && !found {
			r.Err = zk.ErrNoNode
		}
	case OpChildren:
		if op.Watch {
			r.Children, stat, _, r.Err = conn.ChildrenW(path)
		} else {
			r.Children, stat, r.Err = conn.Children(path)
		}
	case OpCreate, OpCreateEphemeral, OpCreateSequential, OpCreateEphemeralSequential:
		var made string
		made, r.Err = conn.Create(path, op.Data, createFlags[op.Kind], c.aclFor(op))
		if r.Err == nil {
			r.Path = fromChroot(c.chroot, made)
		}
	case OpSet:
		stat, r.Err = conn.Set(path, op.Data, op.Version)
	case OpDelete:
		r.Err = conn.Delete(path, op.Version)
	case OpGetACL:
		var acl []zk.ACL
		acl, stat, r.Err = conn.GetACL(path)
		for _, a := range acl {
			r.ACL = append(r.ACL, ACL{Perms: a.Perms, Scheme: a.Scheme, ID: a.ID})
		}
	case OpSetACL:
		stat, r.Err = conn.SetACL(path, c.aclFor(op), op.Version)
	case OpSync:
		_, r.Err = conn.Sync(path)
	default:
		r.Err = fmt.Errorf("%w: %v", ErrBadArguments, op.Kind)
	}
	if r.Err == nil && stat != nil {
		r.Stat = Stat(*stat)
	}
	return r
}

var createFlags = map[OpKind]int32{OpCreate: 0, OpCreateEphemeral: zk.FlagEphemeral, OpCreateSequential: zk.FlagSequence,
	OpCreateEphemeralSequential: zk.FlagEphemeral | zk.FlagSequence}

// multiRequestBuilder returns the constructor of go-zookeeper's multi request for this kind, or nil
// if the kind is not allowed in a multi.
func (k OpKind) multiRequestBuilder() func(c *Client, path string, op Op) any {
	switch k {
	case OpCreate, OpCreateEphemeral, OpCreateSequential, OpCreateEphemeralSequential:
		return func(c *Client, path string, op Op) any {
			return &zk.CreateRequest{Path: path, Data: op.Data, Acl: c.aclFor(op), Flags: createFlags[op.Kind]}
		}
	case OpSet:
		return func(_ *Client, path string, op Op) any {
			return &zk.SetDataRequest{Path: path, Data: op.Data, Version: op.Version}
		}
	case OpDelete:
		return func(_ *Client, path string, op Op) any { return &zk.DeleteRequest{Path: path, Version: op.Version} }
	case OpCheck:
		return func(_ *Client, path string, op Op) any {
			return &zk.CheckVersionRequest{Path: path, Version: op.Version}
		}
	}
	return nil
}

func (c *Client) sendMulti(g *generation, u requestUnit) outcome {
	requests := make([]any, len(u.ops))
	for i, op := range u.ops {
		requests[i] = op.Kind.multiRequestBuilder()(c, underChroot(c.chroot, op.Path), op)
	}
	responses, err := g.conn.Multi(requests...)
	err = translateError(err)
	if err != nil && len(responses) != len(u.ops) {
		return u.failedOutcome(err) // no response, or an error for the whole request
	}
	o := outcome{results: make([]Result, len(u.ops)), err: err}
	for i, a := range responses {
		r := Result{Path: u.ops[i].Path}
		switch {
		case err == nil:
			if a.Stat != nil {
				r.Stat = Stat(*a.Stat)
			}
			if a.String != "" {
				r.Path = fromChroot(c.chroot, a.String)
			}
		case a.Error != nil && errors.Is(translateError(a.Error), err):
			r.Err = err
		default:
			r.Err = ErrRolledBack
		}
		o.results[i] = r
	}
	return o
}

var translations = map[error]error{zk.ErrNoNode: ErrNoNode, zk.ErrNodeExists: ErrNodeExists, zk.ErrBadVersion: ErrBadVersion,
	zk.ErrNotEmpty: ErrNotEmpty, zk.ErrNoChildrenForEphemerals: ErrNoChildrenForEphemerals, zk.ErrNoAuth: ErrNoAuth,
	zk.ErrInvalidACL: ErrInvalidACL, zk.ErrAuthFailed: ErrAuthFailed, zk.ErrBadArguments: ErrBadArguments,
	zk.ErrShortBuffer: ErrTooLarge, zk.ErrInvalidPath: ErrBadArguments}

// unknownCodePrefix is the prefix of go-zookeeper's error text for codes that it does not know.
const unknownCodePrefix = "unknown error: "

// Error codes that leave the outcome of a request unknown.
const (
	codeConnectionLoss   = "-4"
	codeOperationTimeout = "-7"
	codeRequestTimeout   = "-122"
)

// codeThrottled is the error code of a request that an overloaded server dropped without running it
// (zookeeper.throttled_op_wait_time). The client sends such a request again, because a dropped read
// would not set its watch.
const codeThrottled = "-127"

const codeAuthRequired = "-124"

var errThrottled = errors.New("zookeeper: throttled by the server")

func translateError(err error) error {
	if err == nil {
		return nil
	}
	if ours, ok := translations[err]; ok {
		return ours
	}
	code, ok := strings.CutPrefix(err.Error(), unknownCodePrefix)
	if !ok {
		return err
	}
	switch code {
	case codeConnectionLoss, codeOperationTimeout, codeRequestTimeout:
		return err
	case codeThrottled:
		return errThrottled
	case codeAuthRequired:
		return fmt.Errorf("%w: code %s: it requires authentication; log in by a JAAS section Client or a TLS client certificate", ErrServer, code)
	}
	return fmt.Errorf("%w: code %s", ErrServer, code)
}

// definiteErrors are the errors that come from a server's response, or from go-zookeeper before
// sending.
var definiteErrors = []error{ErrNoNode, ErrNodeExists, ErrBadVersion, ErrNotEmpty, ErrNoChildrenForEphemerals, ErrNoAuth,
	ErrInvalidACL, ErrAuthFailed, ErrBadArguments, ErrTooLarge, ErrServer, zk.ErrAPIError}

// outcomeUnknown reports whether an error leaves the outcome of a request unknown. That is every
// error not in definiteErrors, since go-zookeeper also returns raw connection errors.
func outcomeUnknown(err error) bool {
	if err == nil {
		return false
	}
	for _, a := range definiteErrors {
		if errors.Is(err, a) {
			return false
		}
	}
	return true
}
