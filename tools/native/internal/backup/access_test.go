package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"barnabas/app/localcluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
)

func TestARestoreAddsMissingACLsAndReplacesQuotasOnlyOnRequest(t *testing.T) {
	t.Parallel()
	c := program.Start(t, commandtest.Config{
		Configs:  map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS;User:admin"},
		Security: localcluster.Security{Users: map[string]string{"admin": "secret"}},
		Login:    []kgo.Opt{kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism())},
	})
	login := filepath.Join(t.TempDir(), "admin.properties")
	require.NoError(t, os.WriteFile(login, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret";`), 0o600))
	ctx, admin, place := c.Context(), c.Admin(), t.TempDir()
	c.CreateTopic("orders", 1)
	c.CreateTopic("orders-eu", 1)
	acls := kadm.NewACLs().Topics("orders", "orders-eu").ResourcePatternType(kadm.ACLPatternLiteral).
		Allow("User:alice").AllowHosts("*").Operations(kadm.OpRead)
	await := func(topics []string, quota float64) {
		t.Helper()
		c.Eventually(func(t *assert.CollectT) {
			described, err := admin.DescribeACLs(ctx, acls)
			require.NoError(t, err)
			var names []string
			for _, result := range described {
				for _, acl := range result.Described {
					names = append(names, acl.Name)
				}
			}
			assert.ElementsMatch(t, topics, names)
			quotas, err := admin.DescribeClientQuotas(ctx, false, nil)
			require.NoError(t, err)
			require.Len(t, quotas, 1)
			assert.Equal(t, quota, quotas[0].Values[0].Value)
		})
	}
	setQuota := func(value float64) {
		_, err := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: value}},
		}})
		require.NoError(t, err)
	}
	_, err := admin.CreateACLs(ctx, acls)
	require.NoError(t, err)
	setQuota(1000)
	await([]string{"orders", "orders-eu"}, 1000)
	c.Must(0, "backup run --once", place, "--command-config", login)
	_, err = admin.DeleteACLs(ctx, acls)
	require.NoError(t, err)
	setQuota(2000)
	await(nil, 2000)

	assert.Contains(t, c.Must(command.Failed, "backup restore --dry-run", place, "--command-config", login).Stdout, "To create: 2 ACLs, 0 quotas")
	assert.Regexp(t, `User:alice .*orders.* producer_byte_rate.* 1000`, c.Must(0, "backup list --only acls,quotas", place).Text())
	assert.Contains(t, c.Must(0, "backup restore --only quotas --dry-run", place, "--command-config", login).Text(), "set producer_byte_rate 2000 1000")
	assert.Contains(t, c.Must(command.Failed, "backup restore --no-acls --dry-run", place, "--command-config", login).Stdout, "To create: 0 ACLs")
	assert.Contains(t, c.Must(0, "backup restore --only acls --topic orders --yes", place, "--command-config", login).Stdout, "were revoked or lost")
	await([]string{"orders"}, 2000)
	const rename = "backup restore --suffix=-before --dry-run --topic "
	assert.Contains(t, c.Must(0, rename+"orders", place, "--command-config", login).Stdout, "To create: 1 ACL,")
	assert.Contains(t, c.Must(0, rename+"orders-eu", place, "--command-config", login).Stdout, "To create: 0 ACLs")
	refusal := c.Fail(commandtest.Requests{API: "AlterClientQuotas"}, "CLUSTER_AUTHORIZATION_FAILED")
	c.Must(command.Failed, "backup restore --only quotas --yes", place, "--command-config", login)
	refusal.Remove()
	c.Must(0, "backup restore --only quotas --yes", place, "--command-config", login)
	await([]string{"orders"}, 1000)
	assert.Contains(t, program.Start(t, commandtest.Config{}).Must(command.Failed, "backup restore --yes", place).Stderr, "has no authorizer")
}

func TestARestoreWithNoQuotasCreatesNone(t *testing.T) {
	source, place := withSource(t)
	_, err := source.Admin().AlterClientQuotas(source.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
	}})
	require.NoError(t, err)
	source.Eventually(func(t *assert.CollectT) {
		quotas, err := source.Admin().DescribeClientQuotas(source.Context(), false, nil)
		require.NoError(t, err)
		assert.Len(t, quotas, 1)
	})
	source.Must(0, "backup run --once", place)
	c := program.Start(t, commandtest.Config{})
	altered := c.Count(commandtest.Requests{API: "AlterClientQuotas"})

	assert.Contains(t, c.Must(0, "backup restore --dry-run", place).Stdout, "0 ACLs, 1 quota")
	c.Must(command.WrongUsage, "backup restore --only quotas --no-quotas --yes", place)
	before := altered.Hits()
	assert.Contains(t, c.Must(0, "backup restore --no-quotas --yes", place).Stdout, "Restored 2 topics, 2 groups, 0 ACLs and 0 quotas")
	assert.Equal(t, before, altered.Hits())
}

func TestANewNameWithWiderAccessIsRestoredOnlyOnRequest(t *testing.T) {
	t.Parallel()
	c, place := program.StartSecured(t, map[string]string{"allow.everyone.if.no.acl.found": "true"}), t.TempDir()
	c.CreateTopic("orders", 1)
	c.Produce("orders", 0, 2)
	readers := func(topic, principal string) *kadm.ACLBuilder {
		return kadm.NewACLs().Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Allow(principal).AllowHosts("*").Operations(kadm.OpRead)
	}
	await := func(acls *kadm.ACLBuilder, count int) {
		c.Eventually(func(t *assert.CollectT) {
			described, err := c.Admin().DescribeACLs(c.Context(), acls)
			require.NoError(t, err)
			assert.Len(t, described[0].Described, count)
		})
	}
	alice := readers("orders", "User:alice")
	for _, acls := range []*kadm.ACLBuilder{alice, readers("open", "User:bob")} {
		_, err := c.Admin().CreateACLs(c.Context(), acls)
		require.NoError(t, err)
		await(acls, 1)
	}
	c.Must(0, "backup run --once", place)

	const restore = "backup restore --topic orders --yes --as "
	assert.Regexp(t, `User:bob could read open`, c.Must(command.Failed, restore+"open", place).Stderr)
	assert.Equal(t, []string{"orders"}, c.Topics())
	c.Must(0, restore+"open --allow-wider-access", place)
	assert.Equal(t, []string{"v0", "v1"}, c.Values("open", 0))

	// Without any ACL, allow.everyone.if.no.acl.found lets everyone read the copy.
	_, err := c.Admin().DeleteACLs(c.Context(), alice)
	require.NoError(t, err)
	await(alice, 0)
	_, err = c.Admin().DeleteTopic(c.Context(), "orders")
	require.NoError(t, err)
	c.Eventually(func(t *assert.CollectT) { assert.NotContains(t, c.Topics(), "orders") })
	assert.Contains(t, c.Must(command.Failed, restore+"copy --dry-run", place).Stderr, "every user (User:*) could read copy")
	c.Must(0, restore+"copy --dry-run --allow-wider-access", place)
}

func TestOneTopicIsNotRestoredWithoutItsDenial(t *testing.T) {
	t.Parallel()
	c, place := program.StartSecured(t, nil), t.TempDir()
	c.CreateTopic("salaries", 1)
	reads := func(topic string) *kadm.ACLBuilder {
		return kadm.NewACLs().Topics(topic).Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
	}
	denial := reads("salaries").Deny("User:intern").DenyHosts("*")
	for _, acls := range []*kadm.ACLBuilder{reads("*").Allow("User:intern"), denial} {
		_, err := c.Admin().CreateACLs(c.Context(), acls)
		require.NoError(t, err)
	}
	c.Must(0, "backup run --once", place)
	_, err := c.Admin().DeleteTopic(c.Context(), "salaries")
	require.NoError(t, err)
	c.Eventually(func(t *assert.CollectT) { assert.Empty(t, c.Topics()) })
	c.Must(0, "backup restore --topic salaries --dry-run", place)

	_, err = c.Admin().DeleteACLs(c.Context(), denial)
	require.NoError(t, err)
	assert.Regexp(t, "User:intern could read salaries.*--only topics,groups,acls.*--allow-wider-access",
		c.Must(command.Failed, "backup restore --topic salaries --yes", place).Stderr)
	assert.Empty(t, c.Topics())
	assert.Contains(t, c.Must(0, "backup restore --topic salaries --only topics,groups,acls --yes", place).Stdout, "Restored 1 topic, 0 groups, 1 ACL")
}

func TestABackupIsNotHealthyWithoutATopicThatItsAccountMayNotDescribe(t *testing.T) {
	t.Parallel()
	c := program.StartSecured(t, map[string]string{"super.users": "User:ANONYMOUS", "allow.everyone.if.no.acl.found": "true"})
	c.CreateTopic("orders", 1)
	c.CreateTopic("salaries", 1)
	_, err := c.Admin().CreateACLs(c.Context(), kadm.NewACLs().Topics("salaries").ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:hr").Operations(kadm.OpRead))
	require.NoError(t, err)
	place := t.TempDir()
	assert.Contains(t, c.Must(command.Failed, "backup run --once", place).Stderr, "topic salaries: the account may not describe it")
	c.Must(command.Unhealthy, "backup status", place)
	c.Must(0, "backup run --once --exclude-topic salaries", place)
	c.Must(0, "backup status", place)

}
