package embedded

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"go.etcd.io/bbolt"

	"barnabas/zkstate/embedded/core"
	"barnabas/zkstate/embedded/internal/apache"
	"barnabas/zkstate/embedded/internal/dbfile"
	"barnabas/zkstate/embedded/proto"
	"barnabas/zkstate/embedded/quorum"
)

// AutoImportVariable is the environment variable that enables ImportConfig.Auto if its value is
// "auto".
const AutoImportVariable = "BARNABAS_ZOOKEEPER_IMPORT"

const (
	// importDir is the subdirectory of dataDir in which an import builds the store.
	importDir = "import.tmp"
	// An import commits after this many znodes or bytes, which bounds bbolt's memory.
	importBatchNodes = 50_000
	importBatchBytes = 32 << 20
)

// ImportConfig configures the import of Apache ZooKeeper's files.
type ImportConfig struct {
	DataLogDir   string // the directory of Apache ZooKeeper's logs; empty means DataDir
	Auto         bool   // Start imports instead of failing with a hint to import
	SnapshotOnly bool   // accept a snapshot without any log
	// TrustEmpty is snapshot.trust.empty: accept logs without a snapshot, whichever epoch they
	// begin in.
	TrustEmpty   bool
	IgnoreDigest bool // digest.enabled=false: do not verify the tree's digests
	DryRun       bool // Import and Export read and check the data, and do not convert it
}

// Converted sums up an import or an export.
type Converted struct {
	Path            string // the store that was imported, or the snapshot that was exported
	Zxid            int64
	Nodes, Sessions int
	Unchanged       bool // the import had been done before
}

// Import creates a store in cfg.DataDir from the files of a stopped Apache ZooKeeper, which it does
// not modify. The import is atomic: an error or a crash leaves either the whole store or none.
func Import(cfg Config) (Converted, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return Converted{}, err
	}
	unlock, err := lockDir(cfg.DataDir)
	if err != nil {
		return Converted{}, err
	}
	defer unlock()
	return importLocked(cfg, cfg.Import.DryRun)
}

func importLocked(cfg Config, dryRun bool) (Converted, error) {
	path := filepath.Join(cfg.DataDir, storeFile)
	c, err := readDir(cfg)
	if err != nil {
		return Converted{}, err
	}
	if c.files.Empty() {
		return Converted{}, fmt.Errorf("there is no snapshot or log of Apache ZooKeeper in %s: check dataDir and dataLogDir", c.files.Dirs())
	}
	if c.hasStore {
		st, state, err := openStoreOffline(cfg)
		if err != nil {
			return Converted{}, err
		}
		defer st.close() //nolint:errcheck // holds the lock; nothing is written
		c.setStore(st)
		if c.latest() == inStore && c.transfer.unchangedImportAt(c.zxid) != nil && c.last == c.transfer.FilesZxid {
			return Converted{path, state.Zxid, len(state.Nodes), len(state.Sessions), true}, nil
		}
	}
	switch c.latest() {
	case inStore:
		return Converted{}, fmt.Errorf("%s (zxid 0x%x) is in use in place of Apache ZooKeeper's files in %s (zxid 0x%x): "+
			"an import would bring old data back", path, c.zxid, c.files.Dirs(), c.last)
	case inLostStore, inBoth:
		return Converted{}, c.startupError()
	}
	if err := checkStopped(cfg, c.files); err != nil {
		return Converted{}, err
	}
	opt := cfg.Import
	data, err := apache.Load(c.files, apache.Options{
		SnapshotOnly: opt.SnapshotOnly, TrustEmpty: opt.TrustEmpty, IgnoreDigest: opt.IgnoreDigest,
	}, cfg.Log)
	done := Converted{Path: path, Zxid: data.Zxid, Nodes: len(data.Nodes), Sessions: len(data.Sessions)}
	if err == nil && dryRun {
		return done, nil
	}
	if err == nil {
		err = installImport(cfg, c, data)
	}
	if err != nil {
		return Converted{}, fmt.Errorf("nothing was imported: %w", err)
	}
	cfg.Log.Infof("Imported Apache ZooKeeper's data up to zxid 0x%x from %s", data.Zxid, c.files.Dirs())
	return done, nil
}

// openStoreOffline opens an existing store for an import or an export.
func openStoreOffline(cfg Config) (*store, core.State, error) {
	st, state, err := openStore(cfg.DataDir, dbfile.Options{OnRepair: func(d *dbfile.Damage) {
		cfg.Log.Warnf("Rewrote a file beside the intact store: %v", d)
	}})
	if errors.Is(err, dbfile.ErrLocked) {
		err = fmt.Errorf("the embedded ZooKeeper is running on %s: stop it first", cfg.DataDir)
	}
	return st, state, err
}

// installImport builds the store in a temporary directory, and then moves it into dataDir.
func installImport(cfg Config, c dirContent, data apache.Data) error {
	dir := filepath.Join(cfg.DataDir, importDir)
	if err := os.RemoveAll(dir); err != nil { // An interrupted import may have left this directory behind.
		return err
	}
	defer os.RemoveAll(dir) //nolint:errcheck // only costs space
	t := importExportRecord{
		Imported:  &quorum.Copy{Epoch: data.Epoch, Zxid: data.LastTxn, Hash: treeHash(data.Nodes)},
		StoreZxid: data.Zxid, FilesZxid: c.last,
	}
	if c.files.LogDir != c.files.SnapshotDir {
		t.DataLogDir = cfg.Import.DataLogDir
	}
	st, _, err := openStore(dir, dbfile.Options{})
	if err != nil {
		return err
	}
	if err := errors.Join(st.fill(cfg, data.State, t), st.close()); err != nil {
		return err
	}
	if now, err := readDir(cfg); err != nil || now.last != c.last {
		return cmp.Or(err, fmt.Errorf("%s changed meanwhile, so Apache ZooKeeper is running: stop it first", c.files.Dirs()))
	}
	built := filepath.Join(dir, storeFile)
	if err := chownToDirOwner(cfg.DataDir, built, dbfile.CommitPath(built)); err != nil {
		return err
	}
	if c.hasStore {
		if err := moveStoreAside(cfg, "before-import-"); err != nil {
			return err
		}
	}
	return dbfile.Move(built, filepath.Join(cfg.DataDir, storeFile))
}

// fill writes a state, with its nodes in order, into a new store.
func (s *store) fill(cfg Config, st core.State, t importExportRecord) error {
	for done := 0; done < len(st.Nodes); {
		end := done
		for bytes := 0; end < len(st.Nodes) && end-done < importBatchNodes && bytes < importBatchBytes; end++ {
			bytes += len(st.Nodes[end].Path) + len(st.Nodes[end].Data)
		}
		if err := s.commit(core.Changes{Nodes: st.Nodes[done:end]}); err != nil {
			return err
		}
		done = end
		cfg.Log.Infof("Wrote %d of %d znodes", done, len(st.Nodes))
	}
	return s.file.Update(func(tx *bbolt.Tx) error {
		return errors.Join(s.write(tx, core.Changes{Zxid: st.Zxid, Sessions: st.Sessions}), s.putTransfer(tx, t),
			s.file.Put(tx, bucketMeta, keyImportedSessions, appendIDs(nil, st.ImportedSessions)))
	})
}

// moveStoreAside moves the store into a new directory in dataDir, where no server finds it.
func moveStoreAside(cfg Config, prefix string) error {
	dir, err := os.MkdirTemp(cfg.DataDir, prefix+time.Now().UTC().Format("20060102T150405Z")+"-")
	if err == nil {
		err = cmp.Or(chownToDirOwner(cfg.DataDir, dir), dbfile.Move(filepath.Join(cfg.DataDir, storeFile), filepath.Join(dir, storeFile)))
	}
	if err == nil {
		cfg.Log.Infof("Moved the embedded ZooKeeper's files to %s", dir)
	}
	return err
}

// treeHash hashes the fields that all Apache ZooKeeper members agree on at a given zxid. It skips
// /zookeeper, which each member writes by itself, and pzxid and cversion, which a restart could
// change before 3.6.
func treeHash(nodes []core.NodeRecord) uint64 {
	hash := xxhash.New()
	var b []byte
	for _, n := range nodes {
		if !strings.HasPrefix(n.Path, "/zookeeper/") {
			b = proto.AppendACLs(proto.AppendBuffer(proto.AppendString(b[:0], n.Path), n.Data), n.ACL)
			// Writing to a hash never fails.
			_, _ = hash.Write(appendIDs(b, []int64{n.Meta.Czxid, n.Meta.Mzxid, n.Meta.Mtime, n.Meta.Owner}))
		}
	}
	return hash.Sum64()
}
