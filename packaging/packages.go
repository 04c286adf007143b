package main

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.43.0"

// object is a part of nfpm's config, which is written as JSON, a subset of YAML.
type object = map[string]any

// writePackages builds the .deb and the .rpm. Kafka's tools are in /usr/lib/barnabas/bin, because
// Kafka's own packages have their names in /usr/bin and stay installed during a migration.
func (r *release) writePackages(arch string, shared []file) error {
	files := slices.Concat(shared, toolLinks("lib/barnabas/bin/", "../../../bin/barnabas"), []file{
		{path: "bin/barnabas", source: r.binary("linux/" + arch), mode: 0o755},
		{path: "lib/barnabas/config", link: "/etc/barnabas"},
		{path: "lib/barnabas/logs", link: "/var/log/barnabas"},
		{path: "lib/systemd/system/barnabas.service", source: "packaging/files/barnabas.service"},
		{path: "lib/systemd/system/barnabas-zookeeper.service", source: "packaging/files/barnabas-zookeeper.service"},
		{path: "lib/systemd/system/barnabas-backup.service", source: "packaging/files/barnabas-backup.service"},
		{path: docDir + "/copyright", source: "LICENSE"},
	})
	// rpm removes only the directories that a package lists.
	dirs := []string{"/etc/barnabas", "/usr/lib/barnabas", "/usr/lib/barnabas/bin", "/usr/share/barnabas"}
	for _, f := range files {
		for dir := path.Dir(f.path); strings.HasPrefix(dir, docDir); dir = path.Dir(dir) {
			dirs = append(dirs, "/usr/"+dir)
		}
	}
	slices.Sort(dirs)
	var contents []object
	for _, dir := range slices.Compact(dirs) {
		contents = append(contents, object{"dst": dir, "type": "dir", "file_info": object{"mode": 0o755}})
	}
	for _, f := range files {
		entry, err := r.content(f)
		if err != nil {
			return err
		}
		if strings.HasPrefix(f.path, "share/zsh/") { // Debian's zsh does not read site-functions
			contents = append(contents, object{"packager": "deb", "src": entry["src"], "dst": "/usr/share/zsh/vendor-completions/_barnabas", "file_info": entry["file_info"]})
			entry["packager"] = "rpm"
		}
		contents = append(contents, entry)
	}
	for _, source := range configFiles {
		info := object{"mode": 0o644}
		if path.Dir(source) == "config" { // the servers' configs may come to hold passwords
			info = object{"mode": 0o640, "group": "barnabas"}
		}
		contents = append(contents, object{"src": source, "dst": "/etc/barnabas/" + path.Base(source), "type": "config|noreplace", "file_info": info})
	}
	scripts := object{}
	for _, name := range []string{"preinstall", "postinstall", "preremove", "postremove"} {
		scripts[name] = "packaging/files/" + name + ".sh"
	}
	config, err := json.Marshal(object{
		"name": "barnabas", "arch": arch, "version": r.version, "section": "net", "priority": "optional",
		"license": "Apache-2.0", "maintainer": r.maintainer, "mtime": r.date.Format(time.RFC3339),
		"description": "Kafka broker in ZooKeeper mode, and its tools\nIt has Apache Kafka's wire protocol, znodes, data directory and command line.",
		"contents":    contents, "scripts": scripts, "rpm": object{"buildhost": "localhost"},
		"overrides": object{"deb": object{"depends": []string{"passwd"}}, "rpm": object{"depends": []string{"/usr/sbin/useradd"}}},
	})
	if err != nil {
		return err
	}
	configPath := filepath.Join(r.work, "nfpm.yaml")
	if err = os.WriteFile(configPath, config, 0o666); err != nil {
		return err
	}
	env := append(goEnv(host), "SOURCE_DATE_EPOCH="+strconv.FormatInt(r.date.Unix(), 10))
	for _, format := range []string{"deb", "rpm"} {
		if _, err = output(env, "go", "run", nfpm, "package", "--config", configPath, "--packager", format, "--target", r.out); err != nil {
			return err
		}
	}
	return nil
}

// content describes f, under /usr, to nfpm. Generated text is written to a file for it.
func (r *release) content(f file) (object, error) {
	if f.link != "" {
		return object{"src": f.link, "dst": "/usr/" + f.path, "type": "symlink"}, nil
	}
	if strings.HasPrefix(f.path, "share/man/") {
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, err := w.Write(f.text)
		if err = errors.Join(err, w.Close()); err != nil {
			return nil, err
		}
		f.path, f.text = f.path+".gz", compressed.Bytes()
	}
	if f.source == "" {
		f.source = filepath.Join(r.work, strings.ReplaceAll(f.path, "/", "_"))
		if err := os.WriteFile(f.source, f.text, 0o666); err != nil {
			return nil, err
		}
	}
	return object{"src": f.source, "dst": "/usr/" + f.path, "file_info": object{"mode": cmp.Or(f.mode, 0o644)}}, nil
}
