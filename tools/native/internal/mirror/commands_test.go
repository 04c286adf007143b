package mirror

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

// sites are a source with two records in each of orders, orders-eu and payments, and a standby.
type sites struct {
	t               *testing.T
	source, standby *commandtest.Cluster
}

func startSites(t *testing.T) sites {
	t.Parallel()
	s := sites{t, program.Start(t, commandtest.Config{}), program.Start(t, commandtest.Config{})}
	for _, topic := range []string{"orders", "orders-eu", "payments"} {
		s.source.CreateTopic(topic, 1)
		s.source.Produce(topic, 0, 2)
	}
	return s
}

func (s sites) file(name string, from *commandtest.Cluster, topics string) string {
	path := filepath.Join(s.t.TempDir(), "mirror.yaml")
	require.NoError(s.t, os.WriteFile(path, fmt.Appendf(nil, "name: %s\nsource: {bootstrap-server: %q}\ntopics: [%s]\n", name, from.Bootstrap, topics), 0o600))
	return path
}

// mirrorOrders returns when the mirror east has copied orders and orders-eu.
func (s sites) mirrorOrders() {
	s.standby.Must(0, "mirror create", s.file("east", s.source, "orders, orders-eu"))
	s.standby.Await("orders-0 copying 2 2 .* orders-eu-0 copying 2 2 ", "mirror status east --partitions")
}

func (s sites) assertStates(orders, ordersEU string) {
	s.t.Helper()
	assert.Regexp(s.t, "STOPPED orders "+orders+" .* orders-eu "+ordersEU, s.standby.Run("mirror status east").Text())
}

// assertFailsIfRefused also shows that a command does not report a change that it has not made.
func (s sites) assertFailsIfRefused(lines ...string) {
	s.t.Helper()
	defer s.standby.Fail(commandtest.Requests{API: "AlterReplicaLogDirs"}, "CLUSTER_AUTHORIZATION_FAILED").Remove()
	for _, line := range lines {
		assert.Empty(s.t, s.standby.Must(command.Failed, line).Stdout, line)
	}
}

func TestAMirrorIsCreatedUpdatedPausedAndResumed(t *testing.T) {
	s := startSites(t)
	c := s.standby
	c.CreateTopic("payments", 1)
	narrow, wide := s.file("east", s.source, "orders"), s.file("east", s.source, "orders.*")
	assert.Contains(t, c.Must(command.Failed, "mirror create", s.file("east", s.source, "orders, payments")).Stdout, "Nothing was changed.")
	assert.Contains(t, c.Must(0, "mirror create --dry-run", narrow).Text(), "ACTION orders 1 create Source")
	var defined definedMirror
	c.Must(0, "mirror create --dry-run -o json", narrow).Decode(&defined)
	assert.Equal(t, []any{true, false, "east"}, []any{defined.DryRun, defined.Done, defined.Mirror})
	c.Must(command.NotFound, "mirror update", narrow)
	c.Must(command.NotFound, "mirror status east")

	assert.Contains(t, c.Must(0, "mirror create", narrow).Stdout, "Mirror east was created.")
	assert.Contains(t, c.Must(0, "mirror create", narrow).Stdout, "Mirror east already exists with this definition.")
	c.Await("orders-0 copying 2 2 ", "mirror status east --partitions")
	assert.Contains(t, c.Must(0, "mirror update --dry-run", wide).Text(), "orders 1 keep orders-eu 1 create")
	assert.Equal(t, []string{"orders", "payments"}, c.Topics())
	c.Must(0, "mirror update", wide)
	c.Await("orders-eu-0 copying 2 2 ", "mirror status east --partitions")
	assert.Equal(t, []string{"v0", "v1"}, c.Values("orders-eu", 0))
	s.assertFailsIfRefused("mirror update "+narrow, "mirror pause east", "mirror resume east", "mirror delete east --yes")

	c.Must(command.NotFound, "mirror pause eas")
	assert.Equal(t, []string{"east pause  - -: not done"}, c.Must(0, "mirror pause east --dry-run -o json").Changes())
	assert.Regexp(t, `east active \S+ 2 0 `, c.Must(0, "mirror list").Text())
	c.Must(0, "mirror pause east")
	c.Must(0, "mirror resume east --dry-run")
	c.Must(command.WrongUsage, "mirror resume east --accept-loss")
	c.Must(command.WrongUsage, "mirror resume east --topic orders")
	c.Must(command.Failed, "mirror resume east --accept-loss --topic orders")
	c.Must(0, "mirror resume east --accept-loss --match orders --dry-run")
	assert.Contains(t, c.Must(command.Incomplete, "mirror status east").Text(), "Mirror east paused")
	c.Must(0, "mirror resume east")
	c.Must(command.Failed, "mirror delete east --yes")
	assert.Contains(t, c.Must(0, "mirror list").Text(), "east active")
}

func TestOnlyTheNamedTopicsArePromoted(t *testing.T) {
	s := startSites(t)
	c := s.standby
	s.mirrorOrders()
	c.Must(command.WrongUsage, "mirror promote east")
	c.Must(command.WrongUsage, "mirror promote east --yes --quiet-time 1m --timeout 1m")
	c.Must(command.WrongUsage, "mirror failover east")
	c.Must(command.WrongUsage, "mirror promote east --yes --quiet-time=-1s")
	assert.Contains(t, c.Must(0, "mirror failover east --yes --dry-run").Stdout, "Nothing was changed.")
	c.Must(0, "mirror failover east --dry-run")
	member := s.source.Join("billing", "orders")
	require.NoError(t, member.CommitRecords(s.source.Context(), member.PollFetches(s.source.Context()).Records()...))
	assert.Contains(t, c.Must(command.Unhealthy, "mirror promote east --dry-run").Stdout, "billing")
	member.Close()
	s.assertFailsIfRefused("mirror promote east --yes", "mirror failover east --yes")
	s.assertStates("following", "following")

	assert.Contains(t, c.Must(0, "mirror promote east --topic orders --quiet-time 0s --yes").Stdout, "Writable: 1 topic.")
	s.assertStates("promoted", "following")
	assert.Equal(t, map[string]int64{"orders-0": 2}, c.Committed("billing"))
	c.Must(0, "mirror failover east --match orders-.* --yes")
	s.assertStates("promoted", "promoted")
	c.Must(command.Incomplete, "mirror promote east --topic orders-eu --quiet-time 0s --yes") // a failover has proved nothing

	c.Must(command.WrongUsage, "mirror delete east")
	c.Must(0, "mirror delete east --dry-run")
	c.Must(0, "mirror delete east --yes")
	c.Must(command.NotFound, "mirror status east")
	c.Produce("orders", 0, 1)
	assert.Equal(t, []string{"v0", "v1", "v0"}, c.Values("orders", 0))
}

func TestAPromotionWaitsForTheQuietTimeAfterTheLastWrite(t *testing.T) {
	s := startSites(t)
	s.mirrorOrders()
	const quiet = 2 * time.Second
	beforeWrite := time.Now()
	s.source.Produce("orders", 0, 1)

	s.standby.Must(0, "mirror promote east --yes --quiet-time", quiet.String())
	assert.GreaterOrEqual(t, time.Since(beforeWrite), quiet)
	assert.Equal(t, []string{"v0", "v1", "v0"}, s.standby.Values("orders", 0))
}

func TestTheEndOfADrillDiscardsOnlyItsRecords(t *testing.T) {
	s := startSites(t)
	c := s.standby
	s.mirrorOrders()
	c.Must(command.WrongUsage, "mirror drill start east")
	c.Must(0, "mirror drill start east --dry-run")
	s.assertStates("following", "following")
	assert.Contains(t, c.Must(0, "mirror drill start east --topic orders --yes").Stdout, "Writable for the drill: 1 topic.")
	s.assertStates("drill", "following")
	c.Produce("orders", 0, 3)

	c.Must(command.WrongUsage, "mirror drill end east")
	assert.Contains(t, c.Must(0, "mirror drill end east --dry-run").Text(), "orders drill 1 4", "with the marker that ends the source's producer")
	assert.Contains(t, c.Must(0, "mirror drill end east --dry-run --yes").Stdout, "Nothing was changed.")
	s.assertFailsIfRefused("mirror drill start east --yes", "mirror drill end east --yes")
	assert.Len(t, c.Values("orders", 0), 5)
	assert.Contains(t, c.Must(0, "mirror drill end east --yes").Text(), "orders following 1 4")
	assert.Equal(t, []string{"v0", "v1"}, c.Values("orders", 0))
}

func TestAFailbackSetsAsideOnlyWhatWasNeverCopied(t *testing.T) {
	s := startSites(t)
	s.mirrorOrders()
	s.standby.Must(0, "mirror failover east --topic orders --yes")
	s.assertStates("promoted", "following")
	old, west := s.source, s.file("west", s.standby, "orders")
	old.Produce("orders", 0, 3)

	old.Must(command.Failed, "mirror create", west)
	old.Must(command.WrongUsage, "mirror failback", west)
	preview := old.Must(0, "mirror failback --dry-run", west).Text()
	assert.Regexp(t, "orders 1 take over 3 .* active producers", preview)
	assert.NotContains(t, preview, "compacted")
	refusal := old.Fail(commandtest.Requests{API: "AlterReplicaLogDirs", After: 1}, "CLUSTER_AUTHORIZATION_FAILED")
	old.Must(command.Failed, "mirror failback --yes", west)
	refusal.Remove()
	assert.Len(t, old.Values("orders", 0), 5)

	var d definedMirror
	old.Must(0, "mirror failback --yes -o json", west).Decode(&d)
	assert.Equal(t, []selectedTopic{{"orders", 1, takeOver, new(int64(3))}}, d.Topics)
	assert.Equal(t, []bool{false, true, true}, []bool{d.DryRun, d.Done, d.Differences != nil})
	repeated := old.Must(0, "mirror failback --yes", west).Stdout
	assert.Contains(t, repeated, "Mirror west already exists with this definition.")
	assert.NotContains(t, repeated, "was created")
	assert.Equal(t, []string{"v0", "v1"}, old.Values("orders", 0))
	old.Produce("orders-eu", 0, 1)
	assert.Len(t, old.Values("orders-eu", 0), 3)
	s.standby.Must(0, "mirror failover east --yes")
	wider := s.file("west", s.standby, "orders.*")
	old.Must(0, "mirror update", west)
	assert.Contains(t, old.Must(command.WrongUsage, "mirror update", wider).Stderr, "making these topics read-only")
	assert.Len(t, old.Values("orders-eu", 0), 3)
}

func TestADrillAndAPromotionTakeOnlyTheMatchingTopics(t *testing.T) {
	s := startSites(t)
	c := s.standby
	s.mirrorOrders()
	for _, line := range []string{"drill start east", "drill end east", "promote east", "resume east --accept-loss"} {
		c.Must(command.NotFound, "mirror "+line+" --match payments --yes")
	}
	c.Must(0, "mirror drill start east --match orders-.* --yes")
	s.assertStates("following", "drill")
	c.Must(0, "mirror drill start east --topic orders --yes")
	c.Must(0, "mirror drill end east --topic orders-eu --yes")
	s.assertStates("drill", "following")
	c.Must(0, "mirror drill start east --topic orders-eu --yes")
	c.Must(0, "mirror drill end east --match orders --yes")
	s.assertStates("following", "drill")
	c.Must(0, "mirror drill end east --yes")

	c.Must(0, "mirror promote east --match orders-.* --quiet-time 0s --yes")
	s.assertStates("following", "promoted")
}
