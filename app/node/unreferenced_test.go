package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
)

func TestLogsThatNothingRefersToAreListedAndDeletedOnRequest(t *testing.T) {
	r := newRestorable(t)
	r.produce()
	require.NoError(t, r.stop())
	used, unassigned, stray := filepath.Join(r.dir, "orders-0"), filepath.Join(r.dir, "gone-0"), filepath.Join(r.dir, "orders-0.1f-stray")
	for _, dir := range []string{unassigned, stray} {
		require.NoError(t, os.CopyFS(dir, os.DirFS(used)))
	}
	require.NoError(t, r.start())
	require.EqualValues(t, 1, r.produce())

	c, ctx := cluster.New(r.client()), lane.Patience(t)
	items, err := c.Unreferenced(ctx, 1, extension.LocalData)
	require.NoError(t, err)
	require.Len(t, items, 2)
	require.Equal(t, []any{unassigned, false, stray, true}, []any{items[0].Name, items[0].InDoubt, items[1].Name, items[1].InDoubt})
	remove := func(name string, bytes int64, force bool) error {
		return c.DeleteUnreferenced(ctx, 1, extension.DeleteUnreferenced{
			UnreferencedQuery: extension.UnreferencedQuery{Kind: extension.LocalData}, Name: name, Bytes: bytes, Force: force})
	}
	require.ErrorContains(t, remove(used, items[1].Bytes, true), "not unreferenced")
	require.ErrorContains(t, remove(stray+"/..", items[1].Bytes, true), "not unreferenced")
	require.ErrorContains(t, remove(stray, items[1].Bytes, false), "may still be needed")
	for _, item := range items {
		require.Positive(t, item.Bytes)
		require.NoError(t, remove(item.Name, item.Bytes, item.InDoubt))
		require.NoDirExists(t, item.Name)
	}
	require.EqualValues(t, 2, r.produce())
}
