package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"barnabas/admin"
	"barnabas/internal/brokerstate"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// maxSourceEpoch leaves space for the margins.
const maxSourceEpoch = math.MaxInt32 - 10*mirrors.PromotionMargin

// findCandidates returns the selected topics that the mirror does not have yet, and notes the conflicts.
// A candidate for a failback has its assignment.
func (p *pass) findCandidates() (candidates []*copied, err error) {
	if p.mirror.Finished {
		return nil, nil
	}
	promoted := setOf(p.mirror.Promoted)
	for _, name := range sortedKeys(p.metadata.Topics) {
		s := p.metadata.Topics[name]
		switch {
		case p.topic(name) != nil, promoted[mirrors.Digest(name)], !p.filter.Topic(name), admin.ValidateTopicName(name) != nil:
		case s.Err != nil || s.Partitions == 0:
			p.fail(name, cmp.Or(s.Err, errors.New("it has no partitions at the source")))
		default:
			candidates = append(candidates, &copied{name: name, path: mirrors.TopicPath(name), Topic: mirrors.Topic{
				Version: mirrors.TopicVersion, Mirror: p.cfg.Name, SourceCluster: p.metadata.ClusterID, SourceID: s.ID,
				State: mirrors.Following, MinEpoch: max(s.Epoch, 0) + mirrors.EpochMargin, ResolvesStops: true,
			}})
		}
	}
	if len(candidates) == 0 {
		return nil, nil
	}
	var lists [3][]string
	for i, path := range []string{zkstate.TopicsPath, zkstate.DeleteTopicsPath, mirrors.TopicsRoot} {
		if lists[i], err = children(p, path); err != nil {
			return nil, err
		}
	}
	deleting, mirrored, spellings := setOf(lists[1]), setOf(lists[2]), map[string]string{}
	spelling := func(name string) string { return strings.ReplaceAll(name, ".", "_") }
	for _, name := range lists[0] {
		spellings[spelling(name)] = name
	}
	// Hosted clusters refuse this request, so only a failback insists on it.
	origins, noOrigins := p.source.Origins()
	return slices.DeleteFunc(candidates, func(t *copied) bool {
		existing, reason := spellings[spelling(t.name)], ""
		switch o := origins[t.name]; {
		case deleting[t.name]:
			p.deleting = append(p.deleting, t.name)
			return true
		case mirrored[t.name]:
			reason = "another mirror copies it"
		case p.metadata.Topics[t.name].Epoch > maxSourceEpoch:
			reason = "its leader epoch at the source is too high"
		case o.SourceCluster == p.cfg.ClusterID && o.State != mirrors.Promoted:
			reason = "the source mirrors it from this cluster, and has not promoted it"
		case existing == "":
			spellings[spelling(t.name)] = t.name
		case existing != t.name:
			reason = "its name collides with that of topic " + existing
		case !p.mirror.Failback:
			reason = "a topic of this name exists here"
		case noOrigins != nil:
			p.fail(t.name, RequestError("cannot ask the source what it has promoted", "Describe on Cluster", noOrigins))
			return true
		default:
			var err error
			if reason, err = p.prepareFailback(t, o); err != nil {
				p.fail(t.name, err)
				return true
			}
		}
		if reason != "" {
			p.result.Conflicts = append(p.result.Conflicts, mirrors.Skipped{Name: t.name, Reason: reason})
		}
		return reason != ""
	}), nil
}

func setOf(names []string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

func (p *pass) topic(name string) *copied {
	if i, found := slices.BinarySearchFunc(p.topics, name, func(t *copied, name string) int { return cmp.Compare(t.name, name) }); found {
		return p.topics[i]
	}
	return nil
}

// prepareFailback completes the znode with which an existing topic is taken over, or says why it is not.
func (p *pass) prepareFailback(t *copied, o mirrors.Origin) (reason string, err error) {
	found, err := read(p, zkstate.Get(zkstate.TopicPath(t.name)))
	if err == nil {
		t.assignment, err = zkstate.DecodeTopicAssignment(found[0].Data)
	}
	if err != nil {
		return "", err
	}
	t.ID, t.assignmentVersion, t.FailbackEpoch = t.assignment.ID.String(), found[0].Stat.Version, o.MinEpoch
	t.MinEpoch = max(t.MinEpoch, o.MinEpoch+mirrors.EpochMargin)
	if o.State != mirrors.Promoted || o.SourceID != t.ID || o.ID != t.SourceID {
		return "a topic of this name exists here, and the source's is not a promoted copy of it", nil
	}
	if t.partitions() > o.Partitions { // both clusters would have given the same leader epochs to different records
		return fmt.Sprintf("it has %d partitions here and the source has promoted %d, so the difference cannot be found", t.partitions(), o.Partitions), nil
	}
	epochs, err := highestEpochs(p, []*copied{t})
	if err == nil && !mirrors.PredatesPromotion(epochs[t.name], o.MinEpoch) {
		reason = fmt.Sprintf("its leader epoch %d here is not older than the source's promotion, so the difference cannot be found", epochs[t.name])
	}
	return reason, err
}

// checkBrokers fails if a broker that could lead or be the controller does not know mirrors.
func (p *pass) checkBrokers() error {
	switch live, down, err := p.Unaware(true); {
	case err != nil:
		return err
	case len(live) > 0:
		return fmt.Errorf("brokers %v do not know mirrors, and would accept writes to a copy; they need Barnabas 1.1.0 or later", live)
	case len(down) > 0:
		return fmt.Errorf("brokers %v are down, have replicas, and may not know mirrors when they return", down)
	}
	return nil
}

// addTopicsAndPartitions creates what the source has more.
func (p *pass) addTopicsAndPartitions(found sourceState) error {
	grown := slices.DeleteFunc(p.in(mirrors.Following), func(t *copied) bool {
		s, same := p.atSource(t)
		return !same || s.Partitions <= t.partitions()
	})
	if len(found.candidates)+len(grown) == 0 {
		return nil
	}
	// A broker that registers after this is in no assignment, and one before is checked.
	live, err := liveBrokers(p)
	if err == nil {
		err = p.checkBrokers()
	}
	var marks []string
	if err == nil {
		marks, err = children(p, brokerstate.DrainedRoot)
	}
	if err != nil {
		return fmt.Errorf("no topic or partition is added: %w", err)
	}
	brokers := targetBrokers{live: live, drained: brokerstate.IDs(marks)}
	changes, err := p.creations(found, brokers)
	if err != nil {
		return err
	}
	for _, t := range grown {
		c, err := p.growth(t, brokers)
		if p.fail(t.name, err); err == nil {
			changes = append(changes, c)
		}
	}
	p.write(changes)
	return p.readTopics()
}

// creations returns the changes that create or take over the candidates.
func (p *pass) creations(found sourceState, brokers targetBrokers) (changes []change, err error) {
	stored, err := readEach(p, found.candidates, configPath)
	if err != nil {
		return nil, err
	}
	earlier, err := readEach(p, found.candidates, func(t *copied) string { return mirrors.PromotedPath(t.name) })
	if err != nil {
		return nil, err
	}
	for i, t := range found.candidates {
		source, described := found.configs[t.name]
		if !described {
			continue // the request's error was noted
		}
		c, err := p.creation(t, source, stored[i], brokers)
		if earlier[i].Err == nil {
			c.ops = append(c.ops, zkstate.Delete(mirrors.PromotedPath(t.name), earlier[i].Stat.Version))
		}
		if p.fail(t.name, err); err == nil {
			changes = append(changes, c)
		}
	}
	return changes, nil
}

func (p *pass) creation(t *copied, source SourceConfigs, stored zkstate.Result, brokers targetBrokers) (change, error) {
	if t.FailbackEpoch > 0 {
		ops, err := p.configOps(t, source, stored)
		ops = append(ops, zkstate.Check(zkstate.TopicPath(t.name), t.assignmentVersion), zkstate.Create(t.path, t.Encode()))
		return change{t.name, ops, "failing back; it is read-only, and records that the source lacks are set aside"}, err
	}
	s := p.metadata.Topics[t.name]
	replicas := cmp.Or(int(p.mirror.ReplicationFactor), min(max(s.Replicas, 1), max(p.mirror.Brokers, len(brokers.live))))
	configs, err := p.cfg.initialConfigs(source, replicas)
	if err != nil {
		return change{}, err
	}
	t.assignment = zkstate.TopicAssignment{Version: 3, ID: p.NewTopicID(), Partitions: map[int32]zkstate.ReplicaAssignment{}}
	t.ID = t.assignment.ID.String()
	warning, err := assign(t, brokers, s.Partitions, replicas)
	if err != nil {
		return change{}, err
	}
	ops := []zkstate.Op{put(configPath(t), configs.Encode(), stored), zkstate.Create(t.path, t.Encode()),
		zkstate.Create(zkstate.TopicPath(t.name), t.assignment.Encode())}
	return change{t.name, ops, fmt.Sprintf("created with %d partitions and replication factor %d%s", s.Partitions, replicas, warning)}, nil
}

// put replaces a znode as it was read, or creates it.
func put(path string, data []byte, was zkstate.Result) zkstate.Op {
	if was.Err != nil {
		return zkstate.Create(path, data)
	}
	return zkstate.Set(path, data, was.Stat.Version)
}

// targetBrokers are the brokers that new partitions can be assigned to.
type targetBrokers struct {
	live    []admin.BrokerRack
	drained []int32
}

// assign adds partitions to t.assignment until it has count. If it needs a drained broker, it returns a
// warning to append to the change's log line.
func assign(t *copied, targets targetBrokers, count, replicas int) (warning string, err error) {
	brokers := brokerstate.Eligible(targets.live, targets.drained, replicas)
	id, n := t.assignment.ID, max(len(brokers), 1)
	start := admin.AssignmentStart{Index: int(id[15]) % n, Shift: int(id[14]) % n}
	added, err := admin.AssignReplicas(brokers, count-t.partitions(), replicas, t.partitions(), start)
	for _, p := range sortedKeys(added) {
		t.assignment.Partitions[p] = zkstate.ReplicaAssignment{Replicas: added[p]}
	}
	warning = brokerstate.Warning(t.name, added, targets.drained, false)
	if warning != "" {
		warning = ". " + warning
	}
	return warning, err
}

func (p *pass) growth(t *copied, brokers targetBrokers) (change, error) {
	count := p.metadata.Topics[t.name].Partitions
	for _, i := range sortedKeys(t.assignment.Partitions) {
		if t.assignment.Partitions[i].Reassigning() {
			return change{}, fmt.Errorf("it gets the source's %d partitions once its reassignment has ended", count)
		}
	}
	warning, err := assign(t, brokers, count, len(t.assignment.Partitions[0].Replicas))
	if err != nil {
		return change{}, err
	}
	t.assignment.Version = 3
	ops := []zkstate.Op{zkstate.Check(t.path, t.version), zkstate.Set(zkstate.TopicPath(t.name), t.assignment.Encode(), t.assignmentVersion)}
	return change{t.name, ops, fmt.Sprintf("it has %d partitions now%s", count, warning)}, nil
}

// isFailingBack reports whether a partition that was taken over has yet to fetch from a source that is up.
func (p *pass) isFailingBack() bool {
	return p.metadata != nil && slices.ContainsFunc(p.in(mirrors.Following), func(t *copied) bool {
		return t.FailbackEpoch > 0 && slices.Contains(p.ends[t.ID], -1)
	})
}

// updateTopics writes what the source's epochs and the leaders' reports call for. accepted means that an
// operator accepts the losses.
func (p *pass) updateTopics(following []*copied, accepted bool) {
	var changes []change
	for _, t := range following {
		what := p.forgetDiscarded(t)
		if s, same := p.atSource(t); same && s.Epoch <= maxSourceEpoch && s.Epoch+mirrors.EpochMargin/2 > t.MinEpoch {
			t.MinEpoch = s.Epoch + mirrors.EpochMargin
			what = append(what, fmt.Sprintf("its leader epochs rise to %d, above the source's", t.MinEpoch))
		}
		if !t.ResolvesStops && allCopy(p.reports(t), t.partitions()) {
			t.ResolvesStops = true
			what = append(what, "no partition is stopped, so it follows the source's deletions from now on")
		}
		var added []mirrors.Realignment
		for i := range int32(t.partitions()) {
			s, known := p.status(t, i)
			if !known {
				continue
			}
			what = append(what, p.updateGap(t, s, accepted)...)
			if s.MissedTombstones && !slices.Contains(t.MissedTombstones, i) {
				t.MissedTombstones = append(t.MissedTombstones, i)
				what = append(what, fmt.Sprintf("partition %d may have missed tombstones", i))
			}
			// One that the znode has is written again: a leader tries it once in each leader epoch.
			if r := p.realignment(t, s, accepted); r != nil {
				added = append(added, *r)
			}
		}
		if err := p.lowerOffsets(t, added); errors.Is(err, errAwaitsMembers) {
			added = nil
		} else if err != nil {
			p.fail(t.name, fmt.Errorf("cannot lower the group offsets before a truncation: %w", err))
			added = nil
		}
		for _, r := range added {
			what = append(what, fmt.Sprintf("partition %d may go on at offset %d instead of %d", r.Partition, r.To, r.End))
		}
		if len(what) == 0 {
			continue
		}
		t.Realignments = append(slices.DeleteFunc(t.Realignments, func(r mirrors.Realignment) bool {
			s, known := p.status(t, r.Partition)
			return known && s.End != r.End || slices.ContainsFunc(added, func(a mirrors.Realignment) bool { return a.Partition == r.Partition })
		}), added...)
		changes = append(changes, rewrite(t, "%s", strings.Join(what, "; ")))
	}
	p.write(changes)
}
