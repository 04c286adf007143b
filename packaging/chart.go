package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
)

const chartDir = "packaging/helm/barnabas"

var (
	chartVersion = regexp.MustCompile(`(?m)^(version|appVersion): .*$`)
	// Other files, such as an editor's backups, stay out of the release.
	chartExtensions = []string{".yaml", ".yml", ".json", ".tpl", ".txt"}
)

// writeChart packages the Helm chart with the release's version, which is also the image's default
// tag. A chart archive is a plain tar file, so this needs no helm.
func (r *release) writeChart(chart fs.FS) error {
	var files []file
	err := fs.WalkDir(chart, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !slices.Contains(chartExtensions, path.Ext(name)) {
			return err
		}
		text, err := fs.ReadFile(chart, name)
		if name == "Chart.yaml" {
			text = chartVersion.ReplaceAll(text, fmt.Appendf(nil, "$1: %q", r.version))
		}
		files = append(files, file{path: name, text: text})
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", chartDir, err)
	}
	return r.writeArchive("barnabas-"+r.version+".tgz", "barnabas", files)
}
