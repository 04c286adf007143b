package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin"
	"barnabas/internal/extension"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// Do carries out a command for the Coordinator's mirror. Call Sync soon afterwards.
func (c *Coordinator) Do(command mirrors.Command) *mirrors.Result {
	r := &mirrors.Result{Verb: command.Verb}
	if err := c.do(command, r); err != nil {
		// What has no code is a failure of ZooKeeper, or a concurrent change there.
		code, _ := errors.AsType[*kerr.Error](err)
		if code == nil && (errors.Is(err, zkstate.ErrTooLarge) || errors.Is(err, zkstate.ErrNoAuth)) {
			code = kerr.InvalidRequest
		}
		r.Code, r.Message, r.Done = cmp.Or(code, kerr.RequestTimedOut).Code, extension.Clip(err.Error()), false
	}
	return r
}

func (c *Coordinator) do(command mirrors.Command, r *mirrors.Result) error {
	if err := command.Validate(); err != nil {
		return refusal(kerr.InvalidRequest, "%v", err)
	}
	p, err := c.begin(command.DryRun || command.Verb == mirrors.CheckFailback)
	switch {
	case err != nil:
		return err
	case p.mirror == nil && command.Verb != mirrors.Create:
		return refusal(kerr.ResourceNotFound, "there is no mirror %s", c.cfg.Name)
	}
	for _, name := range command.Topics {
		if p.topic(name) == nil {
			return refusal(kerr.InvalidRequest, "mirror %s has no topic %.249q", c.cfg.Name, name)
		}
	}
	switch command.Verb {
	case mirrors.Create, mirrors.Update:
		return p.define(*command.Definition, command.Verb == mirrors.Create, r)
	case mirrors.Delete:
		return p.delete()
	case mirrors.Promote, mirrors.Failover, mirrors.StartDrill, mirrors.EndDrill:
		return p.changeTopics(command, r)
	case mirrors.CheckFailback:
		return p.checkFailback(r)
	case mirrors.Resume:
		r.Warnings = p.notCopied()
	}
	if paused := command.Verb == mirrors.Pause; p.mirror.Paused != paused {
		if command.AcceptLoss {
			r.Warnings = append(r.Warnings, "the mirror was paused, so its leaders have yet to find the stopped partitions; repeat the command")
		}
		p.mirror.Paused = paused
		return p.save()
	}
	if command.AcceptLoss {
		return p.acceptLoss(command.Topics, r)
	}
	return nil
}

// changeTopics is one attempt of a command that makes topics writable, or ends their drill.
func (p *pass) changeTopics(command mirrors.Command, r *mirrors.Result) error {
	topics, included, err := p.withDeadLetterTopics(command)
	if err != nil {
		return err
	}
	command.Topics = topics
	if command.Verb == mirrors.StartDrill || command.Verb == mirrors.EndDrill {
		err = p.drill(command, r)
	} else {
		err = p.promote(command, r)
	}
	r.Warnings = append(r.Warnings, included...)
	return err
}

// notCopied warns of the selected topics that no Create, Update or Resume makes the mirror copy again.
func (p *pass) notCopied() (warnings []string) {
	const advice = "; 'barnabas mirror drill' is a failover that can be undone"
	switch n := len(p.mirror.Promoted); {
	case p.mirror.Source.Backup != nil:
	case p.mirror.Finished:
		warnings = append(warnings, fmt.Sprintf("mirror %s was promoted or failed over, and copies nothing. To copy again, delete it and its topics here, "+
			"and create it anew%s", p.cfg.Name, advice))
	case n > 0 && p.metadata == nil:
		warnings = append(warnings, fmt.Sprintf("%d topics were promoted or failed over, and this mirror does not copy them again", n))
	case n > 0:
		promoted := setOf(p.mirror.Promoted)
		for _, name := range sortedKeys(p.metadata.Topics) {
			if promoted[mirrors.Digest(name)] && p.filter.Topic(name) {
				warnings = append(warnings, fmt.Sprintf("topic %s was promoted or failed over, so only another mirror can copy it again%s", name, advice))
			}
		}
	}
	if drills := p.where(mirrors.Command{}, (*copied).InDrill); len(drills) > 0 {
		warnings = append(warnings, fmt.Sprintf("%d topics are in a drill, and are not copied until 'barnabas mirror drill end %s'", len(drills), p.cfg.Name))
	}
	return listed(warnings)
}

// define checks a definition, and stores it.
func (p *pass) define(d mirrors.Definition, create bool, r *mirrors.Result) (err error) {
	exists := p.mirror != nil
	if create && exists {
		stored := mirrors.Mirror{Definition: p.mirror.Definition}
		stored.Source, err = p.cfg.Secrets.Decrypt(stored.Source)
		if err != nil || !slices.Equal(stored.Encode(), (&mirrors.Mirror{Definition: d}).Encode()) {
			return refusal(kerr.InvalidRequest, "mirror %s exists with another definition; update it instead", d.Name)
		}
	}
	if !exists {
		p.mirror = &mirrors.Mirror{Version: mirrors.MirrorVersion}
	}
	if d.Source, err = p.cfg.Secrets.Encrypt(d.Source); err != nil {
		return refusal(kerr.InvalidRequest, "%v", err)
	}
	if exists && !reflect.DeepEqual(p.mirror.Source.Backup, d.Source.Backup) {
		return refusal(kerr.InvalidRequest, "the restore point, names and retention of mirror %s cannot be changed", d.Name)
	}
	p.mirror.Definition = d
	p.filter, _ = d.Filter() // validated
	if err := p.check(!exists, r); err != nil {
		return err
	}
	for _, f := range listed(p.failures) {
		r.Problems = append(r.Problems, f.String())
	}
	switch {
	case len(r.Problems) > 0:
		return refusal(kerr.InvalidRequest, "nothing was stored; the first of %d problems: %s", len(p.failures), r.Problems[0])
	case exists:
		p.configsAt = p.Now().AddDate(-1, 0, 0)
		p.missingAt = p.configsAt
		return p.save()
	case p.dry:
		return nil
	}
	for _, root := range []string{mirrors.TopicsRoot, mirrors.PromotedRoot, mirrors.Root} {
		if err := p.Multi(zkstate.Create(root, nil)); err != nil && !errors.Is(err, zkstate.ErrNodeExists) {
			return err
		}
	}
	return p.Multi(zkstate.Check(zkstate.ControllerEpochPath, p.fence), zkstate.Create(mirrors.Path(d.Name), p.mirror.Encode()))
}

// check notes as failures what would keep p.mirror from working. Its error is ZooKeeper's.
func (p *pass) check(isNew bool, r *mirrors.Result) error {
	if !p.cfg.TopicIDs {
		p.fail("", errors.New("a mirror needs topic ids, so inter.broker.protocol.version must be 2.8 or later"))
	}
	if err := p.connect(true); err != nil {
		p.fail("", err)
		return nil
	}
	r.SourceCluster, p.mirror.SourceCluster = p.metadata.ClusterID, p.metadata.ClusterID
	brokers, err := liveBrokers(p)
	if err != nil {
		return err
	}
	// An outage on either side must not keep an update from changing a password.
	outage := func(err error) {
		if isNew {
			p.fail("", err)
		} else if err != nil {
			r.Warnings = append(r.Warnings, extension.Clip(err.Error()))
		}
	}
	p.mirror.Brokers = p.countBrokers(brokers)
	probes := p.Ask(mirrors.PeerRequest{Probe: &p.mirror.Source})
	for _, b := range brokers {
		if probe := probes[b.ID]; probe.Error != "" || probe.SourceCluster == "" {
			err := fmt.Errorf("broker %d cannot use the source: %s", b.ID, cmp.Or(probe.Error, "it has only just registered"))
			if probe.Silent() || probe.Error == "" || probe.SourceCluster == r.SourceCluster {
				outage(err)
			} else {
				p.fail("", err)
			}
		} else if probe.SourceCluster != r.SourceCluster {
			p.fail("", fmt.Errorf("broker %d finds cluster %s at the source's address, not %s", b.ID, probe.SourceCluster, r.SourceCluster))
		}
	}
	outage(p.checkBrokers()) // a probe makes a broker declare that it knows mirrors
	if rf := int(p.mirror.ReplicationFactor); rf > p.mirror.Brokers {
		p.fail("", fmt.Errorf("the replication factor is %d, and %d brokers are registered", rf, len(brokers)))
	}
	candidates, err := p.findCandidates()
	if err != nil {
		return err
	}
	if r.Conflicts = listed(p.result.Conflicts); isNew {
		for _, c := range r.Conflicts {
			p.fail(c.Name, fmt.Errorf("%s; exclude it", c.Reason))
		}
	}
	p.checkTopics(slices.Concat(p.topics, candidates), r)
	p.addDivergence(r.Topics)
	r.Warnings = append(r.Warnings, p.notCopied()...)
	r.Warnings = append(r.Warnings, missingRacks(brokers)...)
	groups, err := p.source.Groups(p.filter.Group, false)
	if err != nil {
		outage(fmt.Errorf("cannot read the source's group offsets: %w", err))
	}
	selected := setOf(namesOf(slices.Concat(p.topics, candidates)))
	for _, g := range p.servedHere(groups) {
		if slices.ContainsFunc(g.Offsets, func(o mirrors.Offset) bool { return selected[o.Topic] }) {
			r.Groups = append(r.Groups, g.Group)
		}
	}
	slices.Sort(r.Groups)
	r.Groups = listed(r.Groups)
	if p.mirror.Source.Backup != nil {
		return nil
	}
	refused := len(r.Conflicts) > 0 || slices.ContainsFunc(p.failures, func(f failure) bool { return f.topic != "" })
	if len(r.Topics) == 0 && !refused {
		r.Warnings = append(r.Warnings, "no topic is selected yet; the source hides those for which the account lacks Describe")
	} else if len(r.Topics) > 0 && len(r.Groups) == 0 {
		r.Warnings = append(r.Warnings, "no selected group has offsets yet; the source hides those for which the account lacks Describe")
	}
	p.warnOfUnmatched(groups, r)
	p.warnOfShareGroups(groups, selected, r)
	p.warnOfGroupTypes(groups, selected, r)
	p.readACLs()
	p.addMissing(candidates, groups, r)
	return nil
}

// missingRacks warns of the mix of brokers that fails automatic placement. It is no reason to refuse a
// mirror, since a rolling restart that adds racks ends it.
func missingRacks(live []admin.BrokerRack) (warnings []string) {
	var lacking []int32
	for _, b := range live {
		if b.Rack == nil {
			lacking = append(lacking, b.ID)
		}
	}
	if len(lacking) == 0 || len(lacking) == len(live) {
		return nil
	}
	return []string{extension.Clip(fmt.Sprintf("no topic or partition can be added while broker.rack is missing on only some brokers: %v", lacking))}
}

// countBrokers counts the live brokers, and those that are down and have replicas of the mirror's topics.
func (p *pass) countBrokers(live []admin.BrokerRack) int {
	ids := map[int32]bool{}
	for _, b := range live {
		ids[b.ID] = true
	}
	for _, t := range p.topics {
		for _, i := range sortedKeys(t.assignment.Partitions) {
			for _, id := range t.assignment.Partitions[i].Replicas {
				ids[id] = true
			}
		}
	}
	return len(ids)
}

// checkTopics lists topics in r, and checks the rights and configs of those that the source has.
func (p *pass) checkTopics(topics []*copied, r *mirrors.Result) {
	var names []string
	slices.SortFunc(topics, func(a, b *copied) int { return cmp.Compare(a.name, b.name) })
	for _, t := range topics {
		s, same := p.atSource(t)
		row := mirrors.TopicResult{TopicStatus: mirrors.TopicStatus{Topic: t.name}, PartitionCount: int32(s.Partitions), Failback: t.FailbackEpoch > 0}
		if p.topic(t.name) == t {
			row.State, row.PartitionCount, row.Failback = t.State, int32(t.partitions()), false
		}
		if r.Topics = append(r.Topics, row); !same || t.State != mirrors.Following {
			continue
		}
		if names = append(names, t.name); s.Unreadable {
			p.fail(t.name, errors.New("the source's account lacks Read on it"))
		}
	}
	if len(names) == 0 {
		return
	}
	configs, err := p.source.Configs(names)
	if err != nil {
		p.fail("", fmt.Errorf("cannot read the source's topic configs: %w", err))
	}
	p.warnOfMinISR(configs, r)
	for _, name := range sortedKeys(configs) {
		_, err := p.cfg.copyConfigs(configs[name], nil, false)
		p.fail(name, err)
	}
}

func (p *pass) delete() error {
	if left := namesOf(slices.DeleteFunc(slices.Clone(p.topics), func(t *copied) bool { return t.State == mirrors.Promoted })); len(left) > 0 {
		return refusal(kerr.InvalidRequest, "mirror %s has %d topics that are not promoted, such as %s; promote them, fail over, "+
			"or pause the mirror and delete them", p.cfg.Name, len(left), strings.Join(left[:min(len(left), 3)], ", "))
	}
	if p.dry {
		return nil
	}
	// A later mirror of this name would take the promoted topics for its own, and never fail back to them.
	var changes []change
	for _, t := range p.topics {
		t.Mirror = ""
		changes = append(changes, rewrite(t, "it no longer belongs to the mirror"))
	}
	if p.write(changes); len(p.failures) > 0 {
		return p.firstFailure()
	}
	return p.Multi(zkstate.Check(zkstate.ControllerEpochPath, p.fence), zkstate.Delete(mirrors.Path(p.cfg.Name), p.version))
}

// acceptLoss writes the realignments that the stopped partitions of some topics ask for, and
// removes their gaps.
func (p *pass) acceptLoss(names []string, r *mirrors.Result) error {
	named := setOf(names)
	topics := slices.DeleteFunc(p.in(mirrors.Following), func(t *copied) bool { return !named[t.name] })
	p.ask(topics)
	for _, t := range topics {
		row := p.row(t)
		row.Partitions = slices.DeleteFunc(row.Partitions, func(s mirrors.PartitionStatus) bool { return s.Stop == nil && s.Gap == nil })
		if slices.ContainsFunc(row.Partitions, func(s mirrors.PartitionStatus) bool { return s.Stop != nil && s.Stop.Realignment == nil }) {
			return refusal(kerr.InvalidRequest, "topic %s was recreated at the source; delete it here to copy the new one, or fail over to keep the old", t.name)
		}
		if len(row.Unknown) > 0 {
			r.Warnings = append(r.Warnings, fmt.Sprintf("no leader has reported %d partitions of topic %s", len(row.Unknown), t.name))
		}
		r.Topics = append(r.Topics, row)
	}
	p.updateTopics(topics, true)
	return p.firstFailure()
}

// firstFailure returns an error after which a command may be repeated, or nil.
func (p *pass) firstFailure() error {
	if len(p.failures) == 0 {
		return nil
	}
	return errors.New(p.failures[0].String())
}

func (p *pass) row(t *copied) mirrors.TopicResult {
	return mirrors.TopicResult{TopicStatus: topicStatus(t, p.statuses), PartitionCount: int32(t.partitions())}
}
