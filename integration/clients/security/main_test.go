package security

import (
	"testing"

	"barnabas/integration/lane"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }
