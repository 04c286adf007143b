package replicas

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/plan"
)

// survey is the whole cluster, as far as it could be read.
type survey struct {
	*cluster.World
	topics []cluster.Topic // for min.insync.replicas; nil if it is unknown
}

// survey reads the cluster around the partitions in named. Kafka's tool reads only those, so a
// failure to read more is no error.
func (r reassigner) survey(named plan.Assignment) (survey, error) {
	const timeout = 15 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	s, err := r.svc.survey(ctx)
	if err != nil {
		fmt.Fprintf(r.cmd.Stderr, "Could not read the whole cluster, so only the named topics count: %s\n", err)
		return surveyOf(r.svc, named)
	}
	missing := maps.Clone(named) // another broker may have responded, with older metadata
	for _, p := range s.Partitions {
		delete(missing, p.Partition)
	}
	s.Partitions = append(s.Partitions, unsized(missing)...)
	return s, nil
}

// surveyOf has the brokers and the given replicas, but no sizes or configs.
func surveyOf(svc service, replicas plan.Assignment) (survey, error) {
	brokers, err := svc.brokers()
	return survey{World: &cluster.World{Brokers: brokers, Partitions: unsized(replicas)}}, err
}

// targetsOf returns the replicas of the named partitions once the running reassignments are complete.
func (s survey) targetsOf(named plan.Assignment) plan.Assignment {
	targets := plan.Assignment{}
	for _, p := range s.Partitions {
		if named[p.Partition] != nil {
			targets[p.Partition] = p.Replicas
		}
	}
	return targets
}

// surveyOfTopics is surveyOf for the replicas of the topics.
func surveyOfTopics(svc service, topics []string) (survey, error) {
	replicas, _, err := svc.Replicas(topics)
	if err != nil {
		return survey{}, err
	}
	return surveyOf(svc, replicas)
}

func unsized(replicas plan.Assignment) (list []plan.Placed) {
	for _, p := range replicas.Partitions() {
		if len(replicas[p]) > 0 {
			list = append(list, plan.Placed{Partition: p, Replicas: replicas[p]})
		}
	}
	return list
}

func (r reassigner) betweenDirs(requested reassignmentFile) string {
	svc, ok := r.svc.(logDirService)
	if !ok || len(requested.dirs) == 0 {
		return ""
	}
	return BetweenDirs(requested.dirs, svc.stored)
}

// BetweenDirs describes the size of the logs that a plan moves within their brokers; "" if it moves none.
func BetweenDirs(dirs map[cluster.Replica]string, read func([]plan.Partition) ([]cluster.StoredReplica, error)) string {
	partitions := plan.Assignment{}
	for replica := range dirs {
		partitions[replica.Partition] = nil
	}
	stored, err := read(partitions.Partitions())
	if err != nil {
		return "an unknown amount"
	}
	bytes, moves := int64(0), false
	for _, s := range stored {
		if dir, named := dirs[s.Replica]; named && !s.Future && path.Clean(dir) != path.Clean(s.Dir) {
			bytes, moves = bytes+s.Size, true
		}
	}
	if !moves {
		return ""
	}
	return cluster.ByteCount(bytes)
}

// summary describes a plan. It is printed before Kafka's output, whose last line scripts take.
func (s survey) summary(to plan.Assignment, throttle int64, betweenDirs string) string {
	if len(s.Placement().Changes(to)) == 0 && betweenDirs == "" {
		return "No reassignment needed: the partitions keep their replicas."
	}
	listed := slices.DeleteFunc(slices.Clone(s.Partitions), func(p plan.Placed) bool { return to[p.Partition] == nil })
	sum := plan.Summarize(listed, to)
	measure := impact.OfPlan(s.World, s.topics, to, throttle)
	measure.BetweenDirs = betweenDirs
	text := fmt.Sprintf("The proposal: %d of %s, %d of %s another preferred leader.\n%s",
		sum.Moved, phrase.CountAs(sum.Replicas, "replica moves", "replicas move"), sum.LeadersChanged, phrase.CountAs(sum.Leaders, "partition gets", "partitions get"), measure.Text())
	for _, one := range warning.OnDrained(s.World, to) {
		text += "\nWarning: " + one.Text
	}
	return text
}
