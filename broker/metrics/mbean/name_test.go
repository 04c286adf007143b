package mbean

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestPatterns(t *testing.T) {
	name := "kafka.server:type=Produce,client-id=" + Sanitize(`a,b*"`)
	table := NewTable([]Bean{{Name: name}})
	for pattern, matches := range map[string]bool{
		"": true, "*:*": true, "kafka.*:*": true, "kafka.serve?:type=P*e,*": true, "*:*,type=Produce": true, "*:type=*,client-id=*": true,
		`kafka.server:client-id="a,b\*\"",type=Produce`: true, `kafka.server:client-id="a,*",*`: true,
		"kafka:*": false, "*:type=Produce": false, "*:type=Fetch,*": false, "*:name=*,*": false, `*:client-id="a\*",*`: false,
		`kafka.server:type="a,b\*\"",client-id=Produce`: false,
	} {
		p, err := ParsePattern(pattern)
		require.NoError(t, err, pattern)
		assert.Equal(t, matches, len(table.Query(p)) == 1, pattern)
	}
	assert.Equal(t, `kafka.server:client-id="a,b\*\"",type=Produce`, Canonical(name))
}

func TestInvalidNames(t *testing.T) {
	for _, name := range []string{"d", "d:", "d:k", "d:=v", "d:k=v,", "d:k=v,k=w", "d:k=a=b", `d:k="v`, `d:k="v"w`, "d:*,*", "d:k*=v", "d:k=" + strings.Repeat("*", maxPattern)} {
		_, err := ParsePattern(name)
		assert.Error(t, err, name)
	}
}
