package main

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// mayImport lists, for each package, the packages of this module that it may import. A package
// without an entry fails the test, so that the imports of a new package are a deliberate choice.
var mayImport = map[string][]string{
	"config":        {"config/secret", "textfile"},
	"config/secret": {},
	// zkstate uses these packages for SASL and for the operations that go-zookeeper lacks.
	"zkstate":          {"zkstate/embedded/client", "zkstate/embedded/proto", "zkstate/sasl"},
	"zkstate/sasl":     {"kerberos"},
	"ssl":              {"javaregexp", "textfile"},
	"kerberos":         {"javaregexp", "textfile"},
	"javaregexp":       {},
	"textfile":         {},
	"oauth":            {"ssl", "textfile"},
	"zkstate/embedded": {"zkstate/embedded/...", "zkstate/sasl", "config", "ssl", "textfile"},
	"zkstate/zktest":   {"zkstate/embedded", "zkstate/embedded/...", "integration/lane"},
	"admin":            {"zkstate", "config", "config/secret", "broker/acl", "internal/base/logging"},
	"admin/plan":       {},
	"admin/cluster": {
		"internal/diagnose/clients", "admin", "admin/plan", "broker/acl", "internal/extension", "config", "internal/base/ibp",
		"internal/base/units", "internal/base/verdict",
	},
	"admin/health": {
		"internal/diagnose/clients", "admin/cluster", "admin/plan", "internal/diagnose/lag", "internal/extension", "internal/engine/liveness", "config",
		"internal/base/ibp",
	},

	"broker/acl":       {},
	"broker/token":     {"broker/acl"},
	"broker/auth":      {"broker/wire", "kerberos", "oauth"},
	"broker/vfs":       {},
	"broker/record":    {},
	"broker/purgatory": {},
	"broker/metadata":  {},
	"broker/metrics":   {"internal/base/mbean"},
	"broker/sockbuf":   {},
	"broker/quota":     {},
	// wire needs vfs.FileRange to send log data to the network, and purgatory for a connection's
	// delayed fetches.
	"broker/wire":      {"broker/vfs", "broker/purgatory"},
	"broker/peer":      {"broker/wire", "internal/base/ibp"},
	"broker/netserver": {"broker/wire", "broker/vfs", "broker/quota"},
	"broker/commitlog": {
		"broker/commitlog/internal/...", "broker/record", "broker/vfs", "internal/base/logging",
	},
	"broker/partition": {
		"broker/record", "broker/commitlog", "broker/purgatory", "broker/vfs", "internal/base/logging", "internal/extension/logreport",
		"internal/engine/senders", "internal/base/verdict",
	},
	"broker/coordinator": {"broker/record", "broker/commitlog"},
	"broker/group": {
		"broker/coordinator", "broker/internal/consumergroup", "broker/record", "internal/engine/senders", "internal/base/verdict",
	},
	"broker/txn": {"broker/coordinator", "broker/record", "internal/engine/senders"},
	"broker/fetcher": {
		"broker/wire", "broker/record", "broker/peer", "broker/partition", "broker/commitlog", "broker/vfs",
	},
	"broker/api": {
		"internal/engine/accounting", "broker/wire", "broker/metrics", "broker/acl", "broker/token", "broker/quota",
		"broker/group", "broker/internal/consumergroup", "broker/txn", "broker/record", "broker/metadata", "broker/partition",
		"broker/commitlog", "broker/vfs", "admin", "internal/base/logging", "internal/extension", "internal/extension/logreport",
		"internal/engine/senders", "internal/base/verdict",
	},
	"broker": {
		"broker/...", "zkstate", "config", "config/secret", "admin", "ssl", "kerberos", "oauth", "internal/base/memlimit",
		"internal/base/logging", "internal/engine/repair", "internal/extension", "internal/base/ibp", "internal/base/preflight", "internal/engine/liveness",
		"internal/base/verdict", "internal/engine/tiering/tier", "internal/engine/tiering/remoteread",
	},

	"broker/commitlog/internal/millis":      {},
	"broker/commitlog/internal/fileformat":  {"broker/record"},
	"broker/commitlog/internal/damagelist":  {"broker/commitlog/internal/fileformat"},
	"broker/commitlog/internal/leaderepoch": {"broker/commitlog/internal/fileformat"},
	"broker/commitlog/internal/producerstate": {
		"broker/commitlog/internal/fileformat", "broker/commitlog/internal/millis", "broker/record",
	},
	"broker/commitlog/internal/compaction": {
		"broker/commitlog/internal/fileformat", "broker/commitlog/internal/millis", "broker/record",
	},
	"broker/commitlog/internal/recovery": {
		"broker/commitlog/internal/fileformat", "broker/commitlog/internal/damagelist",
		"broker/commitlog/internal/leaderepoch",
	},
	"broker/commitlog/internal/logdir":    {"broker/commitlog/internal/fileformat", "broker/vfs"},
	"broker/commitlog/internal/filecache": {"broker/commitlog/internal/logdir", "broker/vfs"},
	"broker/commitlog/internal/segmentindex": {
		"broker/commitlog/internal/fileformat", "broker/commitlog/internal/filecache", "broker/commitlog/internal/logdir",
		"broker/record",
	},

	"broker/internal/brokertest": {"zkstate", "zkstate/zktest"},
	"broker/internal/isr":        {"broker/commitlog", "broker/partition", "zkstate"},
	"broker/internal/identity":   {"broker/commitlog", "broker/vfs", "config", "zkstate"},
	"internal/engine/scrub":      {"broker/commitlog", "broker/vfs", "internal/extension"},
	"internal/engine/accounting": {"internal/extension"},
	"broker/internal/diskfill":   {"internal/extension"},
	"broker/internal/notify":     {"zkstate"},
	"broker/internal/dynconfig": {
		"broker/internal/notify", "broker/commitlog", "broker/record", "broker/quota", "admin", "config", "config/secret",
		"zkstate",
	},
	"broker/internal/security": {
		"broker/internal/notify", "broker/acl", "broker/api", "broker/auth", "broker/netserver", "broker/peer",
		"broker/token", "broker/wire", "admin", "config", "kerberos", "oauth", "ssl", "zkstate",
	},
	"internal/engine/tiering": {
		"internal/engine/tiering/tier", "internal/engine/tiering/remoteread", "internal/engine/tiering/remotesegment", "broker/commitlog", "broker/metadata",
		"broker/metrics", "broker/partition", "broker/record", "internal/extension",
	},
	"broker/internal/statetopic": {
		"broker/commitlog", "broker/coordinator", "broker/partition", "broker/record",
	},

	"broker/internal/consumergroup": {},

	"internal/engine/tiering/objectstore":   {},
	"internal/engine/tiering/remotesegment": {"internal/engine/tiering/objectstore", "textfile"},

	"controller": {
		"zkstate", "config", "admin", "broker/wire", "broker/peer", "internal/base/logging", "internal/extension/logreport",
		"internal/engine/liveness",
	},

	"tools": {"tools/internal/...", "tools/spelling", "admin/plan", "zkstate"},
	"tools/native": {
		"internal/diagnose/clients", "internal/diagnose/migrate", "broker/vfs", "internal/extension", "internal/diagnose/lag",
		"tools/internal/zkgroups", "internal/documents/clusterfile", "tools", "tools/spelling", "tools/znode", "tools/logdir",
		"tools/dumplog", "admin", "admin/cluster", "admin/health", "admin/plan", "broker/acl", "broker/commitlog",
		"broker/record", "zkstate", "textfile", "internal/base/units", "internal/base/units/unitflags", "tools/internal/throttle",
	},
	"tools/console":     {"tools/console/internal/core", "tools/console/internal/site"},
	"tools/znode":       {"zkstate"},
	"tools/logdir":      {"broker/vfs", "broker/commitlog"},
	"tools/spelling":    {},
	"tools/options":     {"tools/spelling"},
	"tools/subcommands": {"tools/spelling"},
	"tools/dumplog":     {"broker/vfs", "broker/record", "broker/commitlog", "tools/options"},
	"tools/zkaccess":    {"config", "ssl", "kerberos", "zkstate/sasl"},
	// The shell needs operations that go-zookeeper lacks.
	"tools/zkshell": {
		"tools/options", "tools/zkaccess", "zkstate/embedded/client", "zkstate/embedded/proto", "textfile",
	},

	"tools/console/internal/site": {"tools/console/internal/..."},
	"tools/console/internal/core": {
		"internal/diagnose/clients", "tools/console/internal/history", "admin", "admin/cluster", "admin/plan", "broker/acl",
		"admin/health", "broker/vfs", "internal/documents/clusterfile", "internal/diagnose/lag", "tools/internal/zkgroups", "textfile",
		"tools/native", "zkstate", "internal/base/units",
	},
	"tools/console/internal/pages": {
		"internal/diagnose/clients", "tools/console/internal/core", "tools/console/internal/history", "admin", "admin/cluster",
		"admin/plan", "broker/acl", "admin/health", "config", "internal/diagnose/lag", "tools/internal/zkgroups", "tools/native",
		"tools/znode", "zkstate",
	},
	"tools/console/internal/actions": {
		"tools/console/internal/core", "tools/console/internal/pages", "admin", "admin/cluster", "admin/plan", "broker/acl",
		"tools/internal/zkgroups", "internal/base/units",
	},
	"tools/console/internal/records": {
		"tools/console/internal/core", "tools/console/internal/pages", "tools/console/internal/schemas", "tools/dumplog",
		"admin/cluster", "admin/plan", "internal/base/units",
	},
	"tools/console/internal/plans": {
		"tools/console/internal/core", "tools/console/internal/runner", "admin/cluster", "admin/plan", "internal/diagnose/lag",
		"textfile", "internal/base/units", "tools/internal/throttle",
	},
	"tools/console/internal/consoletest": {
		"tools/console/internal/core", "admin", "admin/cluster", "admin/plan", "broker/acl",
	},
	"tools/console/internal/history":      {},
	"tools/console/internal/history/fill": {"tools/console/internal/history"},
	"tools/console/internal/runner":       {"admin/plan", "admin/cluster", "tools/internal/throttle"},
	"tools/console/internal/schemas":      {},

	"tools/internal/...": {
		"broker/wire", "broker/acl", "broker/record", "zkstate", "config", "config/secret", "admin", "admin/plan",
		"admin/cluster", "tools/internal/cli", "tools/internal/connect", "tools/options", "tools/subcommands",
		"tools/spelling", "tools/zkaccess", "textfile",
	},
	"tools/internal/elections": {
		"zkstate", "admin/plan", "admin/cluster", "tools/internal/cli", "tools/internal/connect", "tools/internal/reassign",
		"tools/options", "textfile",
	},
	"tools/internal/connect": {
		"broker/auth", "ssl", "kerberos", "oauth", "zkstate", "config", "config/secret", "textfile", "admin",
		"tools/internal/cli", "tools/subcommands", "tools/zkaccess",
	},
	"tools/internal/cli":      {"config", "admin/plan", "admin/cluster", "tools/options", "textfile"},
	"tools/internal/tooltest": {"tools/options"},

	"internal/base/ibp":       {"config"},
	"internal/base/version":   {},
	"internal/base/preflight": {},
	"internal/diagnose/migrate": {
		"admin", "admin/cluster", "admin/health", "admin/plan", "broker/commitlog", "broker/vfs", "config", "internal/base/ibp",
		"internal/base/preflight", "textfile", "tools/logdir", "zkstate",
	},

	"tools/internal/throttle":       {"admin/cluster", "admin/plan", "broker/vfs"},
	"internal/base/units":           {"config"},
	"internal/base/units/unitflags": {"internal/base/units"},

	"internal/base/mbean":        {},
	"internal/app/jmx":           {"internal/base/mbean", "config", "ssl", "textfile"},
	"internal/app/jolokia":       {"internal/base/mbean", "config", "textfile"},
	"internal/app/cruisecontrol": {"internal/base/mbean", "config"},

	"internal/app/cli": {
		"internal/base/preflight", "textfile", "internal/app/node", "internal/app/watchdog", "internal/app/webconsole",
		"internal/base/memlimit", "config", "tools", "tools/console", "tools/dumplog", "tools/native", "tools/zkshell",
		"zkstate/embedded", "internal/app/container", "internal/app/environment", "zkstate", "internal/base/logging",
		"internal/documents/clusterfile", "internal/base/units", "internal/base/units/unitflags",
	},
	"internal/app/node": {
		"internal/base/ibp", "internal/base/preflight", "internal/app/webconsole", "internal/base/mbean", "internal/app/jmx",
		"internal/app/jolokia", "internal/app/cruisecontrol", "tools", "broker", "broker/metrics", "broker/peer", "config",
		"controller", "tools/console", "tools/zkaccess", "textfile", "zkstate", "internal/base/logging", "internal/app/profiles",
	},
	"internal/app/profiles": {},
	"internal/app/container": {
		"internal/app/environment", "admin", "config", "ssl", "textfile", "zkstate",
	},
	"internal/app/environment": {"config", "textfile"},
	"internal/app/watchdog":    {"internal/app/node", "config", "zkstate"},
	"internal/app/webconsole": {
		"admin", "internal/extension", "admin/cluster", "admin/plan", "tools/console", "tools", "tools/zkaccess", "zkstate",
		"textfile", "internal/documents/clusterfile",
	},
	"internal/base/logging":              {},
	"internal/engine/repair":             {"broker/commitlog", "broker/record"},
	"internal/extension/logreport":       {},
	"internal/engine/liveness":           {"zkstate"},
	"internal/engine/senders":            {},
	"internal/documents/clusterfile":     {"textfile", "tools/spelling"},
	"internal/diagnose/clients":          {"internal/extension"},
	"internal/extension":                 {"internal/engine/liveness", "internal/base/verdict"},
	"internal/diagnose/lag":              {"admin/cluster", "admin/plan", "internal/base/verdict"},
	"internal/engine/tiering/remoteread": {"broker/commitlog", "broker/partition", "broker/record", "broker/vfs", "broker/wire"},
	"internal/engine/tiering/tier":       {},
	"internal/base/verdict":              {},
	"tools/internal/zkgroups":            {"admin/cluster", "admin/plan", "zkstate"},
	"internal/base/memlimit":             {},
	"internal/examples/...":              {},
	"packaging":                          {"internal/app/cli", "internal/base/version"},
	"integration/...":                    {"..."},
	".":                                  {"internal/app/cli", "internal/base/version"},
}

// restricted lists the libraries that only certain packages may import, and why.
var restricted = map[string]struct {
	importers []string
	reason    string
}{
	"github.com/go-zookeeper/zk":                     {[]string{"zkstate", "tools/zkshell"}, "all access goes through zkstate; the shell shows raw znodes"},
	"github.com/prometheus/client_golang/prometheus": {[]string{"broker/metrics"}, "other packages only count, and use no registry"},
	"github.com/jcmturner/gokrb5/v8/messages":        {[]string{"kerberos"}, "untrusted input reaches the library only behind a panic guard"},
	"github.com/jcmturner/gokrb5/v8/client":          {[]string{"kerberos"}, "tickets are kept in one place"},
	"go.etcd.io/raft/v3":                             {[]string{"zkstate/embedded/quorum"}, "only an ensemble replicates by Raft"},
	"go.etcd.io/bbolt":                               {[]string{"zkstate/embedded", "tools/console/internal/history"}, "only the embedded ZooKeeper and the console's history keep a database"},
	"net/http":                                       {[]string{"broker/metrics", "internal/app/jolokia", "internal/app/profiles", "tools/console/internal/...", "oauth", "internal/engine/tiering/objectstore"}, "only metrics, profiles, the console, OAuth and S3 use HTTP"},
	"github.com/minio/minio-go/v7":                   {[]string{"internal/engine/tiering/objectstore"}, "other packages do not depend on the back end"},
}

type listedPackage struct {
	ImportPath string
	Imports    []string
}

func packages(t *testing.T) []listedPackage {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Imports", "./...").Output()
	require.NoError(t, err)
	var all []listedPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		err := dec.Decode(&p)
		if errors.Is(err, io.EOF) {
			return all
		}
		require.NoError(t, err)
		all = append(all, p)
	}
}

const module = "barnabas"

func packageDir(importPath string) (string, bool) {
	if importPath == module {
		return ".", true
	}
	return strings.CutPrefix(importPath, module+"/")
}

func matches(pattern, name string) bool {
	if pattern == "..." {
		return true
	}
	if prefix, ok := strings.CutSuffix(pattern, "/..."); ok {
		return strings.HasPrefix(name, prefix+"/")
	}
	return pattern == name
}

// allowed returns what a package may import. The longest matching pattern applies.
func allowed(name string) ([]string, bool) {
	best, found := "", false
	for pattern := range mayImport {
		if matches(pattern, name) && len(pattern) >= len(best) {
			best, found = pattern, true
		}
	}
	return mayImport[best], found
}

// internal/app is the top of the program, so no other part of the product may be allowed to import
// it.
func TestOnlyTheProgramsImportApp(t *testing.T) {
	for name, imports := range mayImport {
		if name == "." || name == "packaging" || matches("internal/app/...", name) {
			continue
		}
		for _, target := range imports {
			assert.False(t, matches("internal/app/...", target), "%s may import %s", name, target)
		}
	}
}

func TestImportsPointOneWay(t *testing.T) {
	seen := 0
	for _, p := range packages(t) {
		name, ok := packageDir(p.ImportPath)
		require.True(t, ok, p.ImportPath)
		seen++
		permitted, known := allowed(name)
		if !known {
			if strings.HasPrefix(name, "zkstate/embedded/") {
				permitted = []string{"zkstate/embedded/...", "zkstate/sasl"}
			} else {
				t.Errorf("package %s is missing from mayImport", name)
				continue
			}
		}
		for _, imported := range p.Imports {
			target, ours := packageDir(imported)
			if ours && !slices.ContainsFunc(permitted, func(a string) bool { return matches(a, target) }) {
				t.Errorf("%s imports %s, which mayImport does not allow", name, target)
			}
		}
	}
	assert.Greater(t, seen, 20)
}

// The package map in ARCHITECTURE.md must name every package, by the last element of its path.
func TestTheMapHasEveryPackage(t *testing.T) {
	text, err := os.ReadFile("ARCHITECTURE.md")
	require.NoError(t, err)
	_, rest, found := strings.Cut(string(text), "## The map\n")
	require.True(t, found)
	folders, _, found := strings.Cut(rest, "\n## ")
	require.True(t, found)
	for _, p := range packages(t) {
		name, _ := packageDir(p.ImportPath)
		if name != "." {
			assert.Contains(t, folders, path.Base(name)+"/", "%s is not on the map", name)
		}
	}
}

func TestRestrictedLibrariesHaveNoOtherImporter(t *testing.T) {
	for _, p := range packages(t) {
		name, _ := packageDir(p.ImportPath)
		if strings.HasPrefix(name, "integration/") || name == "zkstate/zktest" {
			continue
		}
		for library, rule := range restricted {
			if !slices.Contains(p.Imports, library) {
				continue
			}
			permitted := slices.ContainsFunc(rule.importers, func(d string) bool {
				return matches(d, name) || strings.HasPrefix(name, d+"/") && d == "zkstate/embedded"
			})
			assert.True(t, permitted, "%s imports %s: %s", name, library, rule.reason)
		}
	}
}
