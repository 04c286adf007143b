package embedded

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"go.etcd.io/bbolt"

	"barnabas/internal/base/phrase"
	"barnabas/zkstate/embedded/core"
	"barnabas/zkstate/embedded/internal/apache"
	"barnabas/zkstate/embedded/quorum"
)

// Export writes a stopped server's store as an Apache ZooKeeper snapshot into the directory to. If
// to is "" or cfg.DataDir, the export is in place: the store and Apache ZooKeeper's outdated files
// are moved aside.
func Export(cfg Config, to string) (Converted, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return Converted{}, err
	}
	unlock, err := lockDir(cfg.DataDir)
	if err != nil {
		return Converted{}, err
	}
	defer unlock()
	c, err := readDir(cfg)
	if err != nil {
		return Converted{}, err
	}
	if !c.hasStore {
		return Converted{}, fmt.Errorf("there is nothing to export: %s does not exist", filepath.Join(cfg.DataDir, storeFile))
	}
	st, state, err := openStoreOffline(cfg)
	if err != nil {
		return Converted{}, err
	}
	defer st.close() //nolint:errcheck // holds the lock; what is written is synced
	c.setStore(st)
	inPlace := to == "" || apache.SameFile(to, cfg.DataDir)
	target, err := exportTarget(cfg, c, to, inPlace)
	if err != nil {
		return Converted{}, err
	}
	if state, err = exportedState(cfg, st, state); err != nil {
		return Converted{}, err
	}
	if cfg.Import.DryRun {
		return Converted{Path: target.SnapshotDir, Zxid: state.Zxid, Nodes: len(state.Nodes), Sessions: len(state.Sessions)}, nil
	}
	path, err := apache.Write(target, state, cfg.Log)
	if err == nil {
		err = chownToDirOwner(filepath.Dir(target.SnapshotDir), target.SnapshotDir, path)
	}
	if err != nil {
		return Converted{}, fmt.Errorf("the export is incomplete; run it again: %w", err)
	}
	if inPlace {
		err = moveStoreAside(cfg, "exported-")
	} else {
		c.transfer.ExportedTo, _ = filepath.Abs(to) // cannot fail: the directory exists
		c.transfer.ExportedZxid = c.zxid
		err = st.file.Update(func(tx *bbolt.Tx) error { return st.putTransfer(tx, c.transfer) })
	}
	return Converted{Path: path, Zxid: state.Zxid, Nodes: len(state.Nodes), Sessions: len(state.Sessions)}, err
}

// exportTarget returns the files that an export replaces, or an error if the export is not allowed.
func exportTarget(cfg Config, c dirContent, to string, inPlace bool) (apache.Files, error) {
	switch {
	case c.latest() == inFiles:
		return c.files, fmt.Errorf("the files of Apache ZooKeeper in %s have later data (zxid 0x%x) than the embedded ZooKeeper (0x%x): "+
			"an export would bring old data back", c.files.Dirs(), c.last, c.zxid)
	case c.latest() == inBoth:
		return c.files, c.startupError()
	case inPlace && cfg.Import.DataLogDir == "" && c.transfer.DataLogDir != "":
		if old, _ := apache.List(c.transfer.DataLogDir, ""); len(old.Logs) > 0 {
			return c.files, fmt.Errorf("%s has outdated logs from before the import, which the export has to move aside: "+
				"set dataLogDir to %s", old.LogDir, c.transfer.DataLogDir)
		}
	}
	if inPlace {
		return c.files, checkStopped(cfg, c.files)
	}
	// If the target's files are marked by a fence file, they are the remains of an interrupted
	// export, and may be replaced.
	other, err := readDir(Config{DataDir: to})
	if err == nil && (other.hasStore || !other.files.Empty() && !other.files.Fenced) {
		err = fmt.Errorf("%s already holds the data of a ZooKeeper: choose an empty directory", to)
	}
	return other.files, err
}

// exportedState applies the unapplied entries of a member's Raft log to its state, and removes what
// Apache ZooKeeper cannot take over.
//
// Every member may export its own store. Any majority then has all acknowledged writes, and
// ZooKeeper elects the member with the highest zxid. ZooKeeper assumes that equal zxids mean equal
// trees, so every member advances its zxid by one, whether or not it has ephemeral nodes to remove.
func exportedState(cfg Config, st *store, state core.State) (core.State, error) {
	proposals, term, err := quorum.Unapplied(st.file)
	if err != nil {
		return state, err
	}
	changes := make([]core.Changes, len(proposals))
	for i, p := range proposals {
		if changes[i], err = decodeChanges(p); err != nil {
			return state, st.file.Fail(err)
		}
	}
	state = applyChanges(state, changes)
	if len(state.Nodes) == 0 {
		return state, fmt.Errorf("there is nothing to export: the member in %s has not received the data yet", cfg.DataDir)
	}
	// Clients have already seen the first zxid of the current term, so do not export a lower one.
	// See newLeaderEngine.
	state.Zxid = max(state.Zxid, int64(term)<<32)
	out := apache.Exportable(state, term > 0)
	if n := len(state.Sessions) - len(out.Sessions); n > 0 {
		cfg.Log.Warnf("Left out %s with %s: Apache ZooKeeper would not accept their passwords. "+
			"Their clients will start new sessions", phrase.Count(n, "session"), phrase.Count(len(state.Nodes)-len(out.Nodes), "ephemeral znode"))
	}
	return out, nil
}

// applyChanges applies changes to a state in memory, as store.write does on disk. The nodes and
// sessions of the result are unordered.
func applyChanges(st core.State, changes []core.Changes) core.State {
	if len(changes) == 0 {
		return st
	}
	nodes, sessions := map[string]core.NodeRecord{}, map[int64]core.SessionRecord{}
	for _, ch := range slices.Concat([]core.Changes{{Zxid: st.Zxid, Nodes: st.Nodes, Sessions: st.Sessions}}, changes) {
		st.Zxid = ch.Zxid
		for _, n := range ch.Nodes {
			if old, ok := nodes[n.Path]; ok && !n.HasData {
				n.Data = old.Data
			}
			nodes[n.Path] = n
		}
		for _, path := range ch.Removed {
			delete(nodes, path)
		}
		for _, s := range ch.Sessions {
			sessions[s.ID] = s
		}
		for _, id := range ch.Closed {
			delete(sessions, id)
		}
	}
	st.Nodes, st.Sessions = slices.Collect(maps.Values(nodes)), slices.Collect(maps.Values(sessions))
	return st
}
