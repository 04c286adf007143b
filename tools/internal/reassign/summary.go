package reassign

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/impact"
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
	return survey{World: &cluster.World{World: plan.World{Brokers: brokers, Partitions: unsized(replicas)}}}, err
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

// betweenDirs describes the size of the logs that a plan moves within their brokers; "" if it moves none.
func (r reassigner) betweenDirs(requested reassignmentFile) string {
	svc, ok := r.svc.(logDirService)
	if !ok || len(requested.dirs) == 0 {
		return ""
	}
	stored, err := svc.stored(requested.partitions)
	if err != nil {
		return "an unknown amount"
	}
	bytes, moves := int64(0), false
	for _, s := range stored {
		if dir, named := requested.dirs[s.Replica]; named && !s.Future && path.Clean(dir) != path.Clean(s.Dir) {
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
	if len(s.Changes(to)) == 0 && betweenDirs == "" {
		return "No reassignment needed: the partitions keep their replicas."
	}
	listed := slices.DeleteFunc(slices.Clone(s.Partitions), func(p plan.Placed) bool { return to[p.Partition] == nil })
	sum := plan.Summarize(listed, to)
	measure := impact.OfPlan(s.World, s.topics, to, throttle)
	measure.BetweenDirs = betweenDirs
	return fmt.Sprintf("The proposal: %d of %d replicas move, %d of %d partitions get another preferred leader.\n%s",
		sum.Moved, sum.Replicas, sum.LeadersChanged, sum.Leaders, measure.Text())
}
