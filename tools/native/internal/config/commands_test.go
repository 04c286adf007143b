package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestSetAndUnsetChangeOnlyTheNamedConfigsOfOneTopic(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	a, other := c.Name("a"), c.Name("a2")
	before := map[string]string{"flush.ms": "5", "segment.ms": "3600000"}
	c.CreateTopic(a, 1, "flush.ms=5", "segment.ms=3600000")
	c.CreateTopic(other, 1, "flush.ms=5", "segment.ms=3600000")

	assert.Contains(t, c.Must(0, "config set --dry-run topic", a, "retention.ms=1").Stderr, "Warning")
	assert.Equal(t, []string{"not done"}, c.Must(0, "config unset --dry-run -o json topic", a, "flush.ms").Outcomes())
	assert.Equal(t, []string{"failed", "failed"}, c.Must(command.Failed, "config set -o json topic", a, "flush.ms=6", "nope=1").Outcomes())
	c.Must(command.NotFound, "config set topic", c.Name("typo"), "flush.ms=6")
	c.Must(command.WrongUsage, "config set topic", a, "flush.ms")
	c.Must(command.WrongUsage, "config set table", a, "flush.ms=6")
	assert.Equal(t, before, c.Overrides(a))

	assert.Equal(t, []string{a + " set flush.ms 5 6: done", a + " set retention.ms - 86400000: done"},
		c.Must(0, "config set -o json topic", a, "flush.ms=6", "retention.ms=1d").Changes())
	assert.Equal(t, []string{a + " remove flush.ms 6 -: done"}, c.Must(0, "config unset -o json topic", a, "flush.ms").Changes())
	assert.Equal(t, map[string]string{"retention.ms": "86400000", "segment.ms": "3600000"}, c.Overrides(a))
	assert.Equal(t, before, c.Overrides(other))
}

func TestAChangeThatFailsAfterItsValidationIsReported(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{})
	c.CreateTopic("a", 1, "flush.ms=5")
	for line, api := range map[string]string{
		"set topic a flush.ms=6": "IncrementalAlterConfigs", "unset topic a flush.ms": "IncrementalAlterConfigs",
		"set group g share.delivery.count.limit=3": "IncrementalAlterConfigs", "set user u producer_byte_rate=1MB/s": "AlterClientQuotas",
	} {
		refusal := c.Fail(commandtest.Requests{API: api, After: 1}, "POLICY_VIOLATION")
		assert.Equal(t, []string{"failed"}, c.Must(command.Failed, "config "+line+" -o json").Outcomes(), line)
		refusal.Remove()
	}
	assert.Equal(t, map[string]string{"flush.ms": "5"}, c.Overrides("a"))
}

func TestABrokersConfigsAreApartFromThoseOfOthersAndOfAll(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{Brokers: 2})
	c.CreateTopic("orders", 1)

	assert.Contains(t, c.Must(0, "config set broker default log.retention.ms=7 --dry-run").Stderr, "In topics without an override")
	c.Must(command.NotFound, "config set broker 9 log.flush.interval.ms=5")
	c.Must(command.WrongUsage, "config get broker one")
	c.Must(0, "config set broker default log.flush.interval.ms=5")
	c.Await(`log.flush.interval.ms 5 all-brokers`, "config get broker 2")
	assert.Equal(t, []string{"2 set log.flush.interval.ms - 6: done"}, c.Must(0, "config set broker 2 log.flush.interval.ms=6 -o json").Changes())
	c.AwaitBrokerOverrides(2, "log.flush.interval.ms=6")
	c.AwaitBrokerOverrides(1)
	c.Await(`DEFAULT log.flush.interval.ms 5 all-brokers -$`, "config get broker default")
	c.Await(`log.flush.interval.ms 5 6`, "config diff broker 1 2")
	assert.Contains(t, c.Must(0, "config get broker 2").Text(), " broker.id 2 file, read-only ")

	assert.Equal(t, []string{"default remove log.flush.interval.ms 5 -: done"},
		c.Must(0, "config unset broker default log.flush.interval.ms -o json").Changes())
	c.Await(`DEFAULT$`, "config get broker default")
	c.AwaitBrokerOverrides(2, "log.flush.interval.ms=6")
	c.Must(0, "config unset broker 2 log.flush.interval.ms")
	c.AwaitBrokerOverrides(2)

	c.StopBroker(2)
	assert.Contains(t, c.Run("config set broker 2 log.flush.interval.ms=6").Stderr, "its configs cannot be read or changed")
}

func TestGroupsUsersAndClientsOfOneNameHaveTheirOwnConfigs(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{})
	get := func(entity string) []string { return c.Must(0, "config get "+entity).Rows() }

	c.Must(0, "config set user app producer_byte_rate=1MB/s consumer_byte_rate=2MB/s")
	c.Must(0, "config set client app producer_byte_rate=3MB/s")
	c.Must(0, "config set user default producer_byte_rate=4MB/s")
	c.Must(0, "config set group app share.delivery.count.limit=3 share.record.lock.duration.ms=20000")
	c.Must(0, "config set user app producer_byte_rate=9MB/s --dry-run")
	c.Must(0, "config unset group app share.delivery.count.limit --dry-run")
	c.Must(command.WrongUsage, "config set user app producer_byte_rate=fast")
	assert.Equal(t, []string{"consumer_byte_rate 2000000 user -", "producer_byte_rate 1000000 user -"}, get("user app"))
	c.Await(`DEFAULT share.delivery.count.limit 3 group \S+ share.record.lock.duration.ms 20000 group \S+$`, "config get group app")

	assert.Equal(t, []string{"app remove producer_byte_rate 1000000 -: done"}, c.Must(0, "config unset user app producer_byte_rate -o json").Changes())
	c.Must(0, "config unset group app share.record.lock.duration.ms")
	assert.Equal(t, []string{"consumer_byte_rate 2000000 user -"}, get("user app"))
	assert.Equal(t, []string{"producer_byte_rate 3000000 client -"}, get("client app"))
	c.Await(`DEFAULT share.delivery.count.limit 3 group \S+$`, "config get group app")
	assert.Empty(t, get("group app2"))

	quotas, err := c.Admin().DescribeClientQuotas(c.Context(), true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchType: kmsg.QuotasMatchTypeDefault}})
	require.NoError(t, err)
	assert.Len(t, quotas, 1, "default is not a user's name")
	quotas, err = c.Admin().DescribeClientQuotas(c.Context(), true, []kadm.DescribeClientQuotaComponent{{Type: "client-id", MatchType: kmsg.QuotasMatchTypeAny}})
	require.NoError(t, err)
	assert.Len(t, quotas, 1)
}

func TestGetAndDiffSelectAndSortConfigs(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	a, b := c.Name("a"), c.Name("b")
	c.CreateTopic(a, 1, "segment.bytes=2000000", "cleanup.policy=compact")
	c.CreateTopic(b, 1, "segment.bytes=2000000")

	assert.Equal(t, []string{"cleanup.policy compact topic delete", "segment.bytes 2000000 topic 1073741824"}, c.Must(0, "config get topic", a).Rows())
	assert.Equal(t, []string{"cleanup.policy delete default delete"}, c.Must(0, "config get topic", b, "cleanup.policy").Rows())
	all := c.Must(0, "config get --all topic", b).Rows()
	assert.Contains(t, all, "cleanup.policy delete default delete")
	assert.IsIncreasing(t, all)
	c.Must(command.NotFound, "config get topic", a, "cleanup.policy", "cleanup")

	assert.Equal(t, []string{"cleanup.policy compact delete"}, c.Must(0, "config diff topic", a, b).Rows())
	assert.Equal(t, []string{"segment.bytes 2000000 1073741824"}, c.Must(0, "config diff topic", b).Rows())
	assert.Contains(t, c.Must(0, "config diff topic", a, a).Stdout, "are the same")
	c.Must(command.NotFound, "config diff topic", a, c.Name("typo"))
}

func TestSetRefusesARetentionWithoutItsUnitInAScript(t *testing.T) {
	t.Parallel()
	c := shared.Use(t)
	a := c.Name("a")
	c.CreateTopic(a, 1)
	c.Produce(a, 0, 3)
	assert.Contains(t, c.Must(command.WrongUsage, "config set topic", a, "retention.ms=30").Stderr, "--yes")
	assert.Contains(t, c.Must(command.WrongUsage, "config set broker default log.retention.ms=30").Stderr, "--yes")
	assert.Empty(t, c.Overrides(a))
}
