package mirror

// This file adds dead-letter topics to a command for some topics. A queue whose dead-letter topic
// stays read-only drops its dead records.

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/config"
	"barnabas/internal/groupconfig"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// companions returns the dead-letter topics that change their state together with the named topics.
// served has the topics whose queues write to each dead-letter topic, and stays reports whether a topic
// that is not named would be left in the old state.
func companions(named []string, served map[string][]string, stays func(topic string) bool) (added []string) {
	isNamed := func(topic string) bool { return slices.Contains(named, topic) }
	isLeft := func(topic string) bool { return !isNamed(topic) && stays(topic) }
	for _, name := range sortedKeys(served) {
		switch {
		case isNamed(name), !slices.ContainsFunc(served[name], isNamed):
		case slices.ContainsFunc(served[name], isLeft):
			// That topic's queue goes on at the source, and its letters would no longer be copied.
		default:
			added = append(added, name)
		}
	}
	return added
}

// deadLetterTopics returns the topics whose queues write to each of the mirror's dead-letter topics.
// It reads only this cluster, since the source may be lost.
func (p *pass) deadLetterTopics() (map[string][]string, error) {
	if configured, err := children(p, zkstate.GroupConfigsPath); len(configured) == 0 {
		return nil, err
	}
	p.ask(p.topics)
	consumed := map[string][]string{}
	for _, key := range slices.SortedFunc(maps.Keys(p.local), groupPartition.compare) {
		if key.share {
			consumed[key.group] = slices.Compact(append(consumed[key.group], key.topic))
		}
	}
	groups := sortedKeys(consumed)
	stored, err := readEach(p, groups, groupConfigPath)
	served := map[string][]string{}
	for i, znode := range stored {
		configs, _ := zkstate.DecodeEntityConfig(znode.Data) // brokers ignore a malformed znode
		if name := config.Trim(configs[groupconfig.DeadLetterTopic]); p.topic(name) != nil {
			served[name] = append(served[name], consumed[groups[i]]...)
		}
	}
	return served, err
}

// withDeadLetterTopics returns the topics of a promotion, failover or drill, and warnings for those that it adds.
func (p *pass) withDeadLetterTopics(command mirrors.Command) (topics, warnings []string, _ error) {
	if len(command.Topics) == 0 || p.withoutShares {
		return command.Topics, nil, nil
	}
	served, err := p.deadLetterTopics()
	if err != nil {
		return nil, nil, err
	}
	stays := func(name string) bool { return p.topic(name).follows() }
	if command.Verb == mirrors.EndDrill {
		stays = func(name string) bool { return p.topic(name).InDrill() }
	}
	topics = slices.Clone(command.Topics)
	for _, name := range companions(command.Topics, served, stays) {
		if p.topic(name).accepts(command.Verb) {
			topics = append(topics, name)
			warnings = append(warnings, fmt.Sprintf("topic %s is included, since it has the dead letters of the named topics", name))
		}
	}
	return topics, warnings, nil
}

// accepts reports whether a verb works for a topic, so that adding it fails no command.
func (t *copied) accepts(verb mirrors.Verb) bool {
	switch {
	case t.err != nil:
		return false
	case verb == mirrors.StartDrill, verb == mirrors.EndDrill:
		return t.isUnpromoted()
	case t.InDrill():
		return false
	}
	// A repeated command lists it again, unless the other verb has promoted it.
	return t.follows() || t.Report != nil && t.Report.Planned == (verb == mirrors.Promote)
}
