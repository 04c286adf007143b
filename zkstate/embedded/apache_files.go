package embedded

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"

	"barnabas/zkstate/embedded/core"
	"barnabas/zkstate/embedded/internal/apache"
	"barnabas/zkstate/embedded/internal/dbfile"
	"barnabas/zkstate/embedded/quorum"
)

// One dataDir may hold both the embedded server's store and Apache ZooKeeper's files. Each of the
// two servers would start on its own files, however outdated they are. To detect that, the store
// records the last zxid of Apache ZooKeeper's files at the import. And before the store first
// changes, the server writes a fence file, which keeps Apache ZooKeeper from starting. An export
// removes the fence file.

// importExportRecord is what a store records of its import and its last export. It is not
// replicated.
type importExportRecord struct {
	Imported  *quorum.Copy `json:"imported,omitempty"`
	StoreZxid int64        `json:"storeZxid,omitempty"` // the store's zxid after the import
	// FilesZxid is the last zxid in Apache ZooKeeper's files at the import.
	FilesZxid  int64  `json:"filesZxid,omitempty"`
	DataLogDir string `json:"dataLogDir,omitempty"` // set if the logs were not in dataDir

	ExportedTo   string `json:"exportedTo,omitempty"`
	ExportedZxid int64  `json:"exportedZxid,omitempty"` // the store's zxid at the export
}

// unchangedImportAt returns the description of the imported data, or nil if the store, now at zxid,
// has changed since the import.
func (t importExportRecord) unchangedImportAt(zxid int64) *quorum.Copy {
	if zxid != t.StoreZxid {
		return nil
	}
	return t.Imported
}

func (s *store) readTransfer() (t importExportRecord, err error) {
	err = s.file.View(func(tx *bbolt.Tx) error {
		return s.file.Scan(tx, bucketMeta, func(key, value []byte) error {
			if string(key) == string(keyTransfer) && json.Unmarshal(value, &t) != nil {
				return s.file.Fail(errors.New("damaged record of the import"))
			}
			return nil
		})
	})
	return t, err
}

func (s *store) putTransfer(tx *bbolt.Tx, t importExportRecord) error {
	value, _ := json.Marshal(t) // cannot fail for strings and numbers
	return s.file.Put(tx, bucketMeta, keyTransfer, value)
}

// dirContent is what a dataDir holds.
type dirContent struct {
	dir          string
	files        apache.Files
	last, logged int64 // the last zxid in all files, and in the logs; see apache.Files.LastZxid

	hasStore   bool
	zxid       int64
	transfer   importExportRecord
	rebuilding bool // the store is empty because a damaged one was set aside
}

// latestData says whether the store or Apache ZooKeeper's files have the latest data.
type latestData int

const (
	inStore     latestData = iota // the store is current, or there is no data yet
	inFiles                       // Apache ZooKeeper's files are newer and need an import
	inLostStore                   // the files are outdated, and the store is gone
	inBoth                        // the store and the files each have changes that the other lacks
)

func (c dirContent) latest() latestData {
	imported := c.transfer.Imported != nil
	known := c.zxid // without an import record, compare with the store's own zxid
	if imported {
		known = c.transfer.FilesZxid
	}
	switch {
	case c.files.Fenced && !c.hasStore:
		return inLostStore
	// The files changed despite the fence file: Apache ZooKeeper was never stopped, or ignored it.
	case c.files.Fenced && imported && c.logged > known:
		return inBoth
	case c.files.Fenced, c.files.Empty(), c.rebuilding:
		return inStore
	case !c.hasStore:
		return inFiles
	case c.last <= known:
		return inStore
	case c.zxid == c.transfer.StoreZxid:
		return inFiles
	}
	return inBoth
}

// startupError explains why a server cannot start on the store; nil if it can.
func (c dirContent) startupError() error {
	switch c.latest() {
	case inFiles:
		return fmt.Errorf("%s holds data of Apache ZooKeeper that is not imported. Run `barnabas zookeeper import --config FILE` "+
			"(or --data-dir DIR), or set %s=auto", c.files.Dirs(), AutoImportVariable)
	case inLostStore:
		return fmt.Errorf("%s is missing, and Apache ZooKeeper's files in %s are outdated or incomplete. Restore dataDir from a backup. "+
			"To import those files nevertheless, remove %s; to start without data, remove them all",
			filepath.Join(c.dir, storeFile), c.files.Dirs(), c.files.FencePath())
	case inBoth:
		return fmt.Errorf("both %s (zxid 0x%x) and Apache ZooKeeper's files in %s (zxid 0x%x) have changes that the other lacks. "+
			"To keep the first, move those directories away. To keep Apache ZooKeeper's, move embedded-zookeeper.* away, "+
			"remove %s if it exists, and import again", filepath.Join(c.dir, storeFile), c.zxid, c.files.Dirs(), c.last, c.files.FencePath())
	}
	return nil
}

// readDir inspects a dataDir without opening the store. The fields that describe the store's
// content are filled in later by setStore.
func readDir(cfg Config) (c dirContent, err error) {
	c.dir = cfg.DataDir
	if c.files, err = apache.List(cfg.DataDir, cfg.Import.DataLogDir); err == nil {
		c.last, c.logged, err = c.files.LastZxid()
	}
	if err != nil {
		return c, fmt.Errorf("cannot read Apache ZooKeeper's files: %w", err)
	}
	// The commit file records the database's last commit. If only that file exists, the store still
	// counts as present, so that the deleted database is reported as damage.
	path := filepath.Join(cfg.DataDir, storeFile)
	c.hasStore = exists(path) || exists(dbfile.CommitPath(path))
	return c, nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, os.ErrNotExist)
}

func (c *dirContent) setStore(st *store) {
	c.hasStore, c.zxid, c.transfer = true, st.zxid.Load(), st.transfer
	c.rebuilding = c.zxid == 0 && len(dbfile.Aside(c.dir)) > 0
}

// openUnlessApacheIsNewer opens the store at the start, unless Apache ZooKeeper's files have later
// data.
func (s *Server) openUnlessApacheIsNewer() (core.State, error) {
	unlock, err := lockDir(s.cfg.DataDir)
	if err != nil {
		return core.State{}, err
	}
	defer unlock()
	c, state, err := s.openIfLatest()
	if err != nil && c.latest() == inFiles && s.cfg.Import.Auto {
		if _, err = importLocked(s.cfg, false); err == nil {
			c, state, err = s.openIfLatest()
		}
	}
	if err != nil {
		return state, err
	}
	if c.transfer.ExportedTo != "" && c.transfer.ExportedZxid == c.zxid {
		s.log.Warnf("This data was exported to %s. If Apache ZooKeeper has served it since, this copy is outdated: "+
			"stop this server, and import that directory", c.transfer.ExportedTo)
	}
	s.hasOutdatedApacheFiles = c.files.Fenced
	if !s.hasOutdatedApacheFiles && !c.files.Empty() {
		s.onWrite = s.fenceOnChange(c)
		s.onWrite(c.zxid)
		s.store.Load().onWrite = s.onWrite
	}
	return state, nil
}

func (s *Server) openIfLatest() (c dirContent, state core.State, err error) {
	if c, err = readDir(s.cfg); err != nil {
		return dirContent{}, state, err
	}
	// An ensemble member that has lost its store may start, since it gets the data from the other
	// members.
	if !c.hasStore && (c.latest() != inLostStore || s.cfg.Ensemble == nil) {
		if err := c.startupError(); err != nil {
			return c, state, err
		}
	}
	if state, err = s.openDataDir(); err != nil {
		return dirContent{}, state, err
	}
	c.setStore(s.store.Load())
	if err := c.startupError(); err != nil {
		return c, state, cmp.Or(s.store.Load().close(), err)
	}
	return c, state, nil
}

// fenceOnChange returns a store's onWrite hook, which writes the fence file at the first change.
// Until then, Apache ZooKeeper may take over again without an export.
func (s *Server) fenceOnChange(c dirContent) func(zxid int64) {
	done := false // needs no lock: writes are sequential
	return func(zxid int64) {
		if done || zxid == c.transfer.StoreZxid {
			return
		}
		done = true
		const outdated = "Apache ZooKeeper's files in %s are outdated now, and may be removed"
		if err := c.files.Fence(); err != nil {
			s.log.WithError(err).Errorf(outdated+". They cannot be marked so: do not start Apache ZooKeeper on them", c.files.Dirs())
			return
		}
		s.log.Infof(outdated+". %s keeps it from starting on them; `barnabas zookeeper export` is the way back",
			c.files.Dirs(), c.files.FencePath())
	}
}
