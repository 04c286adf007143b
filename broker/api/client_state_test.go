package api

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
)

type describesOnlyGroups struct{ Authorizer }

func (describesOnlyGroups) Generation() uint64 { return 0 }

func (describesOnlyGroups) Allows(_ acl.Subject, _ kmsg.ACLOperation, resource kmsg.ACLResourceType, _ string) bool {
	return resource == kmsg.ACLResourceTypeGroup
}

func TestLeakedNamesAreHiddenFromAPrincipalThatMayNotDescribeThem(t *testing.T) {
	d := &Dispatcher{deps: Dependencies{Authorizer: describesOnlyGroups{}}, decisions: discardLogger()}
	c := &call{Request: &wire.Request{Conn: &wire.Conn{}}, subject: &acl.Subject{}}
	groups := &extension.Creator{Count: 7, Prefix: "job-", Example: "job-1"}
	transactions := &extension.Creator{Count: 7, Prefix: "pay-", Example: "pay-1"}
	d.hideCreatedNames(c, &extension.ClientState{Kinds: []extension.StateAmount{
		{Kind: extension.Groups, Creator: groups}, {Kind: extension.TransactionalIDs, Creator: transactions}, {Kind: extension.Members},
	}})
	assert.Equal(t, &extension.Creator{Count: 7, Prefix: "job-", Example: "job-1"}, groups)
	assert.Equal(t, &extension.Creator{Count: 7}, transactions)
}
