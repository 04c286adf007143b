package pages

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/zkstate/admin"
)

func TestACLsQuotasAndUsersAreShown(t *testing.T) {
	f := consoletest.NewFake()
	alice := "alice"
	f.Acls = []acl.Binding{{Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: "orders", Type: kmsg.ACLResourcePatternTypePrefixed}, Entry: acl.Entry{Principal: "User:alice", Host: "*", Operation: kmsg.ACLOperationAlterConfigs, Permission: kmsg.ACLPermissionTypeDeny}}}
	f.QuotaList = []admin.QuotaDescription{{Entity: admin.QuotaEntity{{Type: admin.UserPart, Name: &alice}, {Type: admin.ClientIDPart}}, Values: []admin.QuotaValue{{Key: "producer_byte_rate", Value: 1048576000}}}}
	f.UserList = []admin.ScramDescription{{User: "<alice>", Credentials: []admin.ScramInfo{{Mechanism: admin.ScramSHA512, Iterations: 4096}}}}
	s := consoletest.Serve(t, f, nil)
	body := s.Page("/access")
	for _, want := range []string{"orders</td><td>prefixed</td>", "User:alice", "AlterConfigs", `<b class="warn">Deny</b>`, "user alice, every other client-id", "producer_byte_rate=1048576000", "&lt;alice&gt;", "SCRAM-SHA-512 (4096 iterations)"} {
		assert.Contains(t, body, want)
	}
	body = s.Page("/access?q=nobody")
	assert.NotContains(t, body, "User:alice")
	assert.Contains(t, body, "No matching ACLs.")
	f.Acls, f.AclFault = nil, cluster.ErrorOf(54, nil) // SECURITY_DISABLED

	s = consoletest.Serve(t, f, nil) // the first console may reuse its last reading
	assert.Contains(t, s.Page("/access"), "The brokers have no authorizer: every operation is allowed.")
}

func TestTheAccessPageNeedsAuthentication(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	s.Console.Guard.Local = false
	assert.Equal(t, http.StatusForbidden, s.Get("/access").Code)
	assert.NotContains(t, s.Page("/"), `href="/access"`)
}
