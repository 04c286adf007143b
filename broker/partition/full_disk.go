package partition

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/diskspace"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// The replicas of a full log directory stay online and refuse appends (hazard H46). A leader resigns
// if a follower has disk space, and a follower leaves the ISR if the leader waits for it;
// diskspace.Roles has the rules.
//
// For both, the replica goes offline and is ready to come back at once (offline.go), which every
// controller understands, including Kafka's. It then follows again, so it still learns the leader's
// log start offset, and is in the ISR whenever it has all records.

// passOverFor is how long a leader keeps full followers out of the ISR, so that it can resign.
const passOverFor = 3 * diskspace.CheckInterval

// errDiskFull refuses a leader's append. Producers refresh their metadata and retry. %.0w
// leaves out the code's description, which speaks of a disk error.
var errDiskFull = fmt.Errorf("%.0w%w", kerr.KafkaStorageError, diskspace.ErrFull)

// fullReplicas are the replicas that have refused an append. Its lock is last in the lock order.
type fullReplicas struct {
	sync.Mutex
	roles     diskspace.Roles
	fills     int64               // Guard.Fills at the last call of FullLeaders
	leaders   map[*Partition]bool // they look for a successor
	followers map[*Partition]bool // they are about to leave the ISR
}

func addReplica(set *map[*Partition]bool, p *Partition) {
	if *set == nil {
		*set = map[*Partition]bool{}
	}
	(*set)[p] = true
}

func sortedReplicas(set map[*Partition]bool) []*Partition {
	return slices.SortedFunc(maps.Keys(set), func(a, b *Partition) int { return a.tp.Compare(b.tp) })
}

func (m *Manager) spaceOf(log *commitlog.Log) *diskspace.Dir { return m.cfg.Space.Dir(log.ParentDir()) }

// admit returns an error if the disk is too full for a leader's append. Otherwise the caller calls
// dir.Done(size) after the append.
func (p *Partition) admit(log *commitlog.Log, records []byte, origin commitlog.Origin) (dir *diskspace.Dir, size int64, err error) {
	class := diskspace.Records
	if origin == commitlog.Coordinator {
		class = diskspace.Coordination
	}
	// The log rejects a larger batch, which must not make the directory count as full.
	size = min(int64(len(records)), int64(log.Config().MaxMessageBytes))
	dir, err = p.admitBytes(log, size, class)
	return dir, size, err
}

func (p *Partition) admitBytes(log *commitlog.Log, size int64, class diskspace.Class) (*diskspace.Dir, error) {
	if dir := p.m.spaceOf(log); dir.Admit(diskspace.ClassOf(p.tp.Topic, class), size) {
		return dir, nil
	}
	f := &p.m.full
	f.Lock()
	defer f.Unlock()
	addReplica(&f.leaders, p)
	return nil, errDiskFull
}

// appendFetchedIfSpace appends a follower's records, or returns diskspace.ErrFull.
func (p *Partition) appendFetchedIfSpace(log *commitlog.Log, fetched Fetched) error {
	dir, size := p.m.spaceOf(log), int64(len(fetched.Records))
	if log != p.role.log && (dir.Refuses(diskspace.Records) || !p.copyFits(log, size)) {
		return diskspace.ErrFull // a recopy must not make the directory refuse the writes of other topics
	}
	if !dir.Admit(diskspace.ClassOf(p.tp.Topic, diskspace.Replication), size) {
		f := &p.m.full
		f.Lock()
		defer f.Unlock()
		if f.roles.LeaveISR(p.m.cfg.Now(), p.tp, fetched.Offset, fetched.HighWatermark) {
			addReplica(&f.followers, p)
		}
		return diskspace.ErrFull
	}
	defer dir.Done(size)
	purges := fetched.purges()
	if err := log.PrepareToAppendFrom(purges); err != nil {
		return err
	}
	_, err := log.AppendFetched(fetched.Records, fetched.ArrivedMs, purges.Epochs...)
	return err
}

// copyFits reports whether the new copy of a recopy may grow by size. On a disk that is so full that nothing
// would fit even without the old log, a small copy may still take half of the headroom.
func (p *Partition) copyFits(next *commitlog.Log, size int64) bool {
	space, dir := p.m.cfg.Space, next.ParentDir()
	spare := space.Spare(dir)
	if size <= spare {
		return true
	}
	nothingFits := spare+next.Size()+p.role.log.Size() <= 0
	return nothingFits && next.Size()+size <= space.Headroom(dir)-size
}

// moveIfSpace copies records to a future log. It returns diskspace.ErrFull unless all that is left
// to copy fits: a move that cannot finish would stop the writes of its target directory too.
func (p *Partition) moveIfSpace(current, future *commitlog.Log, maxBytes int) (copied int, err error) {
	dir, size := p.m.spaceOf(future), min(int64(maxBytes), current.Size())
	if left := current.Size() - future.Size(); left > 0 && !p.m.cfg.Space.Fits(future.ParentDir(), left) {
		return 0, fmt.Errorf("%d bytes more do not fit into %s: %w", left, future.ParentDir(), diskspace.ErrFull)
	}
	if !dir.Admit(diskspace.Records, size) {
		return 0, diskspace.ErrFull
	}
	defer dir.Done(size)
	return future.CopyFrom(current, maxBytes)
}

// leadsOnFullDisk reports whether the replica leads and refuses its topic's ordinary appends.
func (p *Partition) leadsOnFullDisk() bool {
	p.role.RLock()
	defer p.role.RUnlock()
	return p.role.dead == nil && p.role.log != nil && p.state.role == roleLeader &&
		p.m.spaceOf(p.role.log).Refuses(diskspace.ClassOf(p.tp.Topic, diskspace.Records))
}

// FullLeaders returns the partitions that this broker would rather not lead, by the ids of their other
// ISR members. The caller asks those brokers for their disk space, and calls ResignFullLeaders.
//
// When a directory fills, that is all its leaders. One that is elected later, as the preferred
// leader, stays until it has refused an append. So idle partitions do not move back and forth.
func (m *Manager) FullLeaders() map[int32][]topicref.TopicPartition {
	f, fills, anyFull := &m.full, m.cfg.Space.Fills(), m.cfg.Space.AnyFull()
	f.Lock()
	leaders, filled := sortedReplicas(f.leaders), f.fills != fills
	if f.fills = fills; !anyFull {
		f.roles = diskspace.Roles{}
	}
	f.Unlock()
	if filled {
		leaders = m.All()
	}
	byFollower := map[int32][]topicref.TopicPartition{}
	for _, p := range leaders {
		full := p.leadsOnFullDisk()
		f.Lock()
		if delete(f.leaders, p); full {
			addReplica(&f.leaders, p)
		}
		f.Unlock()
		if !full {
			continue
		}
		for _, id := range p.Status().ISR {
			if id != m.cfg.BrokerID {
				byFollower[id] = append(byFollower[id], p.tp)
			}
		}
	}
	return byFollower
}

// ResignFullLeaders gives up the leaderships that another ISR member has the disk space for. peers
// has the responses of the brokers that FullLeaders named.
func (m *Manager) ResignFullLeaders(peers map[int32]diskspace.Peer) {
	m.requests.Lock()
	defer m.requests.Unlock()
	f := &m.full
	f.Lock()
	leaders := sortedReplicas(f.leaders)
	f.Unlock()
	var resigning []*Partition
	for _, p := range leaders {
		if !m.mayResign(p) || !p.leadsOnFullDisk() {
			continue
		}
		p.asLeader(func(log *commitlog.Log) actions {
			followers := p.state.electableFollowers(log.EndOffset())
			for i := range followers {
				followers[i].Space = peers[followers[i].ID].Space(p.tp)
			}
			f.Lock()
			resign, passOver := f.roles.Resign(p.tp, followers)
			f.Unlock()
			if resign {
				resigning = append(resigning, p)
			}
			return actions{change: p.state.passOver(m.cfg.Now(), passOver)}
		})
	}
	m.resignForSpace(resigning, "Giving up the leadership of %s because the disk is full: %s")
}

// leaveISRs makes the followers leave the ISR that have refused records for which their leader waits.
func (m *Manager) leaveISRs() {
	f := &m.full
	f.Lock()
	followers := sortedReplicas(f.followers)
	f.followers = nil
	f.Unlock()
	if len(followers) == 0 {
		return
	}
	m.requests.Lock()
	defer m.requests.Unlock()
	followers = slices.DeleteFunc(followers, func(p *Partition) bool { return !m.mayResign(p) || p.Status().IsLeader })
	m.resignForSpace(followers, "Leaving the ISR of %s because the disk is full: %s")
}

// mayResign reports whether a replica is online and has no role change in progress. The caller holds
// requests.
func (m *Manager) mayResign(p *Partition) bool {
	log := p.Log()
	return m.lookup(p.tp) == p && log != nil && log.Err() == nil && m.requests.delayed[p.tp] == nil && !m.requests.closed && !m.stopping.Load()
}

// resignForSpace takes replicas offline until the controller has removed them from the ISR. The
// caller holds requests.
func (m *Manager) resignForSpace(ps []*Partition, format string) {
	if len(ps) == 0 {
		return
	}
	names, roles := make([]string, len(ps)), make([]Role, len(ps))
	for i, p := range ps {
		_, epoch := p.leaderHint()
		names[i], roles[i] = p.tp.String(), Role{TP: p.tp, LeaderEpoch: epoch, Stopped: true}
	}
	m.cfg.Log.Warnf(format, phrase.Count(len(ps), "partition"), lists.Abbreviate(names))
	m.takeOffline(ps)
	m.mu.Lock()
	for _, p := range ps {
		m.mu.offline[p.tp] = offlineReplica{recovered: true, endOffset: m.mu.offline[p.tp].endOffset, leavesISR: true}
	}
	m.mu.Unlock()
	if m.cfg.OnRoles != nil {
		m.cfg.OnRoles(roles)
	}
	m.requestLeaderAndISR()
}

// electableFollowers returns the followers that the controller could elect, in its order. It returns
// none while the ISR is changing.
func (c *core) electableFollowers(end int64) (followers []diskspace.Follower) {
	for i := range c.remotes {
		r := &c.remotes[i]
		_, alive := c.brokers[r.id]
		if c.inFlight == nil && alive && slices.Contains(c.isr, r.id) && (c.brokerDown == nil || !c.brokerDown(r.id)) {
			followers = append(followers, diskspace.Follower{ID: r.id, CaughtUp: r.end.Offset == end})
		}
	}
	return followers
}

// passOver requests the removal of followers from the ISR, and keeps them out for a while.
func (c *core) passOver(now time.Time, ids []int32) *ISRChange {
	if len(ids) == 0 {
		return nil
	}
	for _, id := range ids {
		c.remotes[findRemote(c.remotes, id)].passedOverUntil = now.Add(passOverFor)
	}
	change := c.propose(slices.DeleteFunc(slices.Clone(c.isr), func(id int32) bool { return slices.Contains(ids, id) }), None)
	c.inFlight.passesOver = true
	return change
}
