package mirror

// This file adds dead-letter topics to a command for some topics. A queue whose dead-letter topic
// stays read-only drops its dead records.

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/config"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// deadLetterTopicsToAdd returns the dead-letter topics that must change their state together with the
// topics that a command names. served has, for each dead-letter topic, the topics whose queues write
// to it. stays reports whether a topic that is not named would be left in the old state.
func deadLetterTopicsToAdd(named []string, served map[string][]string, stays func(topic string) bool) (added []string) {
	isNamed := func(topic string) bool { return slices.Contains(named, topic) }
	isLeft := func(topic string) bool { return !isNamed(topic) && stays(topic) }
	for _, name := range slices.Sorted(maps.Keys(served)) {
		switch {
		case isNamed(name):
			// The command has it already.
		case !slices.ContainsFunc(served[name], isNamed):
			// No queue of a named topic writes to it.
		case slices.ContainsFunc(served[name], isLeft):
			// That topic's queue goes on at the source, and its letters would no longer be copied.
		default:
			added = append(added, name)
		}
	}
	return added
}

// deadLetterTopics maps each dead-letter topic among the mirror's topics to the topics whose share
// groups write to it. It reads only this cluster's groups and configs, since the source may be lost.
func (p *pass) deadLetterTopics() (map[string][]string, error) {
	configured, err := children(p, zkstate.GroupConfigsPath)
	if len(configured) == 0 {
		return nil, err
	}
	p.collectReports(p.topics)
	consumed := map[string][]string{} // topics by share group
	for _, key := range sortedGroupPartitions(p.localOffsets) {
		if key.share {
			consumed[key.group] = slices.Compact(append(consumed[key.group], key.topic))
		}
	}
	groups := slices.Sorted(maps.Keys(consumed))
	stored, err := readEach(p, groups, groupConfigPath)
	served := map[string][]string{}
	for i, znode := range stored {
		configs, _ := zkstate.DecodeEntityConfig(znode.Data) // brokers ignore a malformed znode
		name := config.Trim(configs[groupconfig.DeadLetterTopic])
		if p.topic(name) != nil {
			served[name] = append(served[name], consumed[groups[i]]...)
		}
	}
	return served, err
}

// withDeadLetterTopics returns the topics that a promotion, failover or drill names, and the
// dead-letter topics that go with them, with a warning for each that it adds. A command for all
// topics, or in a cluster without share groups, gets none added.
func (p *pass) withDeadLetterTopics(command mirrorstate.Command) (topics, warnings []string, _ error) {
	if len(command.Topics) == 0 || p.withoutShares {
		return command.Topics, nil, nil
	}
	served, err := p.deadLetterTopics()
	if err != nil {
		return nil, nil, err
	}
	stays := func(name string) bool { return p.topic(name).follows() }
	if command.Verb == mirrorstate.EndDrill {
		stays = func(name string) bool { return p.topic(name).InDrill() }
	}
	topics = slices.Clone(command.Topics)
	for _, name := range deadLetterTopicsToAdd(command.Topics, served, stays) {
		if p.topic(name).accepts(command.Verb) {
			topics = append(topics, name)
			warnings = append(warnings, fmt.Sprintf("topic %s is included, since it has the dead letters of the named topics", name))
		}
	}
	return topics, warnings, nil
}

// accepts reports whether a command with a verb works for a topic in its present state, so that
// adding the topic does not make the command fail.
func (t *topicCopy) accepts(verb mirrorstate.Verb) bool {
	switch {
	case t.err != nil:
		return false
	case verb == mirrorstate.StartDrill, verb == mirrorstate.EndDrill:
		return t.isUnpromoted()
	case t.InDrill():
		return false // a promotion or failover needs the drill to end first
	case t.follows():
		return true
	}
	// A repeated command lists it again, unless the other verb has promoted it.
	return t.Report != nil && t.Report.Planned == (verb == mirrorstate.Promote)
}
