package longsuite

import (
	"testing"

	"barnabas/integration/lane"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

func TestLong(t *testing.T) { t.Fatal("the long test ran") }
