package main

import (
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A layer imports only itself and the layers that it is built on.
type layer struct {
	name     string
	packages []string // "a/..." is a and all below it; the longest pattern of all layers applies
	on       []string
	reason   string
}

var layers = []layer{
	{
		name:     "base",
		packages: []string{"internal/base/...", "config/...", "textfile", "javaregexp", "ssl", "kerberos", "oauth"},
		reason:   "every other layer uses it",
	},
	{
		name: "formats",
		packages: []string{
			"zkstate/...", "admin", "internal/formats/...", "internal/protocol/wire", "internal/storage/record",
			"internal/storage/commitlog/...", "internal/host/vfs", "internal/base/purgatory", "internal/protocol/acl", "internal/protocol/token", "internal/protocol/auth",
			"internal/storage/backupstore", "internal/host/objectstore", "internal/storage/remotesegment",
		},
		on:     []string{"base"},
		reason: "brokers and tools both read and write znodes, requests and files",
	},
	{
		name:     "engine",
		packages: []string{"broker/...", "controller/...", "internal/engine/..."},
		on:       []string{"base", "formats"},
		reason:   "what a broker does must not depend on how it is shown",
	},
	{
		name: "diagnosis",
		packages: []string{
			"admin/...", "internal/diagnose/...", "tools/documents/...", "tools/workflow/logdir", "tools/input/spelling", "tools/decode/znode",
		},
		on:     []string{"base", "formats"},
		reason: "it must work with Kafka's brokers too, and give the commands and the console the same results",
	},
	{
		name:     "tools",
		packages: []string{"tools/..."},
		on:       []string{"base", "formats", "diagnosis"},
		reason:   "tools are clients, and must work with Kafka's brokers too",
	},
	{
		name:     "program",
		packages: []string{".", "app/...", "packaging/...", "barnabastest"},
		on:       []string{"base", "formats", "engine", "diagnosis", "tools"},
		reason:   "the binary holds no test code",
	},
	{
		name: "tests",
		packages: []string{
			"integration/...", "internal/examples/...", "zkstate/zktest", "broker/brokertest", "tools/native/internal/commandtest",
		},
		on: []string{"base", "formats", "engine", "diagnosis", "tools", "program"},
	},
}

// bans are the rules that the layers do not imply. They apply to indirect imports too.
var bans = []struct {
	from, to []string
	reason   string
}{
	{[]string{"broker/..."}, []string{"controller/..."},
		"a broker's controller may be Kafka's, so it is reached only by requests"},
	{[]string{"controller/..."}, []string{"broker/partition", "internal/storage/commitlog/...", "broker/api"},
		"a controller's brokers may be Kafka's, so they are reached only by requests"},
	{[]string{"internal/storage/commitlog/...", "internal/storage/record", "internal/host/vfs"}, []string{"internal/protocol/wire", "zkstate/...", "config/..."},
		"a log directory is read without a cluster or a broker's config"},
	{[]string{"broker/netserver", "internal/protocol/wire", "broker/peer"}, []string{"broker/api", "broker/partition", "internal/storage/commitlog/..."},
		"the network code knows no API"},
	{[]string{"broker/partition", "broker/fetcher", "broker/group", "broker/txn", "broker/coordinator"},
		[]string{"zkstate/...", "broker/api", "broker/netserver"},
		"the simulation runs them, and supplies ZooKeeper and the network itself"},
	{[]string{"broker/group", "broker/txn"}, []string{"broker/partition"},
		"a coordinator reaches its topic only through the interface of broker/coordinator"},
	{[]string{"broker/partition", "internal/storage/commitlog/...", "broker/api"}, []string{"broker/tiering/...", "broker/damage/repair", "broker/damage/scrub"},
		"these act on logs from outside, and the data path must work without them"},
	{[]string{"broker/tiering/tier", "broker/tiering/remoteread"}, []string{"internal/host/objectstore"},
		"the simulation runs them on a store of its own"},
	{[]string{"broker/...", "controller/...", "admin/...", "tools/..."}, []string{"zkstate/embedded", "zkstate/embedded/core", "zkstate/embedded/quorum"},
		"production uses Apache ZooKeeper, so nothing may depend on the embedded server"},
	{[]string{"zkstate/embedded/..."}, []string{"zkstate"},
		"the embedded server knows nothing of Kafka's znodes"},
	{[]string{"app/node", "app/standalone"}, []string{"app/faults", "app/localcluster"},
		"nothing may turn on faults in a broker that has its own process"},
	{[]string{"barnabastest"}, []string{"app/cli", "app/watchdog", "app/standalone/profiles"},
		"they handle signals, start processes or register HTTP routes, and the process is the user's"},
	{[]string{"barnabastest"}, []string{
		"tools", "tools/console/...", "tools/kafka/...", "tools/native/...", "tools/cluster", "internal/diagnose/...", "tools/documents/...",
		"app/standalone", "app/jmx", "app/jolokia", "app/cruisecontrol",
	}, "each user's tests would compile and link them"},
	{[]string{"tools/console/..."}, []string{"tools/native/...", "tools"},
		"what the console shares with the commands is in tools/documents"},
	{[]string{"tools", "tools/kafka/..."}, []string{"tools/native/..."},
		"the kafka-* tools print what Kafka's print"},
}

// restricted lists the libraries that only certain packages may import, apart from tests.
var restricted = []struct {
	library   string
	importers []string
	reason    string
}{
	{"github.com/go-zookeeper/zk", []string{"zkstate", "tools/kafka/zkshell"},
		"all access goes through zkstate; the shell shows raw znodes"},
	{"github.com/prometheus/client_golang/prometheus", []string{"broker/metrics"},
		"other packages only count, and use no registry"},
	{"github.com/jcmturner/gokrb5/v8/messages", []string{"kerberos"},
		"untrusted input reaches the library only behind a panic guard"},
	{"github.com/jcmturner/gokrb5/v8/client", []string{"kerberos"}, "tickets are kept in one place"},
	{"go.etcd.io/raft/v3", []string{"zkstate/embedded/quorum"}, "only an ensemble replicates by Raft"},
	{"go.etcd.io/bbolt", []string{"zkstate/embedded/...", "tools/console/internal/history"},
		"only the embedded ZooKeeper and the console's history keep a database"},
	{"net/http", []string{
		"broker/metrics", "app/jolokia", "app/standalone/profiles", "tools/console/internal/...", "oauth",
		"internal/host/objectstore", "app/backupwriter", "tools/decode/schemas",
	}, "only metrics, profiles, the console, the schema registry, OAuth and S3 use HTTP"},
	{"github.com/minio/minio-go/v7", []string{"internal/host/objectstore"},
		"other packages do not depend on the back end"},
}

func TestNoImportRunsAgainstTheLayers(t *testing.T) {
	for _, p := range packages(t) {
		from, ok := layerOf(p.dir)
		if !assert.True(t, ok, "%s is in no layer", p.dir) {
			continue
		}
		for _, imported := range ours(p.Imports) {
			if to, ok := layerOf(imported); ok && to.name != from.name && !slices.Contains(from.on, to.name) {
				t.Errorf("%s (%s) may not import %s (%s): %s", p.dir, from.name, imported, to.name, from.reason)
			}
		}
	}
}

func TestNoPackageDependsOnABannedOne(t *testing.T) {
	for _, p := range packages(t) {
		for _, ban := range bans {
			for _, dependency := range ours(p.Deps) {
				if !isForTests(p.dir) && matches(p.dir, ban.from...) && matches(dependency, ban.to...) {
					t.Errorf("%s may not depend on %s: %s", p.dir, dependency, ban.reason)
				}
			}
		}
	}
}

func TestRestrictedLibrariesHaveNoOtherImporter(t *testing.T) {
	for _, p := range packages(t) {
		for _, rule := range restricted {
			if !isForTests(p.dir) && slices.Contains(p.Imports, rule.library) && !matches(p.dir, rule.importers...) {
				t.Errorf("%s may not import %s: %s", p.dir, rule.library, rule.reason)
			}
		}
	}
}

// sharedByFamilies are the packages of tools/native/internal that have no command.
var sharedByFamilies = []string{"command", "input", "output", "findings", "differences", "recordrow"}

// buildsOn names the families of commands that a family imports. Each entry means that a change to
// one family can break another, so what more families need belongs in a shared package.
var buildsOn = map[string][]string{
	"backup": {"mirror", "security"}, // a restore is a mirror, and creates ACLs and quotas
	"broker": {"reassign"},           // a drain is a reassignment
	"config": {"security", "topic"},  // it also changes quotas and topics
	"top":    {"client", "group"},    // it ranks clients and groups
	// A topic is described with its clients, remote part and mirror. `topic rf` is a reassignment,
	// and `topic undelete` copies ACLs.
	"topic": {"client", "disk", "mirror", "reassign", "security"},
}

func TestAFamilyOfCommandsImportsOnlyThoseItBuildsOn(t *testing.T) {
	const root = "tools/native/internal/"
	imports := map[string][]string{}
	for _, p := range packages(t) {
		from, isNative := strings.CutPrefix(p.dir, root)
		if !isNative || isForTests(p.dir) {
			continue
		}
		for _, imported := range ours(p.Imports) {
			if to, isNative := strings.CutPrefix(imported, root); isNative && !slices.Contains(sharedByFamilies, to) {
				imports[from] = append(imports[from], to)
			}
		}
	}
	assert.Equal(t, buildsOn, imports)
}

// mirrorFiles are the files of broker/partition whose code may name the mirror. The others reach it
// only through copyRules, so that an ordinary produce, fetch or role change can be read without it.
var mirrorFiles = []string{"api.go", "copy_rules.go", "drill.go", "mirrored.go", "promotion.go", "realignment.go"}

func TestTheMirrorStaysInItsFilesOfPartition(t *testing.T) {
	files, err := filepath.Glob("broker/partition/*.go")
	require.NoError(t, err)
	var naming []string
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for node := range ast.Preorder(parsed) {
			if name, ok := node.(*ast.Ident); ok && strings.Contains(strings.ToLower(name.Name), "mirror") {
				naming = append(naming, filepath.Base(file))
				break
			}
		}
	}
	assert.Equal(t, mirrorFiles, naming)
}

// A rule about a package that has moved would check nothing.
func TestEveryRuleNamesExistingPackages(t *testing.T) {
	var patterns []string
	for _, l := range layers {
		patterns = append(patterns, l.packages...)
	}
	for _, ban := range bans {
		patterns = slices.Concat(patterns, ban.from, ban.to)
	}
	for _, rule := range restricted {
		patterns = append(patterns, rule.importers...)
	}
	all := packages(t)
	for _, pattern := range patterns {
		assert.True(t, slices.ContainsFunc(all, func(p listedPackage) bool { return matches(p.dir, pattern) }), pattern)
	}
}

// The map in ARCHITECTURE.md must name every package, by the last element of its path.
func TestTheMapHasEveryPackage(t *testing.T) {
	text, err := os.ReadFile("ARCHITECTURE.md")
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(text), "## The map\n")
	require.True(t, found)
	folders, _, found := strings.Cut(rest, "\n## ")
	require.True(t, found)
	for _, p := range packages(t) {
		if p.dir != "." && !strings.Contains(folders, path.Base(p.dir)+"/") {
			t.Errorf("%s is not on the map", p.dir)
		}
	}
}

type listedPackage struct {
	ImportPath    string
	Imports, Deps []string
	dir           string
}

func packages(t *testing.T) (all []listedPackage) {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Imports,Deps", "./...").Output()
	require.NoError(t, err)
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return all
		}
		require.NoError(t, err)
		p.dir = ours([]string{p.ImportPath})[0]
		all = append(all, p)
	}
}

// ours returns the directories of the import paths that are in this module.
func ours(importPaths []string) (dirs []string) {
	for _, importPath := range importPaths {
		if dir, ok := strings.CutPrefix(importPath+"/", "barnabas/"); ok {
			dirs = append(dirs, path.Clean(dir))
		}
	}
	return dirs
}

func matches(dir string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		root, below := strings.CutSuffix(pattern, "/...")
		return dir == root || below && strings.HasPrefix(dir, root+"/")
	})
}

func layerOf(dir string) (found layer, ok bool) {
	best := 0
	for _, l := range layers {
		for _, pattern := range l.packages {
			// "admin" is more specific than "admin/...".
			if length := len(strings.ReplaceAll(pattern+"$", "/...$", "")); matches(dir, pattern) && length > best {
				best, found = length, l
			}
		}
	}
	return found, best > 0
}

func isForTests(dir string) bool {
	l, _ := layerOf(dir)
	return l.name == "tests"
}
