package passwords

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/zkstate/admin"
)

func TestANewPasswordAffectsEveryMechanismOfItsUser(t *testing.T) {
	type list = []admin.ScramInfo
	old256 := admin.ScramInfo{Mechanism: admin.ScramSHA256, Iterations: 8192}
	old512 := admin.ScramInfo{Mechanism: admin.ScramSHA512, Iterations: 8192}
	new512 := admin.ScramInfo{Mechanism: admin.ScramSHA512, Iterations: 4096}
	for name, c := range map[string]struct{ existing, want list }{
		"a new user":          {nil, list{new512}},
		"the same mechanism":  {list{old512}, list{new512}},
		"the other mechanism": {list{old256}, list{new512, old256}},
		"both mechanisms":     {list{old256, old512}, list{new512, old256}},
	} {
		assert.Equal(t, c.want, Affected(list{new512}, c.existing), name)
	}
}
