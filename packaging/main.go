// Command packaging builds a release: tarballs, .deb and .rpm packages, the Helm chart, and their
// checksums. Run it in the root of a clone: go run ./packaging
package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/base/version"
)

const host = runtime.GOOS + "/" + runtime.GOARCH

var (
	allTargets  = []string{"linux/amd64", "linux/arm64", "darwin/amd64", "darwin/arm64"}
	versionForm = regexp.MustCompile(`^\d+\.\d+\.\d+(-[0-9A-Za-z]+(\.[0-9A-Za-z]+)*)?$`)
)

type release struct {
	version, commit string
	date            time.Time // of the commit, and of every file in the release
	targets         []string
	out, work       string
	apacheText      string
	maintainer      string
}

func main() {
	var r release
	targets := flag.String("targets", strings.Join(allTargets, ","), "comma-separated `systems` to build for")
	flag.StringVar(&r.version, "version", "", "`version`, such as 1.2.3 (default: "+version.Number+")")
	flag.StringVar(&r.out, "out", "dist", "`directory` to write; it must be empty or missing")
	flag.StringVar(&r.apacheText, "apache-license", "/usr/share/common-licenses/Apache-2.0", "`file` with the text of the Apache License 2.0")
	flag.StringVar(&r.maintainer, "maintainer", "Barnabas maintainers <maintainers@barnabas.invalid>", "`contact` named in the packages")
	flag.Parse()
	r.targets = slices.Compact(slices.Sorted(strings.SplitSeq(*targets, ",")))
	if err := r.run(flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "packaging:", err)
		os.Exit(1)
	}
}

func (r *release) run(args []string) (err error) {
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %q; see -help", args[0])
	}
	if err = r.check(); err != nil {
		return err
	}
	if err = r.identify(); err != nil {
		return err
	}
	if r.work, err = os.MkdirTemp("", "barnabas-release-"); err != nil {
		return err
	}
	defer os.RemoveAll(r.work)
	if err = os.MkdirAll(r.out, 0o777); err != nil {
		return err
	}
	pages, err := docs(os.DirFS("."))
	if err != nil {
		return err
	}
	// Man pages are the output of the binary, so this machine's is needed whatever the targets are.
	if err = r.compile(host); err != nil {
		return err
	}
	help, err := r.manual()
	if err != nil {
		return err
	}
	for _, target := range r.targets {
		fmt.Println("Building", r.version, "for", target)
		if err = r.build(target, slices.Concat(pages, help)); err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	if err = r.writeChart(os.DirFS(chartDir)); err != nil {
		return err
	}
	return r.writeChecksums()
}

func (r *release) check() error {
	for _, target := range r.targets {
		if !slices.Contains(allTargets, target) {
			return fmt.Errorf("unknown target %q; expected some of %s", target, strings.Join(allTargets, ","))
		}
	}
	if entries, _ := os.ReadDir(r.out); len(entries) > 0 {
		return fmt.Errorf("%s is not empty; remove it, or choose another directory with -out", r.out)
	}
	if _, err := os.Stat("packaging/files"); err != nil {
		return fmt.Errorf("run this in the root of a clone: %w", err)
	}
	if _, err := os.Stat(r.apacheText); err != nil {
		return fmt.Errorf("%w; name the text of the Apache License 2.0 with -apache-license", err)
	}
	return nil
}

// identify sets the version, and takes the commit and its date from git. A source archive has no
// git data: its commit is unknown, and its date is that of go.mod.
func (r *release) identify() error {
	chosen := r.version != ""
	r.version = strings.TrimPrefix(cmp.Or(r.version, version.Number), "v")
	if !versionForm.MatchString(r.version) {
		return fmt.Errorf("version %q is not of the form 1.2.3 or 1.2.3-rc.1", r.version)
	}
	if _, err := os.Stat(".git"); errors.Is(err, os.ErrNotExist) {
		info, err := os.Stat("go.mod")
		if err == nil {
			r.commit, r.date = "unknown", info.ModTime().UTC().Truncate(time.Second)
		}
		return err
	}
	head, err := output(nil, "git", "log", "-1", "--no-show-signature", "--format=%H %ct")
	if err != nil {
		return err
	}
	commit, seconds, _ := strings.Cut(strings.TrimSpace(head), " ")
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return fmt.Errorf("cannot read the commit's date: %w", err)
	}
	r.commit, r.date = commit[:12], time.Unix(unix, 0).UTC()
	listed, err := output(nil, "git", "tag", "--points-at", "HEAD", "--list", "v[0-9]*")
	if err != nil {
		return err
	}
	if tags := strings.Fields(listed); !chosen && len(tags) > 0 && !slices.Contains(tags, "v"+r.version) {
		return fmt.Errorf("the commit is tagged %s, but internal/base/version says %s; correct one of them, or use -version", tags[0], r.version)
	}
	changes, err := output(nil, "git", "status", "--porcelain", "--untracked-files=no")
	if changes != "" {
		r.commit += ", modified"
	}
	return err
}

func (r *release) binary(target string) string { return filepath.Join(r.work, target, "barnabas") }

// goEnv overrides the caller's variables that would change the binary.
func goEnv(target string) []string {
	system, arch, _ := strings.Cut(target, "/")
	return []string{"GOOS=" + system, "GOARCH=" + arch, "CGO_ENABLED=0", "GOAMD64=v1", "GOARM64=v8.0", "GOWORK=off", "GOFLAGS=-trimpath -buildvcs=false"}
}

// compile sets the commit itself: Go's own record varies with a clone's tags and untracked files.
func (r *release) compile(target string) error {
	flags := fmt.Sprintf("-s -w -X main.version=%s -X 'barnabas/app/cli.releaseCommit=%s'", r.version, r.commit)
	_, err := output(goEnv(target), "go", "build", "-ldflags", flags, "-o", r.binary(target), ".")
	return err
}

func (r *release) build(target string, shared []file) error {
	if target != host {
		if err := r.compile(target); err != nil {
			return err
		}
	}
	notices, err := licenseNotices(target)
	if err != nil {
		return err
	}
	shared = append(slices.Clone(shared),
		file{path: docDir + "/THIRD-PARTY-NOTICES", text: notices},
		file{path: "share/barnabas/dashboard.json", source: "packaging/monitoring/dashboard.json"},
		file{path: "share/barnabas/alerts.yml", source: "packaging/monitoring/alerts.yml"},
		file{path: docDir + "/Apache-2.0", source: r.apacheText})
	if err = r.writeTarball(target, shared); err != nil {
		return err
	}
	if arch, ok := strings.CutPrefix(target, "linux/"); ok {
		return r.writePackages(arch, shared)
	}
	return nil
}

func (r *release) writeChecksums() error {
	entries, err := os.ReadDir(r.out)
	if err != nil {
		return err
	}
	var sums []byte
	for _, entry := range entries {
		data, err := os.ReadFile(filepath.Join(r.out, entry.Name()))
		if err != nil {
			return err
		}
		sums = fmt.Appendf(sums, "%x  %s\n", sha256.Sum256(data), entry.Name())
	}
	fmt.Printf("%s", sums)
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), sums, 0o666)
}

// output runs a program with env added to the environment, and returns its standard output.
func output(env []string, name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, bytes.TrimSpace(append(out, exit.Stderr...)))
	}
	return string(out), err
}
