package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/wait"
	"barnabas/tools/plan"
)

// RefusedError has the partitions whose reassignment the controller refused to start or cancel,
// with the reasons.
type RefusedError struct{ Partitions map[plan.Partition]error }

func (e *RefusedError) Error() string {
	list := plan.Assignment{}
	for p := range e.Partitions {
		list[p] = nil
	}
	first := list.Partitions()[0]
	text := fmt.Sprintf("partition %v: %v", first, e.Partitions[first])
	if more := len(list) - 1; more > 0 {
		text += fmt.Sprintf(", and %d more", more)
	}
	return text
}

// Unwrap returns the errors of the partitions.
func (e *RefusedError) Unwrap() []error { return slices.Collect(maps.Values(e.Partitions)) }

func topicsIn(targets plan.Assignment) []string {
	var names []string
	for _, p := range targets.Partitions() {
		names = append(names, p.Topic)
	}
	return slices.Compact(names)
}

func (c *Cluster) applyThrottle(ctx context.Context, t Throttling, rate int64) (unreachable []int32, err error) {
	if err := c.SetThrottledReplicas(ctx, t.Topics); err != nil {
		return nil, err
	}
	text := strconv.FormatInt(rate, 10)
	return c.SetRates(ctx, t.Brokers, map[string]string{LeaderThrottleRate: text, FollowerThrottleRate: text})
}

// Throttle changes the throttle rate of all running reassignments.
func (c *Cluster) Throttle(ctx context.Context, active Moves, rate int64) (unreachable []int32, err error) {
	return c.applyThrottle(ctx, ThrottlingOf(active, nil, nil), rate)
}

// ThrottlesToEnd returns the topics and brokers that take no part in a running reassignment, so
// that their throttles can be removed.
func ThrottlesToEnd(topics []string, brokers []int32, active Moves) ([]string, []int32) {
	topics, brokers = slices.Clone(topics), slices.Clone(brokers)
	for p, m := range active {
		topics = slices.DeleteFunc(topics, func(topic string) bool { return topic == p.Topic })
		brokers = plan.Without(brokers, m.Replicas)
	}
	return topics, brokers
}

// Unthrottle removes the throttles of topics and of all registered brokers, except those of running
// reassignments. It runs even if ctx has ended, since the throttles would otherwise stay.
func (c *Cluster) Unthrottle(ctx context.Context, topics []string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), TimeoutMs*time.Millisecond)
	defer cancel()
	active, err := c.Moves(ctx)
	if err != nil {
		return err
	}
	alive, _, err := c.Brokers(ctx)
	if err != nil {
		return err
	}
	var ids []int32
	for _, b := range alive {
		ids = append(ids, b.ID)
	}
	topics, ids = ThrottlesToEnd(topics, ids, active)
	return c.EndThrottles(ctx, topics, ids)
}

// ThrottledTopics returns the topics that have throttled replicas, and those whose lists the broker
// cannot send.
func (c *Cluster) ThrottledTopics(ctx context.Context) ([]string, error) {
	names, err := c.TopicNames(ctx)
	if err != nil {
		return nil, err
	}
	return c.throttledAmong(ctx, slices.Sorted(slices.Values(names)))
}

// throttledAmong halves a request that fails with UNKNOWN_SERVER_ERROR, which is Kafka's response
// to a list that is too long. The error of a topic may be due to another one in the same request.
func (c *Cluster) throttledAmong(ctx context.Context, names []string) ([]string, error) {
	lists, err := c.ThrottledReplicasOf(ctx, names)
	if !errors.Is(err, kerr.UnknownServerError) {
		maps.DeleteFunc(lists, func(_ string, list ThrottledReplicas) bool { return list == ThrottledReplicas{} })
		return slices.Sorted(maps.Keys(lists)), err
	}
	if len(names) == 1 {
		return names, nil
	}
	first, err := c.throttledAmong(ctx, names[:len(names)/2])
	if err != nil {
		return nil, err
	}
	second, err := c.throttledAmong(ctx, names[len(names)/2:])
	return slices.Concat(first, second), err
}

// CancelMoves cancels reassignments, and waits until the controller no longer lists them.
func (c *Cluster) CancelMoves(ctx context.Context, partitions []plan.Partition) error {
	failed, err := c.Reassign(ctx, partitions, nil)
	if err != nil {
		return err
	}
	if len(failed) > 0 {
		return &RefusedError{failed}
	}
	return c.awaitReassignments(ctx, partitions)
}

const reassignmentPollInterval = 200 * time.Millisecond

// awaitReassignments waits until none of some partitions is being reassigned.
func (c *Cluster) awaitReassignments(ctx context.Context, partitions []plan.Partition) error {
	for {
		active, err := c.Moves(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(partitions, func(p plan.Partition) bool { _, moving := active[p]; return moving }) {
			return nil
		}
		if !wait.For(ctx, reassignmentPollInterval) {
			return ctx.Err()
		}
	}
}

// propagationTime is the longest time that brokers normally need to receive a metadata change from
// the controller.
const propagationTime = 5 * time.Second

// AwaitReplicas waits until every broker that responds reports the target replicas. This is needed
// because brokers learn that a reassignment has ended later than the controller does. If a broker
// still reports other replicas after propagationTime, AwaitReplicas returns those.
//
// A match alone does not prove success: if a reassignment only adds replicas, metadata lists its
// target while it runs, and for a moment after it is cancelled. So if a target replica is outside
// the ISR, the match is accepted only after the full wait.
func (c *Cluster) AwaitReplicas(ctx context.Context, targets plan.Assignment) (plan.Assignment, error) {
	alive, _, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var ids []int32
	for _, b := range alive {
		ids = append(ids, b.ID)
	}
	for deadline := time.Now().Add(propagationTime); ; {
		reported, _ := requestEachBroker(ctx, ids, func(ctx context.Context, id int32) (plan.Assignment, error) {
			now, _, err := replicasVia(ctx, c.client.Broker(int(id)), topicsIn(targets))
			return now, err
		})
		different := plan.Assignment(nil)
		for _, id := range slices.Sorted(maps.Keys(reported)) {
			for p, replicas := range targets {
				if !slices.Equal(reported[id][p], replicas) {
					different = reported[id]
				}
			}
		}
		late := time.Now().After(deadline)
		if len(reported) == 0 && late { // silence confirms nothing
			return nil, errors.New("no broker reported the replicas after the reassignment")
		}
		if different == nil && len(reported) > 0 && (late || c.InSync(ctx, targets)) {
			return targets, ctx.Err()
		}
		if late {
			return different, nil
		}
		if !wait.For(ctx, reassignmentPollInterval) {
			return nil, ctx.Err()
		}
	}
}

// ISRs returns the ISR of each partition of the topics that exist.
func (c *Cluster) ISRs(ctx context.Context, topics []string) (plan.Assignment, error) {
	wanted := []kmsg.MetadataRequestTopic{}
	for _, name := range topics {
		wanted = append(wanted, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := c.metadata(ctx, wanted)
	if err != nil {
		return nil, err
	}
	isrs := plan.Assignment{}
	for _, t := range topicsOf(resp) {
		for _, p := range t.Partitions {
			isrs[plan.Partition{Topic: t.Name, ID: p.ID}] = p.ISR
		}
	}
	return isrs, nil
}

// InSync reports whether all the replicas are known to be in the ISR.
func (c *Cluster) InSync(ctx context.Context, replicas plan.Assignment) bool {
	isrs, err := c.ISRs(ctx, topicsIn(replicas))
	for p, ids := range replicas {
		if len(plan.Without(ids, isrs[p])) > 0 {
			return false
		}
	}
	return err == nil
}

// Progress tracks the bytes left and the copy rate of reassignments.
type Progress struct {
	cluster *Cluster
	only    map[plan.Partition]bool // the partitions to track; nil means all
	total   Pace
	each    map[plan.Partition]*Pace

	throttlesDue time.Time // when to read the throttles next
}

// Follow returns a Progress that tracks the given partitions' reassignments, or all if only is nil.
func (c *Cluster) Follow(only []plan.Partition) *Progress {
	p := &Progress{cluster: c, each: map[plan.Partition]*Pace{}, throttlesDue: time.Now().Add(throttlesInterval)}
	if only != nil {
		p.only = map[plan.Partition]bool{}
	}
	for _, at := range only {
		p.only[at] = true
	}
	return p
}

// Left is the remaining work of one reassignment.
type Left struct {
	Partition plan.Partition
	Move
	Bytes int64 // -1: not known
	Pace  *Pace

	// What the reassignment waits for, as far as the metadata could be read.
	Leaderless bool    // the partition has no leader to copy from
	Offline    []int32 // the target replicas whose broker or log directory is offline
	Behind     []int32 // the other target replicas that are not in the ISR
}

// setObstacles sets what the reassignment waits for. It ends only when all its target replicas are
// in the ISR, also those that it does not add.
func (l *Left) setObstacles(p Partition, alive []Broker) {
	l.Leaderless = p.Unavailable()
	for _, id := range l.Target() {
		registered := slices.ContainsFunc(alive, func(b Broker) bool { return b.ID == id })
		switch {
		case !registered || slices.Contains(p.Offline, id):
			l.Offline = append(l.Offline, id)
		case !slices.Contains(p.ISR, id):
			l.Behind = append(l.Behind, id)
		}
	}
}

// Look polls the cluster. It returns the remaining work by partition, and the total bytes and copy
// rate. Bytes are unknown while a broker does not respond.
func (p *Progress) Look(ctx context.Context) (list []Left, total int64, pace *Pace, err error) {
	active, err := p.cluster.RunningMoves(ctx)
	if err != nil {
		return nil, 0, nil, err
	}
	moves, partitions := Moves{}, plan.Assignment{}
	for at, m := range active {
		if p.only == nil || p.only[at] {
			moves[at], partitions[at] = m, nil
		}
	}
	var left, sizes map[plan.Partition]int64
	var totalSize int64
	total = -1
	if len(moves) > 0 {
		if stored, err := p.cluster.Stored(ctx, partitions.Partitions()); err == nil {
			left, total = BytesLeft(stored, moves), 0
			sizes = addingReplicaBytes(stored, moves)
		}
	}
	states, alive := p.cluster.partitionStates(ctx, topicsIn(partitions))
	now := time.Now()
	for _, at := range partitions.Partitions() {
		one := Left{Partition: at, Move: moves[at], Bytes: -1}
		if p.each[at] == nil {
			p.each[at] = &Pace{}
			p.total.seen = nil // the bytes of one more reassignment would pass for writes
		}
		one.Pace = p.each[at]
		if state, read := states[at]; read {
			one.setObstacles(state, alive)
		}
		if left != nil && !one.Leaderless { // only the leader's size says what there is to copy
			one.Bytes = left[at]
			one.Pace.SeeCopy(now, one.Bytes, sizes[at])
			totalSize += sizes[at]
			total += one.Bytes
		}
		list = append(list, one)
	}
	if slices.ContainsFunc(list, func(l Left) bool { return l.Bytes < 0 }) {
		total = -1
	}
	p.total.SeeCopy(now, total, totalSize)
	if total > 0 && now.After(p.throttlesDue) {
		p.readThrottles(ctx, moves, topicsIn(partitions))
		p.throttlesDue = time.Now().Add(throttlesInterval)
	}
	return list, total, &p.total, nil
}

// throttlesInterval is well below stalledAfter, so that a throttle is known before its first pause
// looks like a stall.
const throttlesInterval = 4 * time.Second

// readThrottles tells each Pace its throttle. After an error they keep what they knew.
func (p *Progress) readThrottles(ctx context.Context, moves Moves, topics []string) {
	rates, err := p.cluster.Throttles(ctx)
	if err != nil {
		return
	}
	var lists map[string]ThrottledReplicas
	if len(rates) > 0 {
		lists, err = p.cluster.ThrottledReplicasOf(ctx, topics)
	}
	if err != nil {
		return
	}
	var all []Setting
	for at, m := range moves {
		own := throttlesOfMove(m, lists[at.Topic], rates)
		p.each[at].SeeThrottle(len(own) > 0, lowestRate(own))
		all = append(all, own...)
	}
	p.total.SeeThrottle(len(all) > 0, lowestRate(all))
}

// throttlesOfMove returns the rates of a reassignment's brokers. A rate applies only to topics that
// list throttled replicas.
func throttlesOfMove(m Move, list ThrottledReplicas, rates map[int32][]Setting) (found []Setting) {
	for _, id := range m.Replicas {
		for _, s := range rates[id] {
			if s.Name == LeaderThrottleRate && list.Leaders != "" || s.Name == FollowerThrottleRate && list.Followers != "" {
				found = append(found, s)
			}
		}
	}
	return found
}

// lowestRate is 0 if the brokers hide the values.
func lowestRate(rates []Setting) (lowest int64) {
	for _, s := range rates {
		if n, err := strconv.ParseInt(s.Value, 10, 64); err == nil && (lowest == 0 || n < lowest) {
			lowest = n
		}
	}
	return lowest
}

// partitionStates returns the partitions of topics and the registered brokers; nothing after an error.
func (c *Cluster) partitionStates(ctx context.Context, topics []string) (map[plan.Partition]Partition, []Broker) {
	if len(topics) == 0 {
		return nil, nil
	}
	var wanted []kmsg.MetadataRequestTopic
	for _, name := range topics {
		wanted = append(wanted, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := c.metadata(ctx, wanted)
	if err != nil {
		return nil, nil
	}
	states := map[plan.Partition]Partition{}
	for _, t := range topicsOf(resp) {
		for _, p := range t.Partitions {
			states[plan.Partition{Topic: t.Name, ID: p.ID}] = p
		}
	}
	return states, brokersOf(resp)
}

// EndThrottles removes the throttles of topics and brokers, even during a reassignment.
func (c *Cluster) EndThrottles(ctx context.Context, topics []string, brokers []int32) error {
	none := map[string]ThrottledReplicas{}
	for _, topic := range topics {
		none[topic] = ThrottledReplicas{}
	}
	_, err := c.SetRates(ctx, brokers, map[string]string{LeaderThrottleRate: "", FollowerThrottleRate: "", LogDirThrottleRate: ""})
	return errors.Join(err, c.SetThrottledReplicas(ctx, none))
}

// Throttles returns each broker's throttle rates. It fails if a broker's configs cannot be read.
func (c *Cluster) Throttles(ctx context.Context) (map[int32][]Setting, error) {
	alive, _, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var ids []int32
	for _, b := range alive {
		ids = append(ids, b.ID)
	}
	throttles, failures := c.throttlesOf(ctx, ids)
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		return throttles, fmt.Errorf("the configs of broker %d: %w", id, failures[id])
	}
	return throttles, nil
}

// ReplicasOn returns the partitions that have a replica on a broker, including replicas being
// added.
func (c *Cluster) ReplicasOn(ctx context.Context, broker int32) ([]plan.Partition, error) {
	resp, err := c.metadata(ctx, nil)
	if err != nil {
		return nil, err
	}
	var list []plan.Partition
	for _, t := range topicsOf(resp) {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, broker) {
				list = append(list, plan.Partition{Topic: t.Name, ID: p.ID})
			}
		}
	}
	return list, nil
}
