package commandtest

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"barnabas/app/localcluster"
)

const superUserConfig = `security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="secret";
`

// StartSecured starts a broker with SASL and an authorizer that has no ACLs. The commands and the
// harness's clients log in as the super user admin.
func (p Program) StartSecured(t *testing.T, configs map[string]string) *Cluster {
	t.Helper()
	all := map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:admin"}
	maps.Copy(all, configs)
	c := p.Start(t, Config{
		Configs:  all,
		Security: localcluster.Security{Users: map[string]string{"admin": "secret"}},
		Login:    []kgo.Opt{kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism())},
	})
	c.CommandConfig = filepath.Join(t.TempDir(), "admin.properties")
	require.NoError(t, os.WriteFile(c.CommandConfig, []byte(superUserConfig), 0o600))
	return c
}
