package backup

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/internal/storage/backupstore"
)

// page runs the commands of docs/backup.md, on an encrypted backup in a directory.
type page struct {
	archive
	text, root, config string
}

func readPage(t *testing.T) page {
	text, err := os.ReadFile("../../../docs/backup.md")
	require.NoError(t, err)
	keys, err := filepath.Abs("../../../internal/storage/backupstore/testdata/version-1")
	require.NoError(t, err)
	p, properties := page{text: string(text)}, map[string]string{
		"encryption.enabled": "true", "encryption.key.pair.id": "test", "encryption.key.pairs": "test",
		"encryption.key.pairs.test.public.key.file": keys + "/public.pem", "encryption.key.pairs.test.private.key.file": keys + "/private.pem",
	}
	p.archive, p.root = inDirectory(t)
	p.config, properties["storage.root"] = writeProperties(t, properties), p.root
	p.store, err = backupstore.Open(properties)
	require.NoError(t, err)
	return p
}

// command starts the page's first command that matches a pattern, with replacements and more arguments.
func (p page) command(t *testing.T, pattern, more string, replacements ...string) *process {
	found := regexp.MustCompile(`(?m)^    barnabas (backup ` + pattern + `[^#\n]*)`).FindStringSubmatch(p.text)
	require.NotNil(t, found, "docs/backup.md has no command like %q", pattern)
	line := strings.NewReplacer(append(replacements, "s3://backups/east", p.root, "--store-config store.properties", "")...).Replace(found[1])
	return start(t, "sh", "-c", `exec "$0" `+line+" --store-config "+p.config+" "+more, cluster.Binary(t))
}

func (p page) run(s *site) *process {
	return p.command(s.t, "run", "--interval 200ms", "east1:9092", s.Bootstrap(), "127.0.0.1:9405", cluster.FreeAddr(s.t))
}

func (p page) check() {
	require.Contains(p.t, p.command(p.t, "list", "").exits(0), p.points()[0].String())
	p.command(p.t, "verify", "").exits(0)
	// The cleaner may have made the newest point incomplete.
	cluster.Eventually(p.t, patience, func() error { return p.command(p.t, "status", "").result() })
}

func (p page) restore(s *site, at time.Time) {
	// The load goes on at most moments, and the test expects the offsets of that very point.
	more := "--allow-inconsistent --bootstrap-server " + s.Bootstrap() + " --at " + at.Format(time.RFC3339Nano)
	require.Contains(s.t, p.command(s.t, `restore \S+ --dry-run`, more).exits(0), "Nothing was changed")
	require.Empty(s.t, s.snapshot().logs)
	p.command(s.t, `restore \S+ --dry-run`, more, "--dry-run", "--yes").exits(0)
}

// restoreOrders restores that topic as orders-before.
func (p page) restoreOrders(s *site, at time.Time) {
	p.command(s.t, `restore .* --as`, "--yes --allow-inconsistent --bootstrap-server "+s.Bootstrap(), "2026-03-02 14:05+01:00", at.Format(time.RFC3339Nano)).exits(0)
}
