package delivery

import (
	"testing"

	"barnabas/integration/purecore"
)

func TestTheCoreDoesNoIO(t *testing.T) { purecore.Check(t, ".") }
