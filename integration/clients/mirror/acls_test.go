package mirror

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/pki"
)

// moveWithACLs follows the manual's steps for a move, into a new cluster with an authorizer. The ACLs of
// payments are created by the commands that 'mirror create' prints, and those of refunds are copied. open is
// a cluster without an authorizer.
func moveWithACLs(t *testing.T, east, open site) {
	secure := cluster.FreeAddr(t)
	west := startSite(t, cluster.Barnabas, 1, map[string]string{
		"listeners": "PLAINTEXT://${addr},SASL_PLAINTEXT://" + secure, "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": plainLogin + plainUsers, "password.encoder.secret": "west-secret",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	})
	west.secure, west.security = secure, "security.protocol=SASL_PLAINTEXT\n"
	admin := func(s site, command string) string { return run(t, s.barnabas(strings.Fields(command)...)...) }
	properties := func(s site, user string) string {
		return pki.Write(t, user+".properties",
			fmt.Appendf(nil, "%ssasl.mechanism=PLAIN\nsasl.jaas.config=%susername=%q password=\"secret\";", s.security, plainLogin, user))
	}
	as := func(user string, s site, script string) (string, error) {
		return try(t, "env", "BARNABAS_BOOTSTRAP="+s.secure, "BARNABAS_COMMAND_CONFIG="+properties(s, user),
			"sh", "-ec", strings.ReplaceAll(script, "barnabas", "'"+cluster.Binary(t)+"'"))
	}
	file := func(name, rest string) string {
		path := properties(east, "mirror")
		return pki.Write(t, name+".yaml", fmt.Appendf(nil, "name: %s\nsource:\n  bootstrap-server: %s\n  command-config: %s\n%s", name, east.secure, path, rest))
	}

	admin(east, "topic create payments refunds --partitions 1")
	for _, rights := range []string{
		"User:mirror topic:* --op read,describe-configs", "User:mirror group:* --op describe,describe-configs", "User:mirror cluster --op describe",
		"User:guest topic:ref --prefixed --op read", "User:guest topic:refunds --op read --deny",
		"User:shop topic:payments topic:refunds group:audit --producer --consumer",
	} {
		admin(east, "acl add --yes "+rights)
	}
	for _, topic := range []string{"payments", "refunds"} {
		cluster.Eventually(t, patience, func() error {
			_, err := as("shop", east, "barnabas group reset audit --to-offset 0 --topic "+topic)
			return err
		})
		_, err := as("shop", east, "seq 3 | barnabas produce "+topic+"; barnabas group reset audit --to-offset 1 --topic "+topic)
		require.NoError(t, err)
	}

	hosted := file("hosted", "topics: [payments]\ngroups:\n  exclude: ['console-consumer-.*']\nrate-limit: 50MB/s\n")
	_, err := try(t, open.barnabas("mirror", "create", hosted)...)
	require.ErrorContains(t, err, "allow-wider-access")
	missing := regexp.MustCompile(`barnabas (acl add --bootstrap-server .*)`).FindAllStringSubmatch(admin(west, "mirror create "+hosted), -1)
	require.NotEmpty(t, missing)
	for _, command := range missing {
		run(t, "sh", "-c", "'"+cluster.Binary(t)+"' "+command[1])
	}
	admin(west, "mirror create "+file("copying", "topics: [refunds]\nacls: true\n"))
	for mirror, topic := range map[string]string{"hosted": "payments", "copying": "refunds"} {
		assert.Regexp(t, topic+`-0 +promoted +3 `, admin(west, "mirror promote --yes --quiet-time 1s "+mirror))
		admin(west, "mirror delete --yes "+mirror)
	}
	admin(east, "acl remove --yes User:shop topic:payments topic:refunds --op write")

	assert.Contains(t, admin(west, "acl list"), "User:guest")
	for topic, refusal := range map[string]string{"payments": "does not exist", "refunds": "Not authorized"} {
		out, err := as("shop", west, "echo 4 | barnabas produce "+topic+" >&2; barnabas consume --from oldest -f %v, "+topic)
		require.NoError(t, err)
		assert.Equal(t, "1,2,3,4,", out)
		_, err = as("guest", west, "barnabas consume --from oldest "+topic)
		assert.ErrorContains(t, err, refusal)
	}
	out, err := as("shop", west, "barnabas group describe audit -o json")
	require.NoError(t, err)
	assert.Equal(t, 2, strings.Count(out, `"current_offset": 1`), out)
}
