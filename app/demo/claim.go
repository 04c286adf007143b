package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/wait"
)

// topicIDFile has the id of the topic that the demo has created. A name proves nothing, since a user
// may delete the topic and create another.
const topicIDFile = "demo-topic-id"

const retention = 5 * time.Minute

// topicConfigs keep the topic small: only a segment that has been rolled can be deleted.
var topicConfigs = map[string]*string{
	"cleanup.policy":      new("delete"),
	"retention.ms":        new(fmt.Sprint(retention.Milliseconds())),
	"segment.ms":          new("60000"),
	"segment.index.bytes": new("65536"),
}

// claim makes sure that the topic and the groups are the demo's own, and creates the topic if it is
// missing. It changes nothing if it refuses.
func claim(ctx context.Context, admin *kadm.Client, dir string) error {
	path := filepath.Join(dir, topicIDFile)
	stored, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	ownID := strings.TrimSpace(string(stored))
	topics, err := admin.ListTopics(ctx)
	if err != nil {
		return fmt.Errorf("cannot list the topics: %w", err)
	}
	topic, exists := topics[Topic]
	if exists && topic.ID.String() != ownID {
		return notCreated("topic", Topic)
	}
	if err := checkGroups(ctx, admin, ownID != ""); err != nil {
		return err
	}
	if !exists {
		created, err := admin.CreateTopic(ctx, partitions, -1, topicConfigs, Topic)
		if err != nil {
			return fmt.Errorf("cannot create topic %s: %s", Topic, cmp.Or(created.ErrMessage, err.Error()))
		}
		if err := writeSynced(path, created.ID.String()+"\n"); err != nil {
			return err
		}
	}
	// The first lookup creates __consumer_offsets, which is then ready when the quickstart says so.
	admin.FindGroupCoordinators(ctx, groups...)
	return nil
}

func notCreated(kind, name string) error {
	return fmt.Errorf("the cluster has a %s %s that the demo did not create; choose another directory with --data, "+
		"or start without --demo and run 'barnabas %[1]s delete %[2]s'", kind, name)
}

// checkGroups refuses a group of the demo's names that is older than the first demo, or that another
// application has used since.
func checkGroups(ctx context.Context, admin *kadm.Client, ranBefore bool) error {
	listed, err := admin.ListGroups(ctx)
	for isLoading(err) && wait.For(ctx, retryPause) {
		listed, err = admin.ListGroups(ctx)
	}
	if err != nil {
		return fmt.Errorf("cannot list the groups: %w", err)
	}
	for _, name := range groups {
		group, exists := listed[name]
		if !exists {
			continue
		}
		if !ranBefore || group.ProtocolType != "consumer" && group.ProtocolType != "" {
			return notCreated("group", name)
		}
		foreign, err := usedByOthers(ctx, admin, name)
		if err != nil {
			return fmt.Errorf("cannot describe group %s: %w", name, err)
		}
		if foreign {
			return notCreated("group", name)
		}
	}
	return nil
}

func isLoading(err error) bool {
	var shards *kadm.ShardErrors
	return errors.As(err, &shards) && slices.ContainsFunc(shards.Errs, func(e kadm.ShardError) bool { return kerr.IsRetriable(e.Err) })
}

// usedByOthers reports whether a group has offsets of another topic, or a member that is not the
// demo's. The member of a demo that was killed stays until its session expires.
func usedByOthers(ctx context.Context, admin *kadm.Client, group string) (bool, error) {
	offsets, err := admin.FetchOffsets(ctx, group)
	if err != nil {
		return false, err
	}
	delete(offsets, Topic)
	described, err := admin.DescribeGroups(ctx, group)
	if err != nil {
		return false, err
	}
	isForeign := func(m kadm.DescribedGroupMember) bool { return m.ClientID != group }
	return len(offsets) > 0 || slices.ContainsFunc(described[group].Members, isForeign), nil
}

func writeSynced(path, text string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text)
	return errors.Join(err, file.Sync(), file.Close())
}
