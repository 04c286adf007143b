package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/base/version"
)

func TestThePackagedChartIsTheSourceWithTheReleasesVersion(t *testing.T) {
	helm := lane.Helm(t)
	source := filepath.Join(t.TempDir(), "barnabas")
	require.NoError(t, os.CopyFS(source, os.DirFS(filepath.Join("..", chartDir))))
	render := func(chart string) string {
		out, err := output(nil, helm, "template", "barnabas", chart, "--set", "image.repository=barnabas,monitoring.prometheusRule=true")
		require.NoError(t, err)
		return out
	}
	want := render(source)
	require.NoError(t, os.WriteFile(filepath.Join(source, "templates", "brokers.yaml~"), []byte("{{"), 0o644))

	r := release{version: "7.0.0-rc.1", out: t.TempDir()}
	require.NoError(t, r.writeChart(os.DirFS(source)))
	archive := filepath.Join(r.out, "barnabas-7.0.0-rc.1.tgz")
	assert.Equal(t, strings.ReplaceAll(want, version.Number, r.version), render(archive))
	_, err := output(nil, helm, "template", archive, "--set", "image.repository=barnabas,brokers.replica=1")
	assert.ErrorContains(t, err, "schema")
}
