package api

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
	"barnabas/zkstate/admin/audit"
)

func TestTheAuditRequestHidesADeniedTopic(t *testing.T) {
	w := newAuditWorld(t)
	for _, c := range auditCases {
		w.auditLines(superUser, c)
	}
	w.d.deps.Audit.Add(audit.Entry{Operation: "OffsetCommit", Kind: audit.Group, Name: "both", Changes: []string{"two-0: 4", "fresh-0: 3", "two--1: 4"}})
	w.d.deps.Audit.Add(audit.Entry{Operation: "AlterMirror", Kind: mirrorKind, Name: "dr", Changes: []string{"command: promote", "topics: two"}})
	w.d.deps.Audit.Add(audit.Entry{Operation: "IncrementalAlterConfigs", Kind: audit.Group, Name: "q", Changes: []string{"share.isolation.level: x"}})
	read := func(rules ...string) string {
		w.d.deps.Authorizer = authorizerOf(t, []kmsg.ACLResourceType{kmsg.ACLResourceTypeCluster, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup},
			append(rules, "allow describe *", "allow describe_configs *")...)
		r, _, err := extension.AuditSubject.Call(t.Context(), atVersion{w.world, 4}, extension.LogDirsQuery{Audit: &extension.AuditQuery{}})
		require.NoError(t, err)
		var lines []string
		for _, e := range r.Entries {
			if e.Kind != audit.Broker { // DescribeLogDirs names all partitions of a broker too
				lines = append(lines, audit.ResourceOf(&e)+" "+strings.Join(e.Changes, "; "))
			}
		}
		return strings.Join(lines, "\n")
	}

	denied := read("deny describe two", "deny describe_configs q")
	assert.NotContains(t, denied, "two")
	assert.NotContains(t, denied, "share.isolation.level")
	for _, kept := range []string{"group:both fresh-0", "group:g member: i", "mirror:dr command: promote", "topic:one one-0"} {
		assert.Contains(t, denied, kept)
	}
	all := read("allow alter kafka-cluster")
	for _, shown := range []string{"group:both two-0", "group:q topic: two", "group:q two-0: 7", "topic:two", "topics: two", "share.isolation.level"} {
		assert.Contains(t, all, shown)
	}
}
