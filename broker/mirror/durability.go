package mirror

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// A copy has its own cluster's min.insync.replicas while it follows, since no client writes to it. The end
// of its promotion raises the value towards the source's. So a failover never waits for a larger ISR.

const minISRConfig = "min.insync.replicas"

// promotedMinISR returns the min.insync.replicas of a promoted topic with some replicas. It is the source's,
// if that leaves as many replicas to spare as the source had. It is never below the present value.
func promotedMinISR(source mirrorstate.Durability, replicas, present int) int {
	spare := max(0, source.Replicas-source.MinISR)
	return max(present, min(source.MinISR, replicas-spare))
}

// followSourceDurability updates t, but not its znode, if the pass has read the source's configs of the
// topic. It returns the change in words.
func (p *pass) followSourceDurability(t *topicCopy) (changed []string) {
	s, same := p.atSource(t)
	minISR, err := strconv.Atoi(p.sourceConfigs[t.name].Values[minISRConfig])
	if !same || err != nil {
		return nil
	}
	var durability mirrorstate.Durability
	if minISR > 1 {
		durability = mirrorstate.Durability{MinISR: minISR, Replicas: s.Replicas}
	}
	if durability == t.SourceDurability {
		return nil
	}
	t.SourceDurability = durability
	return []string{fmt.Sprintf("the source has %s=%d and %s", minISRConfig, minISR, phrase.Count(s.Replicas, "replica"))}
}

// raiseMinISR returns the writes that give each of some topics its promotedMinISR, by name. It also corrects
// this cluster's side of their comparisons.
func (p *pass) raiseMinISR(topics []*topicCopy) (map[string][]zkstate.Op, error) {
	topics = filter(topics, func(t *topicCopy) bool { return t.SourceDurability.MinISR > 1 })
	stored, err := readEach(p, topics, configPath)
	if err != nil {
		return nil, err
	}
	ops := map[string][]zkstate.Op{}
	for i, t := range topics {
		overrides := effectiveConfigs(nil, stored[i])
		if overrides == nil {
			continue // a malformed znode is not overwritten, and must not hold up a failover
		}
		present, err := strconv.Atoi(strings.TrimSpace(overrides[minISRConfig]))
		if err != nil {
			present = int(p.cfg.MinISR())
		}
		raised := promotedMinISR(t.SourceDurability, t.replicas(), present)
		if raised == present {
			continue
		}
		overrides[minISRConfig] = strconv.Itoa(raised)
		ops[t.name] = setConfigs(t, overrides, stored[i])
		if s := p.compared[t.ID]; s != nil && s.here.Topics[t.name].Configs != nil {
			here := s.here.Topics[t.name]
			here.Configs = maps.Clone(here.Configs) // other topics may share the map
			here.Configs[minISRConfig] = overrides[minISRConfig]
			s.here.Topics[t.name] = here
		}
	}
	return ops, nil
}

// replicas returns the lowest replication factor of the topic's partitions after their reassignments.
func (t *topicCopy) replicas() int {
	fewest := math.MaxInt
	for _, i := range slices.Sorted(maps.Keys(t.assignment.Partitions)) {
		a := t.assignment.Partitions[i]
		fewest = min(fewest, len(a.Replicas)-len(a.Removing))
	}
	return fewest
}
