package native

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/admin/plan"
)

func TestOffsetsMayBeSavedByASpreadsheet(t *testing.T) {
	path := filepath.Join(t.TempDir(), "offsets.csv")
	require.NoError(t, os.WriteFile(path, []byte("\ufeffbilling,orders,0,5\r\nbilling,orders,1,7\r\n"), 0o600))
	given, err := resetFile(path, "billing")
	require.NoError(t, err)
	require.Equal(t, map[plan.Partition]int64{{Topic: "orders", ID: 0}: 5, {Topic: "orders", ID: 1}: 7}, given.Offsets)
}
