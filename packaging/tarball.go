package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/app/cli"
	"barnabas/config"
)

// file is an entry of a tarball or package. It has one of source, text and link.
type file struct {
	path   string
	source string
	text   []byte
	link   string
	mode   int64 // default 0644
}

// configFiles are the paths, in the source tree, of the files in config/.
var configFiles = []string{
	"config/server.properties", "config/zookeeper.properties",
	"packaging/files/producer.properties", "packaging/files/consumer.properties",
}

// toolLinks gives each of Kafka's tools two links in dir, with and without .sh.
func toolLinks(dir, binary string) (links []file) {
	for _, c := range cli.Commands() {
		if cli.IsKafkaTool(c) {
			links = append(links, file{path: dir + c.Name, link: binary}, file{path: dir + c.Name + ".sh", link: binary})
		}
	}
	return links
}

func (r *release) writeTarball(target string, shared []file) error {
	files := slices.Concat(shared, toolLinks("bin/", "barnabas"), []file{
		{path: "bin/barnabas", source: r.binary(target), mode: 0o755},
		{path: "LICENSE", source: "LICENSE"},
	})
	for _, source := range configFiles {
		text, err := os.ReadFile(source)
		if err != nil {
			return err
		}
		// As in Kafka's tarball, the configs work for a user without privileges.
		text = bytes.ReplaceAll(text, []byte("=/var/lib/barnabas/"), []byte("="+config.TarballDataDir+"/"))
		files = append(files, file{path: "config/" + path.Base(source), text: text})
	}
	top := fmt.Sprintf("barnabas-%s-%s", r.version, strings.ReplaceAll(target, "/", "-"))
	return r.writeArchive(top+".tar.gz", top, files)
}

// writeArchive writes a compressed tar file that has the files in the directory top.
func (r *release) writeArchive(name, top string, files []file) error {
	slices.SortFunc(files, func(a, b file) int { return cmp.Compare(a.path, b.path) })
	out, err := os.Create(filepath.Join(r.out, name))
	if err != nil {
		return err
	}
	compressed := gzip.NewWriter(out)
	archive := tar.NewWriter(compressed)
	err = r.archive(archive, top, files)
	return errors.Join(err, archive.Close(), compressed.Close(), out.Close())
}

func (r *release) archive(w *tar.Writer, top string, files []file) (err error) {
	written := map[string]bool{}
	for _, f := range files {
		name := path.Join(top, f.path)
		for i, c := range name {
			if dir := name[:i+1]; c == '/' && !written[dir] {
				written[dir] = true
				if err = w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: dir, Mode: 0o755, ModTime: r.date}); err != nil {
					return err
				}
			}
		}
		if f.source != "" {
			if f.text, err = os.ReadFile(f.source); err != nil {
				return err
			}
		}
		header := tar.Header{Name: name, Mode: cmp.Or(f.mode, 0o644), Size: int64(len(f.text)), ModTime: r.date}
		if f.link != "" {
			header.Typeflag, header.Linkname, header.Mode = tar.TypeSymlink, f.link, 0o777
		}
		if err = w.WriteHeader(&header); err != nil {
			return err
		}
		if _, err = w.Write(f.text); err != nil {
			return err
		}
	}
	return nil
}
