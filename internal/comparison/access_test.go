package comparison

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheEffectOfAChangeOfReadAccess(t *testing.T) {
	byDefault := permission{allowed: true}
	byACL := permission{allowed: true, byACL: true}
	denied := permission{}
	unknown := permission{unknown: true}
	for name, c := range map[string]struct {
		change readChange
		want   Effect
	}{
		"allowed on both sides":     {readChange{original: byACL, copied: byDefault}, Harmless},
		"denied on both sides":      {readChange{original: denied, copied: denied}, Harmless},
		"no ACL on either side":     {readChange{original: unknown, copied: unknown}, Harmless},
		"unknown in the original":   {readChange{original: unknown, copied: denied}, Unknown},
		"unknown in the copy":       {readChange{original: byACL, copied: unknown}, Unknown},
		"gained":                    {readChange{original: denied, copied: byACL}, Opens},
		"gained as a super user":    {readChange{original: denied, copied: byDefault, superUserOfCopy: true}, Harmless},
		"a default is lost":         {readChange{original: byDefault, copied: denied}, Closes},
		"an ACL is left to Missing": {readChange{original: byACL, copied: denied}, Harmless},
	} {
		assert.Equal(t, c.want, c.change.effect(), name)
	}
}

func TestAHostIsNamedOnlyIfItsAccessDiffersFromThatOfAnyHost(t *testing.T) {
	original := side("t", 0, 9, -1)
	original.Access = acls()
	copied := side("t", 0, 9, -1)
	copied.Access = acls("a read topic t", "b@10.0.0.1 read topic t")
	assert.Equal(t, []string{
		"User:a may read topic t, and could not before",
		"User:b from 10.0.0.1 may read topic t, and could not before",
	}, lines(Compare(original, copied, Options{})))
}
