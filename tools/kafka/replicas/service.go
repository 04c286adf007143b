package replicas

import (
	"context"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// service accesses a cluster through brokers or through ZooKeeper. It makes no decisions.
type service interface {
	// brokers lists the brokers that are alive, by id.
	brokers() ([]plan.Broker, error)
	topicNames() ([]string, error)
	// Replicas returns the current assignment of some topics, and the errors of topics that cannot
	// be described.
	Replicas(topics []string) (plan.Assignment, map[string]error, error)
	// settledReplicas is Replicas once the brokers have learned how the reassignments have ended.
	settledReplicas(targets plan.Assignment) (plan.Assignment, error)
	// lacksOnlyController reports whether an error of active is that of a controller failover.
	lacksOnlyController(err error) bool
	// survey reads all partitions, with their sizes and configs where these are available.
	survey(ctx context.Context) (survey, error)
	// active lists what is being reassigned.
	active() (cluster.Moves, error)
	// start starts reassignments; the errors are those of single partitions.
	start(targets plan.Assignment) (map[plan.Partition]error, error)
	// setThrottledReplicas and clearThrottledReplicas change the throttles of topics.
	setThrottledReplicas(t cluster.Throttling) error
	clearThrottledReplicas(topics []string) error
	// setRates sets broker throttles; "" removes them. Unreachable brokers are skipped and returned.
	setRates(brokers []int32, rates map[string]string) (unreachable []int32, err error)
	// finish closes the connection, and returns the error of the command with its cause.
	finish(err error) error
}

// logDirService describes and moves replicas in log directories, which only brokers can do.
type logDirService interface {
	// stored lists the replicas of some partitions on all brokers that are alive.
	stored(partitions []plan.Partition) ([]cluster.StoredReplica, error)
	// alterLogDirs requests moves between log directories and returns the accepted ones. The other
	// replicas do not exist yet.
	alterLogDirs(dirs map[cluster.Replica]string) ([]cluster.Replica, error)
	// cancelReassignments cancels active reassignments.
	cancelReassignments(moves cluster.Moves) (map[plan.Partition]error, error)
}
