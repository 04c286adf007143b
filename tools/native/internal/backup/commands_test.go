package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/urfave/cli/v2"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/workflow/backups"
)

// withSource returns a cluster with two topics and two groups, and a place for its backup.
func withSource(t *testing.T) (*commandtest.Cluster, string) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{})
	for _, topic := range []string{"orders", "orders-eu"} {
		c.CreateTopic(topic, 1, "max.message.bytes=50000")
		c.Produce(topic, 0, 3)
	}
	c.Commit("billing", "orders", 2)
	c.Commit("billing-eu", "orders-eu", 1)
	return c, t.TempDir()
}

// listed returns the topics and then the groups of a restore point.
func listed(c *commandtest.Cluster, place, flags string) (names []string) {
	var d backupListing
	c.Must(0, "backup list -o json "+flags, place).Decode(&d)
	for _, t := range d.Topics {
		names = append(names, t.Topic)
	}
	return append(names, d.Groups...)
}

func TestABackupHasOnlyWhatIsSelected(t *testing.T) {
	c, place := withSource(t)
	c.Must(command.WrongUsage, "backup run --once --interval 0s", place)
	c.Must(command.WrongUsage, "backup run --once --group (", place)
	c.Must(command.Failed, "backup run --once --topic order", place)
	assert.Len(t, c.Must(0, "backup run --dry-run --topic orders -o json", place).Outcomes(), 1)
	c.Must(command.NotFound, "backup list", place)

	c.Must(0, "backup run --once --exclude-topic orders-eu", place)
	assert.Equal(t, []string{"orders", "billing"}, listed(c, place, ""))
	var first backupListing
	c.Must(0, "backup list -o json", place).Decode(&first)
	c.Must(0, "backup run --once --reset-selection --exclude-group billing", place)
	assert.Equal(t, []string{"orders", "orders-eu", "billing-eu"}, listed(c, place, ""))
	assert.Equal(t, []string{"orders", "billing"}, listed(c, place, "--at "+first.Newest.Name))
	assert.Equal(t, []string{"orders"}, listed(c, place, "--topic orders"))
	c.Must(command.NotFound, "backup list --topic order", place)
	c.Must(command.WrongUsage, "backup list --at 2999-01-01", place)
	c.Must(command.WrongUsage, "backup list --only records", place)
	c.Must(0, "backup status", place)
	c.Must(command.Unhealthy, "backup status --max-age 1ms", place)

	c.Must(0, "backup verify", place)
	require.NoError(t, os.RemoveAll(filepath.Join(place, "data")))
	c.Must(command.Unhealthy, "backup verify", place)
}

// failingWriter keeps the job of a run, and fails.
type failingWriter struct {
	backups.Writer
	job backups.Job
}

var errStore = errors.New("the store has failed")

func (w *failingWriter) Run(_ context.Context, job backups.Job) error {
	w.job = job
	return errStore
}

func TestTheWriterGetsEveryOptionAndItsFailureIsTheCommands(t *testing.T) {
	c, place := withSource(t)
	c.Must(0, "backup run --once --retention 3h", place)
	writer := new(failingWriter)
	failing := commandtest.Of(func() *cli.Command { return Command(writer) }).At(t, c.Bootstrap)

	got := failing.Must(command.Failed, "backup run --interval 2m --lease 3m --rate-limit 4MB/s --no-quotas --metrics-address 127.0.0.1:0 "+
		"--topic orders --match orders-.* --group bill.*", place)
	assert.Contains(t, got.Stderr, errStore.Error())
	job := writer.job
	assert.Equal(t, []time.Duration{2 * time.Minute, 3 * time.Minute, 3 * time.Hour}, []time.Duration{job.Interval, job.Lease, job.Retention})
	assert.Equal(t, []any{int64(4e6), true, false, false, "127.0.0.1:0"}, []any{job.Rate, job.NoQuotas, job.NoACLs, job.Once, job.MetricsAddress})
	assert.Equal(t, [][]string{{"orders", "orders-.*"}, {"bill.*"}}, [][]string{job.Topics.Include, job.Groups.Include})

	assert.Contains(t, failing.Must(command.Failed, "backup run --retention 1h --no-acls", place).Stderr, "shortens the backup's retention")
	assert.Equal(t, []any{time.Hour, true, false}, []any{writer.job.Retention, writer.job.NoACLs, writer.job.NoQuotas})
}

func TestARunThatFailsHalfwayLeavesAnIncompletePointBesideTheEarlierOne(t *testing.T) {
	c, place := withSource(t)
	c.Must(0, "backup run --once", place)
	var first backupListing
	c.Must(0, "backup list -o json", place).Decode(&first)
	refusal := c.Fail(commandtest.Requests{API: "OffsetFetch"}, "GROUP_AUTHORIZATION_FAILED")
	// The writer retries for half an interval.
	assert.Contains(t, c.Must(command.Failed, "backup run --once --interval 200ms", place).Stderr, "the restore point is incomplete")
	refusal.Remove()

	assert.Equal(t, []string{"orders", "orders-eu", "billing", "billing-eu"}, listed(c, place, "--at "+first.Newest.Name))
	var d backupListing
	c.Must(0, "backup list --points -o json", place).Decode(&d)
	require.Greater(t, len(d.Points), 1) // further points begin if the first takes longer than the interval
	for i, point := range d.Points {
		assert.Equal(t, i == 0, point.Complete, point.Name)
	}
	const restore = "backup restore --suffix=-before --dry-run"
	assert.Contains(t, c.Must(command.Failed, restore, place).Stderr, "the nearest complete one is --at "+first.Newest.Name)
	var status backupStatusDocument
	c.Run("backup status -o json", place).Decode(&status)
	assert.Equal(t, []string{d.Newest.Name, first.Newest.Name}, []string{status.Newest.Name, status.NewestComplete.Name})
	assert.NotEmpty(t, d.Faults)
	c.Must(0, restore+" --allow-incomplete", place)
}

func TestEraseRemovesOnlyTheNamedTopic(t *testing.T) {
	c, place := withSource(t)
	c.Must(0, "backup run --once", place)
	for _, flags := range []string{"--topic orders", "--yes", "--yes --topic orders.*", "--yes --topic orders --topic orders-eu"} {
		c.Must(command.WrongUsage, "backup erase "+flags, place)
	}
	c.Must(command.NotFound, "backup erase --topic order --yes", place)
	c.Must(0, "backup erase --topic orders --dry-run", place)
	require.Contains(t, listed(c, place, ""), "orders")

	c.Must(0, "backup erase --topic orders --yes", place)
	assert.Equal(t, []string{"orders-eu", "billing-eu"}, listed(c, place, ""))
	c.Must(0, "backup verify", place)
	assert.Len(t, c.Values("orders", 0), 3)
}

func TestARestoreOverwritesNothingAndGoesOnAfterAFailure(t *testing.T) {
	source, place := withSource(t)
	source.Must(0, "backup run --once", place)
	c := program.Start(t, commandtest.Config{})
	c.CreateTopic("orders-eu", 1)
	for _, flags := range []string{"--topic orders", "--yes --as x", "--yes --suffix=", "--yes --only groups --no-acls", "--yes --only acls --suffix x", "--yes --group-wait=-1s"} {
		c.Must(command.WrongUsage, "backup restore "+flags, place)
	}
	assert.Contains(t, c.Must(command.Failed, "backup restore --yes", place).Stderr, "topic orders-eu cannot be created")
	c.Must(0, "backup restore --topic orders --dry-run", place)
	require.Equal(t, []string{"orders-eu"}, c.Topics())

	// The check and the creation of the mirror pass, and its promotion fails.
	refusal := c.Fail(commandtest.Requests{API: "AlterReplicaLogDirs", After: 2}, "CLUSTER_AUTHORIZATION_FAILED")
	assert.Contains(t, c.Must(command.Failed, "backup restore --topic orders --yes", place).Stderr, "the same command goes on from here")
	refusal.Remove()
	var d restoration
	c.Must(0, "backup restore --topic orders --yes -o json", place).Decode(&d)
	assert.Equal(t, []any{true, interrupted, 1}, []any{d.Done, d.Earlier, len(d.RetentionCommands)})
	assert.Equal(t, []string{"v0", "v1", "v2"}, c.Values("orders", 0))
	assert.Subset(t, c.Overrides("orders"), map[string]string{"max.message.bytes": "50000", "retention.ms": "-1"})
	assert.Equal(t, map[string]int64{"orders-0": 2}, c.Committed("billing"))

	c.Commit("billing", "orders", 3)
	assert.Contains(t, c.Must(0, "backup restore --topic orders --yes", place).Stdout, "has already restored")
	assert.Equal(t, map[string]int64{"orders-0": 3}, c.Committed("billing"))
	c.Must(0, "backup restore --topic orders-eu --as before --no-groups --keep-retention --yes", place)
	assert.Len(t, c.Values("before", 0), 3)
	assert.NotContains(t, c.Overrides("before"), "retention.ms")
	assert.Empty(t, c.Values("orders-eu", 0))
	assert.Equal(t, []string{"billing"}, c.Groups())
}

func TestARestoreOfSomePartsLeavesTheOthers(t *testing.T) {
	c, place := withSource(t)
	c.Must(0, "backup run --once", place)
	c.Commit("billing", "orders", 3)
	c.Commit("billing-eu", "orders-eu", 3)
	_, err := c.Admin().AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("60000")}}, "orders", "orders-eu")
	require.NoError(t, err)
	c.Eventually(func(t *assert.CollectT) {
		assert.Equal(t, "6000060000", c.Overrides("orders")["max.message.bytes"]+c.Overrides("orders-eu")["max.message.bytes"])
	})

	assert.Regexp(t, `^Restored the configs of 1 topic, .*\n$`, c.Must(0, "backup restore --only configs --topic orders --yes", place).Stdout)
	assert.Equal(t, "50000", c.Overrides("orders")["max.message.bytes"])
	assert.EqualValues(t, 3, c.Committed("billing")["orders-0"])
	c.Must(command.Failed, "backup restore --only groups --group bill --yes", place)
	assert.NotContains(t, c.Must(0, "backup restore --only groups --group billing --yes", place).Stderr, "have no members")
	assert.EqualValues(t, 2, c.Committed("billing")["orders-0"])

	c.Fail(commandtest.Requests{API: "OffsetCommit"}, "GROUP_AUTHORIZATION_FAILED")
	assert.Equal(t, []string{"not done"}, c.Must(command.Failed, "backup restore --only groups --yes -o json", place).Outcomes())
	assert.EqualValues(t, 3, c.Committed("billing-eu")["orders-eu-0"])
	assert.Equal(t, "60000", c.Overrides("orders-eu")["max.message.bytes"])
}

func TestARestoreOfConfigsRemovesLaterOverrides(t *testing.T) {
	c, place := withSource(t)
	c.Must(0, "backup run --once", place)
	await := func(topic string, overrides map[string]string) {
		c.Eventually(func(t *assert.CollectT) { assert.Equal(t, overrides, c.Overrides(topic)) })
	}
	_, err := c.Admin().AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "flush.ms", Value: new("5")}}, "orders", "orders-eu")
	require.NoError(t, err)
	later := map[string]string{"max.message.bytes": "50000", "flush.ms": "5"}
	await("orders", later)
	await("orders-eu", later)

	c.Must(0, "backup restore --only configs --topic orders --yes", place)
	await("orders", map[string]string{"max.message.bytes": "50000"})
	assert.Equal(t, later, c.Overrides("orders-eu"))
}

func TestARestoreWaitsForMembersAsLongAsGroupWaitSays(t *testing.T) {
	c, place := withSource(t)
	c.Must(0, "backup run --once", place)
	c.Commit("billing", "orders", 3)
	c.Join("billing", "orders")
	const wait = time.Second
	began := time.Now()

	got := c.Must(command.Failed, "backup restore --only groups --yes --group-wait", wait.String(), place)
	assert.GreaterOrEqual(t, time.Since(began), wait)
	assert.Contains(t, got.Stderr, "Waiting up to 1s until these groups have no members: billing.")
	assert.EqualValues(t, 3, c.Committed("billing")["orders-0"])
}

func TestAnErasureThatFailsHalfwayIsNotReportedAsDone(t *testing.T) {
	c, place := withSource(t)
	c.Must(0, "backup run --once", place)
	objects, err := filepath.Glob(filepath.Join(place, "data", "*"))
	require.NoError(t, err)
	require.NotEmpty(t, objects)
	for _, object := range objects {
		require.NoError(t, os.Truncate(object, 10))
	}

	got := c.Must(command.Failed, "backup erase --topic orders --yes", place)
	assert.Contains(t, got.Stderr, "topic orders may be left in an object that cannot be rewritten")
	assert.Empty(t, got.Stdout)
	assert.Contains(t, listed(c, place, ""), "orders-eu")
}

func TestARestoreTakesOnlyTheChosenPointTopicsAndGroups(t *testing.T) {
	source, place := withSource(t)
	source.Must(0, "backup run --once", place)
	var first backupListing
	source.Must(0, "backup list -o json", place).Decode(&first)
	source.Produce("orders", 0, 1)
	source.Commit("audit", "orders", 1)
	source.Must(0, "backup run --once", place)
	assert.Equal(t, []string{"orders-eu", "billing-eu"}, listed(source, place, "--match orders-.* --group billing-.*"))
	c := program.Start(t, commandtest.Config{Brokers: 2})

	c.Must(0, "backup restore --match orders --exclude-group billing --replication-factor 2 --yes", place)
	assert.Equal(t, []string{"orders"}, c.Topics())
	assert.Equal(t, []string{"audit"}, c.Groups())
	assert.Len(t, c.Values("orders", 0), 4)
	c.AwaitISRs("orders", "1,2")

	c.Must(0, "backup restore --topic orders --as earlier --no-groups --yes --at", first.Newest.Name, place)
	assert.Len(t, c.Values("earlier", 0), 3)
}

func TestASingleRunNarrowsNoLaterOneAndNamesWithUnderscoresAreBackedUp(t *testing.T) {
	c, place := withSource(t)
	c.CreateTopic("__connect_offsets", 1)
	c.Must(0, "backup run --once --topic orders", place)
	c.Must(0, "backup run --once", place)
	assert.Equal(t, []string{"__connect_offsets", "orders", "orders-eu", "billing", "billing-eu"}, listed(c, place, ""))

	other := program.Start(t, commandtest.Config{})
	other.CreateTopic("__connect_offsets", 1)
	assert.Regexp(t, "Restored 2 topics.*Skipped.*: __connect_offsets", other.Must(0, "backup restore --yes", place).Text())
	assert.Contains(t, other.Must(0, "backup restore --yes", place).Text(), "already restored 2 topics")

	c.Must(0, "backup run --once --topic orders", place)
	assert.Contains(t, c.Must(command.Failed, "backup restore --suffix=-all --yes", place).Stderr, "selected only some topics")
}

func TestAPointThatMayHaveAPartOfATransactionIsRestoredOnlyOnRequest(t *testing.T) {
	c, place := withSource(t)
	producer := c.Connect(kgo.TransactionalID("till"))
	require.NoError(t, producer.BeginTransaction())
	require.NoError(t, producer.ProduceSync(c.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	c.Must(0, "backup run --once", place)
	c.Must(0, "backup run --once", place)
	store, err := backups.Open(place, nil)
	require.NoError(t, err)
	defer store.Close()
	names, err := store.Points(t.Context())
	require.NoError(t, err)
	point, err := store.LatestPoint(t.Context(), names)
	require.NoError(t, err)
	change := func(edit func()) {
		edit()
		require.NoError(t, store.Put(t.Context(), point.Name().Key(), point))
	}

	change(func() { point.Quiet = false })
	for _, selection := range []string{"--suffix=-all", "--topic orders --as copy"} {
		assert.Regexp(t, "--allow-inconsistent.*the last consistent point", c.Must(command.Failed, "backup restore --yes "+selection, place).Stderr)
	}
	assert.NotContains(t, c.Topics(), "copy")
	assert.Contains(t, c.Must(command.Unhealthy, "backup list --topic orders", place).Stdout, "--allow-inconsistent")
	c.Must(0, "backup list --topic orders-eu", place)
	c.Must(0, "backup restore --topic orders-eu --as copy --dry-run", place)
	c.Must(0, "backup restore --suffix=-all --allow-inconsistent --dry-run", place)

	change(func() { point.Topics[0].Transactional, point.Topics[1].Transactional = nil, nil }) // as in 1.5.0
	c.Must(command.Failed, "backup restore --suffix=-all --dry-run", place)
	c.Must(0, "backup restore --topic orders --as copy --dry-run", place)
}
