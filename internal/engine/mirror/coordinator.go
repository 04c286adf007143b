package mirror

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/comparison"
	"barnabas/internal/extension"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// Coordinator makes the decisions about one mirror. One goroutine at a time calls it. All that matters
// after a crash is in ZooKeeper, and every write there checks the controller epoch.
type Coordinator struct {
	Cluster
	cfg CoordinatorConfig

	fence     int32 // the version of the controller epoch's znode, to which the fields below belong
	last      *mirrors.Sync
	configsAt time.Time
	offsets   map[groupPartition]*sourceOffset
	ends      map[string][]int64  // by topic id: the source's last known high watermarks
	quiet     map[string]quietEnd // by topic id

	groups       []SourceGroup // the source's last complete list, if groupsListed
	groupsListed bool
	access       *sourceAccess // nil until the source has told it
	missing      comparison.Differences
	missingAt    time.Time

	unreachable      error               // why the last attempt did not reach the source
	compared         map[string]*sides   // by topic id, while it is being promoted
	truncationAwaits map[string][]string // by topic id: the groups whose members hold up a failback

	judged       map[partitionID]mirrors.Missed
	partialSince time.Time            // since when missed records wait for evidence
	recreated    map[string]time.Time // by topic id: since when it is replaceable
}

// NewCoordinator returns the Coordinator of a mirror, which need not exist yet.
func NewCoordinator(cfg CoordinatorConfig, cluster Cluster) *Coordinator {
	return &Coordinator{Cluster: cluster, cfg: cfg, fence: -1}
}

// pass is one sync or command, with what it has read.
type pass struct {
	*Coordinator
	dry     bool
	mirror  *mirrors.Mirror // nil if there is none
	version int32           // of its znode
	filter  *mirrors.Filter
	topics  []*copied // its topics, by name

	source   Source
	metadata *SourceMetadata // nil unless the source has responded

	askedAt  time.Time
	statuses map[topicref.TopicPartition]mirrors.PartitionStatus
	local    map[groupPartition]mirrors.Offset
	partial  error   // why local may lack offsets
	covered  []int32 // the partitions of the offsets topic whose groups local has

	losses map[partitionID]string // the results of Missed.Loss

	withoutDrills []int32  // the brokers that have reported, and do not know drills
	withoutShares bool     // a broker does not serve share groups
	stuck         []string // see mirrors.Result

	deleting []string // selected topics that are copied once their deletion here has ended
	failures []failure
	result   mirrors.Sync
}

type failure struct {
	topic string // empty for the whole mirror
	err   error
}

func (f failure) String() string {
	if f.topic == "" {
		return extension.Clip(f.err.Error())
	}
	return extension.Clip(fmt.Sprintf("topic %s: %v", f.topic, f.err))
}

func (p *pass) fail(topic string, err error) {
	if err != nil {
		p.failures = append(p.failures, failure{topic, err})
	}
}

// begin reads the mirror and its topics.
func (c *Coordinator) begin(dry bool) (*pass, error) {
	if _, err := read(c, zkstate.Sync(mirrors.Root)); err != nil {
		return nil, err
	}
	// The epoch is read first, so it is never that of a later controller than the one read next.
	epoch, err := read(c, zkstate.Get(zkstate.ControllerEpochPath))
	if err != nil {
		return nil, err
	}
	found, err := read(c, zkstate.Get(zkstate.ControllerPath), zkstate.Get(mirrors.Path(c.cfg.Name)))
	if err != nil {
		return nil, err
	}
	if active, err := zkstate.DecodeController(found[0].Data); err != nil || active.BrokerID != c.cfg.BrokerID {
		return nil, refusal(kerr.NotController, "broker %d is not the active controller", c.cfg.BrokerID)
	}
	if fence := epoch[0].Stat.Version; fence != c.fence || found[1].Err != nil {
		// Another coordinator may have copied later offsets meanwhile.
		*c = Coordinator{Cluster: c.Cluster, cfg: c.cfg, fence: fence, judged: map[partitionID]mirrors.Missed{},
			compared: map[string]*sides{}, truncationAwaits: map[string][]string{},
			offsets: map[groupPartition]*sourceOffset{}, ends: map[string][]int64{}, quiet: map[string]quietEnd{}}
	}
	p := &pass{Coordinator: c, dry: dry, version: found[1].Stat.Version, withoutShares: c.cfg.CheckGroupConfigs == nil}
	if found[1].Err == nil {
		if p.mirror, err = mirrors.DecodeMirror(found[1].Data); err == nil {
			p.filter, err = p.mirror.Filter()
		}
		if err != nil {
			return nil, refusal(kerr.InvalidRequest, "%s: %v", mirrors.Path(c.cfg.Name), err)
		}
	}
	return p, p.readTopics()
}

// readTopics reads the mirror's topics, and deletes the znodes that topics have left behind.
func (p *pass) readTopics() error {
	all, err := readCopies(p, func(t *copied) bool { return t.Mirror == p.cfg.Name })
	if err != nil {
		return err
	}
	var removals []change
	p.topics = slices.DeleteFunc(all, func(t *copied) bool {
		if t.gone && t.err == nil && p.mirror != nil {
			removals = append(removals, change{t.name, []zkstate.Op{zkstate.Delete(t.path, t.version)}, "it was deleted"})
		}
		return t.gone
	})
	p.write(removals)
	return nil
}

// in returns the usable topics that are in a state, without those in a drill.
func (p *pass) in(state mirrors.State) []*copied {
	return slices.DeleteFunc(slices.Clone(p.topics), func(t *copied) bool { return t.State != state || t.err != nil || t.InDrill() })
}

// ask collects the leaders' reports, and the offsets that groups have here for some topics.
func (p *pass) ask(offsetsOf []*copied) {
	p.askedAt = p.Now()
	responses := p.Ask(mirrors.PeerRequest{Report: p.cfg.Name, Topics: namesOf(offsetsOf)})
	p.statuses, p.local, p.partial = latestStatuses(p.topics, responses), map[groupPartition]mirrors.Offset{}, nil
	p.covered, p.withoutDrills = nil, nil
	for _, id := range sortedKeys(responses) {
		p.covered = append(p.covered, responses[id].Coordinated...)
		if text := responses[id].Error; text != "" {
			p.partial = fmt.Errorf("broker %d: %s", id, text)
		} else if !responses[id].Drills {
			p.withoutDrills = append(p.withoutDrills, id)
		}
		p.withoutShares = p.withoutShares || responses[id].Error == "" && !responses[id].Shares
		for _, g := range responses[id].Groups {
			for _, o := range g.Offsets {
				p.local[groupPartition{g.Group, o.Topic, o.Partition, g.Share != nil}] = o
			}
		}
	}
	for _, t := range p.in(mirrors.Following) {
		ends := p.ends[t.ID]
		ends = append(ends, slices.Repeat([]int64{-1}, max(0, t.partitions()-len(ends)))...)
		for i := range ends {
			if s, known := p.status(t, int32(i)); known && s.SourceEnd >= 0 {
				ends[i] = s.SourceEnd
			}
		}
		p.ends[t.ID] = ends
	}
}

// status returns a leader's report, if it has got the topic's present state.
func (p *pass) status(t *copied, partition int32) (mirrors.PartitionStatus, bool) {
	s, found := p.statuses[topicref.TopicPartition{Topic: t.name, Partition: partition}]
	return s, found && s.State == t.State && s.LeaderEpoch >= t.Discarded.To
}

// reports returns the statuses of a topic's partitions, as far as they are known.
func (p *pass) reports(t *copied) (reports []mirrors.PartitionStatus) {
	for i := range int32(t.partitions()) {
		if s, known := p.status(t, i); known {
			reports = append(reports, s)
		}
	}
	return reports
}

func namesOf(topics []*copied) (names []string) {
	for _, t := range topics {
		names = append(names, t.name)
	}
	return names
}

// A sync of many topics costs more, so it is done less often.
const (
	syncInterval    = 5 * time.Second
	syncPerTopic    = 5 * time.Millisecond
	configsPerTopic = 25 * time.Millisecond
	// busyInterval applies while leaders are about to report something that needs a decision.
	busyInterval = time.Second
)

// Sync brings topics, configs, group offsets and ACLs up to date, and ends promotions. It returns when to
// call it again, or a negative time if the mirror does not exist.
func (c *Coordinator) Sync() time.Duration {
	started := c.Now()
	p, err := c.begin(false)
	switch {
	case err != nil:
		p = &pass{Coordinator: c}
		p.fail("", err)
		p.record(started)
		return busyInterval
	case p.mirror == nil:
		return -1
	}
	before := len(p.topics)
	p.endPromotions()
	if ended := p.where(mirrors.Command{}, (*copied).EndsDrill); len(ended) > 0 {
		p.ask(ended)
		p.fail("", p.finishDrills(ended, waiting{}))
	}
	if !p.mirror.Paused && (!p.mirror.Finished || len(p.in(mirrors.Following)) > 0) {
		p.sync(false)
		p.checkMissing()
		p.record(started)
	} else {
		c.last = nil
	}
	next := syncInterval
	if len(p.topics) > before || len(p.in(mirrors.Promoting)) > 0 || p.isFailingBack() {
		next = busyInterval
	}
	return next + time.Duration(len(p.topics))*syncPerTopic
}

// LastSync describes the last Sync, or is nil if it had nothing to do. The result is never changed.
func (c *Coordinator) LastSync() *mirrors.Sync { return c.last }

func (p *pass) record(started time.Time) {
	s := p.result
	s.Missing = p.missing
	s.Attempted, s.Succeeded = started.UnixMilli(), started.UnixMilli()
	if len(p.failures) > 0 {
		if s.Succeeded = 0; p.last != nil {
			s.Succeeded = p.last.Succeeded
		}
	}
	if p.metadata == nil && p.last != nil {
		s.Conflicts = p.last.Conflicts
	}
	for _, f := range listed(p.failures) {
		s.Errors = append(s.Errors, f.String())
	}
	s.Conflicts, s.SkippedGroups = listed(s.Conflicts), listed(s.SkippedGroups)
	p.last = &s
}

func listed[T any](all []T) []T { return all[:min(len(all), mirrors.MaxListed)] }

// sync does the work of Sync. With final, it is the last before a promotion and returns the source's groups.
func (p *pass) sync(final bool) []SourceGroup {
	for _, t := range p.topics {
		p.fail(t.name, t.err)
	}
	found, err := p.readSource(final)
	if p.fail("", err); err == nil {
		p.rememberOffsets(found.groups, found.allGroups)
		if found.allGroups {
			p.groups = found.groups
			p.groupsListed = true
		}
		p.write(p.configChanges(found.configs))
		p.syncShareConfigs(found)
		p.syncACLs(found.acls)
		p.fail("", p.addTopicsAndPartitions(found))
	}
	if following := p.in(mirrors.Following); len(following) > 0 {
		p.ask(following)
		p.syncOffsets(following)
		p.judgeMissed(following)
		p.updateTopics(p.replaceRecreated(following), false)
	}
	return found.groups
}

// connect reads the source's metadata, and checks that it is the same cluster.
func (p *pass) connect(rights bool) (err error) {
	p.metadata = nil
	defer func() { p.unreachable = err }()
	if p.source, err = p.Source(p.mirror.Source); err != nil {
		return err
	}
	m, err := p.source.Metadata(rights)
	switch {
	case err != nil:
		return fmt.Errorf("cannot read the source's metadata: %w", err)
	case m.ClusterID == "":
		return errors.New("the source has no cluster id")
	case m.ClusterID == p.cfg.ClusterID:
		return errors.New("the source is this cluster")
	case p.mirror.SourceCluster != "" && m.ClusterID != p.mirror.SourceCluster:
		return fmt.Errorf("the source's cluster id is %q, and was %q when the mirror was created", m.ClusterID, p.mirror.SourceCluster)
	}
	p.metadata = m
	return nil
}

// atSource returns the topic of which t is a copy, if the source has it.
func (p *pass) atSource(t *copied) (SourceTopic, bool) {
	if p.metadata == nil {
		return SourceTopic{}, false
	}
	s, found := p.metadata.Topics[t.name]
	return s, found && s.Err == nil && (t.SourceID == "" || s.ID == t.SourceID)
}

// sourceState is what one pass has read from the source.
type sourceState struct {
	candidates []*copied // selected topics that can be copied, and are not yet
	configs    map[string]SourceConfigs
	groups     []SourceGroup
	allGroups  bool
	acls       *sourceACLs
}

// readSource reads between two Metadata requests, so that nothing is taken from a recreated topic or from
// another cluster. It returns an error if nothing can be used.
func (p *pass) readSource(final bool) (found sourceState, err error) {
	if err = p.connect(false); err != nil {
		return found, err
	}
	if found.candidates, err = p.findCandidates(); err != nil {
		return sourceState{}, err
	}
	p.noteHeads(found.candidates)
	following, described := p.in(mirrors.Following), namesOf(found.candidates)
	if now := p.Now(); final || now.Sub(p.configsAt) >= time.Duration(len(following))*configsPerTopic {
		described, p.configsAt = append(described, namesOf(following)...), now
	}
	if len(described) > 0 {
		if found.configs, err = p.source.Configs(described); err != nil {
			p.fail("", fmt.Errorf("cannot read the source's topic configs: %w", err))
		}
	}
	if len(following) > 0 {
		found.groups, err = p.source.Groups(p.filter.Group, final)
		if found.allGroups = err == nil; err != nil {
			p.fail("", fmt.Errorf("cannot read the source's group offsets: %w", err))
		}
		found.acls = p.readACLs()
	}
	if err = p.connect(false); err != nil {
		return sourceState{}, err
	}
	p.noteRecreated(following)
	found.candidates = slices.DeleteFunc(found.candidates, func(t *copied) bool {
		_, same := p.atSource(t)
		return !same
	})
	return found, nil
}

// noteRecreated removes from the metadata the topics without an id that a leader has found recreated.
func (p *pass) noteRecreated(following []*copied) {
	if !slices.ContainsFunc(following, func(t *copied) bool { return t.SourceID == "" }) {
		return
	}
	p.ask(nil)
	for _, t := range following {
		for i := range int32(t.partitions()) {
			if s, _ := p.status(t, i); s.Stop != nil && s.Stop.Cause == mirrors.SourceRecreated {
				delete(p.metadata.Topics, t.name)
			}
		}
	}
}

// refusal is an error with the code that a command returns.
func refusal(code *kerr.Error, format string, args ...any) error {
	return fmt.Errorf("%.0w%s", code, fmt.Sprintf(format, args...))
}
