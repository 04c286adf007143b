package security

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/acl"
	"barnabas/tools/kafka/cli"
)

// foundACLs is a service that finds the same ACLs for every filter.
type foundACLs struct {
	aclService
	bindings []acl.Binding
}

func (f foundACLs) find(acl.Filter) ([]acl.Binding, error) { return f.bindings, nil }

// The time for each ACL should be the same at both sizes.
func BenchmarkListACLs(b *testing.B) {
	for _, n := range []int{4_000, 40_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			var service foundACLs
			for i := range n {
				service.bindings = append(service.bindings, acl.Binding{
					Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: fmt.Sprint("topic-", i/4), Type: kmsg.ACLResourcePatternTypeLiteral},
					Entry:   acl.Entry{Principal: fmt.Sprint("User:", i%4), Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow},
				})
			}
			for b.Loop() {
				require.NoError(b, listACLs(cli.Command{Stdout: io.Discard}, service, aclArgs{}))
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*n), "ns/ACL")
		})
	}
}
